import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decode } from 'weir';
import { batch } from 'weir/testing';
import { command } from './resp.ts';

test('a command counts bytes, and sends null as an empty string', () => {
  const sent = decode(command(['RPUSH', 'é'], batch(['a\r\nb', null, 'xy'])));
  assert.equal(sent, '*5\r\n$5\r\nRPUSH\r\n$2\r\né\r\n$4\r\na\r\nb\r\n$0\r\n\r\n$2\r\nxy\r\n');
});
