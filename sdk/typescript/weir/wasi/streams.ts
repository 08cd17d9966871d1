// Waits, reads and writes on WASI's streams.

import { subscribeDuration } from 'wasi:clocks/monotonic-clock@0.2.12';
import { type Pollable, poll } from 'wasi:io/poll@0.2.12';
import type { InputStream, IoError, OutputStream } from 'wasi:io/streams@0.2.12';
import { msUntil } from '../deadline.ts';
import { refused, unavailable } from '../error.ts';

const READ_BYTES = 65536n;
/** The host traps on a larger write to an HTTP body, whatever it has allowed. */
const WRITE_BYTES = 1024 * 1024;
/** Failures that a retry does not cure. */
const PERMANENT = /denied|prohibited|invalid|too long|certificate|TLS alert|fatal alert/i;

/** A case of a WIT variant. An enum's case is given as its `tag`. */
export interface Failure {
  tag: string;
  val?: unknown;
}

/** The failure of a WASI call. It throws any other exception again. */
export function failureOf(error: unknown): Failure {
  if (!(error instanceof Error && 'payload' in error)) throw error;
  const { payload = 'invalid' } = error;
  return typeof payload === 'string' ? { tag: payload } : (payload as Failure);
}

export function networkError({ tag, val }: Failure): Error {
  let words = tag === 'closed' ? 'the server closed the connection' : tag.replaceAll('-', ' ');
  if (tag === 'last-operation-failed') {
    using cause = val as IoError;
    words = cause.toDebugString().split('\n')[0];
  } else if (typeof val === 'string') {
    // The TLS interface names the kind itself.
    if (tag === 'refused' || tag === 'unavailable') return (tag === 'refused' ? refused : unavailable)(val);
    words += `: ${val}`;
  }
  return (PERMANENT.test(words) ? refused : unavailable)(words);
}

/** Turns the failures of WASI's network calls into errors of the contract. */
export function onNetwork<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw networkError(failureOf(error));
  }
}

/** Also ends the exchange with a server that sends without a pause. */
function checkTime(until: number): void {
  if (performance.now() >= until) throw unavailable('timed out');
}

/** Blocks until one of the sources is ready. */
export function wait(until: number, ...sources: { subscribe(): Pollable }[]): void {
  checkTime(until);
  const pollables = sources.map((source) => source.subscribe());
  pollables.push(subscribeDuration(BigInt(msUntil(until)) * 1_000_000n));
  const ready = Array.from(poll(pollables));
  for (const pollable of pollables) pollable[Symbol.dispose]();
  if (ready.every((index) => index === sources.length)) throw unavailable('timed out');
}

export function sleep(ms: number): void {
  using timer = subscribeDuration(BigInt(Math.ceil(ms * 1_000_000)));
  poll([timer]);
}

/** Returns the bytes that have arrived, or null at the end. */
export function readNow(stream: InputStream): Uint8Array | null {
  try {
    return stream.read(READ_BYTES);
  } catch (error) {
    if (failureOf(error).tag === 'closed') return null;
    throw error;
  }
}

/** Waits for some bytes, or returns null at the end. */
export function read(stream: InputStream, until: number): Uint8Array | null {
  checkTime(until);
  for (;;) {
    const bytes = readNow(stream);
    if (bytes === null || bytes.length > 0) return bytes;
    wait(until, stream);
  }
}

/** Hands over all bytes. While the stream is full, it calls `pause`, and returns false if that does. */
export function write(stream: OutputStream, bytes: Uint8Array, pause: () => boolean): boolean {
  for (let done = 0; done < bytes.length;) {
    const room = Math.min(Number(stream.checkWrite()), WRITE_BYTES);
    if (room > 0) {
      // The short piece goes first. At a request's end, Nagle's algorithm would hold it back for 40 ms.
      const size = (bytes.length - done) % room || room;
      stream.write(bytes.subarray(done, done + size));
      done += size;
    } else if (!pause()) {
      return false;
    }
  }
  return true;
}
