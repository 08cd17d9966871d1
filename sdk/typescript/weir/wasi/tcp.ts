import type { InputStream, OutputStream } from 'wasi:io/streams@0.2.12';
import { instanceNetwork } from 'wasi:sockets/instance-network@0.2.12';
import { type IpAddress, resolveAddresses } from 'wasi:sockets/ip-name-lookup@0.2.12';
import { createTcpSocket, type TcpSocket } from 'wasi:sockets/tcp-create-socket@0.2.12';
import { handshake } from 'weir:net/tls@0.1.0';
import { msUntil } from '../deadline.ts';
import { unavailable } from '../error.ts';
import type { Connection } from '../platform.ts';
import { onNetwork, read, readNow, wait, write } from './streams.ts';

/** Tries the host's addresses in turn. Each gets a share of the time. */
export function connect(host: string, port: number, until: number): Connection {
  using network = instanceNetwork();
  const addresses = onNetwork(() => lookUp(network, host, until));
  let failure: unknown = unavailable('the name has no address');
  for (const [tried, address] of addresses.entries()) {
    const share = performance.now() + msUntil(until) / (addresses.length - tried);
    try {
      return onNetwork(() => connectTo(network, address, port, share));
    } catch (error) {
      failure = error;
    }
  }
  throw failure;
}

function lookUp(network: Disposable, host: string, until: number): IpAddress[] {
  using answers = resolveAddresses(network, host);
  wait(until, answers);
  const addresses: IpAddress[] = [];
  for (let next = answers.resolveNextAddress(); next; next = answers.resolveNextAddress()) addresses.push(next);
  return addresses;
}

function connectTo(network: Disposable, { tag, val: address }: IpAddress, port: number, until: number): Connection {
  const socket = createTcpSocket(tag);
  try {
    socket.startConnect(network, { tag, val: { port, address, flowInfo: 0, scopeId: 0 } });
    wait(until, socket);
    return new TcpConnection(socket, socket.finishConnect());
  } catch (error) {
    socket[Symbol.dispose]();
    throw error;
  }
}

class TcpConnection implements Connection {
  readonly #socket: TcpSocket;
  #input: InputStream;
  #output: OutputStream;
  /** False after a failed handshake, which has consumed the streams. */
  #hasStreams = true;
  /** What arrived during a write. */
  readonly #received: Uint8Array[] = [];
  #ended = false;

  constructor(socket: TcpSocket, [input, output]: [InputStream, OutputStream]) {
    this.#socket = socket;
    this.#input = input;
    this.#output = output;
  }

  write(bytes: Uint8Array, until: number): void {
    onNetwork(() => {
      write(this.#output, bytes, () => this.#listen(until));
      this.#output.flush();
      while (this.#output.checkWrite() === 0n) this.#listen(until);
    });
  }

  /** Waits for room, and reads meanwhile. A server that answers a long request early would otherwise stop reading. */
  #listen(until: number): true {
    wait(until, this.#output, ...(this.#ended ? [] : [this.#input]));
    try {
      const bytes = this.#ended ? null : readNow(this.#input);
      if (bytes === null) this.#ended = true;
      else if (bytes.length > 0) this.#received.push(bytes);
    } catch (error) {
      // A server may answer and hang up as soon as it has the last byte. The read after that answer fails.
      if (this.#received.length === 0) throw error;
      this.#ended = true;
    }
    return true;
  }

  read(until: number): Uint8Array {
    return this.#received.shift() ?? onNetwork(() => read(this.#input, until)) ?? new Uint8Array();
  }

  startTls(serverName: string, until: number): void {
    if (this.#received.length > 0) throw unavailable('the server sent data before the handshake');
    this.#hasStreams = false;
    const streams = onNetwork(() => handshake(this.#socket, this.#input, this.#output, serverName, msUntil(until)));
    [this.#input, this.#output] = streams;
    this.#hasStreams = true;
  }

  close(): void {
    if (this.#hasStreams) {
      this.#input[Symbol.dispose]();
      this.#output[Symbol.dispose]();
    }
    this.#socket[Symbol.dispose]();
  }
}
