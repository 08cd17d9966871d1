// Compares the sandbox's UTF-8 with Node's.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as ours from '../weir/wasi/text.ts';
import { seeded } from './random.ts';

Object.assign(Uint8Array, { fromBase64: (text: string) => new Uint8Array(Buffer.from(text, 'base64')) });
Object.assign(Uint8Array.prototype, {
  toBase64(this: Uint8Array) {
    return Buffer.from(this).toString('base64');
  },
});

const UNITS = [0, 0x25, 0x2b, 0x7f, 0x80, 0xff, 0x7ff, 0x800, 0xd800, 0xdbff, 0xdc00, 0xdfff, 0xfeff, 0xffff];
const BYTES = [...Buffer.from('00257f808f909fa0bbbfc0c1c2dfe0e1edeff0f1f4f5ff', 'hex')];

test('encoding agrees, also for lone surrogates', () => {
  const random = seeded(1);
  for (let round = 0; round < 2000; round++) {
    const text = String.fromCharCode(...Array.from({ length: random(12) }, () => UNITS[random(UNITS.length)]));
    assert.deepEqual(new ours.TextEncoder().encode(text), new TextEncoder().encode(text), escape(text));
  }
});

test('decoding agrees, also for invalid bytes and in pieces', () => {
  const random = seeded(2);
  for (let round = 0; round < 5000; round++) {
    const bytes = Uint8Array.from({ length: random(9) }, () => BYTES[random(BYTES.length)]);
    const [decoder, cut] = [new ours.TextDecoder(), random(bytes.length + 1)];
    const pieces = decoder.decode(bytes.subarray(0, cut), { stream: true }) + decoder.decode(bytes.subarray(cut));
    const expected = new TextDecoder().decode(bytes);
    assert.deepEqual([decoder.decode(bytes), pieces], [expected, expected], `${bytes} cut at ${cut}`);
  }
});

test('the options of a decoder work', () => {
  const marked = new TextEncoder().encode('\ufeff\ufeffa');
  assert.equal(new ours.TextDecoder().decode(marked), '\ufeffa');
  assert.equal(new ours.TextDecoder('utf8', { ignoreBOM: true }).decode(marked), '\ufeff\ufeffa');
  assert.throws(() => new ours.TextDecoder('utf-8', { fatal: true }).decode(Uint8Array.of(0xc0)), TypeError);
  assert.throws(() => new ours.TextDecoder('latin1'), RangeError);
});
