import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Batch, decode, deferred, type Part, type Profile, unavailable } from 'weir';
import { batch, openDeferred } from 'weir/testing';

function plugin(send: (part: Part) => unknown, profile: Partial<Profile> = {}) {
  const open = () => ({ profile: { target: 'function', ...profile }, send: (_: string, part: Part) => send(part) });
  return deferred({ name: 'calling', summary: 'Calls a function.', config: {}, open });
}

function joined(runs: Batch[], profile: Partial<Profile>): Part {
  const parts: Part[] = [];
  const keeping = plugin((part) => parts.push(part), profile);
  openDeferred(keeping, {}, { input: { format: 'csv', columns: ['id'] } }).send('k', ...runs);
  return parts[0];
}

test('each record of a part keeps its id and its columns', () => {
  const runs = [
    batch(
      [
        {
          value: 'a',
          headers: [
            ['h', '1'],
            ['i', null],
          ],
        },
        { value: null, key: 'k' },
      ],
      { split: 'x', first: 7 },
    ),
    batch([{ value: '', timestamp: 3 }], { split: 'x', first: 20 }),
    batch(
      [
        { value: null, key: 'l', headers: [['j', null]] },
        { value: 'bc', headers: [['h', '2']] },
      ],
      { split: 'y' },
    ),
  ];
  const fields = (each: Batch) => [...each].map((r) => [r.id, r.hash, r.value, r.key, r.timestamp, r.headers]);
  const part = joined(runs, { keys: true, timestamps: true, headers: true });
  assert.equal([...part].map(({ id }) => id).join(), 'x:7,x:8,x:20,y:0,y:1');
  assert.deepEqual(fields(part), runs.flatMap(fields));
  assert.deepEqual(part.input, { format: 'csv', columns: ['id'] });
});

test('line feeds stay only if every run has them', () => {
  const lines = [batch(['a']), batch([null, 'c'])];
  const texts = (part: Part) => [...part].map(({ text }) => text);
  const [text, mixed] = [lines, [...lines, batch(['d\ne'])]].map((runs) => joined(runs, { ends: false }));
  assert.deepEqual([text.raw.framing, decode(text.bytes), texts(text)], ['line-feed', 'a\n\nc\n', ['a', null, 'c']]);
  assert.deepEqual([mixed.raw.framing, texts(mixed)], ['bare', ['a', null, 'c', 'd\ne']]);
  assert.throws(() => text.keys, /keys: true/);
});

test('an empty part is not sent, and a probe sends nothing', () => {
  const down = plugin(() => {
    throw unavailable('down');
  });
  const sink = openDeferred(down, {});
  sink.send('k');
  sink.send('k', batch([]));
  assert.throws(() => sink.send('k', batch(['a'])), { kind: 'unavailable' });
  assert.throws(() => openDeferred(down, {}, { role: 'probe' }).send('k', batch(['a'])), { kind: 'broken' });
});

test('a send that waits on the loop of Node or returns rejections is a bug', () => {
  const send = (work: () => unknown) => () => openDeferred(plugin(work), {}).send('k', batch(['a']));
  const [waiting, rejecting] = [async () => {}, () => [{ index: 0, reason: 'no' }]].map(send);
  assert.throws(waiting, /never settles/);
  assert.throws(rejecting, { kind: 'broken', message: /badData/ });
});

test('a part says since when it may be stored', () => {
  const seen: string[] = [];
  const noting = plugin((part) => seen.push(`${part.sentBeforeS} ${part.number(1)}`));
  const [sink, runs] = [openDeferred(noting, {}), [batch(['a']), batch(['b'], { first: 5 })]];
  sink.send('k', ...runs);
  sink.sendAgain('k', 0, ...runs);
  assert.deepEqual(seen, ['undefined 5', '0 5']);
});
