// Methods for `test/loop.test.ts`. The build leaves the `async` functions of tests to Node.

import assert from 'node:assert/strict';
import { check, type Outcome, staged } from 'weir';

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const echo = async (url: string, init: RequestInit) => check(await fetch(url, init)).json();
const hex = (bytes: ArrayBuffer) => Buffer.from(bytes).toString('hex');

export const slowStore = staged({
  name: 'slow',
  summary: 'Waits in every method.',
  config: {},
  async open() {
    let [count, note]: [number, Outcome?] = [0];
    await sleep(1);
    return {
      profile: { target: 'memory' },
      async stage(_label, batch) {
        await sleep(1);
        count += batch.count - 1;
        return [{ index: 0, reason: 'first' }];
      },
      staged: () => sleep(1).then(() => count),
      async settle(_label, outcome) {
        await sleep(1);
        note = outcome;
      },
      outcome: async () => note,
    };
  },
});

/** Each must succeed. */
export const right: Record<string, (url: string) => Promise<void>> = {
  async 'jobs run before timers, and timers in their order'() {
    const seen: string[] = [];
    const waits = [sleep(200), sleep(0), Promise.resolve()].map((wait, at) => wait.finally(() => seen.push(`${at}`)));
    assert.equal((await Promise.allSettled([...waits, Promise.reject(1)]))[3].status, 'rejected');
    assert.deepEqual(seen, ['2', '1', '0']);
  },
  async 'a body may be a stream, a part of a buffer or a form'(url) {
    const bytes = new TextEncoder().encode('-a=%C3%A9-').subarray(1, -1);
    for (const body of [new Response(bytes).body, bytes, new URLSearchParams({ a: 'é' })]) {
      const expected = { method: 'PUT', url: '/', body: 'a=%C3%A9', length: '8' };
      assert.deepEqual(await echo(url, { method: 'put', body, headers: { Connection: 'close' } }), expected);
    }
  },
  async 'a redirect keeps the body, and a login stays at its origin'(url) {
    const moved = (status: string, next: string) =>
      echo(url, { method: 'POST', body: 'a', headers: { status, next, authorization: 'x' } });
    const expected = { method: 'POST', url: '/moved', body: 'a', length: '1' };
    assert.deepEqual(await moved('307', '/moved'), { ...expected, login: 'x' });
    assert.deepEqual(await moved('308', `${url.replace('127.0.0.1', 'localhost')}/moved`), expected);
    assert.equal(await moved('301', '/moved').catch((error) => error.code), '301');
  },
  async 'a signature is that of RFC 4231'() {
    const key = await crypto.subtle.importKey('raw', Buffer.from('Jefe'), { name: 'HMAC', hash: 'SHA-256' }, false, [
      'sign',
    ]);
    assert.match(
      hex(await crypto.subtle.sign('HMAC', key, Buffer.from('what do ya want for nothing?'))),
      /^5bdcc146bf60754e/,
    );
  },
};

/** Each must fail with this error. */
export const wrong: [string, object, (url: string) => unknown][] = [
  ['a promise that never settles', /never settles/, () => new Promise(() => {})],
  ['a request without await', /`fetch` was pending/, (url) => void fetch(url)],
  ['a loop without await', /`fetch` was pending/, async (url) => void [1, 2].map(async () => await fetch(url))],
  ['the loser of a race', /`fetch` was pending/, (url) => Promise.race([fetch(url), fetch(url)])],
  ['work behind a timer', /timer was pending/, (url) => void sleep(5).then(() => fetch(url))],
  ['an unhandled rejection', /lost/, () => void Promise.reject(new Error('lost'))],
  ['a wait beyond the call', { kind: 'unavailable' }, () => sleep(3_600_000)],
  [
    'a busy server',
    { kind: 'unavailable', retryAfterMs: 2000 },
    (url) => echo(url, { headers: { status: '503', later: '2' } }),
  ],
  ['a time-out', { kind: 'unavailable' }, (url) => fetch(`${url}/silent`, { signal: AbortSignal.timeout(50) })],
  ['an object as a body', /JSON.stringify/, (url) => fetch(url, { method: 'POST', body: {} as string })],
];
