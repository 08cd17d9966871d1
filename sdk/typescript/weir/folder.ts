import { platform } from '#platform';
import { concat, type Data } from './bytes.ts';
import { refused, SinkError, whileDoing } from './error.ts';
import type { Files } from './platform.ts';

const BLOCK_BYTES = 256 * 1024;

/** The files in a granted folder. A failed call throws a `SinkError` whose code is POSIX's, such as `ENOSPC`. */
export class Folder {
  readonly path: string;
  readonly #files: Files;

  /** Opens a folder that exists. In the sandbox, `path` is a key of `grant.folders`, or lies below one. */
  constructor(path: string) {
    this.path = path;
    const files = whileDoing(`cannot open the folder ${path}`, () => unlessMissing(() => platform.openFolder(path)));
    if (!files) {
      const grant = `grant: { folders: { ${path}: ./out } }`;
      throw refused(`the folder ${path} is not there; create it, and give the sink \`${grant}\``);
    }
    this.#files = files;
  }

  exists(name: string): boolean {
    return this.size(name) !== undefined;
  }

  /** A file's bytes, or `undefined` if it is missing. */
  size(name: string): number | undefined {
    return this.#try('look for', name, () => unlessMissing(() => this.#files.size(name)));
  }

  /** The names in the folder, sorted. */
  list(): string[] {
    return this.#try('list', '', () => this.#files.list().sort());
  }

  /** A whole file, or `undefined` if it is missing. */
  read(name: string): Uint8Array | undefined {
    const blocks = [...this.blocks(name)];
    return this.exists(name) ? concat(blocks) : undefined;
  }

  /** Reads a file in pieces, so that its size does not matter. It stops when the file is missing. */
  *blocks(name: string): Generator<Uint8Array> {
    for (let offset = 0; ;) {
      const block = this.#try('read', name, () => unlessMissing(() => this.#files.read(name, offset, BLOCK_BYTES)));
      if (!block?.length) return;
      offset += block.length;
      yield block;
    }
  }

  /** Creates or overwrites a file, and syncs it. A reader can see a part of it: `rename` avoids that. */
  write(name: string, data: Data): void {
    this.#try('write', name, () => this.#files.write(name, concat(data), 'replace'));
  }

  /** Creates or extends a file, and syncs it. */
  append(name: string, data: Data): void {
    this.#try('append to', name, () => this.#files.write(name, concat(data), 'append'));
  }

  /** Replaces `to` in one atomic step. */
  rename(from: string, to: string): void {
    this.#try('rename', from, () => this.#files.rename(from, to));
  }

  /** A missing file is no error. */
  remove(name: string): void {
    this.#try('remove', name, () => unlessMissing(() => this.#files.remove(name)));
  }

  /** Makes new, renamed and removed names survive a crash of the machine. */
  sync(): void {
    this.#try('sync', '', () => this.#files.sync());
  }

  #try<T>(verb: string, name: string, work: () => T): T {
    return whileDoing(`cannot ${verb} ${this.path}/${name}`, work);
  }
}

function unlessMissing<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof SinkError && error.code === 'ENOENT') return undefined;
    throw error;
  }
}
