// Installs and runs the pinned tools.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The SDK's folder, with a final slash. */
export const SDK = fileURLToPath(new URL('..', import.meta.url));

/**
 * @param {string} path
 * @returns {string[]}
 */
export const filesBelow = (path) =>
  statSync(path).isDirectory() ? readdirSync(path).flatMap((name) => filesBelow(join(path, name))) : [path];

/** A failure that needs no stack trace. */
export class Failure extends Error {}

/**
 * @param {string} program
 * @param {string[]} args
 * @param {string} failure the message if the program fails
 */
export function run(program, args, failure) {
  const { status, error } = spawnSync(program, args, { stdio: ['ignore', 'inherit', 'inherit'] });
  if (status !== 0) throw new Failure(error ? `cannot run ${program}: ${error.message}` : failure);
}

/**
 * The `node_modules` folder that holds a package of WEIR_PINS. Several projects may install it at once.
 * @param {string} name
 * @returns {string}
 */
export function modules(name) {
  const pin = process.env.WEIR_PINS?.split(' ').find((pin) => pin.startsWith(`${name}@`));
  if (!pin) throw new Failure(`PINS has no version of ${name}`);
  const folder = resolve(process.env.WEIR_TOOLS ?? '', pin.replace(/^@/, '').replace(/[@/]/g, '-'));
  if (!existsSync(folder)) install(pin, folder);
  return join(folder, 'node_modules');
}

/**
 * The path of a package's program.
 * @param {string} name
 * @param {string} [program]
 */
export const tool = (name, program = name) => join(modules(name), '.bin', program);

/**
 * @param {string} pin
 * @param {string} folder
 */
function install(pin, folder) {
  console.error(`installing ${pin} into ${folder}`);
  const partial = `${folder}.${crypto.randomUUID()}`;
  mkdirSync(partial, { recursive: true });
  try {
    const quiet = ['--no-save', '--no-audit', '--no-fund', '--loglevel=error'];
    // Optional packages hold the programs for each platform.
    const args = ['install', pin, '--prefix', partial, '--ignore-scripts', '--include=optional', ...quiet];
    run('npm', args, `npm cannot install ${pin}`);
    renameSync(partial, folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(partial, { recursive: true, force: true });
  }
}
