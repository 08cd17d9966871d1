import assert from 'node:assert/strict';
import { test } from 'node:test';
import { deferred } from 'weir';
import { batch, open, openDeferred } from 'weir/testing';
import { right, slowStore, wrong } from '../test-sinks/waiting.ts';
import { servers } from './servers.ts';

const url = `http://${(await servers()).web}`;

function send(work: (url: string) => unknown): void {
  const sink = { profile: { target: 'test' }, send: () => work(url) };
  openDeferred(deferred({ name: 'a', summary: 'A.', config: {}, open: () => sink }), {}).send('key', batch(['a']));
}

test('every method of a sink may be async', () => {
  const expected = { verdict: 'committed', rejections: [{ index: 0, reason: 'first' }] };
  assert.deepEqual(open(slowStore, {}).deliver('label', batch(['a', 'b'])), expected);
});

for (const [name, work] of Object.entries(right)) test(name, () => send(work));

for (const [name, error, work] of wrong) {
  test(`${name} fails its call, and leaves the next one alone`, () => {
    assert.throws(() => send(work), error);
    send(() => {});
  });
}
