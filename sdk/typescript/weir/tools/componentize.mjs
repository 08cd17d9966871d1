import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';
import { origins } from './places.mjs';
import { Failure, SDK, tool } from './run.mjs';

/**
 * Puts the script into QuickJS. That runs its top-level code, and saves the state.
 * @param {string} script
 * @param {string} world
 * @returns {string} the component's file
 */
export function componentize(script, world) {
  const args = ['--sync', '--wit', `${SDK}wit`, '--world', world, '--js', script, '--output', `${script}.wasm`];
  const env = { ...process.env, RUST_BACKTRACE: '0' };
  const done = spawnSync(tool('componentize-qjs'), args, { cwd: dirname(script), env, encoding: 'utf8' });
  if (done.status === 0) return `${script}.wasm`;
  const originOf = origins(script);
  const said = (done.stderr ?? `${done.error}`).replace(/^( +at .* \().*:(\d+):(\d+)\)\n/gm, (_, at, line, column) => {
    const origin = originOf(line - 1, column - 1);
    return origin?.file ? `${at}${origin.file}:${origin.line})\n` : '';
  });
  throw new Failure(`the sink's top-level code failed. It runs during the build, so do all I/O in \`open\`.\n${said}`);
}
