/** The timers that are set, in the order of their making. */
export const timers = new Set<Timer>();

export class Timer {
  /** On the clock of `performance.now()`. */
  due: number;
  /** Whether a call must not end before it has fired. */
  holdsCall = true;
  readonly #callback: () => void;
  readonly #every: number | undefined;

  constructor(callback: () => void, ms: number, repeats: boolean) {
    const delay = Math.max(Number(ms) || 0, repeats ? 1 : 0);
    [this.#callback, this.#every, this.due] = [callback, repeats ? delay : undefined, performance.now() + delay];
    timers.add(this);
  }

  /** Lets a call end before the timer, as Node's `unref` lets a process end. */
  unref(): this {
    this.holdsCall = false;
    return this;
  }

  fire(): void {
    if (this.#every === undefined) timers.delete(this);
    else this.due = performance.now() + this.#every;
    this.#callback();
  }
}

const setter =
  (repeats: boolean) =>
  // biome-ignore lint/suspicious/noExplicitAny: as in the standard's types, so that any `resolve` fits
  (callback: (...given: any[]) => void, ms = 0, ...given: unknown[]): Timer =>
    new Timer(() => callback(...given), ms, repeats);

export const setTimeout = setter(false);
export const setInterval = setter(true);
export const clearTimeout = (timer?: Timer): void => void (timer && timers.delete(timer));

export function nextTimer(): Timer | undefined {
  let next: Timer | undefined;
  for (const timer of timers) if (!next || timer.due < next.due) next = timer;
  return next;
}
