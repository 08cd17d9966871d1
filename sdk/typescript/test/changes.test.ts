import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { type Change, changes, field, type Plugin, type Rejection, type SinkError } from 'weir';
import { batch, open, types } from 'weir/testing';
import cases from '../../tests/changes.json' with { type: 'json' };

let calls: [name: string, changes: Change[]][];
beforeEach(() => {
  calls = [];
});

function store(comparesVersions: boolean): Plugin {
  return changes({
    name: 'store',
    summary: 'Notes its calls.',
    comparesVersions,
    config: { rejects: field.array(field.integer()).default([]) },
    open({ rejects }) {
      const method = (name: string) => (changes: Change[]) => {
        calls.push([name, changes]);
        const bad = changes.flatMap(({ json }, index) => (json.includes('bad') ? [index] : []));
        return Promise.resolve([...bad, ...rejects].map((index): Rejection => ({ index, reason: 'no' })));
      };
      return { profile: { target: 'memory' }, upsert: method('upsert'), delete: method('delete') };
    },
  });
}

function run(given: (typeof cases)[number]): string[] {
  types(...given.types);
  const { unordered = '', replay = false, versions = false, csv } = given;
  const sink = open(store(versions), given.config, {
    unordered,
    replay,
    input: { format: csv ? 'csv' : 'json', columns: [] },
  });
  const { rejections } = sink.deliver('one', batch(given.records ?? []));
  if (given.later_types) {
    types(...given.later_types);
    sink.deliver('two', batch(given.records));
  }
  return rejections.map(({ index, reason }) => `${index} ${reason}`);
}

for (const given of cases) {
  test(given.name, () => {
    const isExpected = ({ kind, message }: SinkError) => kind === 'refused' && message.includes(given.refused ?? '');
    if (given.refused) assert.throws(() => run(given), isExpected);
    else assert.deepEqual(run(given), given.rejected ?? []);
    const shown = ({ keyText, version, json }: Change) =>
      `${keyText}${version === undefined ? '' : `@${version}`}=${json}`;
    const seen = calls.map(([name, changes]) => [name, ...changes.map(shown)].join(' '));
    assert.deepEqual(seen, given.calls ?? []);
  });
}

test('values have their types', () => {
  types('id: long key', 'd: double', 'm: decimal', 'inf: float', 'i: int');
  const any = '{"a":[9007199254740993,0.5,18446744073709551615,true,null,7,[],{}],"__proto__":"}"}';
  const record = `{"id":"9007199254740993","d":1,"m":0.10,"inf":"-Infinity","i":"3","any":${any}}`;
  open(store(false), {}).deliver('one', batch([record]));
  const [[, [{ key, row }]]] = calls;
  const id = 2n ** 53n + 1n;
  const a = [id, 0.5, '18446744073709551615', true, null, 7, [], {}];
  assert.deepEqual(key, { id });
  assert.deepEqual(row, { id, d: 1, m: '0.10', inf: -Infinity, i: 3, any: { a, ['__proto__']: '}' } });
});

test('a wrong index is a bug', () => {
  types('id: long key');
  for (const rejects of [[1], [0, 0]]) {
    const sink = open(store(false), { rejects });
    assert.throws(() => sink.deliver('one', batch(['{"id":1}', '{"id":1}'])), { kind: 'broken' });
  }
});

test('a committer needs no types, and lets late requests pass', () => {
  types();
  const start = performance.now();
  const sink = open(store(false), {}, { role: 'committer', callLimitMs: 100 });
  sink.abort('one');
  assert.ok(performance.now() - start >= 50);
  assert.deepEqual(sink.profile, { target: 'memory', settleMs: 1000, gaps: true });
});

test('only a sink that compares versions offers them, and a replay', () => {
  const offers = (versions: boolean) => {
    const schema = JSON.parse(store(versions).description.configSchema);
    return [...Object.keys(schema.properties), schema['x-weir-checks-replay']];
  };
  assert.deepEqual(offers(false), ['rejects', 'deleted', undefined]);
  assert.deepEqual(offers(true), ['rejects', 'deleted', 'version', true]);
});
