import assert from 'node:assert/strict';
import { test } from 'node:test';
import { badData, keyed, log, type Setup, type SimpleSink, simple, unavailable } from 'weir';
import { batch, open } from 'weir/testing';

const about = { name: 'test', summary: 'A test.', config: {} };
const profile = { target: 'test' };

function opened(sink: Partial<SimpleSink>, setup: Partial<Setup> = {}) {
  return open(simple({ ...about, open: () => ({ profile, write() {}, ...sink }) }), {}, setup);
}

test('a keyed sink counts what it took, and has nothing to commit', () => {
  const plugin = keyed({ ...about, open: () => ({ profile, put: () => [{ index: 0, reason: 'no' }] }) });
  assert.deepEqual([plugin.description.guarantee, plugin.description.handleFormats], ['idempotent', ['empty/1']]);
  const sink = open(plugin, {});
  for (const label of ['t', 'u']) {
    const { handle, records } = sink.prepare(label, batch(['a', 'b', 'c']));
    assert.deepEqual([handle.length, records, sink.commit(label, handle)], [0, 2, 'already-committed']);
  }
});

test('a checkpoint needs the flush', () => {
  const error = unavailable('down', { code: '503', retryAfterMs: 5 });
  assert.throws(() => opened({ flush: () => assert.fail(error) }).prepare('t', batch(['a'])), error);
});

test('a failed write ends the transaction', () => {
  const sink = opened({ write: () => assert.fail(badData('no')) });
  sink.begin('t');
  assert.throws(() => sink.invoke('t', batch(['a'])), { kind: 'bad-data' });
  assert.throws(() => sink.precommit('t'), { kind: 'bad-data' });
  sink.begin('u');
});

test('calls out of order or in the wrong role are broken', () => {
  const sink = opened({});
  assert.throws(() => sink.invoke('t', batch(['a'])), { kind: 'broken' });
  sink.begin('t');
  assert.throws(() => sink.begin('u'), { kind: 'broken' });
  assert.throws(() => sink.precommit('u'), { kind: 'broken' });
  sink.abort('t');
  assert.throws(() => sink.precommit('t'), { kind: 'broken' });
  assert.throws(() => opened({}, { role: 'committer' }).begin('t'), { kind: 'broken' });
  assert.throws(() => opened({}, { role: 'probe' }).abort('t'), { kind: 'broken' });
});

test('rejections must name records of the batch, each once', () => {
  for (const indexes of [[2], [-1], [0.5], [1, 0, 1]]) {
    const sink = opened({ write: () => indexes.map((index) => ({ index, reason: 'no' })) });
    assert.throws(() => sink.prepare('t', batch(['a', 'b'])), { kind: 'broken' }, `${indexes}`);
  }
});

test('a promise of the loop of Node fails, because its records are not written yet', () => {
  assert.throws(() => opened({ async flush() {} }).prepare('t', batch(['a'])), /`flush` returned a promise/);
});

test('a column that the profile did not ask for names the key to add', () => {
  const write: SimpleSink['write'] = (records) => assert.ok(records.record(0).key);
  const records = batch([{ value: 'a', key: 'k' }]);
  assert.throws(() => opened({ write }).prepare('t', records), /add `keys: true`/);
  opened({ write, profile: { ...profile, keys: true } }).prepare('t', records);
});

test('each call of the log gives one line', (t) => {
  const write = t.mock.method(process.stderr, 'write', () => true);
  log.info('a\nwarning: b', { n: 1n });
  log.warn('c');
  assert.deepEqual(
    write.mock.calls.map((call) => call.arguments[0]),
    ['a\\nwarning: b {"n":"1"}\n', 'warning: c\n'],
  );
});
