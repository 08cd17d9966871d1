import * as fs from 'node:fs';
import { join } from 'node:path';
import { fileError } from '../error.ts';
import type { Files } from '../platform.ts';

export function openFolder(folder: string): Files {
  const at = (name: string) => join(folder, name);
  if (!guarded(() => fs.statSync(folder)).isDirectory()) throw fileError('ENOTDIR');
  return {
    size: (name) => guarded(() => fs.statSync(at(name)).size),
    list: () => guarded(() => fs.readdirSync(folder)),
    read: (name, offset, length) =>
      withFile(at(name), 'r', (file) => {
        const bytes = new Uint8Array(length);
        return bytes.subarray(0, fs.readSync(file, bytes, 0, length, offset));
      }),
    write: (name, bytes, mode) =>
      withFile(at(name), mode === 'append' ? 'a' : 'w', (file) => {
        fs.writeFileSync(file, bytes);
        fs.fsyncSync(file);
      }),
    rename: (from, to) => guarded(() => fs.renameSync(at(from), at(to))),
    remove: (name) => guarded(() => fs.unlinkSync(at(name))),
    sync: () => withFile(folder, 'r', fs.fsyncSync),
  };
}

function withFile<T>(path: string, flags: string, work: (file: number) => T): T {
  const file = guarded(() => fs.openSync(path, flags));
  try {
    return guarded(() => work(file));
  } finally {
    fs.closeSync(file);
  }
}

function guarded<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    const { errno, code } = error as NodeJS.ErrnoException;
    throw errno && code ? fileError(code) : error;
  }
}
