import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { batch, openDeferred } from 'weir/testing';
import plugin from './sink.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'sink-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

test('a repeat adds nothing, and a new key adds the records again', () => {
  for (const key of ['one', 'one', 'two']) {
    openDeferred(plugin, { directory }).send(key, batch(['a'], { split: 'east' }), batch(['b'], { split: 'west' }));
  }
  const files = readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'utf8')]);
  assert.deepEqual(Object.fromEntries(files), { 'one.jsonl': 'a\nb\n', 'two.jsonl': 'a\nb\n' });
});

test('a value that is no line refuses the whole part', () => {
  const sink = openDeferred(plugin, { directory });
  for (const value of [null, 'b\nc']) {
    assert.throws(() => sink.send('one', batch(['a', value])), { kind: 'bad-data', message: /test:1/ });
  }
  assert.deepEqual(readdirSync(directory), []);
});

test('a missing folder is refused, with the grant to add', () => {
  const config = { directory: join(directory, 'missing') };
  assert.throws(() => openDeferred(plugin, config), { kind: 'refused', message: /grant:/ });
});
