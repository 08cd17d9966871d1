import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { sha256 } from 'weir';
import { batch, open } from 'weir/testing';
import plugin from './sink.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'sink-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** The name and the text of each visible file. */
function files(): Record<string, string> {
  const names = readdirSync(directory).filter((name) => !name.startsWith('.'));
  return Object.fromEntries(names.map((name) => [name, readFileSync(join(directory, name), 'utf8')]));
}

test('a replay overwrites its records, however it is cut', () => {
  const sink = open(plugin, { directory });
  sink.deliver('one', batch(['a', 'b'], { split: 'orders', first: 7 }));
  sink.deliver('two', batch(['b'], { split: 'orders', first: 8 }));
  assert.deepEqual(files(), { [`${sha256('orders:7')}.jsonl`]: 'a\n', [`${sha256('orders:8')}.jsonl`]: 'b\n' });
});

test('records of different splits stay apart', () => {
  const sink = open(plugin, { directory });
  sink.deliver('one', batch(['a'], { split: 'east' }));
  sink.deliver('two', batch(['a'], { split: 'west' }));
  assert.deepEqual(Object.values(files()), ['a\n', 'a\n']);
});

test('null values and values with a line feed are rejected', () => {
  const { rejections } = open(plugin, { directory }).deliver('one', batch([null, 'a', 'b\nc']));
  assert.deepEqual(
    rejections.map(({ index }) => index),
    [0, 2],
  );
  assert.deepEqual(Object.values(files()), ['a\n']);
});

test('a missing folder is refused, with the grant to add', () => {
  assert.throws(() => open(plugin, { directory: join(directory, 'missing') }), { kind: 'refused', message: /grant:/ });
});
