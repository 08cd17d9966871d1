import { AbortSignal } from './abort.ts';
import { Body, type BodyInit } from './body.ts';
import { Headers, type HeadersInit } from './headers.ts';

export type RequestInfo = Request | URL | string;

export interface RequestInit {
  method?: string;
  headers?: HeadersInit;
  body?: BodyInit | null;
  redirect?: 'follow' | 'manual' | 'error';
  signal?: AbortSignal | null;
  /** Has no effect. A stream is read to its end before the request leaves. */
  duplex?: 'half';
}

export class Request extends Body {
  readonly url: string;
  readonly method: string;
  readonly redirect: NonNullable<RequestInit['redirect']>;
  readonly signal: AbortSignal;

  constructor(input: RequestInfo, init: RequestInit = {}) {
    const base = input instanceof Request ? input : undefined;
    const body = init.body ?? base?.copy() ?? null;
    super(body, new Headers(init.headers ?? base?.headers));
    this.url = base?.url ?? `${input}`;
    this.method = (init.method ?? base?.method ?? 'GET').toUpperCase();
    this.redirect = init.redirect ?? base?.redirect ?? 'follow';
    this.signal = init.signal ?? base?.signal ?? new AbortSignal();
    if (body !== null && onlyReads(this.method))
      throw new TypeError(`a ${this.method} request has no body; set \`method\``);
  }

  clone(): Request {
    return new Request(this);
  }
}

export const onlyReads = (method: string): boolean => method === 'GET' || method === 'HEAD';

export interface ResponseInit {
  status?: number;
  statusText?: string;
  headers?: HeadersInit;
}

export class Response extends Body {
  readonly status: number;
  readonly statusText: string;
  readonly url: string = '';
  readonly redirected: boolean = false;

  constructor(body: BodyInit | null = null, { status = 200, statusText = '', headers }: ResponseInit = {}) {
    super(body, new Headers(headers));
    [this.status, this.statusText] = [status, statusText];
  }

  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  clone(): Response {
    return Object.assign(new Response(this.copy(), this), { url: this.url, redirected: this.redirected });
  }
}
