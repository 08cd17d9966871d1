import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decode, request, Socket, simple } from 'weir';
import { open } from 'weir/testing';
import { parseAddress } from '../weir/address.ts';
import { servers } from './servers.ts';

const { echo, web, closed } = await servers();

test('an address is a name, IPv4 or IPv6, with a port', () => {
  assert.deepEqual(parseAddress('[::1]:5'), { host: '::1', port: 5 });
  assert.deepEqual(parseAddress('db_1.example:65535'), { host: 'db_1.example', port: 65535 });
  for (const wrong of ['', 'db', '::1:5', 'db:0', 'db:65536', 'redis://me:secret@db:1']) {
    assert.throws(() => parseAddress(wrong), { kind: 'refused', message: /^a server's address is invalid/ }, wrong);
  }
});

test('a socket reads lines and lengths across pieces', () => {
  using socket = new Socket(echo);
  const long = 'é'.repeat(2_000_000);
  socket.write([long, '\r\nabc\nbye']);
  assert.ok(socket.readLine() === long);
  assert.deepEqual([decode(socket.readExactly(2)), socket.readExactly(0).length, socket.readLine()], ['ab', 0, 'c']);
  assert.deepEqual([decode(socket.readExactly(3)), socket.read().length], ['bye', 0]);
});

test('a failure is unavailable, and closes the socket', () => {
  assert.throws(() => new Socket(closed), { kind: 'unavailable', message: /cannot connect to 127/ });
  assert.throws(() => new Socket(web, { tls: true }), { kind: 'unavailable', message: /cannot start TLS/ });
  const socket = new Socket(echo);
  socket.write('bye');
  assert.throws(() => socket.readLine(), { kind: 'unavailable', message: /closed the connection/ });
  assert.ok(socket.closed);
  assert.throws(() => socket.write('a'), { kind: 'unavailable', message: /the socket is closed/ });
});

test('plain text that is not read yet stops a handshake', () => {
  const socket = new Socket(echo);
  socket.write('yes\nforged');
  socket.readLine();
  assert.throws(() => socket.startTls(), /sent data before the handshake/);
});

test("a silent server times out, by the option or by the call's limit", () => {
  const timedOut = { kind: 'unavailable', message: /timed out/ };
  assert.throws(() => request(`http://${web}/silent`, { timeoutMs: 20 }), timedOut);
  using socket = new Socket(echo, { timeoutMs: 600_000 });
  const waits = () => ({ profile: { target: socket.readLine() }, write() {} });
  assert.throws(
    () => open(simple({ name: 'a', summary: 'A.', config: {}, open: waits }), {}, { callLimitMs: 20 }),
    timedOut,
  );
});

test('a request has an encoded path and the length of its body', () => {
  const response = request(`http://${web}?q=é %20#part`, { body: ['é', '\n'] }).check();
  assert.deepEqual(response.json(), { method: 'POST', url: '/?q=%C3%A9%20%20', body: 'é\n', length: '3' });
  assert.equal(response.headers.get('twice'), 'a, b');
});

test('a status gives the kind, the code and the time of a retry, and never the path', () => {
  const check =
    (status: string, later = '') =>
    () =>
      request(`http://${web}/secret`, { headers: { status, later } }).check();
  const message = `GET to http://${web} got the status 429`;
  assert.throws(check('429', '7'), { kind: 'unavailable', code: '429', retryAfterMs: 7000, message });
  assert.throws(check('503', 'Fri, 01 Jan 2500 00:00:00 GMT'), ({ retryAfterMs }) => retryAfterMs > 1e12);
  for (const code of ['301', '403']) assert.throws(check(code), { kind: 'refused', code, retryAfterMs: 0 });
});

test('an invalid request is refused without its secrets', () => {
  const refusal = { kind: 'refused', message: /^(?!.*secret)/ };
  for (const url of [`${web}/secret`, `http://me:secret@${web}/`, 'http:///secret']) {
    assert.throws(() => request(url), refusal, url);
  }
  for (const [name, value] of [
    ['a', 'secret\r\nb: c'],
    ['a: secret', ''],
    ['Host', 'secret'],
  ]) {
    assert.throws(() => request(`http://${web}`, { headers: { [name]: value } }), refusal, name);
  }
});
