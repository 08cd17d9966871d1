// A deferred sink: each part becomes one file, so a repeat changes nothing. Replace `send` to write to your own target.

import { badData, deferred, Folder, field } from 'weir';

const LINE_FEED = 10;
const LINE_END = Uint8Array.of(LINE_FEED);

export default deferred({
  name: 'my-sink',
  summary: 'Writes each part to a file that is named after its key.',
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  config: { directory: field.string('The granted folder for the files.') },

  open({ directory }) {
    const folder = new Folder(directory);
    // Other instances may send the same part at the same time.
    const temporary = `.${crypto.randomUUID()}.tmp`;

    return {
      // The limits of a batch are those of a part.
      profile: { target: `folder:${directory}`, maxBatchRecords: 1000 },

      send(key, part) {
        const lines = part.values.flatMap((value, index) => {
          if (value && !value.includes(LINE_FEED)) return [value, LINE_END];
          throw badData(`the value of ${part.id(index)} is null or holds a line feed`);
        });
        folder.write(temporary, lines);
        folder.rename(temporary, `${key}.jsonl`);
        folder.sync();
      },
    };
  },
});
