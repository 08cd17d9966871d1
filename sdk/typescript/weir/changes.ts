// The pattern for targets that keep a copy of a table.
// Weir's docs/internals/design/plugins.md has the sequences.

import { platform } from '#platform';
import type { Batch } from './batch.ts';
import { type Change, type Read, Reader } from './changes/reader.ts';
import { type Config, Field, type Fields, field } from './config.ts';
import type { Profile, Rejection } from './contract.ts';
import { refused } from './error.ts';
import { checked } from './instance.ts';
import { finished } from './loop.ts';
import { type About, bare, type Opening, type Plugin, type Rejections } from './plugin.ts';
import { counting } from './simple.ts';

const SETTLE_MS = 1000;

/**
 * `upsert` and `delete` get at least one change, and at most one for each key. They return those that
 * the target can never take, by their index in `changes`. The others must be durable by then.
 */
export interface ChangesSink {
  profile: Profile;
  /** Creates or replaces each whole row. */
  upsert(changes: Change[]): Rejections;
  /** Removes each row. A missing one is a success. */
  delete(changes: Change[]): Rejections;
}

interface Versions {
  /**
   * Promises that the target ignores a change if it holds a greater version, also that of a deleted
   * row. The SDK then adds `version` to the config.
   */
  comparesVersions?: boolean;
}

/** Makes an idempotent plugin that applies changes by key. It adds `deleted` to the config. */
export function changes<F extends Fields>(about: About<F, Opening<ChangesSink>> & Versions): Plugin {
  const { comparesVersions } = about;
  return bare<Fields>({
    ...about,
    guarantee: 'idempotent',
    handleFormats: ['empty/1'],
    config: { ...about.config, deleted: deletedKey(), ...(comparesVersions && { version: versionKey() }) },
    schemaHints: { ...(comparesVersions && { 'x-weir-checks-replay': true }), ...about.schemaHints },
    open(config, setup) {
      const version = comparesVersions ? (config.version as string | undefined) : undefined;
      const reader = new Reader(config.deleted as string | false | undefined, version, setup);
      const sink = finished('open', about.open(config as Config<F>, setup)) as ChangesSink;
      const settleMs = sink.profile.settleMs ?? SETTLE_MS;
      const quietAt = performance.now() + Math.min(settleMs, setup.callLimitMs / 2);
      const profile = { ...sink.profile, settleMs, gaps: true };
      return {
        ...counting({ profile, write: (batch) => apply(sink, reader, batch) }),
        // The host aborts before it writes again. So no late request can undo a newer change.
        abort() {
          const left = quietAt - performance.now();
          if (setup.role === 'committer' && left > 0) platform.sleep(Math.ceil(left));
        },
      };
    },
  });
}

function deletedKey(): Field<string | false | undefined> {
  const description = 'The field that marks a delete, such as `__deleted`. With `false`, each record is a row.';
  return new Field({ type: ['string', 'boolean'], description }, (value) => {
    // An option on Flink is always a string.
    if (value === false || value === 'false') return false;
    if (typeof value === 'string') return value;
    throw refused('`deleted` takes the name of a field, such as `__deleted`, or `false`');
  }).optional();
}

const versionKey = (): Field<string | undefined> =>
  field
    .string('The field with the version of a change, such as `__version`. The greatest version of a key wins.')
    .optional();

/** Sends the last change of each key. If the target refuses one, the next round has the change before it. */
function apply(sink: ChangesSink, reader: Reader, batch: Batch): Rejection[] {
  const { reads, rejections } = reader.read(batch);
  const [newest, earlier] = [new Map<string, Read>(), new Map<Read, Read | undefined>()];
  for (const read of reads.sort((a, b) => Number((a.change.version ?? 0n) - (b.change.version ?? 0n)))) {
    earlier.set(read, newest.get(read.change.keyText));
    newest.set(read.change.keyText, read);
  }
  for (const due = [...newest.values()]; due.length > 0;) {
    const round = due.splice(0).sort((a, b) => a.index - b.index);
    for (const method of ['delete', 'upsert'] as const) {
      const sent = round.filter((read) => read.isDelete === (method === 'delete'));
      if (sent.length === 0) continue;
      const answer = finished(method, sink[method](sent.map((read) => read.change)));
      for (const { index, reason } of checked(answer, sent.length)) {
        rejections.push({ index: sent[index].index, reason });
        const before = earlier.get(sent[index]);
        if (before) due.push(before);
      }
    }
  }
  return rejections;
}
