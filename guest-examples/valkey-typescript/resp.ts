// As much of Valkey's protocol as the sink needs. The usual clients need Node's event loop.

import { decode, encode, refused, Socket, unavailable } from 'weir';

type Values = readonly (Uint8Array | null)[];

const EMPTY = new Uint8Array();
/** The errors that only the operator can cure. */
const PERMANENT = ['NOAUTH', 'NOPERM', 'WRONGPASS', 'WRONGTYPE', 'DENIED'];

export class Client {
  readonly #server: string;
  #socket?: Socket;

  constructor(server: string) {
    this.#server = server;
  }

  /** Sends one command, and returns its reply. After a failure, the next call connects again. */
  call(words: string[], values: Values = []): string | null {
    if (!this.#socket || this.#socket.closed) this.#socket = new Socket(this.#server);
    this.#socket.write(command(words, values));
    const line = this.#socket.readLine();
    const rest = line.slice(1);
    if (line[0] === '+' || line[0] === ':') return rest;
    if (line === '$-1') return null;
    if (/^\$\d+$/.test(line)) return decode(this.#socket.readExactly(Number(rest) + 2).subarray(0, -2));
    this.#socket.close();
    if (line[0] !== '-') throw refused(`${this.#server} does not speak Valkey's protocol`);
    const [code] = rest.split(' ');
    throw (PERMANENT.includes(code) ? refused : unavailable)(`${words[0]} failed: ${rest}`, { code });
  }
}

/** A null value becomes an empty string. */
export function command(words: string[], values: Values): Uint8Array {
  const all = [...words.map(encode), ...values];
  const head = encode(`*${all.length}`);
  // Many values have the same length, so they share its encoding.
  const lengths: Uint8Array[] = [];
  let size = head.length + 2;
  for (const value of all) {
    const length = value ? value.length : 0;
    lengths[length] ??= encode(`\r\n$${length}\r\n`);
    size += lengths[length].length + length;
  }
  const bytes = new Uint8Array(size);
  bytes.set(head);
  let at = head.length;
  for (const given of all) {
    const value = given ?? EMPTY;
    const prefix = lengths[value.length];
    bytes.set(prefix, at);
    at += prefix.length;
    bytes.set(value, at);
    at += value.length;
  }
  bytes.set(encode('\r\n'), at);
  return bytes;
}
