// Presents a plugin as the interfaces of its pattern. componentize-qjs traps on a value of the wrong
// type, with no hint at the cause. So every value is checked or converted here.

import { Batch } from '../batch.ts';
import type { Decided, Prepared, Profile, RecordBatch, Rejection, Setup, Transaction, Verdict } from '../contract.ts';
import { DeferredInstance, type DeferredPlugin } from '../deferred.ts';
import { broken, SinkError, withKnownCause } from '../error.ts';
import { Instance } from '../instance.ts';
import { show } from '../log.ts';
import type { Plugin } from '../plugin.ts';
import { type DataType, KINDS, type Rows } from '../rows.ts';
import { type Definition, type TableChange, TableInstance, type TablePlugin } from '../table.ts';
import { renewRandom } from './globals.ts';

const MAX_U32 = 2 ** 32 - 1;
const FILLS = ['null', 'default', 'sequence', 'generated'];
const VERDICTS: Verdict[] = ['committed', 'already-committed', 'lost', 'unknown'];

/** The interfaces `weir:sink/sink` and `weir:sink/joint`. */
export function sink(plugin: Plugin) {
  if (isDeferred(plugin)) throw new TypeError('the sink is deferred; add `PATTERN := deferred` to the Makefile');
  if ('isTable' in plugin) throw new TypeError('the sink is a table sink; add `PATTERN := table` to the Makefile');
  return transactions(common(plugin, (config, setup) => new Instance(plugin, config, setup)));
}

/** The same two interfaces, and `weir:table/target`. */
export function table(plugin: TablePlugin) {
  if (isDeferred(plugin) || !plugin.isTable)
    throw new TypeError('the sink is no table sink; remove `PATTERN := table` from the Makefile');
  const shared = common(plugin, (config, setup) => new TableInstance(plugin, config, setup));
  const { opened } = shared;
  return {
    ...transactions(shared),
    readTable: reporting(() => definition(opened().readTable())),
    chooseType: reporting((wanted: DataType, isKey: boolean) => {
      const [sqlType, held] = opened().chooseType(wanted, isKey);
      return [text(sqlType), dataType(held)];
    }),
    statement: reporting((change: TableChange) => opened().statement(change)?.toWellFormed() ?? null),
    execute: reporting((statement: string) => opened().execute(statement)),
    write: reporting((label: string, rows: Rows) => opened().write(label, rows).map(rejection)),
    readRows: reporting((columns: string[], page: number) =>
      opened()
        .readRows(columns, page)
        .map((row) => row.map((value) => value?.toWellFormed() ?? null)),
    ),
  };
}

function transactions({ opened, ...shared }: ReturnType<typeof common<Instance | TableInstance>>) {
  return {
    ...shared,
    begin: reporting((transaction: Transaction, repair: boolean) => opened().begin(transaction, repair)),
    invoke: reporting((label: string, batch: RecordBatch) => opened().invoke(label, new Batch(batch)).map(rejection)),
    precommit: reporting((label: string) => prepared(opened().precommit(label))),
    commit: reporting((transaction: Transaction, handle: Uint8Array) => verdict(opened().commit(transaction, handle))),
    commitAll: reporting((all: Decided[]) => opened().commitAll(all).map(verdict)),
    abort: reporting((transaction: Transaction) => opened().abort(transaction)),
  };
}

/** The interface `weir:deferred/sender`. */
export function sender(plugin: DeferredPlugin) {
  if (!isDeferred(plugin))
    throw new TypeError('the sink is not deferred; remove `PATTERN := deferred` from the Makefile');
  const { opened, ...shared } = common(plugin, (config, setup) => new DeferredInstance(plugin, config, setup));
  return {
    ...shared,
    send: reporting((key: string, input: Setup['input'], part: RecordBatch[], sentBeforeS: number | null) => {
      const runs = part.map((run) => new Batch(run));
      opened().send(key, input, runs, sentBeforeS ?? undefined);
    }),
  };
}

function isDeferred(plugin: Plugin<unknown>): boolean {
  if (plugin?.description) return 'isDeferred' in plugin;
  throw new TypeError('the default export must come from staged, keyed, changes, table, deferred, simple or bare');
}

/** The functions of both interfaces, and the instance that `open` has made. */
function common<I extends { profile: Profile }>(plugin: Plugin<unknown>, create: (config: unknown, setup: Setup) => I) {
  let instance: I | undefined;
  return {
    describe: () => plugin.description,
    open: reporting(({ config, ...setup }: Setup & { config: string }) => {
      renewRandom();
      instance = create(JSON.parse(config), setup);
      return profile(instance.profile);
    }),
    opened(): I {
      if (!instance) throw broken('the sink is not open');
      return instance;
    },
  };
}

/** Throws each exception as the contract's error, which is a plain object. */
function reporting<A extends unknown[], T>(call: (...given: A) => T): (...given: A) => T {
  return (...given) => {
    try {
      return call(...given);
    } catch (thrown) {
      const known = withKnownCause(thrown);
      const error = thrown instanceof SinkError ? thrown : (known ?? broken(''));
      throw {
        kind: error.kind,
        message: text(error.kind === 'broken' || error !== thrown ? show(thrown) : error.message),
        code: text(error.code),
        retryAfterMs: error.retryAfterMs > 0 ? Math.min(Math.ceil(error.retryAfterMs), MAX_U32) : 0,
        cause: known?.knownCause ?? null,
      };
    }
  };
}

function profile(given: Profile) {
  if (typeof given?.target !== 'string') throw broken('`open` must return a sink with `profile: { target }`');
  return {
    target: text(given.target),
    ends: Boolean(given.ends ?? true),
    keys: Boolean(given.keys),
    timestamps: Boolean(given.timestamps),
    headers: Boolean(given.headers),
    maxBatchBytes: u32('maxBatchBytes', given.maxBatchBytes) ?? 0,
    maxBatchRecords: u32('maxBatchRecords', given.maxBatchRecords) ?? 0,
    preparedLifetimeS: u32('preparedLifetimeS', given.preparedLifetimeS),
    settleMs: u32('settleMs', given.settleMs) ?? 0,
    alsoKnownAs: (given.alsoKnownAs ?? []).map(text),
    labelsKeptS: u32('labelsKeptS', given.labelsKeptS),
    gaps: Boolean(given.gaps),
    jointCommit: Boolean(given.jointCommit),
    maxTransactionRecords: u32('maxTransactionRecords', given.maxTransactionRecords) ?? 0,
    maxTransactionBytes: u32('maxTransactionBytes', given.maxTransactionBytes) ?? 0,
    maxPartBytes: u32('maxPartBytes', given.maxPartBytes) ?? 0,
  };
}

function definition(given: Definition) {
  return {
    name: text(given.name),
    columns: given.columns.map((column) => ({
      name: text(column.name),
      sqlType: text(column.sqlType),
      dataType: dataType(column.dataType),
      notNull: Boolean(column.notNull),
      fill: oneOf('fill', column.fill ?? 'null', FILLS),
    })),
    key: (given.key ?? []).map(text),
    timeZone: text(given.timeZone ?? ''),
    maxNameBytes: u32('maxNameBytes', given.maxNameBytes) ?? 0,
    upserts: Boolean(given.upserts),
    takesJson: Boolean(given.takesJson),
  };
}

function dataType({ kind, size, scale }: DataType) {
  return { kind: oneOf('kind', kind, KINDS), size: u32('size', size) ?? 0, scale: u32('scale', scale) ?? 0 };
}

function oneOf(name: string, given: string, allowed: readonly string[]): string {
  if (allowed.includes(given)) return given;
  throw broken(`\`${name}\` must be one of ${allowed.join(', ')}, but is ${given}`);
}

const rejection = ({ index, reason }: Rejection) => ({ index, reason: text(reason) });

function prepared(given: Prepared) {
  if (!(given?.handle instanceof Uint8Array)) throw broken('`precommit` must return a handle that is a Uint8Array');
  return { handle: given.handle, records: u32('records', given.records) };
}

function verdict(given: Verdict): Verdict {
  if (VERDICTS.includes(given)) return given;
  throw broken(`\`commit\` must return one of ${VERDICTS.join(', ')}`);
}

function u32(name: string, given: number | undefined): number | null {
  if (given === undefined || given >>> 0 === given) return given ?? null;
  throw broken(`\`${name}\` must be a whole number from 0 to ${MAX_U32}, but is ${given}`);
}

const text = (given: unknown): string => String(given).toWellFormed();
