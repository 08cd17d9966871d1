import { spawnSync } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { bundle } from './bundle.mjs';
import { ENTRY, origins, placesStatement } from './places.mjs';
import { Failure, SDK, tool } from './run.mjs';
import { checkTypes } from './types.mjs';

/**
 * Builds the plugin, unless it is newer than all its inputs.
 * @param {string} sink
 * @param {string} out
 * @param {string} world `sink` or `deferred`
 * @param {string} scratch
 */
export async function build(sink, out, world, scratch) {
  if (!fs.existsSync(sink)) throw new Failure(`${sink} is missing; set SINK in the Makefile to the sink's file`);
  const started = new Date();
  const script = join(scratch, 'bundle.js');
  const inputs = [...(await bundleSink(sink, world, script)), ...filesBelow(SDK), 'Makefile', 'tsconfig.json'];
  if (inputs.every((input) => changed(input) <= changed(out))) return console.log(`${out} is up to date`);
  checkTypes('sandbox', [sink], scratch);
  const component = componentize(script, world);
  // A host may watch the folder. It ignores this name, and then sees the whole file at once.
  const partial = join(dirname(out), `.${basename(out)}.${process.pid}`);
  fs.mkdirSync(dirname(out), { recursive: true });
  fs.copyFileSync(component, partial);
  // An input that was saved during the build must count as newer.
  fs.utimesSync(partial, started, started);
  fs.renameSync(partial, out);
  console.log(`built ${out}`);
}

/** @param {string} file */
const changed = (file) => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;

/**
 * @param {string} path
 * @returns {string[]}
 */
const filesBelow = (path) =>
  fs.statSync(path).isDirectory() ? fs.readdirSync(path).flatMap((name) => filesBelow(join(path, name))) : [path];

/**
 * Joins the sink, its libraries and the SDK into one script.
 * @param {string} sink
 * @param {string} world
 * @param {string} script
 * @returns {Promise<string[]>} the files that went into it
 */
function bundleSink(sink, world, script) {
  const name = world === 'deferred' ? 'sender' : 'sink';
  const entry = [
    `import ${JSON.stringify(`${SDK}wasi/globals.ts`)};`,
    `import ${JSON.stringify(`${SDK}wasi/web-globals.ts`)};`,
    `import { ${name} as exported } from ${JSON.stringify(`${SDK}wasi/export.ts`)};`,
    `import plugin from ${JSON.stringify(resolve(sink))};`,
    `export const ${name} = exported(plugin);`,
    world === 'deferred' ? '' : 'export const joint = sink;',
  ];
  const sandbox = { platform: 'neutral', mainFields: ['browser', 'module', 'main'], external: ['wasi:*', 'weir:*'] };
  const advice =
    'It needs a default export, and cannot import the modules of Node. Choose libraries for browsers or edge runtimes, which are built on `fetch`';
  return bundle(
    {
      ...sandbox,
      outfile: script,
      sourcemap: 'external',
      stdin: { contents: entry.join('\n'), sourcefile: ENTRY, resolveDir: '.' },
    },
    `esbuild cannot bundle ${sink}. ${advice}`,
  );
}

/**
 * Puts the script into QuickJS. That runs its top-level code, and saves the state.
 * @param {string} script
 * @param {string} world
 * @returns {string} the component's file
 */
function componentize(script, world) {
  const originOf = origins(script);
  fs.appendFileSync(script, placesStatement(fs.readFileSync(script, 'utf8'), originOf));
  const args = ['--sync', '--wit', `${SDK}wit`, '--world', world, '--js', script, '--output', `${script}.wasm`];
  const env = { ...process.env, RUST_BACKTRACE: '0' };
  const done = spawnSync(tool('componentize-qjs'), args, { cwd: dirname(script), env, encoding: 'utf8' });
  if (done.status === 0) return `${script}.wasm`;
  const said = (done.stderr ?? `${done.error}`).replace(/^( +at .* \().*:(\d+):(\d+)\)\n/gm, (_, at, line, column) => {
    const origin = originOf(line - 1, column - 1);
    return origin?.file ? `${at}${origin.file}:${origin.line})\n` : '';
  });
  throw new Failure(`the sink's top-level code failed. It runs during the build, so do all I/O in \`open\`.\n${said}`);
}
