// Runs esbuild, for plugins and for tests.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { Failure, modules, SDK } from './run.mjs';
import { settings } from './types.mjs';

/** The globals that only some sinks get. */
const WEB =
  /\b(fetch|URL|URLSearchParams|Headers|Request|Response|Abort(Controller|Signal)|(Readable|Writable|Transform)Stream|subtle|structuredClone)\b/;
/** A test and its helpers run on Node's own event loop. */
const TEST = /^test\/|\.test\.ts$/;
/** The options for code that runs in a plugin. */
export const SANDBOX = {
  platform: 'neutral',
  mainFields: ['browser', 'module', 'main'],
  external: ['wasi:*', 'weir:*'],
};

/** @returns {any} */
export const esbuild = () => createRequire(join(modules('esbuild'), 'any.js'))('esbuild');

/** The result of `withoutAsync` for each file. A build bundles up to four times. */
const converted = new Map();

/**
 * @param {object} options esbuild's
 * @param {string} failure
 * @param {object} [fallback] further options, for a second try if the first has errors
 * @returns {Promise<string[]>} the files that went in
 */
export async function bundle(options, failure, fallback) {
  const alias = { weir: `${SDK}index.ts`, 'weir/testing': `${SDK}testing.ts` };
  const shared = {
    bundle: true,
    format: 'esm',
    target: 'es2023',
    tsconfig: settings(),
    alias,
    metafile: true,
    write: false,
    logLevel: 'silent',
  };
  /** @param {boolean} usesWeb */
  const attempt = (usesWeb) =>
    esbuild()
      .build({ ...shared, ...options, plugins: [{ name: 'weir', setup: setup.bind(null, usesWeb) }] })
      .catch((/** @type {unknown} */ error) => error);
  let result = await attempt(false);
  const inputs = () => Object.keys(result.metafile?.inputs ?? {}).filter(existsSync);
  if (inputs().some((file) => !resolve(file).startsWith(SDK) && WEB.test(readFileSync(file, 'utf8'))))
    result = await attempt(true);
  if (!result.errors) throw result;
  if (result.errors.length > 0 && fallback) return bundle({ ...options, ...fallback }, failure);
  // Its notes advise flags that a sink cannot set.
  const plain = result.errors.map((/** @type {object} */ error) => ({ ...error, notes: [] }));
  const errors = (await esbuild().formatMessages(plain.slice(0, 5), { kind: 'error' })).join('');
  process.stderr.write((await esbuild().formatMessages(result.warnings, { kind: 'warning' })).join('') + errors);
  if (errors) throw new Failure(failure);
  for (const { path, contents } of result.outputFiles) writeFileSync(path, contents);
  return inputs();
}

/**
 * @param {boolean} usesWeb
 * @param {any} build
 */
function setup(usesWeb, build) {
  build.onLoad({ filter: /\/web(-globals)?\.ts$/ }, (/** @type {{ path: string }} */ { path }) =>
    usesWeb || !path.startsWith(SDK) ? undefined : { contents: '' },
  );
  // The SDK's own libraries come from the tools, whichever versions the project has.
  build.onResolve({ filter: /^weir-pinned:/ }, (/** @type {{ path: string, kind: string }} */ { path, kind }) => {
    const wanted = path.replace('weir-pinned:', '');
    return build.resolve(wanted, {
      kind,
      resolveDir: modules(wanted.split('/', wanted.startsWith('@') ? 2 : 1).join('/')),
    });
  });
  build.onLoad({ filter: /\.[cm]?[jt]s$/, namespace: 'file' }, (/** @type {{ path: string }} */ { path }) => {
    if (!converted.has(path)) converted.set(path, withoutAsync(build.esbuild, path));
    return converted.get(path);
  });
}

/**
 * Turns a file's `async` functions into generators; `../loop/promise.ts` says why.
 * @param {any} esbuild
 * @param {string} file
 */
async function withoutAsync(esbuild, file) {
  const code = readFileSync(file, 'utf8');
  if (!/\basync\b/.test(code) || TEST.test(relative('.', file)) || file.startsWith(`${SDK}node/`)) return undefined;
  try {
    const output = { write: false, outfile: `${file}.js`, sourcemap: 'inline', logLevel: 'silent' };
    const language = { target: 'es2023', supported: { 'async-await': false }, tsconfig: settings(), platform: 'node' };
    const { outputFiles } = await esbuild.build({ entryPoints: [file], ...language, ...output });
    return { contents: outputFiles[0].text, loader: 'js' };
  } catch (error) {
    const text = `${relative('.', file)} has \`await\` at its top level, so a sink cannot wait for its \`async\` functions. Move that \`await\` into \`open\``;
    // The bundling reports any other mistake.
    return { warnings: `${error}`.includes('Top-level await') ? [{ text }] : [] };
  }
}
