// A staged sink: each transaction becomes one file. Replace the four functions to write to your own target.
//
//   .LABEL.staged    the hidden records
//   LABEL.jsonl      the visible records, and the note of a commit
//   .LABEL.aborted   the note of an abort

import { Folder, field, type Outcome, type Rejection, SinkError, staged } from 'weir';

const LINE_FEED = 10;
const NEWLINE = Uint8Array.of(LINE_FEED);

const hidden = (label: string) => `.${label}.staged`;
const visible = (label: string) => `${label}.jsonl`;
const aborted = (label: string) => `.${label}.aborted`;

export default staged({
  name: 'my-sink',
  summary: 'Writes each transaction to a file, exactly once.',
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  config: { directory: field.string('The granted folder for the files.') },

  open({ directory }) {
    const folder = new Folder(directory);

    function outcome(label: string): Outcome | undefined {
      if (folder.exists(visible(label))) return 'commit';
      return folder.exists(aborted(label)) ? 'abort' : undefined;
    }

    function show(label: string): void {
      try {
        folder.rename(hidden(label), visible(label));
      } catch (error) {
        if (!(error instanceof SinkError && error.code === 'ENOENT')) throw error;
        // Nothing is staged, or another committer was faster. `append` never empties a file.
        if (!outcome(label)) folder.append(visible(label), '');
      }
    }

    return {
      profile: { target: `folder:${directory}`, gaps: true },
      outcome,

      stage(label, batch) {
        const lines: Uint8Array[] = [];
        const rejections: Rejection[] = [];
        for (const [index, value] of batch.values.entries()) {
          if (value === null) rejections.push({ index, reason: 'the value is null' });
          else if (value.includes(LINE_FEED)) rejections.push({ index, reason: 'the value holds a line feed' });
          else lines.push(value, NEWLINE);
        }
        folder.append(hidden(label), lines);
        folder.sync();
        return rejections;
      },

      staged(label) {
        let count = 0;
        for (const block of folder.blocks(hidden(label))) {
          for (let at = block.indexOf(LINE_FEED); at >= 0; at = block.indexOf(LINE_FEED, at + 1)) count++;
        }
        return count;
      },

      settle(label, wanted) {
        if (!outcome(label)) {
          if (wanted === 'commit') show(label);
          else folder.append(aborted(label), '');
        }
        folder.remove(hidden(label));
        folder.sync();
      },
    };
  },
});
