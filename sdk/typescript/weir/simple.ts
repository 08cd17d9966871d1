// The patterns for targets without transactions.

import type { Batch } from './batch.ts';
import type { Fields } from './config.ts';
import type { Guarantee, Profile } from './contract.ts';
import { finished } from './loop.ts';
import { type About, bare, type Opening, type Plugin, type Rejections, type Sink } from './plugin.ts';

/** After a failure, the host writes the records since the last checkpoint again. */
export interface SimpleSink {
  profile: Profile;
  /** The records must be durable when it returns, unless `flush` makes them so. */
  write(batch: Batch): Rejections;
  /** Makes all written records durable. The host completes a checkpoint only after this succeeds. */
  flush?(): void;
}

/** A replayed record overwrites itself. Records show before the host's decision. */
export interface KeyedSink {
  profile: Profile;
  /** Stores each record durably under its `id` or `hash`. */
  put(batch: Batch): Rejections;
}

/** Makes the smallest plugin. It delivers at least once. */
export function simple<F extends Fields>(about: About<F, Opening<SimpleSink>>): Plugin {
  return direct(about, 'at-least-once', (sink) => ({
    profile: sink.profile,
    write: (batch) => finished('write', sink.write(batch)),
    flush: () => finished('flush', sink.flush?.()),
  }));
}

/** Makes an idempotent plugin. */
export function keyed<F extends Fields>(about: About<F, Opening<KeyedSink>>): Plugin {
  return direct(about, 'idempotent', (sink) => ({
    profile: sink.profile,
    write: (batch) => finished('put', sink.put(batch)),
  }));
}

function direct<F extends Fields, S>(
  about: About<F, S>,
  guarantee: Guarantee,
  adapt: (sink: Awaited<S>) => SimpleSink,
): Plugin {
  const open: About<F, Sink>['open'] = (config, setup) => counting(adapt(finished('open', about.open(config, setup))));
  return bare({ ...about, guarantee, handleFormats: ['empty/1'], open });
}

/** The contract for a target that shows records as they arrive. */
export function counting(sink: SimpleSink): Sink {
  let records = 0;
  return {
    profile: sink.profile,
    begin() {
      records = 0;
    },
    invoke(_, batch) {
      const rejections = batch.count > 0 ? sink.write(batch) : [];
      records += batch.count - (rejections?.length ?? 0);
      return rejections;
    },
    precommit() {
      sink.flush?.();
      return { handle: new Uint8Array(), records };
    },
    commit: () => 'already-committed',
    abort() {},
  };
}
