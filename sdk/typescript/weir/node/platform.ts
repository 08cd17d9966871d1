import type { Platform } from '../platform.ts';
import { openFolder } from './files.ts';
import { connect, request } from './network.ts';

export const platform: Platform = {
  log: (line) => void process.stderr.write(`${line}\n`),
  env: (name) => process.env[name],
  trace: (error) => (error.stack?.match(/^ +at .*$/gm) ?? []).join('\n'),
  openFolder,
  connect,
  request,
};
