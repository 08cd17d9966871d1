import * as fs from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { bundle, SANDBOX } from './bundle.mjs';
import { componentize } from './componentize.mjs';
import { ENTRY, origins, placesStatement } from './places.mjs';
import { quickComponent } from './quick.mjs';
import { Failure, filesBelow, SDK } from './run.mjs';
import { checkTypes } from './types.mjs';

/**
 * Builds the plugin, unless it is newer than all its inputs.
 * @param {string} sink
 * @param {string} out
 * @param {string} world `sink`, `table` or `deferred`
 * @param {string} scratch
 */
export async function build(sink, out, world, scratch) {
  if (!fs.existsSync(sink)) throw new Failure(`${sink} is missing; set SINK in the Makefile to the sink's file`);
  const started = new Date();
  const script = join(scratch, 'bundle.js');
  const inputs = [...(await bundleSink(sink, world, script)), ...filesBelow(SDK), 'Makefile', 'tsconfig.json'];
  if (inputs.every((input) => changed(input) <= changed(out))) return console.log(`${out} is up to date`);
  checkTypes('sandbox', [sink], scratch);
  fs.mkdirSync(dirname(out), { recursive: true });
  const quick = process.env.WEIR_QUICK ? await quickComponent(script, world, `${out}.base`) : undefined;
  const component = quick ?? wholeComponent(script, world);
  // A host may watch the folder. It ignores this name, and then sees the whole file at once.
  const partial = join(dirname(out), `.${basename(out)}.${process.pid}`);
  fs.writeFileSync(partial, component);
  // An input that was saved during the build must count as newer.
  fs.utimesSync(partial, started, started);
  fs.renameSync(partial, out);
  console.log(`built ${out}`);
}

/**
 * @param {string} script
 * @param {string} world
 */
function wholeComponent(script, world) {
  fs.appendFileSync(script, placesStatement(fs.readFileSync(script, 'utf8'), origins(script)));
  return fs.readFileSync(componentize(script, world));
}

/** @param {string} file */
const changed = (file) => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;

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
    `import { ${world === 'table' ? world : name} as exported } from ${JSON.stringify(`${SDK}wasi/export.ts`)};`,
    `import plugin from ${JSON.stringify(resolve(sink))};`,
    `export const ${name} = exported(plugin);`,
    world === 'deferred' ? '' : 'export const joint = sink;',
    world === 'table' ? 'export const target = sink;' : '',
  ];
  // The sandbox has no `document`, like a web worker.
  const browser = { platform: 'browser', conditions: ['worker', 'module'] };
  // A general build that bundles comes first: the same library's build for browsers may need `window`.
  const isBrowserFirst = process.env.WEIR_NPM_BUILDS === 'browser';
  const advice =
    'It needs a default export, and cannot import the modules of Node. Choose libraries for browsers or edge runtimes, which are built on `fetch`';
  return bundle(
    {
      ...SANDBOX,
      ...(isBrowserFirst ? browser : {}),
      outfile: script,
      sourcemap: 'external',
      stdin: { contents: entry.join('\n'), sourcefile: ENTRY, resolveDir: '.' },
    },
    `esbuild cannot bundle ${sink}. ${advice}`,
    isBrowserFirst ? undefined : browser,
  );
}
