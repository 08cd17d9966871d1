import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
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

test('records show at the commit, and only once', () => {
  const { handle } = open(plugin, { directory }).prepare('one', batch(['a', 'b']));
  assert.deepEqual(files(), {});
  const committer = open(plugin, { directory }, { role: 'committer' });
  assert.equal(committer.commit('one', handle), 'committed');
  assert.equal(committer.commit('one', handle), 'already-committed');
  assert.throws(() => committer.abort('one'), { kind: 'conflict' });
  assert.deepEqual(files(), { 'one.jsonl': 'a\nb\n' });
});

test('an aborted transaction is not called committed', () => {
  const sink = open(plugin, { directory });
  const { handle } = sink.prepare('one', batch(['a']));
  sink.abort('one');
  assert.equal(sink.commit('one', handle), 'unknown');
  assert.deepEqual(readdirSync(directory), []);
});

test('a transaction whose file was removed is not prepared', () => {
  const sink = open(plugin, { directory });
  sink.begin('one');
  sink.invoke('one', batch(['a']));
  rmSync(join(directory, '.one.pending'));
  sink.invoke('one', batch(['b']));
  assert.throws(() => sink.precommit('one'), { kind: 'unavailable' });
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
