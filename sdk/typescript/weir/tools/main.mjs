// The tasks of `build.mk`: `main.mjs TASK ARGUMENT...`, in the project's folder.

import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from './build.mjs';
import { Failure, run, tool } from './run.mjs';
import { test } from './test.mjs';
import { checkTypes } from './types.mjs';

const [task, ...given] = process.argv.slice(2);
const scratch = realpathSync(mkdtempSync(join(tmpdir(), 'weir-')));

/** @type {Record<string, () => unknown>} */
const tasks = {
  build: () => build(given[0], given[1], given[2], scratch),
  test: () => test(given, scratch),
  'check-sandbox': () => checkTypes('sandbox', given, scratch),
  'check-node': () => checkTypes('node', given, scratch),
  // A package, its program, and the arguments.
  run: () => run(tool(given[0], given[1]), given.slice(2), `${given[1]} failed`),
};

try {
  await tasks[task]();
} catch (error) {
  if (!(error instanceof Failure)) throw error;
  console.error(`error: ${error.message}`);
  process.exitCode = 1;
} finally {
  rmSync(scratch, { recursive: true, force: true });
}
