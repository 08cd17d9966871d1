import { existsSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { modules, run, SDK, tool } from './run.mjs';

/** The project's own `tsconfig.json`, or else the SDK's. */
export const settings = () => (existsSync('tsconfig.json') ? resolve('tsconfig.json') : join(SDK, 'tsconfig.json'));

/**
 * Runs tsc. The sandbox lacks Node's types, so a sink that uses `Buffer` fails here, and not in a pipeline.
 * @param {'sandbox' | 'node'} place where the files will run
 * @param {string[]} files
 * @param {string} scratch
 */
export function checkTypes(place, files, scratch) {
  const sandbox = place === 'sandbox';
  const own = sandbox
    ? ['export.ts', 'imports.d.ts', 'web.d.ts', 'web-globals.ts'].map((name) => join(SDK, 'wasi', name))
    : [];
  const compilerOptions = sandbox
    ? { types: [], customConditions: [] }
    : { typeRoots: [join(modules('@types/node'), '@types')], allowJs: true, checkJs: true };
  const all = [...files.map((file) => resolve(file)), ...own];
  const project = join(scratch, 'tsconfig.json');
  writeFileSync(project, JSON.stringify({ extends: settings(), compilerOptions, files: all, include: [] }));
  const hint = sandbox ? '. It follows the sandbox, which lacks the modules and globals of Node' : '';
  run(tool('typescript', 'tsc'), ['--project', project], `the type check failed${hint}`);
}
