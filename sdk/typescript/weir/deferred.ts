// The pattern for targets that take an idempotency key.

import type { Batch } from './batch.ts';
import type { Fields } from './config.ts';
import type { Profile, Setup } from './contract.ts';
import { broken } from './error.ts';
import { runCall } from './loop.ts';
import { Part } from './part.ts';
import { type About, described, type Opening, type Plugin } from './plugin.ts';

/** The host sends only decided records. A repeat has the same key and the same records. */
export interface DeferredSink {
  /** `maxBatchRecords` and `maxBatchBytes` limit a part, and `labelsKeptS` is the lifetime of keys. */
  profile: Profile;
  /**
   * Returns only when the target holds the whole part durably. The key is a UUID, and the part is never empty.
   * Any instance may repeat the call, so its bytes must depend only on the arguments and the config.
   */
  send(key: string, part: Part): void;
}

export interface DeferredPlugin extends Plugin<DeferredSink> {
  isDeferred: true;
}

/**
 * Makes a plugin that delivers exactly once, as long as the target remembers the keys. The project's Makefile needs
 * `PATTERN := deferred`.
 */
export function deferred<F extends Fields>(about: About<F, Opening<DeferredSink>>): DeferredPlugin {
  return {
    ...described<F, DeferredSink>({ ...about, guarantee: 'exactly-once', handleFormats: [] }),
    isDeferred: true,
  };
}

/** A deferred sink as the host calls it. */
export class DeferredInstance {
  readonly profile: Profile;
  readonly #sink: DeferredSink;
  readonly #setup: Setup;

  constructor(plugin: DeferredPlugin, config: unknown, setup: Setup) {
    this.#setup = setup;
    this.#sink = runCall('open', setup.callLimitMs, () => plugin.open(config, setup));
    this.profile = this.#sink.profile;
  }

  /** Joins the runs into one part. */
  send(key: string, input: Setup['input'], runs: readonly Batch[], sentBeforeS?: number): void {
    if (this.#setup.role === 'probe') throw broken('send in a probe');
    if (runs.every(({ count }) => count === 0)) return;
    const send = (): unknown => this.#sink.send(key, new Part(input, runs, sentBeforeS));
    const result = runCall('send', this.#setup.callLimitMs, send);
    // The host would take rejected records as sent.
    if (Array.isArray(result) && result.length > 0) {
      throw broken(
        '`send` returned a list, but cannot reject single records; throw `badData` to refuse the whole part',
      );
    }
  }
}
