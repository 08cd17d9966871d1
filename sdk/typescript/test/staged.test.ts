import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Batch, decode, encode, type Outcome, type Profile, type StagedSink, staged, unavailable } from 'weir';
import { batch, open } from 'weir/testing';

/** A target in memory. It rejects null values. */
class Memory implements StagedSink {
  profile: Profile = { target: 'memory' };
  hidden = new Map<string, string[]>();
  notes = new Map<string, Outcome>();
  visible: string[] = [];

  stage(label: string, records: Batch) {
    const texts = [...records].flatMap(({ text }) => text ?? []);
    this.hidden.set(label, [...(this.hidden.get(label) ?? []), ...texts]);
    return [...records].filter(({ value }) => !value).map(({ index }) => ({ index, reason: 'null' }));
  }

  staged(label: string): number {
    return this.hidden.get(label)?.length ?? 0;
  }

  settle(label: string, outcome: Outcome): void {
    if (!this.notes.has(label)) {
      if (outcome === 'commit') this.visible.push(...(this.hidden.get(label) ?? []));
      this.notes.set(label, outcome);
    }
    this.hidden.delete(label);
  }

  outcome(label: string): Outcome | undefined {
    return this.notes.get(label);
  }
}

/** A sink whose transaction `t` is prepared with two records. */
function prepared(profile: Partial<Profile> = {}) {
  const target = new Memory();
  Object.assign(target.profile, profile);
  const plugin = staged({ name: 'memory', summary: 'In memory.', config: {}, open: () => target });
  const sink = open(plugin, {});
  return { target, plugin, sink, ...sink.prepare('t', batch(['a', null, 'b'])) };
}

test('the description, the profile and the handle are those of every SDK', () => {
  const { plugin, sink, handle, records, rejections } = prepared();
  assert.deepEqual([plugin.description.guarantee, plugin.description.handleFormats], ['exactly-once', ['staged/1']]);
  assert.deepEqual([decode(handle), records], ['{"label":"t","count":2}', 2]);
  assert.deepEqual(rejections, [{ index: 1, reason: 'null' }]);
  assert.deepEqual([sink.profile.settleMs, prepared({ settleMs: 0 }).sink.profile.settleMs], [1000, 0]);
});

test('begin finds a label taken by records or by a note', () => {
  const { sink } = prepared();
  assert.throws(() => sink.begin('t'), { kind: 'conflict' });
  sink.abort('t');
  assert.throws(() => sink.begin('t'), { kind: 'conflict' });
});

test('precommit compares the counts', () => {
  const { target, sink } = prepared();
  sink.begin('u');
  sink.invoke('u', batch(['a']));
  target.hidden.delete('u');
  assert.throws(() => sink.precommit('u'), { kind: 'unavailable', message: /holds 0 records of u, but 1/ });
});

test('a repeated commit shows nothing more, and removes late writes', () => {
  const { target, sink, handle } = prepared();
  assert.equal(sink.commit('t', handle), 'committed');
  target.hidden.set('t', ['late', 'write']);
  assert.equal(sink.commit('t', handle), 'already-committed');
  assert.deepEqual([target.visible, target.hidden.size], [['a', 'b'], 0]);
  assert.throws(() => sink.abort('t'), { kind: 'conflict' });
});

test('a handle of another form or label is refused, and changes nothing', () => {
  const { target, sink, handle } = prepared();
  const own = decode(handle);
  const counts = ['02', '2.0', '-2', '"2"', ' 2', '9'.repeat(30), '2,"count":2'].map((count) =>
    own.replace('2', count),
  );
  for (const wrong of [
    '',
    `${own}\n`,
    `\ufeff${own}`,
    own.replace('"t"', '"u"'),
    '{"count":2,"label":"t"}',
    ...counts,
  ]) {
    assert.throws(() => sink.commit('t', encode(wrong)), { kind: 'refused' }, wrong);
  }
  assert.deepEqual([target.staged('t'), target.notes.size], [2, 0]);
});

test('missing or extra records make the transaction lost for ever', () => {
  for (const held of [[], ['a'], ['a', 'b', 'c']]) {
    const { target, sink, handle } = prepared();
    target.hidden.set('t', held);
    assert.equal(sink.commit('t', handle), 'lost');
    target.hidden.set('t', ['a', 'b']);
    assert.equal(sink.commit('t', handle), 'lost');
    assert.deepEqual([target.visible, target.hidden.size], [[], 0]);
  }
});

test('when settle fails once, the next commit shows the records', (t) => {
  const { target, sink, handle } = prepared();
  t.mock.method(target, 'settle', () => assert.fail(unavailable('down')), { times: 1 });
  assert.throws(() => sink.commit('t', handle), { kind: 'unavailable' });
  assert.equal(sink.commit('t', handle), 'committed');
  assert.deepEqual(target.visible, ['a', 'b']);
});

test('a committer that loses the race answers already-committed', (t) => {
  for (const profile of [{}, { labelsKeptS: 60 }]) {
    const { target, sink, handle } = prepared(profile);
    t.mock.method(target, 'staged', () => {
      target.settle('t', 'commit');
      return 0;
    });
    assert.equal(sink.commit('t', handle), 'already-committed');
    assert.deepEqual(target.visible, ['a', 'b']);
  }
});

test('an expired note gives unknown, and nothing is noted', () => {
  const { target, sink, handle } = prepared({ labelsKeptS: 60 });
  sink.commit('t', handle);
  target.notes.clear();
  assert.deepEqual([sink.commit('t', handle), target.notes.size], ['unknown', 0]);
  assert.equal(sink.deliver('empty', batch([null])).verdict, 'committed');
});

test("the author's wrong answers are broken", () => {
  for (const mistake of [{ settle() {} }, { staged: () => '2' }, { outcome: () => 'committed' }]) {
    const { target, sink, handle } = prepared();
    Object.assign(target, mistake);
    assert.throws(() => sink.commit('t', handle), { kind: 'broken' });
  }
});
