import { platform } from '#platform';
import { parseAddress } from './address.ts';
import { concat, type Data, decode } from './bytes.ts';
import { deadline } from './deadline.ts';
import { refused, SinkError, whileDoing } from './error.ts';
import type { HttpRequest, HttpResponse } from './platform.ts';

const TOKEN = /^[\w!#$%&'*+.^`|~-]+$/;
/** Only the host sets these. */
export const HEADERS_OF_HOST = ['connection', 'host', 'keep-alive', 'transfer-encoding', 'upgrade'];

export interface RequestOptions {
  /** The default is POST with a body, and else GET. */
  method?: string;
  headers?: Record<string, string>;
  body?: Data;
  /** Limits the whole exchange. The time that is left of the host's limit for a call always applies. */
  timeoutMs?: number;
}

/**
 * Sends one request to a server of `grant.http`, and waits for the whole response, whatever its status.
 * It follows no redirect, and never retries. Errors name only the server, because a path can hold a secret.
 */
export function request(url: string, options: RequestOptions = {}): Response {
  const { https, authority, path } = parseUrl(url);
  const method = (options.method ?? (options.body === undefined ? 'GET' : 'POST')).toUpperCase();
  if (!TOKEN.test(method)) throw refused('the HTTP method is invalid; write one word, such as POST');
  const body = concat(options.body ?? []);
  const headers = parseHeaders(options.headers ?? {});
  if (body.length > 0 || /^(POST|PUT|PATCH)$/.test(method)) headers.push(['content-length', `${body.length}`]);
  const what = `${method} to ${https ? 'https' : 'http'}://${authority}`;
  const outgoing = { method, https, authority, path, headers, body };
  const incoming = whileDoing(`${what} failed`, () => platform.request(outgoing, deadline(options.timeoutMs)));
  return new Response(what, incoming);
}

/** A whole response. */
export class Response {
  readonly status: number;
  /** The names are in lower case. Commas join the values of a repeated header. */
  readonly headers: ReadonlyMap<string, string>;
  readonly body: Uint8Array;
  readonly #request: string;

  constructor(request: string, { status, headers, body }: HttpResponse) {
    const joined = new Map<string, string>();
    for (const [given, value] of headers) {
      const name = given.toLowerCase();
      joined.set(name, joined.has(name) ? `${joined.get(name)}, ${value}` : value);
    }
    this.#request = request;
    this.status = status;
    this.headers = joined;
    this.body = body;
  }

  /** True for a status from 200 to 299. */
  get ok(): boolean {
    return this.status >= 200 && this.status < 300;
  }

  text(): string {
    return decode(this.body);
  }

  json(): unknown {
    return JSON.parse(this.text().replace(/^\ufeff/, ''));
  }

  /**
   * Throws unless the response is `ok`. The statuses 408, 409, 425, 429 and 5xx are `unavailable`, with the time
   * of `Retry-After`. Others are `refused`. The error leaves the body out, because it can repeat credentials.
   */
  check(): this {
    return check(this, this.#request);
  }
}

interface Status {
  status: number;
  headers: { get(name: string): string | null | undefined };
}

/** `Response.check`, for a response of `fetch`. */
export function check<R extends Status>(response: R, request = 'a request'): R {
  const { status, headers } = response;
  if (status >= 200 && status < 300) return response;
  const kind = status >= 500 || [408, 409, 425, 429].includes(status) ? 'unavailable' : 'refused';
  const details = { code: `${status}`, retryAfterMs: retryAfterMs(headers.get('retry-after') ?? '') };
  throw new SinkError(kind, `${request} got the status ${status}`, details);
}

function retryAfterMs(header: string): number {
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Math.max(ms || 0, 0);
}

function parseUrl(url: string): Pick<HttpRequest, 'https' | 'authority' | 'path'> {
  const [, scheme, authority, rest] = /^(https?):\/\/([^/?#]*)([^#]*)/i.exec(url) ?? [];
  if (!scheme) throw refused('a URL is invalid; it must begin with http:// or https://');
  if (authority.includes('@')) throw refused('a URL holds credentials; send them in the header `authorization`');
  parseAddress(authority, 80);
  const path = rest.toWellFormed().replace(/[^!-~]+|["<>\\^`{|}]/g, encodeURIComponent);
  return { https: scheme.toLowerCase() === 'https', authority, path: path.startsWith('/') ? path : `/${path}` };
}

function parseHeaders(given: Record<string, string>): HttpRequest['headers'] {
  const headers = Object.entries(given).map(([name, value]): [string, string] => {
    if (!TOKEN.test(name)) throw refused('the name of an HTTP header is invalid; write one word, without a colon');
    if (/[^\t -~\x80-\uffff]/.test(value)) {
      throw refused(`the HTTP header ${name} holds a line break or another control character; remove it`);
    }
    if (HEADERS_OF_HOST.includes(name.toLowerCase())) {
      throw refused(`a sink cannot set the HTTP header ${name}; remove it`);
    }
    return [name.toLowerCase(), value];
  });
  return headers.filter(([name]) => name !== 'content-length');
}
