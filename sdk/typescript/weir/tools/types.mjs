import { existsSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { modules, run, SDK, tool } from './run.mjs';

/** The project's own `tsconfig.json`, or else the SDK's. */
const settings = () => (existsSync('tsconfig.json') ? resolve('tsconfig.json') : join(SDK, 'tsconfig.json'));

/** The options of esbuild that plugins and tests share. */
export const bundling = () => [
  '--bundle',
  '--format=esm',
  '--target=es2023',
  '--log-level=warning',
  `--tsconfig=${settings()}`,
  `--alias:weir=${SDK}index.ts`,
  `--alias:weir/testing=${SDK}testing.ts`,
];

/**
 * Runs tsc. The sandbox lacks Node's types, so a sink that uses `Buffer` or `fetch` fails here, and not in a pipeline.
 * @param {'sandbox' | 'node'} place where the files will run
 * @param {string[]} files
 * @param {string} scratch
 */
export function checkTypes(place, files, scratch) {
  const sandbox = place === 'sandbox';
  const own = sandbox ? ['export.ts', 'imports.d.ts', 'web.d.ts'].map((name) => join(SDK, 'wasi', name)) : [];
  const compilerOptions = sandbox
    ? { types: [], customConditions: [] }
    : { typeRoots: [join(modules('@types/node'), '@types')], allowJs: true, checkJs: true };
  const all = [...files.map((file) => resolve(file)), ...own];
  const project = join(scratch, 'tsconfig.json');
  writeFileSync(project, JSON.stringify({ extends: settings(), compilerOptions, files: all, include: [] }));
  const hint = sandbox ? '. It follows the sandbox, which lacks the modules and globals of Node' : '';
  run(tool('typescript', 'tsc'), ['--project', project], `the type check failed${hint}`);
}
