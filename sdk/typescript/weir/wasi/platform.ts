import { getEnvironment } from 'wasi:cli/environment@0.2.12';
import { getStderr } from 'wasi:cli/stderr@0.2.12';
import { ask, get, plan } from 'weir:schema/columns@0.1.0';
import { encode } from '../bytes.ts';
import type { Platform } from '../platform.ts';
import { openFolder } from './files.ts';
import { request } from './http.ts';
import { sleep } from './streams.ts';
import { connect } from './tcp.ts';
import { trace } from './trace.ts';

/** The most that `blocking-write-and-flush` takes. */
const PIECE_BYTES = 4096;

function log(line: string): void {
  using stream = getStderr();
  const bytes = encode(`${line}\n`);
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
    stream.blockingWriteAndFlush(bytes.subarray(at, at + PIECE_BYTES));
  }
}

const env = (name: string): string | undefined => new Map(getEnvironment()).get(name);

export const platform: Platform = {
  log,
  env,
  trace,
  sleep,
  withGlobals: (_, call) => call(),
  openFolder,
  connect,
  request,
  schema: { ask, get, plan },
};
