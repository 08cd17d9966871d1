// Keeps network waits below the host's limit for a call, so that a silent server gives an error and not a trap.

/** The rest of the limit is left for the sink's own work after a time-out. */
const SHARE_OF_LIMIT = 0.8;
/** Applies outside of a call, as in a test. */
const DEFAULT_MS = 30_000;

let endOfCall: number | undefined;

/** Runs one call of the contract. */
export function withinLimit<T>(limitMs: number, call: () => T): T {
  endOfCall = performance.now() + limitMs * SHARE_OF_LIMIT;
  try {
    return call();
  } finally {
    endOfCall = undefined;
  }
}

/** When an operation that starts now must end, on the clock of `performance.now()`. */
export function deadline(timeoutMs: number | undefined): number {
  const now = performance.now();
  return Math.min(now + (timeoutMs ?? Infinity), endOfCall ?? now + (timeoutMs ?? DEFAULT_MS));
}

/** Whole milliseconds until a deadline, and at least one. */
export const msUntil = (deadline: number): number => Math.max(1, Math.ceil(deadline - performance.now()));
