import type { Batch } from './batch.ts';
import type { Decided, Prepared, Profile, Rejection, Setup, Transaction, Verdict } from './contract.ts';
import { broken } from './error.ts';
import { runCall } from './loop.ts';
import type { Plugin, Rejections, Sink } from './plugin.ts';

/** A sink as the host calls it. It refuses the calls that the contract forbids. */
export class Instance<S extends Omit<Sink, 'invoke'> & Partial<Sink> = Sink> {
  readonly profile: Profile;
  readonly #sink: S;
  readonly #setup: Setup;
  #open?: string;
  #failed?: { label: string; error: unknown };

  constructor(plugin: Plugin<S>, config: unknown, setup: Setup) {
    this.#setup = setup;
    this.#sink = this.#call('open', () => plugin.open(config, setup));
    this.profile = this.#sink.profile;
  }

  begin(transaction: Transaction, repair = false): void {
    const { label } = transaction;
    if (this.#setup.role !== 'writer') throw broken(`begin in a ${this.#setup.role}`);
    if (this.#open !== undefined) throw broken(`begin of ${label} while ${this.#open} is open`);
    this.#call('begin', () => this.#sink.begin(transaction, repair));
    this.#open = label;
  }

  /** An error ends the transaction, because an unknown part of the batch was written. */
  invoke(label: string, batch: Batch): Rejection[] {
    return this.writeWith('invoke', label, batch.count, (sink) => {
      if (!sink.invoke) throw broken('a table sink gets rows, and no records');
      return sink.invoke(label, batch);
    });
  }

  protected writeWith(name: string, label: string, count: number, write: (sink: S) => Rejections): Rejection[] {
    this.#take(name, label);
    try {
      const rejections = checked(this.call(name, write), count);
      this.#open = label;
      return rejections;
    } catch (error) {
      this.#failed = { label, error };
      throw error;
    }
  }

  /** Repeats the error of a failed `invoke`. */
  precommit(label: string): Prepared {
    this.#take('precommit', label);
    return this.#call('precommit', () => this.#sink.precommit(label));
  }

  /** Works in a writer too, so that a test needs only one instance. */
  commit(transaction: Transaction, handle: Uint8Array): Verdict {
    if (this.#setup.role === 'probe') throw broken('commit in a probe');
    return this.#call('commit', () => this.#sink.commit(transaction, handle));
  }

  commitAll(all: Decided[]): Verdict[] {
    if (this.#setup.role === 'probe') throw broken('commitAll in a probe');
    const commitAll = this.#sink.commitAll?.bind(this.#sink);
    if (commitAll) return this.#call('commitAll', () => commitAll(all));
    return all.map(({ transaction, handle }) => this.commit(transaction, handle));
  }

  abort(transaction: Transaction): void {
    if (this.#setup.role === 'probe') throw broken('abort in a probe');
    if (this.#open === transaction.label) this.#open = undefined;
    this.#call('abort', () => this.#sink.abort(transaction));
  }

  protected call<T>(name: string, call: (sink: S) => T): T {
    return this.#call(name, () => call(this.#sink));
  }

  #call<T>(name: string, call: () => T): T {
    return runCall(name, this.#setup.callLimitMs, call);
  }

  #take(call: string, label: string): void {
    if (this.#open !== label) {
      throw this.#failed?.label === label ? this.#failed.error : broken(`${call} of ${label}, which is not open`);
    }
    this.#open = undefined;
  }
}

/** The rejections in the order of their indexes. */
export function checked(answer: Rejections, count: number): Rejection[] {
  if (answer === undefined) return [];
  if (!Array.isArray(answer)) throw broken('a sink must return a list of rejections, or nothing');
  const rejections: Rejection[] = answer.toSorted((a, b) => a.index - b.index);
  for (const [position, { index }] of rejections.entries()) {
    if (index >>> 0 !== index || index >= count)
      throw broken(`the sink rejected record ${index} in a batch of ${count}`);
    if (index === rejections[position - 1]?.index) throw broken(`the sink rejected record ${index} twice`);
  }
  return rejections;
}
