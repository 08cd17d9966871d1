// Runs in the base of quick builds. `tools/quick.mjs` writes a sink's script into the base's slot.

import './encoding.ts';
import { show } from '../log.ts';

type Exports = Record<string, Record<string, (...given: unknown[]) => unknown>>;
type Script = (require: (name: string) => unknown, module: { exports: Exports }) => void;

/**
 * Returns a stand-in for each exported interface. The first call of an instance runs the script.
 * `imports` has the host's interfaces.
 */
export function standIns(slot: string, imports: Record<string, unknown>): (name: string) => object {
  let exports: Exports | undefined;
  return (name) => {
    const get =
      (_: object, call: string) =>
      (...given: unknown[]) => {
        exports ??= run(slot, imports);
        return exports[name][call](...given);
      };
    return new Proxy({}, { get });
  };
}

function run(slot: string, imports: Record<string, unknown>): Exports {
  const module = { exports: {} };
  const require = (name: string) => {
    if (name in imports) return imports[name];
    throw new Error(`the sandbox has no module ${name}`);
  };
  try {
    // biome-ignore lint/security/noGlobalEval: the slot holds the plugin's own code.
    (globalThis.eval(slot) as Script)(require, module);
  } catch (error) {
    // The host shows only the first line of a crash.
    throw new Error(`the sink's top-level code failed: ${show(error).replace(/\s*\n\s*/g, ' ')}`);
  }
  return module.exports;
}
