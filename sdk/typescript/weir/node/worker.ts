// The thread behind `network.ts`. It starts from the text of `serve`, which must use nothing outside of itself.

import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { MessagePort } from 'node:worker_threads';
import type { HttpRequest, HttpResponse } from '../platform.ts';

export interface Line {
  port: MessagePort;
  /** Becomes 1 when an answer is in the port. */
  answered: Int32Array;
}

export interface Answer {
  value?: unknown;
  failure?: string;
}

/** The signal fires at the time-out. */
export interface Operations {
  connect(signal: AbortSignal, id: number, host: string, port: number): Promise<void>;
  write(signal: AbortSignal, id: number, bytes: Uint8Array): Promise<void>;
  read(signal: AbortSignal, id: number): Promise<Uint8Array>;
  startTls(signal: AbortSignal, id: number, serverName: string): Promise<void>;
  close(signal: AbortSignal, id: number): Promise<void>;
  request(signal: AbortSignal, request: HttpRequest): Promise<HttpResponse>;
}

export async function serve(): Promise<void> {
  const { EventEmitter } = await import('node:events');
  const { once } = EventEmitter;
  const [net, tls] = [await import('node:net'), await import('node:tls')];
  const clients = { http: await import('node:http'), https: await import('node:https') };
  const { port, answered }: Line = (await import('node:worker_threads')).workerData;
  const links: Record<number, { socket: Socket; received: Uint8Array[] }> = {};
  const activity = new EventEmitter();

  async function adopt(signal: AbortSignal, id: number, socket: Socket, ready: string): Promise<void> {
    const received: Uint8Array[] = [];
    links[id] = { socket, received };
    socket.on('data', (bytes: Buffer) => received.push(new Uint8Array(bytes)));
    for (const event of ['data', 'end', 'error', 'close']) socket.on(event, () => activity.emit('any'));
    try {
      await once(socket, ready, { signal });
    } catch (error) {
      socket.destroy();
      throw error;
    }
  }

  const operations: Operations = {
    connect: (signal, id, host, port) => adopt(signal, id, net.connect({ host, port }), 'connect'),
    write: (signal, id, bytes) =>
      new Promise((resolve, reject) => {
        signal.onabort = reject;
        links[id].socket.write(bytes, (error) => (error ? reject(error) : resolve()));
      }),
    async read(signal, id) {
      const { socket, received } = links[id];
      while (received.length === 0 && socket.readable) await once(activity, 'any', { signal });
      if (received.length === 0 && socket.errored) throw socket.errored;
      return received.shift() ?? new Uint8Array();
    },
    startTls(signal, id, host) {
      const options = { socket: links[id].socket, host, servername: net.isIP(host) ? undefined : host };
      return adopt(signal, id, tls.connect(options), 'secureConnect');
    },
    async close(_, id) {
      links[id].socket.destroy();
      delete links[id];
    },
    async request(signal, { method, https, authority, path, headers, body }) {
      const scheme = https ? 'https' : 'http';
      const utf8 = headers.map(([name, value]) => [name, Buffer.from(value).toString('latin1')]);
      const options = { method, path, headers: Object.fromEntries(utf8), signal, agent: false };
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        clients[scheme].request(`${scheme}://${authority}`, options, resolve).on('error', reject).end(body);
      });
      const pairs = Object.entries(response.headersDistinct).map(([name, values = []]): [string, string] => [
        name,
        Buffer.from(values.join(', '), 'latin1').toString(),
      ]);
      return { status: response.statusCode ?? 0, headers: pairs, body: Buffer.concat(await response.toArray()) };
    },
  };

  port.on('message', async (call: { name: keyof Operations; given: unknown[]; timeoutMs: number }) => {
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), call.timeoutMs);
    try {
      port.postMessage({ value: await Reflect.apply(operations[call.name], null, [timeout.signal, ...call.given]) });
    } catch (error) {
      const { message, code } = error as NodeJS.ErrnoException;
      port.postMessage({ failure: timeout.signal.aborted ? 'timed out' : message || code || 'no reason given' });
    }
    clearTimeout(timer);
    Atomics.store(answered, 0, 1);
    Atomics.notify(answered, 0);
  });
}
