// Drives a sink natively, as the host would. Import it as `weir/testing`.

import './web.ts';
import { Batch, column, ends, LINE_FEED, UNKNOWN_TIME } from './batch.ts';
import { concat } from './bytes.ts';
import type { Prepared, Profile, Rejection, Setup, Verdict } from './contract.ts';
import { DeferredInstance, type DeferredPlugin } from './deferred.ts';
import { Instance } from './instance.ts';
import type { Plugin } from './plugin.ts';
import { schema } from './schema.ts';
import { TableInstance, type TablePlugin } from './table.ts';

type Value = string | Uint8Array | null;

const USUAL: Setup = {
  pipeline: 'test',
  sink: 'test',
  lane: 0,
  lanes: 1,
  role: 'writer',
  input: { format: 'json', columns: [] },
  callLimitMs: 30_000,
};

export interface TestRecord {
  value: Value;
  key?: Value;
  timestamp?: number;
  headers?: [name: string, value: Value][];
}

/** Makes a batch of values or whole records. Its framing is `line-feed` if the values allow that. */
export function batch(
  items: (Value | TestRecord)[],
  origin: { split?: string; first?: number | bigint; numbers?: bigint[] } = {},
): Batch {
  const records = items.map((item): TestRecord => (isValue(item) ? { value: item } : item));
  const values = records.map(({ value }) => value);
  const lines = values.every((value) => !concat(value ?? '').includes(LINE_FEED));
  const headers = records.flatMap((record) => record.headers ?? []);
  return new Batch({
    split: origin.split ?? 'test',
    first: BigInt(origin.numbers?.[0] ?? origin.first ?? 0),
    numbers: origin.numbers ?? [],
    count: records.length,
    framing: lines ? 'line-feed' : 'bare',
    values: column(values, lines ? '\n' : ''),
    keys: column(records.map(({ key }) => key ?? null)),
    timestamps: records.map(({ timestamp }) => (timestamp === undefined ? UNKNOWN_TIME : BigInt(timestamp))),
    headers: {
      ends: ends(records.map((record) => record.headers ?? [])),
      names: column(headers.map(([name]) => name)),
      values: column(headers.map(([, value]) => value)),
    },
  });
}

/** Sets the columns of all later batches, as a pipeline's `types` do: `types('id: long key', 'name: string')`. */
export function types(...columns: string[]): void {
  const declared = columns.map((column) => {
    const [, name = '', kind = '', flags = ''] = /^(.*?):(.*?)((?: key| required)*)$/.exec(column) ?? [];
    const key = flags.includes('key');
    return { name, kind: kind.trim(), key, required: flags !== '', hasDefault: false, metadata: false };
  });
  schema.pretend(declared);
}

/** Opens a sink, by default as a writer. It checks the config, and fills in the defaults. */
export function open(plugin: Plugin, config: object, setup: Partial<Setup> = {}): Driver {
  return new Driver(new Instance(plugin, config, { ...USUAL, ...setup }));
}

/** Opens a table sink, by default as a writer. The config has only the sink's own options. */
export function openTable(plugin: TablePlugin, config: object, setup: Partial<Setup> = {}): TableInstance {
  return new TableInstance(plugin, config, { ...USUAL, ...setup });
}

/** Opens a deferred sink, by default as a committer. Each part gets the `input` of the setup. */
export function openDeferred(plugin: DeferredPlugin, config: object, setup: Partial<Setup> = {}): DeferredDriver {
  const { input, ...rest }: Setup = { ...USUAL, role: 'committer', ...setup };
  const columns = rest.role === 'committer' ? [] : input.columns;
  const instance = new DeferredInstance(plugin, config, { ...rest, input: { ...input, columns } });
  const { profile } = instance;
  const asked = (runs: Batch[]) => runs.map((run) => asAsked(run, profile));
  return {
    profile,
    send: (key, ...runs) => instance.send(key, input, asked(runs)),
    sendAgain: (key, sentBeforeS, ...runs) => instance.send(key, input, asked(runs), sentBeforeS),
  };
}

/** A sink's exceptions pass through unchanged. */
export interface DeferredDriver {
  profile: Profile;
  /** Sends the batches as one part. */
  send(key: string, ...runs: Batch[]): void;
  /** The same for a part that may have been sent so many seconds ago. */
  sendAgain(key: string, sentBeforeS: number, ...runs: Batch[]): void;
}

/** The calls of the contract, by label. A sink's exceptions pass through unchanged. */
export class Driver {
  readonly #instance: Instance;

  constructor(instance: Instance) {
    this.#instance = instance;
  }

  get profile(): Profile {
    return this.#instance.profile;
  }

  begin(label: string, epoch = 1n, repair = false): void {
    this.#instance.begin({ label, epoch }, repair);
  }

  /** The sink gets only the columns that its profile asks for. */
  invoke(label: string, batch: Batch): Rejection[] {
    return this.#instance.invoke(label, asAsked(batch, this.profile));
  }

  precommit(label: string): Prepared {
    return this.#instance.precommit(label);
  }

  commit(label: string, handle: Uint8Array, epoch = 1n): Verdict {
    return this.#instance.commit({ label, epoch }, handle);
  }

  /** Takes the handles by their labels. */
  commitAll(handles: Record<string, Uint8Array>, epoch = 1n): Verdict[] {
    const all = Object.entries(handles).map(([label, handle]) => ({ transaction: { label, epoch }, handle }));
    return this.#instance.commitAll(all);
  }

  abort(label: string, epoch = 1n): void {
    this.#instance.abort({ label, epoch });
  }

  /** Calls `begin`, `invoke` and `precommit`. */
  prepare(label: string, batch: Batch): Prepared & { rejections: Rejection[] } {
    this.begin(label);
    const rejections = this.invoke(label, batch);
    return { ...this.precommit(label), rejections };
  }

  /** Runs a whole transaction. */
  deliver(label: string, batch: Batch): { verdict: Verdict; rejections: Rejection[] } {
    const { handle, rejections } = this.prepare(label, batch);
    return { verdict: this.commit(label, handle), rejections };
  }
}

const isValue = (item: Value | TestRecord): item is Value =>
  item === null || typeof item === 'string' || item instanceof Uint8Array;

function asAsked({ raw }: Batch, { ends = true, keys, timestamps, headers }: Profile): Batch {
  return new Batch({
    ...raw,
    values: ends || raw.framing === 'bare' ? raw.values : { ...raw.values, ends: [] },
    keys: keys ? raw.keys : null,
    timestamps: timestamps ? raw.timestamps : null,
    headers: headers ? raw.headers : null,
  });
}
