// Answers with what the SDK has told it, for the engine's tests.

import { bare, type Cause, refused } from 'weir';

const CAUSES: Cause[] = [
  'lock-conflict',
  'epoch-too-large',
  'new-columns',
  'answer-lost',
  'stored-nothing',
  'partly-stored',
  'unknown',
  'data-lost',
];

export default bare({
  name: 'mirror-typescript',
  summary: 'Answers with what it was told.',
  guarantee: 'exactly-once',
  handleFormats: ['f'],
  schemaHints: { 'x-weir-needs-fields': true },
  config: {},

  open(_, { unordered, updates, replay }) {
    let inRepair: boolean | undefined;
    return {
      profile: {
        target: `${unordered} ${updates} ${replay}`,
        gaps: true,
        jointCommit: true,
        maxTransactionRecords: 100,
        maxTransactionBytes: 2000,
        maxPartBytes: 30000,
      },
      begin(_, repair) {
        inRepair = repair;
      },
      invoke: (_, batch) =>
        [...batch].map(({ index, id, number }) => ({ index, reason: `${id} ${number} ${inRepair}` })),
      precommit: () => ({ handle: new Uint8Array() }),
      commit(_, handle) {
        throw new Error('context', { cause: refused('asked to', { knownCause: CAUSES[handle[0]] }) });
      },
      commitAll: (all) =>
        all.map(({ transaction: { label, epoch }, handle }) =>
          new TextDecoder().decode(handle) === `${label} ${epoch}` ? 'committed' : 'lost',
        ),
      abort() {},
    };
  },
});
