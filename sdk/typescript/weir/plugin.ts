// The bare contract. The patterns are built on it.

import type { Batch } from './batch.ts';
import { type Config, type Fields, field } from './config.ts';
import type {
  Decided,
  Description,
  Guarantee,
  Prepared,
  Profile,
  Rejection,
  Setup,
  Transaction,
  Verdict,
} from './contract.ts';
import { finished } from './loop.ts';

/** The records that the target can never take, each at most once. Return nothing if it took all. */
// biome-ignore lint/suspicious/noConfusingVoidType: a function without `return` must fit
export type Rejections = readonly Rejection[] | void;

/** A sink whose methods may also return promises. */
export type Async<S> = { [Name in keyof S]: MayWait<S[Name]> } & ThisType<S>;
// A method without a result may return anything already.
type MayWait<M> = M extends (...given: infer A) => infer R
  ? ((...given: A) => unknown) extends M
    ? M
    : (...given: A) => R | Promise<R>
  : M;
/** The result of `open`. */
export type Opening<S> = Async<S> | Promise<Async<S>>;

/** An opened sink. The SDK checks the order of the calls. */
export interface Sink {
  profile: Profile;
  /** Starts a transaction. A label that the target already knows is a `conflict`. A `repair` replaces a lost one. */
  begin(transaction: Transaction, repair?: boolean): void;
  /** Writes a batch. An exception ends the transaction. */
  invoke(label: string, batch: Batch): Rejections;
  /** Makes the records durable, and leaves them invisible. */
  precommit(label: string): Prepared;
  /** Makes the records visible. It may run days later, again, and in two processes at once. */
  commit(transaction: Transaction, handle: Uint8Array): Verdict;
  /** Commits transactions of one epoch, if the profile has `jointCommit`. It may run again with any subset. */
  commitAll?(all: Decided[]): Verdict[];
  /** Makes sure that the records never show. An unknown label is a success, and a committed one a `conflict`. */
  abort(transaction: Transaction): void;
}

/** What every plugin declares. `S` is the opened sink of its pattern. */
export interface About<F extends Fields, S> {
  /** By convention, the file's name without `.wasm`. */
  name: string;
  /** The default is 0.1.0. */
  version?: string;
  /** One line. */
  summary: string;
  /** Markdown. The default is the summary. */
  documentation?: string;
  /** WASI interfaces without their versions, such as `wasi:sockets/tcp`, each with the reason for the operator. */
  needs?: Record<string, string>;
  /** Keywords for the top of the config's schema, such as `{ 'x-weir-needs-fields': true }`. */
  schemaHints?: Record<`x-weir-${string}`, unknown>;
  /** The keys of the config, made with `field`. */
  config: F;
  /** Called once in each instance, also in those that never write. It must change nothing at the target. */
  open(config: Config<F>, setup: Setup): S;
}

/** The default export of a sink's file. */
export interface Plugin<S = Sink> {
  description: Description;
  open(config: unknown, setup: Setup): S;
}

interface Promises {
  /** The best that the sink can give. */
  guarantee: Guarantee;
  /** The formats of handles that this version commits. It writes the first. */
  handleFormats: string[];
}

/** Makes a plugin that implements the whole contract itself. */
export function bare<F extends Fields>(about: About<F, Opening<Sink>> & Promises): Plugin {
  return described<F, Sink>(about);
}

/** Makes the description, and an `open` that reads the config. The caller must pass each result to `finished`. */
export function described<F extends Fields, S>(about: About<F, Opening<S>> & Promises): Plugin<S> {
  const { name, version = '0.1.0', summary, documentation = summary, guarantee, handleFormats } = about;
  const config = field.object(about.config);
  const configSchema = JSON.stringify({
    $schema: 'https://json-schema.org/draft/2020-12/schema',
    ...config.schema,
    ...about.schemaHints,
  });
  const needs = Object.entries(about.needs ?? {}).map(([name, why]) => ({ name, why }));
  return {
    description: { name, version, summary, documentation, configSchema, guarantee, handleFormats, needs },
    open: (given, setup) => finished('open', about.open(config.read(given, 'config'), setup)) as S,
  };
}
