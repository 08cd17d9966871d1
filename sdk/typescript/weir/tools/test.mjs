import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { bundle } from './bundle.mjs';
import { Failure, run } from './run.mjs';
import { checkTypes } from './types.mjs';

/** Lets a bundled CommonJS library load Node's modules. */
const REQUIRE = "const require = (await import('node:module')).createRequire(import.meta.url);";

/**
 * Checks the types of the tests, and runs them with Node's test runner.
 * @param {string[]} files
 * @param {string} scratch
 */
export async function test(files, scratch) {
  if (files.length === 0) throw new Failure('there are no tests; write one in a file such as sink.test.ts');
  checkTypes('node', files, scratch);
  const output = { outdir: scratch, outExtension: { '.js': '.mjs' }, entryNames: '[name]-[hash]', sourcemap: 'inline' };
  const options = { ...output, entryPoints: files, platform: 'node', banner: { js: REQUIRE } };
  await bundle(options, 'esbuild cannot bundle the tests');
  const bundles = readdirSync(scratch).filter((name) => name.endsWith('.mjs'));
  const runner = ['--enable-source-maps', '--test', '--test-reporter=spec'];
  run(process.execPath, [...runner, ...bundles.map((name) => join(scratch, name))], 'a test failed');
}
