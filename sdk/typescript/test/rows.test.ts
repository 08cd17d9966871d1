import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cell, type DataType, encode } from 'weir';

/** The two values of a column whose first value is null. */
function cells(kind: DataType['kind'], { buffer }: { buffer: ArrayBufferLike }, offsets: number[] = []) {
  const column = { name: 'c', sqlType: '', dataType: { kind } };
  return [0, 1].map((row) => cell({ column, validity: Uint8Array.of(2), offsets, data: new Uint8Array(buffer) }, row));
}

test('the buffers become values', () => {
  assert.deepEqual(cells('boolean', Uint8Array.of(2)), [null, true]);
  assert.deepEqual(cells('signed', BigInt64Array.of(0n, -3n)), [null, -3n]);
  assert.deepEqual(cells('unsigned', BigInt64Array.of(0n, -1n)), [null, 2n ** 64n - 1n]);
  assert.deepEqual(cells('float', Float32Array.of(0, 0.5)), [null, 0.5]);
  assert.deepEqual(cells('date', Int32Array.of(0, -1)), [null, -1]);
  assert.deepEqual(cells('text', encode('é').slice(), [0, 0, 2]), [null, 'é']);
});
