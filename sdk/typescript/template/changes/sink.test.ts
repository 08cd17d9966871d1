import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { batch, open, types } from 'weir/testing';
import plugin from './sink.ts';

const LAMP = '{"id":1,"item":"lamp","__deleted":false}';
const KETTLE = '{"id":1,"item":"kettle","__deleted":false}';
const GONE = '{"id":1,"__deleted":true}';

/** Delivers each record in a transaction of its own. Returns the rows, and the number of rejections. */
function copyOf(...records: string[]): { rows: string[]; rejected: number } {
  const directory = mkdtempSync(join(tmpdir(), 'sink-'));
  try {
    types('id: long key', 'item: string');
    const sink = open(plugin, { directory, deleted: '__deleted' });
    const rejected = records.flatMap((record) => sink.deliver('label', batch([record])).rejections).length;
    return { rows: readdirSync(directory).map((name) => readFileSync(join(directory, name), 'utf8')), rejected };
  } finally {
    rmSync(directory, { recursive: true });
  }
}

test('an update replaces its row', () => {
  assert.deepEqual(copyOf(LAMP, KETTLE), { rows: ['{"id":1,"item":"kettle"}\n'], rejected: 0 });
});

test('a delete removes its row, and may come again', () => {
  assert.deepEqual(copyOf(LAMP, GONE, GONE), { rows: [], rejected: 0 });
});

test('a record without its key is rejected', () => {
  assert.deepEqual(copyOf('{"item":"lamp","__deleted":false}'), { rows: [], rejected: 1 });
});
