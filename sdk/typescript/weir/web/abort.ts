import { unavailable } from '../error.ts';
import { setTimeout } from '../loop/timers.ts';

type Listener = (event: { type: string; target: AbortSignal }) => void;

export class AbortSignal {
  aborted = false;
  reason: unknown;
  onabort: Listener | null = null;
  /** When its time-out ends. No timer fires during a request, so `fetch` must know that before. */
  due = Infinity;
  readonly #listeners = new Set<Listener>();

  static abort(reason?: unknown): AbortSignal {
    return new AbortSignal().raise(reason);
  }

  static timeout(ms: number): AbortSignal {
    const signal = new AbortSignal();
    signal.due = setTimeout(() => signal.raise(named('TimeoutError', 'timed out')), ms).unref().due;
    return signal;
  }

  static any(signals: Iterable<AbortSignal>): AbortSignal {
    const joined = new AbortSignal();
    for (const signal of signals) {
      joined.due = Math.min(joined.due, signal.due);
      if (signal.aborted) return joined.raise(signal.reason);
      signal.addEventListener('abort', () => joined.raise(signal.reason));
    }
    return joined;
  }

  addEventListener(type: string, listener: Listener, _options?: unknown): void {
    if (type === 'abort') this.#listeners.add(listener);
  }

  removeEventListener(_type: string, listener: Listener): void {
    this.#listeners.delete(listener);
  }

  throwIfAborted(): void {
    if (this.aborted) throw this.reason;
  }

  /** For the SDK. A sink calls `AbortController.abort`. */
  raise(reason: unknown = named('AbortError', 'the request was aborted')): this {
    if (this.aborted) return this;
    [this.aborted, this.reason] = [true, reason];
    for (const listener of [this.onabort, ...this.#listeners]) listener?.({ type: 'abort', target: this });
    return this;
  }
}

export class AbortController {
  readonly signal = new AbortSignal();

  abort(reason?: unknown): void {
    this.signal.raise(reason);
  }
}

/** Libraries look at the name, and the host at the kind. */
const named = (name: string, message: string): Error => Object.assign(unavailable(message), { name });
