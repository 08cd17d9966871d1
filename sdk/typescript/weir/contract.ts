// The values of the contract `weir:sink@0.3.0`. `wit/deps/sink` has the full rules.

/** One lane's writes to one sink in one epoch. */
export interface Transaction {
  /** Matches `[a-z0-9-]{1,64}`, and is used only once. */
  label: string;
  epoch: bigint;
}

/** What the host says when it opens an instance. */
export interface Setup {
  pipeline: string;
  sink: string;
  /** From 0 to `lanes - 1`. A committer and a probe get 0. */
  lane: number;
  lanes: number;
  /** A probe only checks the target, and writes nothing. */
  role: 'writer' | 'committer' | 'probe';
  input: {
    format: 'opaque' | 'lines' | 'json' | 'csv';
    /** The names in a CSV header. A committer gets none. */
    columns: string[];
  };
  /** The host ends a longer call. The SDK's network calls time out before that. */
  callLimitMs: number;
  /** Why the records of one key can arrive out of order, or empty. A sink that writes by key warns of it. */
  unordered?: string;
  /** A record replaces the earlier one of its key, as in an updating query on Flink. */
  updates?: boolean;
  /** The records are dead letters that `weir replay` delivers, after later records. */
  replay?: boolean;
}

/** What an opened sink asks for and promises. */
export interface Profile {
  /** Names the place that the sink writes to, without credentials. It must stay the same for the same place. */
  target: string;
  /** Set it to false if the sink reads only `Batch.bytes`. */
  ends?: boolean;
  /** Asks for the records' keys. */
  keys?: boolean;
  /** Asks for the records' timestamps. */
  timestamps?: boolean;
  /** Asks for the records' headers. */
  headers?: boolean;
  /** A longer record arrives in a batch of its own. */
  maxBatchBytes?: number;
  maxBatchRecords?: number;
  /** How long the target keeps a prepared transaction. The default is for ever. */
  preparedLifetimeS?: number;
  /** How long a request can take effect after its sender is gone. The default is 1000 in `staged` and `changes`, else 0. */
  settleMs?: number;
  /** Other values of `target` that name the same place. */
  alsoKnownAs?: string[];
  /** How long the target remembers a finished transaction's label. The default is for ever. */
  labelsKeptS?: number;
  /** Lets a batch span gaps and tombstones. Then use `Batch.number`, never `raw.first + index`. */
  gaps?: boolean;
  /** Lets the host call `Sink.commitAll`. */
  jointCommit?: boolean;
  /** The host ends an epoch before a transaction has more. */
  maxTransactionRecords?: number;
  /** The same for the bytes of their values. */
  maxTransactionBytes?: number;
  /** For a deferred sink: parts of up to 64 MiB. It takes the place of `maxBatchBytes`. */
  maxPartBytes?: number;
}

export type Guarantee = 'exactly-once' | 'idempotent' | 'at-least-once';

export interface Description {
  name: string;
  version: string;
  summary: string;
  documentation: string;
  configSchema: string;
  guarantee: Guarantee;
  handleFormats: string[];
  needs: { name: string; why: string }[];
}

/** Values back to back. `absent` has the rising indexes of the null values. */
export interface Column {
  bytes: Uint8Array;
  ends: ArrayLike<number>;
  absent: Iterable<number>;
}

/** Records as the host sends them. `Batch` reads them. */
export interface RecordBatch {
  split: string;
  first: bigint;
  count: number;
  framing: 'bare' | 'line-feed';
  values: Column;
  keys: Column | null;
  timestamps: ArrayLike<bigint> | null;
  headers: { ends: ArrayLike<number>; names: Column; values: Column } | null;
  /** Each record's number, if the batch has gaps. */
  numbers?: ArrayLike<bigint>;
}

/** A record that the target can never take. The host makes it a dead letter. */
export interface Rejection {
  /** The record's position in its batch. */
  index: number;
  reason: string;
}

export interface Prepared {
  /** All that another process needs for the commit, in at most 64 KiB. */
  handle: Uint8Array;
  /** How many records the target holds, if it says so. */
  records?: number;
}

/** One transaction of a joint commit. */
export interface Decided {
  transaction: Transaction;
  handle: Uint8Array;
}

/** `lost`: the records were never visible, and never will be. `unknown`: the target no longer remembers. */
export type Verdict = 'committed' | 'already-committed' | 'lost' | 'unknown';

export type ErrorKind = 'unavailable' | 'refused' | 'bad-data' | 'conflict' | 'broken';

/** What a sink knows beyond the kind of an error. */
export type Cause =
  | 'lock-conflict'
  | 'epoch-too-large'
  | 'new-columns'
  | 'answer-lost'
  | 'stored-nothing'
  | 'partly-stored'
  | 'unknown'
  | 'data-lost';
