import { concat, decode } from './bytes.ts';
import type { Column, RecordBatch } from './contract.ts';
import { sha256 } from './sha256.ts';

export const LINE_FEED = 10;
export const UNKNOWN_TIME = -(2n ** 63n);

export type Header = [name: string, value: Uint8Array | null];
type Cells = (Uint8Array | null)[];

/** Records of one split. Iterate over it, or read whole columns, which is faster. Nothing is copied. */
export class Batch implements Iterable<SinkRecord> {
  /** The columns, as the contract has them. */
  readonly raw: RecordBatch;
  #values?: Cells;
  #keys?: Cells;
  #headers?: Header[][];

  constructor(raw: RecordBatch) {
    this.raw = raw;
  }

  get count(): number {
    return this.raw.count;
  }

  /** The values back to back. With `raw.framing` of `line-feed`, this is a text file. */
  get bytes(): Uint8Array {
    return this.raw.values.bytes;
  }

  /** The values, without the framing's line feed. */
  get values(): readonly (Uint8Array | null)[] {
    if (!this.#values) {
      const { values, framing, count } = this.raw;
      const ends = values.ends.length === count ? values.ends : lineEnds(values.bytes);
      this.#values = cells({ ...values, ends }, framing === 'line-feed' ? 1 : 0);
    }
    return this.#values;
  }

  /** Needs `keys: true` in the profile. */
  get keys(): readonly (Uint8Array | null)[] {
    this.#keys ??= cells(asked(this.raw.keys, 'keys'));
    return this.#keys;
  }

  /** Needs `headers: true` in the profile. */
  get headers(): readonly Header[][] {
    if (!this.#headers) {
      const { ends, names, values } = asked(this.raw.headers, 'headers');
      const contents = cells(values);
      const all = cells(names).map((name, entry): Header => [name ? decode(name) : '', contents[entry]]);
      this.#headers = Array.from(ends, (end, index) => all.slice(index ? ends[index - 1] : 0, end));
    }
    return this.#headers;
  }

  /** A record's number in its split. Without `gaps` in the profile, it is `raw.first + index`. */
  number(index: number): bigint {
    return this.raw.numbers?.[index] ?? this.raw.first + BigInt(index);
  }

  /** The `id` of the record at a position. */
  id(index: number): string {
    return `${this.raw.split}:${this.number(index)}`;
  }

  /** The record at a position from 0 to `count - 1`. */
  record(index: number): SinkRecord {
    if (index >>> 0 !== index || index >= this.count) {
      throw new RangeError(`a batch of ${this.count} records has no record ${index}`);
    }
    return new SinkRecord(this, index);
  }

  *[Symbol.iterator](): Iterator<SinkRecord> {
    for (let index = 0; index < this.raw.count; index++) yield new SinkRecord(this, index);
  }
}

/** One record of a batch. Each property is computed when it is read. */
export class SinkRecord {
  readonly #batch: Batch;
  /** The position in the batch, as a rejection needs it. */
  readonly index: number;

  constructor(batch: Batch, index: number) {
    this.#batch = batch;
    this.index = index;
  }

  /** Its number in its split. */
  get number(): bigint {
    return this.#batch.number(this.index);
  }

  /** `SPLIT:NUMBER`. It names the record for ever, and can be longer than 512 bytes. */
  get id(): string {
    return this.#batch.id(this.index);
  }

  /** The SHA-256 of `id`, as 64 hex digits. */
  get hash(): string {
    return sha256(this.id);
  }

  get value(): Uint8Array | null {
    return this.#batch.values[this.index];
  }

  /** The value as UTF-8. Invalid bytes become U+FFFD. */
  get text(): string | null {
    const value = this.value;
    return value && decode(value);
  }

  /** Needs `keys: true` in the profile. */
  get key(): Uint8Array | null {
    return this.#batch.keys[this.index];
  }

  /** Milliseconds since 1970, or null if the source gave no time. Needs `timestamps: true` in the profile. */
  get timestamp(): number | null {
    const time = asked(this.#batch.raw.timestamps, 'timestamps')[this.index];
    return time === UNKNOWN_TIME ? null : Number(time);
  }

  /** Needs `headers: true` in the profile. */
  get headers(): readonly Header[] {
    return this.#batch.headers[this.index];
  }
}

function asked<T>(column: T | null, name: string): T {
  if (column) return column;
  throw new TypeError(`the batch has no ${name}; add \`${name}: true\` to the sink's profile`);
}

/** Cuts a column into its values, each without its last `framing` bytes. */
function cells({ bytes, ends, absent }: Column, framing = 0): Cells {
  const { buffer, byteOffset } = bytes;
  const all: Cells = [];
  for (let index = 0, count = ends.length, start = 0; index < count; index++) {
    const end = ends[index];
    // In QuickJS, this is faster than `subarray`.
    all[index] = new Uint8Array(buffer, byteOffset + start, end > start ? end - start - framing : 0);
    start = end;
  }
  for (const index of absent) all[index] = null;
  return all;
}

/** Joins values, each followed by `framing`. */
export function column(values: readonly (string | Uint8Array | null)[], framing = ''): Column {
  const parts = values.map((value) => concat([value ?? '', framing]));
  const absent = values.flatMap((value, index) => (value === null ? [index] : []));
  return { bytes: concat(parts), ends: ends(parts), absent };
}

/** Where each part ends, if they lie back to back. */
export function ends(parts: readonly { length: number }[]): number[] {
  const all: number[] = [];
  for (const part of parts) all.push((all.at(-1) ?? 0) + part.length);
  return all;
}

function lineEnds(bytes: Uint8Array): number[] {
  const ends: number[] = [];
  for (let end = bytes.indexOf(LINE_FEED) + 1; end > 0; end = bytes.indexOf(LINE_FEED, end) + 1) ends.push(end);
  return ends;
}
