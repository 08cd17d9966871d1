// Turns records into changes, and refuses a pipeline that would give a wrong copy.

import type { Batch } from '../batch.ts';
import type { Rejection, Setup } from '../contract.ts';
import { refused } from '../error.ts';
import { log } from '../log.ts';
import type { SchemaColumn } from '../platform.ts';
import { schema } from '../schema.ts';
import { sha256 } from '../sha256.ts';
import { boolean, fieldsOf, integer, isNested, text, typed, type Value } from './value.ts';

const NO_KEY = 'the records have no key; declare it in the pipeline, as in `types: { id: long key }`';
const NO_JSON = "changes must be JSON; set the source's `format`, or add the step `format: { to: json }`";
const NO_DELETED =
  'the records have the field `__deleted`; write `deleted: __deleted` in the config, or `deleted: false` to keep every change as a row';
const NO_REPLAY =
  'without `version`, a replayed change could undo a newer one; update those rows at the source instead';
const UNORDERED = 'an older change of a key can arrive after a newer one';
const NULL = 'the value is null; if it is a tombstone, set `changes` at the source';
const NO_OBJECT = 'the record is no JSON object of valid Unicode, with at most 128 levels';

/** An upsert or a delete. */
export interface Change {
  /** The columns of the key. */
  readonly key: Record<string, Value>;
  /** The key as one text. Several columns are sorted by name, and joined by commas. */
  readonly keyText: string;
  /** The SHA-256 of `keyText`, as 64 hex digits. */
  readonly keyHash: string;
  /** Only if the config has `version`. */
  readonly version: bigint | undefined;
  /** All fields but the mark of deletes. A delete has only its key. */
  readonly row: Record<string, Value>;
  /** The row as one line of JSON, with every digit. Use it in place of `JSON.stringify`, which takes no `bigint`. */
  readonly json: string;
}

/** A change, and its record's index in the batch. */
export interface Read {
  index: number;
  isDelete: boolean;
  change: Change;
}

/** Reads the batches of one instance. */
export class Reader {
  readonly #deleted: string | false | undefined;
  readonly #version: string | undefined;
  #columns = new Map<string, SchemaColumn>();
  /** The sorted names of the key's columns, from the first batch on. */
  #key: string[] = [];

  constructor(deleted: string | false | undefined, version: string | undefined, setup: Setup) {
    this.#deleted = deleted;
    this.#version = version;
    const hasTypes = schema.ask(true);
    if (setup.role === 'committer') return;
    if (setup.input.format !== 'json') throw refused(NO_JSON);
    const columns = schema.columns();
    if (!hasTypes || (columns.length > 0 && !columns.some(({ key }) => key))) throw refused(NO_KEY);
    if (version !== undefined) return;
    if (setup.replay && typeof deleted === 'string') throw refused(NO_REPLAY);
    if (setup.unordered && !setup.replay) throw refused(`${UNORDERED}: ${setup.unordered}`);
    if (setup.unordered) log.warn(`${UNORDERED}: ${setup.unordered}`);
  }

  /** Rejects the records that are no valid changes. */
  read(batch: Batch): { reads: Read[]; rejections: Rejection[] } {
    this.#takeColumns(schema.columns());
    const [reads, rejections]: [Read[], Rejection[]] = [[], []];
    for (const [index, record] of batch.values.entries()) {
      const fields = record && fieldsOf(record);
      if (this.#deleted === undefined && fields?.has('__deleted')) throw refused(NO_DELETED);
      const read = fields ? this.#read(index, fields) : record ? NO_OBJECT : NULL;
      if (typeof read === 'string') rejections.push({ index, reason: read });
      else reads.push(read);
    }
    return { reads, rejections };
  }

  #takeColumns(columns: SchemaColumn[]): void {
    const key = columns.flatMap((column) => (column.key ? [column.name] : [])).sort();
    if (key.length === 0) throw refused(NO_KEY);
    if (this.#key.length > 0 && JSON.stringify(this.#key) !== JSON.stringify(key)) {
      const change = `the key was (${this.#key.join(', ')}), and is now (${key.join(', ')})`;
      throw refused(`${change}, so old rows would stay; declare one key in the pipeline's \`types\``);
    }
    this.#key = key;
    this.#columns = new Map(columns.map((column) => [column.name, column]));
  }

  /** A string is the reason for a rejection. */
  #read(index: number, fields: Map<string, string>): Read | string {
    const [mark, named] = [this.#deleted, this.#version];
    const isDelete = typeof mark === 'string' && boolean(text(fields.get(mark) ?? ''));
    if (isDelete === undefined) {
      return `the field ${mark} is missing, or neither true nor false; keep it in each \`map\` step, or correct \`deleted\``;
    }
    const version = named === undefined ? undefined : integer(text(fields.get(named) ?? ''));
    if (named !== undefined && version === undefined) {
      return `the field ${named} is missing, or no long, but \`version\` needs it in every record`;
    }
    const [values, spelled] = [new Map<string, Value>(), new Map<string, string>()];
    for (const [name, written] of fields) {
      const column = this.#columns.get(name);
      if (name === mark || (isDelete && !column?.key)) continue;
      const found = typed(column?.kind ?? '', written);
      if (!found) return `column ${name}: the value does not fit the type ${column?.kind}`;
      values.set(name, found[0]);
      spelled.set(name, found[1]);
    }
    for (const { name, key, required } of this.#columns.values()) {
      if (name === mark || !(key || (required && !isDelete))) continue;
      if ((values.get(name) ?? null) === null) return `column ${name}: the value is missing or null`;
      if (key && isNested(spelled.get(name) ?? '')) return `column ${name}: a key cannot be a list or an object`;
    }
    return { index, isDelete, change: change(this.#key, version, values, spelled) };
  }
}

function change(
  key: string[],
  version: bigint | undefined,
  values: Map<string, Value>,
  spelled: Map<string, string>,
): Change {
  const parts = key.map((name) => text(spelled.get(name) ?? ''));
  const keyText = parts.length === 1 ? parts[0] : parts.map((part) => part.replace(/[\\,]/g, '\\$&')).join(',');
  return {
    key: Object.fromEntries(key.map((name) => [name, values.get(name) ?? null])),
    keyText,
    version,
    row: Object.fromEntries(values),
    get keyHash() {
      return sha256(keyText);
    },
    get json() {
      return `{${Array.from(spelled, ([name, written]) => `${JSON.stringify(name)}:${written}`).join(',')}}`;
    },
  };
}
