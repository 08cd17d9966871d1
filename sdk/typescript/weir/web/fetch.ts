import { msUntil } from '../deadline.ts';
import { refused } from '../error.ts';
import { HEADERS_OF_HOST, request as send } from '../http.ts';
import { later } from '../loop.ts';
import { onlyReads, Request, type RequestInfo, type RequestInit, Response } from './messages.ts';

const MAX_REDIRECTS = 20;

/** It fails with the same errors as `request`. */
export async function fetch(input: RequestInfo, init?: RequestInit): Promise<Response> {
  const request = new Request(input, init);
  const body = await request.bytes();
  return later(() => exchange(request, body));
}

function exchange({ url, method, headers, redirect, signal }: Request, body: Uint8Array): Response {
  signal.throwIfAborted();
  // The sandbox cannot unpack a response.
  for (const name of [...HEADERS_OF_HOST, 'accept-encoding']) headers.delete(name);
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const answer = send(url, { method, headers: Object.fromEntries(headers), body, timeoutMs: msUntil(signal.due) });
    const location = redirect === 'manual' ? undefined : answer.headers.get('location');
    // The standard turns a POST into a GET after the first three. Its success would hide the loss of the body.
    const followed = onlyReads(method) ? [301, 302, 303, 307, 308] : [307, 308];
    if (!location || !followed.includes(answer.status)) {
      return Object.assign(new Response(answer.body, answer), { url, redirected: redirects > 0 });
    }
    if (redirect === 'error') break;
    const next = new URL(location, url);
    if (next.origin !== new URL(url).origin) for (const name of ['authorization', 'cookie']) headers.delete(name);
    url = next.href;
  }
  throw refused(`${new URL(url).origin} redirects more often than the request allows; use the final address`);
}
