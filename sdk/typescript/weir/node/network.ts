// Node has no blocking network calls. So a worker thread makes them, and this thread sleeps until it answers.

import { MessageChannel, receiveMessageOnPort, Worker } from 'node:worker_threads';
import { msUntil } from '../deadline.ts';
import { refused, unavailable } from '../error.ts';
import type { Connection, HttpRequest, HttpResponse } from '../platform.ts';
import { type Answer, type Line, type Operations, serve } from './worker.ts';

/** The worker needs this long at the most to start, and to report a time-out. */
const GRACE_MS = 10_000;

let line: Line | undefined;
let lastSocket = 0;

export function connect(host: string, port: number, until: number): Connection {
  const id = ++lastSocket;
  call(until, 'connect', id, host, port);
  return {
    write: (bytes, until) => call(until, 'write', id, bytes),
    read: (until) => call(until, 'read', id),
    startTls: (serverName, until) => call(until, 'startTls', id, serverName),
    close: () => call(performance.now() + GRACE_MS, 'close', id),
  };
}

export const request = (request: HttpRequest, until: number): HttpResponse => call(until, 'request', request);

type Arguments<Name extends keyof Operations> = Operations[Name] extends (
  signal: AbortSignal,
  ...rest: infer A
) => unknown
  ? A
  : never;

function call<Name extends keyof Operations>(
  until: number,
  name: Name,
  ...given: Arguments<Name>
): Awaited<ReturnType<Operations[Name]>> {
  const timeoutMs = msUntil(until);
  line ??= start();
  Atomics.store(line.answered, 0, 0);
  line.port.postMessage({ name, given, timeoutMs });
  Atomics.wait(line.answered, 0, 0, timeoutMs + GRACE_MS);
  const answer: Answer | undefined = receiveMessageOnPort(line.port)?.message;
  if (!answer) {
    line = undefined;
    throw new Error('the thread for network calls does not answer');
  }
  if (answer.failure) throw (/certificate|alert/i.test(answer.failure) ? refused : unavailable)(answer.failure);
  return answer.value as Awaited<ReturnType<Operations[Name]>>;
}

function start(): Line {
  const { port1, port2 } = new MessageChannel();
  const answered = new Int32Array(new SharedArrayBuffer(4));
  const workerData: Line = { port: port2, answered };
  new Worker(`(${serve})()`, { eval: true, workerData, transferList: [port2] }).unref();
  return { port: port1, answered };
}
