// Stores the state of each transaction as a file in a folder.
//
//   files of a label    the transaction is
//   neither             unknown here: never prepared, or aborted
//   .<label>.count      prepared: durable, and invisible to readers that skip hidden files
//   <label>.count       committed
//
// A commit is one atomic rename, so a reader never sees both files or a partial file. A rename
// survives a machine crash only after the folder is synced, so the sink syncs before it reports
// success to the host.

import { getDirectories } from 'wasi:filesystem/preopens@0.2.0';
import { broken, conflict, refused } from './errors.js';

const preparedName = (label) => `.${label}.count`;
const committedName = (label) => `${label}.count`;

export class Folder {
  // Fails when the folder is not granted, or is not a folder. Changes nothing.
  constructor(path) {
    this.descriptor = openFolder(path);
  }

  // Whether the label is prepared or committed.
  knows(label) {
    return this.#exists(preparedName(label)) || this.#exists(committedName(label));
  }

  // Makes the content durable and leaves it invisible.
  prepare(label, content) {
    // exclusive: never overwrite a file that was already prepared under this label.
    const file = this.descriptor.openAt({}, preparedName(label), { create: true, exclusive: true }, { write: true });
    try {
      const bytes = bytesOf(content);
      for (let written = 0; written < bytes.length; ) {
        written += Number(file.write(bytes.subarray(written), written));
      }
      file.sync();
    } finally {
      file[Symbol.dispose]();
    }
    this.descriptor.sync();
  }

  // Makes the prepared file visible if its content matches the handle. Safe to repeat, even from
  // two processes at once, because only one rename succeeds.
  commit(label, content) {
    const prepared = this.#read(preparedName(label));
    if (prepared !== undefined && prepared !== content) throw broken(`the handle is not the one of ${label}`);
    let verdict = 'committed';
    try {
      this.descriptor.renameAt(preparedName(label), this.descriptor, committedName(label));
    } catch (error) {
      if (error.payload !== 'no-entry') throw error;
      const found = this.#read(committedName(label));
      if (found === undefined) return 'unknown';
      if (found !== content) throw conflict(`${label} was committed with another content`);
      verdict = 'already-committed';
    }
    // Sync even if already committed: the process that renamed it may have died before syncing.
    this.descriptor.sync();
    return verdict;
  }

  // Removes the prepared file. Safe to repeat, and succeeds for an unknown label.
  abort(label) {
    if (this.#exists(committedName(label))) throw conflict(`${label} is committed`);
    try {
      this.descriptor.unlinkFileAt(preparedName(label));
    } catch (error) {
      if (error.payload !== 'no-entry') throw error;
      return;
    }
    this.descriptor.sync();
  }

  #exists(name) {
    return this.#read(name) !== undefined;
  }

  // The content of a file, or undefined if it does not exist. A count fits in one read.
  #read(name) {
    let file;
    try {
      file = this.descriptor.openAt({}, name, {}, { read: true });
    } catch (error) {
      if (error.payload === 'no-entry') return undefined;
      throw error;
    }
    try {
      const [bytes] = file.read(64, 0);
      return String.fromCharCode(...bytes);
    } finally {
      file[Symbol.dispose]();
    }
  }
}

// Finds the granted folder that contains the path, and opens the path relative to it.
function openFolder(path) {
  for (const [folder, name] of getDirectories()) {
    if (path === name) return folder;
    if (path.startsWith(`${name}/`)) {
      return folder.openAt({}, path.slice(name.length + 1), { directory: true }, { read: true, mutateDirectory: true });
    }
  }
  throw refused(`no folder ${path} was granted; a grant looks like \`grant: { folders: { ${path}: ./counts } }\``);
}

// There is no TextEncoder here; counts and digits are ASCII.
export const bytesOf = (text) => Uint8Array.from(text, (character) => character.charCodeAt(0));
