import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { encode, Folder } from 'weir';

const folder = new Folder(mkdtempSync(join(tmpdir(), 'folder-')));
after(() => rmSync(folder.path, { recursive: true }));

test('files are written, extended, renamed, read and removed', () => {
  const long = 'x'.repeat(600_000);
  folder.write('a', 'overwritten');
  folder.write('a', ['é', encode('!')]);
  folder.append('a', long);
  folder.rename('a', 'b');
  assert.deepEqual([folder.list(), folder.size('b'), [...folder.blocks('b')].length], [['b'], 600_003, 3]);
  assert.deepEqual(folder.read('b'), encode(`é!${long}`));
  folder.remove('b');
  folder.remove('b');
  assert.deepEqual([folder.exists('b'), folder.read('b')], [false, undefined]);
});

test("an error names the file, and has the system's code", () => {
  assert.throws(() => folder.rename('gone', 'b'), { kind: 'refused', code: 'ENOENT', message: /cannot rename .*gone/ });
});
