import { Batch, column, ends } from './batch.ts';
import { concat } from './bytes.ts';
import type { Column, RecordBatch, Setup } from './contract.ts';

/**
 * The records that a deferred sink sends under one key. They may span splits and gaps, so `raw.split` and `raw.first`
 * describe only the first record. The framing is `line-feed` only if every run has it.
 */
export class Part extends Batch {
  /** The format, and the names in a CSV header. */
  readonly input: Setup['input'];
  /** The same records, as one batch for each run of consecutive ones. */
  readonly runs: readonly Batch[];
  /**
   * The longest time since an earlier call can have stored it, if one can. If the target may have forgotten its key
   * since, throw an error with the known cause `unknown`.
   */
  readonly sentBeforeS: number | undefined;
  readonly #starts: number[];

  /** Needs at least one run. */
  constructor(input: Setup['input'], runs: readonly Batch[], sentBeforeS?: number) {
    const starts = offsets(runs.map(({ count }) => count));
    super(runs.length === 1 ? runs[0].raw : join(runs, starts));
    this.input = input;
    this.runs = runs;
    this.sentBeforeS = sentBeforeS;
    this.#starts = starts;
  }

  override id(index: number): string {
    const run = this.#runOf(index);
    return this.runs[run].id(index - this.#starts[run]);
  }

  override number(index: number): bigint {
    const run = this.#runOf(index);
    return this.runs[run].number(index - this.#starts[run]);
  }

  #runOf(index: number): number {
    let [low, high] = [0, this.runs.length];
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (this.#starts[middle] <= index) low = middle;
      else high = middle;
    }
    return low;
  }
}

function join(runs: readonly Batch[], starts: number[]): RecordBatch {
  const raws = runs.map(({ raw }) => raw);
  const framing = raws.every((raw) => raw.framing === 'line-feed') ? 'line-feed' : 'bare';
  const values = runs.map((run) => (run.raw.framing === framing ? run.raw.values : column(run.values)));
  const keys = raws.flatMap((raw) => raw.keys ?? []);
  const headers = raws.flatMap((raw) => raw.headers ?? []);
  return {
    ...raws[0],
    count: starts[runs.length],
    framing,
    values: joinColumns(values, starts),
    keys: raws[0].keys && joinColumns(keys, starts),
    timestamps: raws[0].timestamps && raws.flatMap((raw) => Array.from(raw.timestamps ?? [])),
    headers: raws[0].headers && joinHeaders(headers),
  };
}

function joinHeaders(all: NonNullable<RecordBatch['headers']>[]): RecordBatch['headers'] {
  const starts = offsets(all.map(({ names }) => names.ends.length));
  const names = all.map((headers) => headers.names);
  const values = all.map((headers) => headers.values);
  return {
    ends: all.flatMap((headers, at) => shifted(headers.ends, starts[at])),
    names: joinColumns(names, starts),
    values: joinColumns(values, starts),
  };
}

/** `starts` has the index of each column's first value in the result. */
function joinColumns(all: Column[], starts: number[]): Column {
  const pieces = all.map(({ bytes }) => bytes);
  const places = offsets(pieces.map(({ length }) => length));
  return {
    bytes: concat(pieces),
    ends: all.flatMap((each, at) => shifted(each.ends, places[at])),
    absent: all.flatMap((each, at) => shifted(each.absent, starts[at])),
  };
}

const shifted = (numbers: ArrayLike<number> | Iterable<number>, offset: number): number[] =>
  Array.from(numbers, (number) => number + offset);

/** Where each piece begins, and then where the last one ends. */
const offsets = (sizes: number[]): number[] => [0, ...ends(sizes.map((length) => ({ length })))];
