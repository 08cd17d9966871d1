// A sink for changes: each row of a table is one file. Replace `upsert` and `delete` to write to your own target.

import { changes, Folder, field } from 'weir';

export default changes({
  name: 'my-sink',
  summary: 'Keeps a copy of a table, with a file for each row.',
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  // The SDK adds the key `deleted`.
  config: { directory: field.string('The granted folder for the rows.') },

  open({ directory }) {
    const folder = new Folder(directory);
    // Other instances write at the same time.
    const temporary = `.${crypto.randomUUID()}.tmp`;

    return {
      profile: { target: `folder:${directory}`, maxBatchRecords: 1000 },

      // If your target refuses a change, return `[{ index, reason }]` with its index in `changes`.
      upsert(changes) {
        for (const { keyHash, json } of changes) {
          folder.write(temporary, [json, '\n']);
          folder.rename(temporary, `${keyHash}.jsonl`);
        }
        folder.sync();
      },

      // A missing row is no error.
      delete(changes) {
        for (const { keyHash } of changes) folder.remove(`${keyHash}.jsonl`);
        folder.sync();
      },
    };
  },
});
