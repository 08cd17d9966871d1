import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { encode } from 'weir';
import { openTable } from 'weir/testing';
import plugin from './sink.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'sink-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

test('a created table has its columns', () => {
  const sink = openTable(plugin, { directory });
  const [sqlType, dataType] = sink.chooseType({ kind: 'signed', size: 32 }, false);
  const columns = [{ name: 'order id', sqlType, dataType }];
  sink.execute(
    sink.statement({ action: 'create', columns, key: [], newName: '', default: null, standardSql: '' }) ?? '',
  );
  assert.deepEqual(sink.readTable().columns, columns);
});

test('rows show after their commit', () => {
  const sink = openTable(plugin, { directory });
  const transaction = { label: 'first', epoch: 0n };
  const json = encode('{"price":1.50,"item":"lamp"}\n');
  sink.begin(transaction);
  sink.write('first', { count: 1, columns: [], json, key: [], version: null, updated: [], deletes: Uint8Array.of(0) });
  const { handle } = sink.precommit('first');
  assert.deepEqual(sink.readRows(['price'], 0), []);
  assert.equal(sink.commit(transaction, handle), 'committed');
  assert.deepEqual(sink.readRows(['price', 'item', 'note'], 0), [['1.50', 'lamp', null]]);
});
