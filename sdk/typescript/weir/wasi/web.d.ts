// What the sandbox has beyond the language. Node has the same, so a sink can use them in both.

declare function atob(base64: string): string;
declare function btoa(binary: string): string;
declare const performance: { now(): number };
declare const console: Record<'debug' | 'log' | 'info' | 'warn' | 'error', (...parts: unknown[]) => void>;
declare const crypto: {
  getRandomValues<T extends ArrayBufferView>(array: T): T;
  randomUUID(): string;
  subtle: typeof import('../web/subtle.ts').subtle;
};
declare const TextEncoder: typeof import('./text.ts').TextEncoder;
declare const TextDecoder: typeof import('./text.ts').TextDecoder;

declare const queueMicrotask: typeof import('../loop/promise.ts').queueMicrotask;
declare const setTimeout: typeof import('../loop/timers.ts').setTimeout;
declare const setInterval: typeof import('../loop/timers.ts').setInterval;
declare const clearTimeout: typeof import('../loop/timers.ts').clearTimeout;
declare const fetch: typeof import('../web/fetch.ts').fetch;
declare const clearInterval: typeof clearTimeout;
declare function structuredClone<T>(value: T): T;

declare const AbortController: typeof import('../web/abort.ts').AbortController;
declare const AbortSignal: typeof import('../web/abort.ts').AbortSignal;
type AbortController = import('../web/abort.ts').AbortController;
type AbortSignal = import('../web/abort.ts').AbortSignal;
declare const Headers: typeof import('../web/headers.ts').Headers;
type Headers = import('../web/headers.ts').Headers;
type HeadersInit = import('../web/headers.ts').HeadersInit;
declare const Request: typeof import('../web/messages.ts').Request;
declare const Response: typeof import('../web/messages.ts').Response;
type Request = import('../web/messages.ts').Request;
type Response = import('../web/messages.ts').Response;
type RequestInfo = import('../web/messages.ts').RequestInfo;
type RequestInit = import('../web/messages.ts').RequestInit;
type ResponseInit = import('../web/messages.ts').ResponseInit;
type BodyInit = import('../web/body.ts').BodyInit;

type URL = Record<
  'href' | 'protocol' | 'username' | 'password' | 'host' | 'hostname' | 'port' | 'pathname' | 'search' | 'hash',
  string
> & {
  readonly origin: string;
  readonly searchParams: URLSearchParams;
};
declare const URL: { new (url: string | URL, base?: string | URL): URL; canParse(url: string, base?: string): boolean };

interface URLSearchParams extends Pick<Headers, Exclude<keyof Headers, 'forEach'>> {
  readonly size: number;
  getAll(name: string): string[];
  sort(): void;
}
declare const URLSearchParams: new (given?: string | HeadersInit) => URLSearchParams;

interface ReadableStreamDefaultController<T> {
  enqueue(piece: T): void;
  close(): void;
  error(reason?: unknown): void;
}
declare class ReadableStream<T = unknown> {
  constructor(source?: Partial<Record<'start' | 'pull', (stream: ReadableStreamDefaultController<T>) => unknown>>);
  getReader(): { read(): Promise<{ done: false; value: T } | { done: true; value: undefined }>; releaseLock(): void };
  cancel(reason?: unknown): Promise<void>;
  tee(): [ReadableStream<T>, ReadableStream<T>];
  [Symbol.asyncIterator](): AsyncIterableIterator<T>;
}
