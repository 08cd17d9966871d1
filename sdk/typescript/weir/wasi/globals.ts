// Supplies the globals of `web.d.ts` that QuickJS lacks. It runs before the author's modules.

import './encoding.ts';
import { getRandomBytes, getRandomU64 } from 'wasi:random/random@0.2.12';
import { log } from '../log.ts';
import { globals } from '../loop.ts';

function getRandomValues<T extends ArrayBufferView>(array: T): T {
  new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(getRandomBytes(BigInt(array.byteLength)));
  return array;
}

function randomUUID(): string {
  const bytes = getRandomBytes(16n);
  bytes[6] = 0x40 | (bytes[6] & 0x0f);
  bytes[8] = 0x80 | (bytes[8] & 0x3f);
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');
  return hex.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/** Call it in each instance. The build saves the state of `Math.random`, so all would draw the same numbers. */
export function renewRandom(): void {
  Math.random = () => Number(getRandomU64() >> 11n) / 2 ** 53;
}

// QuickJS ignores the zone, and would give another day.
for (const name of ['toLocaleString', 'toLocaleDateString', 'toLocaleTimeString'] as const) {
  const inUtc = Date.prototype[name];
  Date.prototype[name] = function (_locales?: unknown, options?: { timeZone?: string }): string {
    if (/^(Etc\/)?(UTC|GMT)$/i.test(options?.timeZone ?? 'UTC')) return inUtc.call(this);
    throw new RangeError(
      `the sandbox has no time zone ${options?.timeZone}; use UTC, or moment-timezone, which has its own zones`,
    );
  };
}

Object.assign(globalThis, globals, {
  console: { debug: log.info, log: log.info, info: log.info, warn: log.warn, error: log.warn },
  crypto: { getRandomValues, randomUUID },
});
Object.assign(Error, { stackTraceLimit: 30 });
