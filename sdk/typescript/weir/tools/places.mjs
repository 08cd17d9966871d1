// Reads a bundle's source map, so that errors name the author's files and lines.

import { readFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { dirname, relative, resolve } from 'node:path';
import { SDK } from './run.mjs';

/** The name of the module that the build generates. */
export const ENTRY = 'weir-entry.ts';

/**
 * Returns a function that finds the origin of a line and a column of the bundle, both counted from 0.
 * The file is relative to the project, and null inside the SDK.
 * @param {string} bundle
 * @returns {(line: number, column: number) => { file: string | null, line: number } | undefined}
 */
export function origins(bundle) {
  const payload = JSON.parse(readFileSync(`${bundle}.map`, 'utf8'));
  const map = new SourceMap(payload);
  /** @type {Map<string, string | null>} */
  const files = new Map();
  for (const source of payload.sources) {
    const path = resolve(dirname(bundle), decodeURIComponent(source));
    files.set(source, path.startsWith(SDK) || path.endsWith(ENTRY) ? null : relative('.', path));
  }
  return (line, column) => {
    const entry = map.findEntry(line, column);
    if (!('originalSource' in entry) || entry.generatedLine !== line) return undefined;
    return { file: files.get(entry.originalSource) ?? null, line: entry.originalLine + 1 };
  };
}

/**
 * The statement that gives `wasi/trace.ts` its table.
 * @param {string} code the bundle
 * @param {ReturnType<typeof origins>} originOf
 * @returns {string}
 */
export function placesStatement(code, originOf) {
  /** @type {(string | null)[]} */
  const files = [];
  const lines = code.split('\n').map((text, line) => {
    /** @type {number[][]} */
    const places = [];
    for (let column = 0; column < text.length; column++) {
      const origin = originOf(line, column);
      if (!origin) continue;
      if (!files.includes(origin.file)) files.push(origin.file);
      const [file, last] = [files.indexOf(origin.file), places.at(-1)];
      if (last?.[1] !== file || last[2] !== origin.line) places.push([column, file, origin.line]);
    }
    return places;
  });
  return `globalThis.weirPlaces = ${JSON.stringify(JSON.stringify({ files, lines }))};\n`;
}
