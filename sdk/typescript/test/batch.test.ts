import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { test } from 'node:test';
import { Batch, decode, encode, sha256 } from 'weir';
import { batch } from 'weir/testing';
import { seeded } from './random.ts';

const texts = (records: Batch) => [...records].map(({ text }) => text);

test('null differs from empty in both framings', () => {
  for (const [last, framing] of [
    ['b', 'line-feed'],
    ['b\n', 'bare'],
  ]) {
    const records = batch(['\ufeffé', null, '', last]);
    assert.equal(records.raw.framing, framing);
    assert.deepEqual(texts(records), ['\ufeffé', null, '', last]);
  }
});

test('values need no ends with line-feed framing', () => {
  const { raw } = batch(['a', '', null, 'b']);
  const records = new Batch({ ...raw, values: { ...raw.values, ends: [] } });
  assert.equal(decode(records.bytes), 'a\n\n\nb\n');
  assert.deepEqual(texts(records), ['a', '', null, 'b']);
});

test('a record has its own key, timestamp and headers', () => {
  const records = batch([
    {
      value: 'a',
      key: '',
      timestamp: 0,
      headers: [
        ['h', 'x'],
        ['h', null],
      ],
    },
    'b',
    { value: 'c', key: 'k', timestamp: -5, headers: [['é', '']] },
  ]);
  assert.deepEqual(
    [...records].map(({ key, timestamp, headers }) => [key, timestamp, headers]),
    [
      [
        encode(''),
        0,
        [
          ['h', encode('x')],
          ['h', null],
        ],
      ],
      [null, null, []],
      [encode('k'), -5, [['é', encode('')]]],
    ],
  );
  for (const index of [-1, 0.5, 3]) assert.throws(() => records.record(index), RangeError);
});

test('ids are exact above 2^53', () => {
  const { id, hash } = batch(['a', 'b'], { split: 'ü', first: 2n ** 63n }).record(1);
  assert.equal(id, 'ü:9223372036854775809');
  assert.equal(hash, createHash('sha256').update(id).digest('hex'));
});

test("SHA-256 agrees with Node's at every length of the padding", () => {
  const random = seeded(3);
  for (let length = 0; length < 300; length++) {
    const bytes = Uint8Array.from({ length }, () => random(256));
    assert.equal(sha256(bytes), createHash('sha256').update(bytes).digest('hex'));
  }
});
