// The event loop. It runs only inside a call, and a call succeeds only if it leaves no work behind.

import { platform } from '#platform';
import { deadline, withinLimit } from './deadline.ts';
import { broken, unavailable } from './error.ts';
import { isThenable, QueuedPromise, queue, queueMicrotask, runJobs, unhandled } from './loop/promise.ts';
import { clearTimeout, nextTimer, setInterval, setTimeout, timers } from './loop/timers.ts';

/** The globals that depend on the loop. `web.ts` adds more. */
export const globals: Record<string, unknown> = {
  Promise: QueuedPromise,
  queueMicrotask,
  setTimeout,
  setInterval,
  clearTimeout,
  clearInterval: clearTimeout,
};

const requests: { run(): void; reject(reason: unknown): void }[] = [];

/** Runs a blocking request when no job is left. So a request that nothing awaits is still there at the call's end. */
export function later<T>(request: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    if (!queue.isInCall) throw broken('top-level code cannot send a request; do that in `open`');
    requests.push({ run: () => resolve(request()), reject });
  });
}

/** Runs one call of the contract. */
export function runCall<T>(name: string, limitMs: number, call: () => T): Awaited<T> {
  return platform.withGlobals(globals, () =>
    withinLimit(limitMs, () => {
      queue.isInCall = true;
      try {
        return finished(name, call());
      } catch (error) {
        cancel();
        throw error;
      } finally {
        queue.isInCall = false;
      }
    }),
  );
}

/** Waits for the result of a sink's method. The host takes a success for proof that the records are written. */
export function finished<T>(method: string, result: T): Awaited<T> {
  const value = isThenable(result) ? wait(method, result) : result;
  runJobs();
  if (unhandled.size > 0) throw unhandled.values().next().value;
  if (requests.length > 0) {
    throw broken(`\`${method}\` returned while a \`fetch\` was pending; \`await\` each promise, also those of a loop`);
  }
  if (timers.size > 0 && [...timers].some((timer) => timer.holdsCall)) {
    throw broken(`\`${method}\` returned while a timer was pending; \`await\` its work, or call \`clearTimeout\``);
  }
  return value as Awaited<T>;
}

function wait(method: string, promise: PromiseLike<unknown>): unknown {
  let outcome: { value: unknown } | { error: unknown } | undefined;
  promise.then(
    (value) => {
      outcome = { value };
    },
    (error) => {
      outcome = { error };
    },
  );
  for (runJobs(); !outcome; runJobs()) {
    if (runTask()) continue;
    if (unhandled.size > 0) throw unhandled.values().next().value;
    const advice = 'An `async` function must not stand in a test, or in a file with `await` at its top level';
    throw broken(`\`${method}\` returned a promise that never settles. ${advice}`);
  }
  if ('error' in outcome) throw outcome.error;
  return outcome.value;
}

/** Returns false if there is neither a request nor a timer. */
function runTask(): boolean {
  const timer = nextTimer();
  const request = timer && timer.due <= performance.now() ? undefined : requests.shift();
  if (request) {
    try {
      request.run();
    } catch (error) {
      request.reject(error);
    }
  } else if (timer) {
    if (timer.due > deadline(undefined))
      throw unavailable('timed out: a timer would wait beyond the limit of the call');
    platform.sleep(Math.max(timer.due - performance.now(), 0));
    timer.fire();
  }
  return Boolean(request ?? timer);
}

/** The work of a failed call must not go on in the next one. */
function cancel(): void {
  runJobs();
  for (const request of requests.splice(0)) request.reject(unavailable('the call has ended'));
  runJobs();
  requests.length = 0;
  for (const timer of timers) if (timer.holdsCall) timers.delete(timer);
  unhandled.clear();
}
