// A table in a folder. The file `.columns` has a line for each column, and each transaction is a file of JSON rows.
// Weir checks the values, and decides which columns the table needs.

import {
  broken,
  conflict,
  type DataType,
  decode,
  encode,
  Folder,
  field,
  SinkError,
  table,
  textRow,
  unavailable,
} from 'weir';

const LINE_FEED = 10;
const TYPES: Record<string, DataType> = {
  boolean: { kind: 'boolean' },
  bigint: { kind: 'signed', size: 64 },
  numeric: { kind: 'decimal' },
  real: { kind: 'float' },
  double: { kind: 'double' },
  date: { kind: 'date' },
  time: { kind: 'time', scale: 6 },
  timestamp: { kind: 'local-timestamp', scale: 6 },
  timestamptz: { kind: 'timestamp', scale: 6 },
  text: { kind: 'text' },
};

const pending = (label: string): string => `.${label}.pending`;
const visible = (label: string): string => `${label}.jsonl`;

export default table({
  name: 'my-sink',
  summary: 'Appends rows to a table in a folder, exactly once.',
  handleFormats: ['file-name/1'],
  needs: { 'wasi:filesystem/types': 'It writes to the folder in `directory`.' },
  config: { directory: field.string('The granted folder for the files.') },

  open({ directory }) {
    const folder = new Folder(directory);
    const columnLines = (): string => decode(folder.read('.columns') ?? new Uint8Array());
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
      profile: { target: `folder:${directory}` },

      // Without `takesJson`, `write` would get the values of each column.
      readTable() {
        const columns = Array.from(columnLines().matchAll(/(\w+) ([^\n]*)\n/g), ([, sqlType, name]) => ({
          name,
          sqlType,
          dataType: TYPES[sqlType],
        }));
        return { name: directory, columns, timeZone: 'UTC', maxNameBytes: 255, takesJson: true };
      },

      chooseType: (wanted) =>
        Object.entries(TYPES).find(([, held]) => held.kind === wanted.kind) ?? ['text', TYPES.text],

      // A SQL database can often run `change.standardSql`. Here, a statement lists the new columns.
      statement(change) {
        if (!['create', 'add-column'].includes(change.action) || change.default !== null) return null;
        return change.columns.map(({ sqlType, name }) => `${sqlType} ${name}\n`).join('');
      },

      execute(statement) {
        const temporary = `.${crypto.randomUUID()}.tmp`;
        folder.write(temporary, columnLines() + statement);
        folder.rename(temporary, '.columns');
        folder.sync();
      },

      begin({ label }) {
        if (folder.exists(pending(label)) || folder.exists(visible(label))) {
          throw conflict(`the label ${label} is already in use`);
        }
        folder.write(pending(label), '');
        writtenBytes = 0;
      },

      // Return a rejection for each row that your target refuses, as for a constraint.
      write(label, rows) {
        folder.append(pending(label), rows.json);
        writtenBytes += rows.json.length;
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

      *readRows(columns) {
        for (const name of folder.list().filter((name) => name.endsWith('.jsonl'))) {
          const lines = folder.read(name) ?? new Uint8Array();
          for (let start = 0, end = lines.indexOf(LINE_FEED); end >= 0; end = lines.indexOf(LINE_FEED, start)) {
            yield textRow(lines.subarray(start, end), columns);
            start = end + 1;
          }
        }
      },
    };
  },
});
