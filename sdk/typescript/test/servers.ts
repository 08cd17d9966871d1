// Servers on loopback. They run in a thread of their own, because the SDK's calls block the test's thread.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { Worker } from 'node:worker_threads';

/** Starts the servers, and returns their addresses. */
export async function servers(): Promise<{ echo: string; web: string; closed: string }> {
  const worker = new Worker(`(${listen})()`, { eval: true });
  const [[echo, web, closed]] = await once(worker, 'message');
  worker.unref();
  return { echo, web, closed };
}

async function listen(): Promise<void> {
  const [net, http] = [await import('node:net'), await import('node:http')];
  const echo = net.createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', (bytes) => (bytes.includes('bye') ? socket.end(bytes) : socket.write(bytes)));
  });
  // It answers with the status that the request asks for, and repeats the request.
  const web = http.createServer(async (request, response) => {
    const { method, url, headers } = request;
    const body = Buffer.concat(await request.toArray()).toString();
    if (url === '/silent') return;
    response.writeHead(Number((url === '/moved' ? undefined : headers.status) ?? 200), {
      Location: headers.next ?? '',
      'Retry-After': headers.later ?? '',
      Twice: ['a', 'b'],
    });
    response.end(
      JSON.stringify({ method, url, body, length: headers['content-length'], login: headers.authorization }),
    );
  });
  const all = [echo, web, net.createServer()];
  await Promise.all(all.map((server) => new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))));
  const addresses = all.map((server) => `127.0.0.1:${(server.address() as AddressInfo).port}`);
  await new Promise((resolve) => all[2].close(resolve));
  (await import('node:worker_threads')).parentPort?.postMessage(addresses);
}
