import type { Platform } from '../platform.ts';
import { openFolder } from './files.ts';
import { connect, request } from './network.ts';

export const platform: Platform = {
  log: (line) => void process.stderr.write(`${line}\n`),
  env: (name) => process.env[name],
  trace: (error) => (error.stack?.match(/^ +at .*$/gm) ?? []).join('\n'),
  sleep: (ms) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
  withGlobals,
  openFolder,
  connect,
  request,
  schema: { ask: () => false, get: () => [], plan: (statement) => platform.log(statement) },
};

function withGlobals<T>(globals: object, call: () => T): T {
  const before = Object.keys(globals).map((name) => [name, Object.getOwnPropertyDescriptor(globalThis, name) ?? {}]);
  Object.defineProperties(globalThis, Object.getOwnPropertyDescriptors(globals));
  try {
    return call();
  } finally {
    Object.defineProperties(globalThis, Object.fromEntries(before));
  }
}
