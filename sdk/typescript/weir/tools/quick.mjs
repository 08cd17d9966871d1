// The build of `make dev`. It writes the sink's script into a copy of a base, which is a plugin with QuickJS and an
// empty slot. So it needs componentize-qjs only once, but each instance must run the script at its start.

import { createHash } from 'node:crypto';
import * as fs from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { bundle, esbuild, SANDBOX } from './bundle.mjs';
import { componentize } from './componentize.mjs';
import { ENTRY, origins, placesStatement } from './places.mjs';
import { filesBelow, SDK } from './run.mjs';

const SMALLEST_SLOT_BYTES = 2 ** 20;

/**
 * @param {string} script the bundle
 * @param {string} world
 * @param {string} baseFile keeps the base for the next build
 * @returns {Promise<Buffer | undefined>} the component, unless the script needs a whole build
 */
export async function quickComponent(script, world, baseFile) {
  const converted = await asFunction(script);
  if (!converted) return undefined;
  const { code, imports } = converted;
  const size = Math.max(SMALLEST_SLOT_BYTES, 2 ** Math.ceil(Math.log2(code.length)));
  const inputs = createHash('sha256').update(JSON.stringify([world, imports, size, process.env.WEIR_PINS]));
  for (const file of filesBelow(SDK)) inputs.update(fs.readFileSync(file));
  // A base from other inputs lacks this slot.
  const mark = `weir-slot:${inputs.digest('hex')}`;
  const slot = Buffer.from(mark.padEnd(size, '#'));
  let component = fs.existsSync(baseFile) ? fs.readFileSync(baseFile) : Buffer.alloc(0);
  if (!component.includes(slot)) {
    const base = join(dirname(script), 'base.js');
    const stdin = { contents: baseEntry(world, imports, mark, size), sourcefile: ENTRY, resolveDir: '.' };
    await bundle({ ...SANDBOX, outfile: base, sourcemap: 'external', stdin }, 'esbuild cannot bundle the SDK');
    component = fs.readFileSync(componentize(base, world));
    fs.writeFileSync(baseFile, component);
  }
  if (!component.includes(slot)) return undefined;
  for (let at = component.indexOf(slot); at >= 0; at = component.indexOf(slot, at + size)) {
    component.write(code.padEnd(size), at, 'latin1');
  }
  return component;
}

/**
 * Turns a module into ASCII text whose value is a function of `require` and `module`.
 * @param {string} script
 * @returns {Promise<{ code: string, imports: string[] } | undefined>} nothing if it has `await` at its top level
 */
async function asFunction(script) {
  fs.appendFileSync(script, `//# sourceMappingURL=${basename(script)}.map\n`);
  const outfile = `${script}.cjs`;
  const frame = { banner: { js: `(function (require, module) { 'use strict';` }, footer: { js: '})' } };
  const output = { outfile, format: 'cjs', sourcemap: 'external', logLevel: 'silent' };
  try {
    await esbuild().build({ entryPoints: [script], ...frame, ...output });
  } catch {
    return undefined;
  }
  const text = fs.readFileSync(outfile, 'utf8');
  // The table must be there before the function runs, and must not move its lines. A declaration has no value.
  const code = `${text};var table = ${placesStatement(text, origins(outfile))}`;
  const imports = [...text.matchAll(/\brequire\("((?:wasi|weir):[^"]+)"\)/g)].map(([, name]) => name);
  return { code: code.replace(/[^\0-\x7f]/g, escaped), imports: [...new Set(imports)].sort() };
}

/** @param {string} letter */
const escaped = (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`;

/**
 * @param {string} world
 * @param {string[]} imports
 * @param {string} mark
 * @param {number} size
 */
function baseEntry(world, imports, mark, size) {
  return [
    `import { standIns } from ${JSON.stringify(`${SDK}wasi/slot.ts`)};`,
    ...imports.map((name, index) => `import * as import${index} from '${name}';`),
    `const imports = { ${imports.map((name, index) => `'${name}': import${index}`)} };`,
    `const standIn = standIns('${mark}'.padEnd(${size}, '#'), imports);`,
    ...(world === 'deferred' ? ['sender'] : ['sink', 'joint', ...(world === 'table' ? ['target'] : [])]).map(
      (name) => `export const ${name} = standIn('${name}');`,
    ),
  ].join('\n');
}
