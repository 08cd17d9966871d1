// Presents a plugin as `weir:sink/sink` or `weir:deferred/sender`. componentize-qjs traps on a value of the wrong
// type, with no hint at the cause. So every value is checked or converted here.

import { Batch } from '../batch.ts';
import type { Decided, Prepared, Profile, RecordBatch, Setup, Transaction, Verdict } from '../contract.ts';
import { DeferredInstance, type DeferredPlugin } from '../deferred.ts';
import { broken, SinkError, withKnownCause } from '../error.ts';
import { Instance } from '../instance.ts';
import { show } from '../log.ts';
import type { Plugin } from '../plugin.ts';
import { renewRandom } from './globals.ts';

const MAX_U32 = 2 ** 32 - 1;
const VERDICTS: Verdict[] = ['committed', 'already-committed', 'lost', 'unknown'];

/** The interfaces `weir:sink/sink` and `weir:sink/joint`. */
export function sink(plugin: Plugin) {
  if (isDeferred(plugin)) throw new TypeError('the sink is deferred; add `PATTERN := deferred` to the Makefile');
  const { opened, ...shared } = common(plugin, (config, setup) => new Instance(plugin, config, setup));
  return {
    ...shared,
    begin: reporting((transaction: Transaction, repair: boolean) => opened().begin(transaction, repair)),
    invoke: reporting((label: string, batch: RecordBatch) =>
      opened()
        .invoke(label, new Batch(batch))
        .map(({ index, reason }) => ({ index, reason: text(reason) })),
    ),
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
  throw new TypeError('the default export must come from staged, keyed, deferred, simple or bare');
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
