// The engine runs the jobs of its own promises only after a call has returned to the host. So the build turns `async`
// functions into generators, and this class keeps their jobs in a queue that the SDK can run.

const Native = Promise;
let jobs: (() => void)[] = [];

/** Rejected promises that nothing waits for, with their reasons. */
export const unhandled = new Map<object, unknown>();
/** Outside of a call, as in top-level code, the engine starts the jobs. */
export const queue = { isInCall: false };

export function queueMicrotask(job: () => void): void {
  if (jobs.push(job) === 1 && !queue.isInCall) Native.resolve().then(runJobs);
}

/** Also runs the jobs that they add. */
export function runJobs(): void {
  while (jobs.length > 0) {
    const current = jobs;
    jobs = [];
    for (const job of current) job();
  }
}

type Handler = (value: unknown) => unknown;
type Executor = (resolve: Handler, reject: Handler) => void;

export const isThenable = (value: unknown): value is PromiseLike<unknown> =>
  typeof (value as PromiseLike<unknown> | null | undefined)?.then === 'function';

/** It inherits `catch`, `finally`, `all` and the others, which need only a constructor and `then`. */
export class QueuedPromise {
  #state: 'pending' | 'fulfilled' | 'rejected' = 'pending';
  #value: unknown;
  #reactions: (() => void)[] = [];

  constructor(executor: Executor) {
    this.#follow(executor);
  }

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  then(onValue?: Handler, onError?: Handler): QueuedPromise {
    unhandled.delete(this);
    return new QueuedPromise((resolve, reject) => {
      const react = () => {
        const [handler, pass] = this.#state === 'fulfilled' ? [onValue, resolve] : [onError, reject];
        try {
          if (typeof handler === 'function') resolve(handler(this.#value));
          else pass(this.#value);
        } catch (error) {
          reject(error);
        }
      };
      if (this.#state === 'pending') this.#reactions.push(react);
      else queueMicrotask(react);
    });
  }

  /** Only the executor's first answer counts. */
  #follow(executor: Executor): void {
    let hasAnswered = false;
    const once = (handler: Handler) => (value: unknown) => {
      if (hasAnswered) return;
      hasAnswered = true;
      handler(value);
    };
    const resolve = once((value) => {
      if (isThenable(value)) queueMicrotask(() => this.#follow((resolve, reject) => value.then(resolve, reject)));
      else this.#settle('fulfilled', value);
    });
    const reject = once((reason) => this.#settle('rejected', reason));
    try {
      executor(resolve, reject);
    } catch (error) {
      reject(error);
    }
  }

  #settle(state: 'fulfilled' | 'rejected', value: unknown): void {
    [this.#state, this.#value] = [state, value];
    if (state === 'rejected' && this.#reactions.length === 0) unhandled.set(this, value);
    for (const reaction of this.#reactions.splice(0)) queueMicrotask(reaction);
  }
}

Object.setPrototypeOf(QueuedPromise, Native);
Object.setPrototypeOf(QueuedPromise.prototype, Native.prototype);
