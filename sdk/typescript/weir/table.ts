// The pattern for tables. The host checks each value, and plans the changes of the table.

import type { Fields } from './config.ts';
import type { Rejection } from './contract.ts';
import { broken } from './error.ts';
import { Instance } from './instance.ts';
import { type About, described, type Opening, type Plugin, type Rejections, type Sink } from './plugin.ts';
import type { DataType, Rows, TableColumn, TextRow } from './rows.ts';

/** A page of rows ends once it has this many characters and values. */
const PAGE_SIZE = 1 << 20;

/** A table, and what the sink can do with it. */
export interface Definition {
  /** The table's name as a statement writes it. Messages show it, too. */
  name: string;
  /** A table without columns does not exist. */
  columns: TableColumn[];
  /** The columns of the primary key, in its order. */
  key?: string[];
  /** The zone in which the target reads a time without an offset, if that is known. */
  timeZone?: string;
  /** The most bytes in a column's name. */
  maxNameBytes?: number;
  /** Promises that `write` applies the `key`, `version`, `updated` and `deletes` of its rows. */
  upserts?: boolean;
  /** Asks for the rows' `json` in place of the columns' values. */
  takesJson?: boolean;
}

/** A change of the table that the host has planned. */
export interface TableChange {
  /** `create` has all columns, `move-aside` and `truncate` none, and each other action one. */
  action: 'create' | 'add-column' | 'change-type' | 'allow-null' | 'rename-column' | 'move-aside' | 'truncate';
  columns: TableColumn[];
  key: string[];
  /** The new name of a column, or what `move-aside` adds to the table's name. */
  newName: string;
  /** The value that stored and later rows get in a new column, as text. The sink must quote it. */
  default: string | null;
  /** The change as a statement in standard SQL, with column names in double quotes. */
  standardSql: string;
}

/** A transactional sink for a table. The host adds the options for tables, such as `create`, to its config. */
export interface TableSink extends Omit<Sink, 'invoke'> {
  /** Reads the table's definition, also if it does not exist. No transaction is open. */
  readTable(): Definition;
  /** Returns the SQL type for a new column, and what that type holds. */
  chooseType(wanted: DataType, isKey: boolean): [sqlType: string, held: DataType];
  /** Writes a change in the target's dialect, or returns `null` if the target cannot make it. */
  statement(change: TableChange): string | null;
  /** Runs a result of `statement`, at once and durably. */
  execute(statement: string): void;
  /** Writes checked rows into the open transaction. An exception ends the transaction. */
  write(label: string, rows: Rows): Rejections;
  /** Reads these columns of all committed rows back, in any order. It may be a generator. */
  readRows(columns: string[]): Iterable<TextRow>;
}

export type TablePlugin = Plugin<TableSink> & { isTable: true };

/** Makes an exactly-once plugin for a table. The project's Makefile needs `PATTERN := table`. */
export function table<F extends Fields>(
  about: About<F, Opening<TableSink>> & { handleFormats: string[] },
): TablePlugin {
  return { ...described<F, TableSink>({ ...about, guarantee: 'exactly-once' }), isTable: true };
}

/** A table sink as the host calls it. */
export class TableInstance extends Instance<TableSink> {
  #unread?: Iterator<TextRow>;

  readTable(): Definition {
    return this.call('readTable', (sink) => sink.readTable());
  }

  chooseType(wanted: DataType, isKey: boolean): [string, DataType] {
    return this.call('chooseType', (sink) => sink.chooseType(wanted, isKey));
  }

  statement(change: TableChange): string | null {
    return this.call('statement', (sink) => sink.statement(change));
  }

  execute(statement: string): void {
    this.call('execute', (sink) => sink.execute(statement));
  }

  write(label: string, rows: Rows): Rejection[] {
    return this.writeWith('write', label, rows.count, (sink) => sink.write(label, rows));
  }

  /** Page 0 starts anew. A page without rows is the end. */
  readRows(columns: string[], page: number): TextRow[] {
    if (page === 0) this.#unread = this.call('readRows', (sink) => sink.readRows(columns))[Symbol.iterator]();
    return this.call('readRows', () => {
      const rows: TextRow[] = [];
      for (let size = 0; size < PAGE_SIZE;) {
        const next = this.#unread?.next();
        if (!next || next.done) break;
        for (const value of next.value) {
          if (value !== null && typeof value !== 'string') throw broken('`readRows` must give strings or null');
          size += (value?.length ?? 0) + 8;
        }
        rows.push(next.value);
      }
      return rows;
    });
  }
}
