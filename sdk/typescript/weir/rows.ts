// The checked rows that a table sink receives, and their columns. `wit/table` has the exact rules.

import { decode } from './bytes.ts';
import { fieldsOf, text } from './changes/value.ts';
import { broken } from './error.ts';

export const KINDS = [
  'other',
  'boolean',
  'signed',
  'unsigned',
  'decimal',
  'float',
  'double',
  'text',
  'bytes',
  'uuid',
  'json',
  'date',
  'time',
  'local-timestamp',
  'timestamp',
] as const;

/** The values that a column holds. The kind `other` gets the field's text, which the target must judge. */
export interface DataType {
  kind: (typeof KINDS)[number];
  /** The bits of an integer, the digits of a decimal, or the characters of text. For the last two, 0 is no limit. */
  size?: number;
  /** The digits after the point, of a decimal or of the seconds of a time. */
  scale?: number;
}

export interface TableColumn {
  name: string;
  /** The type as the target writes it in a statement. */
  sqlType: string;
  dataType: DataType;
  notNull?: boolean;
  /** What a new row gets if it has no value for the column. The default is `null`. */
  fill?: 'null' | 'default' | 'sequence' | 'generated';
}

/** The values of one column, in Arrow's buffers. */
export interface Values {
  column: TableColumn;
  validity: Uint8Array;
  offsets: ArrayLike<number>;
  data: Uint8Array;
}

/** Checked rows that fill the same columns. */
export interface Rows {
  count: number;
  /** The columns that these rows fill. In a new row, the others get their defaults. Read them with `cell`. */
  columns: Values[];
  /** If the definition has `takesJson`: a line with a JSON object for each row. */
  json: Uint8Array;
  /** If it is empty, append the rows. Otherwise apply them in order, each to the row of its key. */
  key: string[];
  /** Skip a row or a delete if the stored row has a greater value in this column. */
  version: string | null;
  /** The columns to set in a stored row. One that is not among `columns` gets its default. */
  updated: string[];
  /** The bitmap behind `isDelete`. */
  deletes: Uint8Array;
}

/** The target's own text for each value of a row. Bytes are hexadecimal, and times are ISO 8601. */
export type TextRow = (string | null)[];

const bit = (bitmap: Uint8Array, index: number): boolean => ((bitmap[index >> 3] >> (index & 7)) & 1) === 1;

/** Whether a row is a delete, which has only its key and its version. */
export const isDelete = (rows: Rows, row: number): boolean => bit(rows.deletes, row);

/**
 * One value of a column. An integer is a `bigint`, and so is a time, which counts microseconds. A date counts days
 * since 1970. Decimals, UUIDs and JSON are text.
 */
export function cell(values: Values, row: number): null | boolean | number | bigint | string | Uint8Array {
  const { data, offsets } = values;
  if (!bit(values.validity, row)) return null;
  const view = () => new DataView(data.buffer, data.byteOffset, data.byteLength);
  switch (values.column.dataType.kind) {
    case 'boolean':
      return bit(data, row);
    case 'unsigned':
      return view().getBigUint64(8 * row, true);
    case 'float':
      return view().getFloat32(4 * row, true);
    case 'double':
      return view().getFloat64(8 * row, true);
    case 'date':
      return view().getInt32(4 * row, true);
    case 'signed':
    case 'time':
    case 'local-timestamp':
    case 'timestamp':
      return view().getBigInt64(8 * row, true);
    case 'bytes':
      return data.subarray(offsets[row], offsets[row + 1]);
    default:
      return decode(data.subarray(offsets[row], offsets[row + 1]));
  }
}

/** Reads these members of a JSON object as text, for `readRows`. No number loses a digit. */
export function textRow(json: Uint8Array, columns: readonly string[]): TextRow {
  const fields = fieldsOf(json);
  if (!fields) throw broken('a stored row is no JSON object');
  return columns
    .map((name) => fields.get(name) ?? 'null')
    .map((written) => (written === 'null' ? null : text(written)));
}
