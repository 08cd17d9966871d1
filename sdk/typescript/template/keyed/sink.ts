// A keyed sink: each record becomes one file, so a replay overwrites it. Replace `put` to write to your own target.

import { Folder, field, keyed, type Rejection } from 'weir';

const LINE_FEED = 10;

export default keyed({
  name: 'my-sink',
  summary: 'Writes each record to a file that is named after its id.',
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  config: { directory: field.string('The granted folder for the files.') },

  open({ directory }) {
    const folder = new Folder(directory);
    // Other instances may write the same record at the same time.
    const temporary = `.${crypto.randomUUID()}.tmp`;

    return {
      profile: { target: `folder:${directory}`, maxBatchRecords: 1000, gaps: true },

      put(batch) {
        const rejections: Rejection[] = [];
        for (const { index, hash, value } of batch) {
          if (value === null) {
            rejections.push({ index, reason: 'the value is null' });
          } else if (value.includes(LINE_FEED)) {
            rejections.push({ index, reason: 'the value holds a line feed' });
          } else {
            folder.write(temporary, [value, '\n']);
            folder.rename(temporary, `${hash}.jsonl`);
          }
        }
        folder.sync();
        return rejections;
      },
    };
  },
});
