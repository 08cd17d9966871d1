// The staged pattern. The SDKs of all languages settle each other's transactions, so its rules are fixed.

import type { Batch } from './batch.ts';
import { decode, encode } from './bytes.ts';
import type { Fields } from './config.ts';
import type { Prepared, Profile, Transaction, Verdict } from './contract.ts';
import { broken, conflict, refused, unavailable } from './error.ts';
import { finished } from './loop.ts';
import { type About, type Async, bare, type Opening, type Plugin, type Rejections, type Sink } from './plugin.ts';

const SETTLE_MS = 1000;

export type Outcome = 'commit' | 'abort';

/** A target that can hide records, and later show them in one atomic step. It must evict nothing. */
export interface StagedSink {
  /** If the target's notes expire, set `labelsKeptS`. */
  profile: Profile;
  /** Adds the records durably to the hidden records of the label. */
  stage(label: string, batch: Batch): Rejections;
  /** Counts the hidden records of the label. */
  staged(label: string): number;
  /**
   * One atomic step. Unless the label has a note, it shows the records on `commit`, and notes the outcome.
   * It always removes the hidden records.
   */
  settle(label: string, outcome: Outcome): void;
  /** The label's note, if it has one. */
  outcome(label: string): Outcome | null | undefined;
}

/** Makes a plugin that delivers exactly once. */
export function staged<F extends Fields>(about: About<F, Opening<StagedSink>>): Plugin {
  const open: About<F, Sink>['open'] = (config, setup) => new Staging(finished('open', about.open(config, setup)));
  return bare({ ...about, guarantee: 'exactly-once', handleFormats: ['staged/1'], open });
}

class Staging implements Sink {
  readonly profile: Profile;
  readonly #target: Async<StagedSink>;
  #count = 0;

  constructor(target: Async<StagedSink>) {
    this.#target = target;
    this.profile = { ...target.profile, settleMs: target.profile.settleMs ?? SETTLE_MS };
  }

  begin({ label }: Transaction): void {
    if (this.#note(label) || this.#staged(label) > 0) throw conflict(`the target already knows the label ${label}`);
    this.#count = 0;
  }

  invoke(label: string, batch: Batch): Rejections {
    const rejections = batch.count > 0 ? finished('stage', this.#target.stage(label, batch)) : [];
    this.#count += batch.count - (rejections?.length ?? 0);
    return rejections;
  }

  precommit(label: string): Prepared {
    const records = this.#staged(label);
    if (records !== this.#count) {
      throw unavailable(`the target holds ${records} records of ${label}, but ${this.#count} were staged`);
    }
    return { handle: encode(handleOf(label, records)), records };
  }

  commit({ label }: Transaction, handle: Uint8Array): Verdict {
    const count = countIn(handle, label);
    const earlier = this.#note(label);
    if (earlier) return this.#repeat(label, earlier);
    const held = this.#staged(label);
    if (this.profile.labelsKeptS !== undefined && held === 0 && count !== 0) {
      // Either the note has expired, or another committer has just settled the label.
      const later = this.#note(label);
      return later ? this.#repeat(label, later) : 'unknown';
    }
    const asked = held === count ? 'commit' : 'abort';
    this.#settle(label, asked);
    const note = this.#note(label);
    if (!note) throw broken(`\`outcome\` finds no note for ${label} after \`settle\``);
    if (note === 'abort') return 'lost';
    return asked === 'commit' ? 'committed' : 'already-committed';
  }

  abort({ label }: Transaction): void {
    this.#settle(label, 'abort');
    if (this.#note(label) === 'commit') throw conflict(`${label} is already committed`);
  }

  /** Settles again, which removes late writes. */
  #repeat(label: string, note: Outcome): Verdict {
    this.#settle(label, note);
    return note === 'commit' ? 'already-committed' : 'lost';
  }

  #settle(label: string, outcome: Outcome): void {
    finished('settle', this.#target.settle(label, outcome));
  }

  #staged(label: string): number {
    const count = finished('staged', this.#target.staged(label));
    if (Number.isSafeInteger(count) && count >= 0) return count;
    throw broken(`\`staged\` must return a count, but returned the ${typeof count} ${count}`);
  }

  #note(label: string): Outcome | undefined {
    const note = finished('outcome', this.#target.outcome(label)) ?? undefined;
    if (note === undefined || note === 'commit' || note === 'abort') return note;
    throw broken(`\`outcome\` must return 'commit', 'abort' or nothing, but returned something else for ${label}`);
  }
}

const handleOf = (label: string, count: number): string => JSON.stringify({ label, count });

function countIn(handle: Uint8Array, label: string): number {
  const text = decode(handle);
  const count = Number(/"count":(\d+)\}$/.exec(text)?.[1]);
  if (Number.isSafeInteger(count) && text === handleOf(label, count)) return count;
  throw refused(`the handle does not belong to ${label}, or its format is not staged/1`);
}
