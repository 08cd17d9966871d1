// A two-phase commit: a transaction is a hidden file, and its commit renames that file.

import {
  bare,
  broken,
  concat,
  conflict,
  decode,
  encode,
  Folder,
  field,
  type Rejection,
  SinkError,
  unavailable,
} from 'weir';

const LINE_FEED = 10;
const NEWLINE = Uint8Array.of(LINE_FEED);

const pending = (label: string): string => `.${label}.pending`;
const visible = (label: string): string => `${label}.jsonl`;

export default bare({
  name: 'my-sink',
  summary: 'Writes each transaction to a file, exactly once.',
  guarantee: 'exactly-once',
  handleFormats: ['file-name/1'],
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  config: { directory: field.string('The granted folder for the files.') },

  open({ directory }) {
    const folder = new Folder(directory);
    let writtenBytes = 0;

    /** Returns false if the pending file is missing. */
    function rename(label: string): boolean {
      try {
        folder.rename(pending(label), visible(label));
        return true;
      } catch (error) {
        if (error instanceof SinkError && error.code === 'ENOENT') return false;
        throw error;
      }
    }

    return {
      profile: { target: `folder:${directory}`, gaps: true },

      begin({ label }) {
        if (folder.exists(pending(label)) || folder.exists(visible(label))) {
          throw conflict(`the label ${label} is already in use`);
        }
        folder.write(pending(label), '');
        writtenBytes = 0;
      },

      invoke(label, batch) {
        const lines: Uint8Array[] = [];
        const rejections: Rejection[] = [];
        for (const [index, value] of batch.values.entries()) {
          if (value === null) rejections.push({ index, reason: 'the value is null' });
          else if (value.includes(LINE_FEED)) rejections.push({ index, reason: 'the value holds a line feed' });
          else lines.push(value, NEWLINE);
        }
        const bytes = concat(lines);
        folder.append(pending(label), bytes);
        writtenBytes += bytes.length;
        return rejections;
      },

      // After this call, a commit must be able to succeed, even after a crash.
      precommit(label) {
        if (folder.size(pending(label)) !== writtenBytes) throw unavailable(`${pending(label)} has lost records`);
        folder.sync();
        return { handle: encode(pending(label)) };
      },

      // Weir may repeat this call, in any process, and in two processes at once.
      commit({ label }, handle) {
        if (decode(handle) !== pending(label)) throw broken(`the handle does not belong to the transaction ${label}`);
        const isRenamed = rename(label);
        // Only the visible file proves a commit. Someone may have removed the pending file.
        if (!isRenamed && !folder.exists(visible(label))) return 'unknown';
        folder.sync();
        return isRenamed ? 'committed' : 'already-committed';
      },

      // Weir may repeat this call, and may make it for a transaction that never began.
      abort({ label }) {
        folder.remove(pending(label));
        if (folder.exists(visible(label))) throw conflict(`the transaction ${label} is committed`);
        folder.sync();
      },
    };
  },
});
