// As much of Valkey's protocol as the sink needs. The usual clients need Node's event loop.

import { type Batch, decode, encode, refused, Socket, unavailable } from 'weir';

const MAX_PREFIX_BYTES = 16;
/** The errors that only the operator can cure. */
const PERMANENT = ['NOAUTH', 'NOPERM', 'WRONGPASS', 'WRONGTYPE', 'DENIED'];

export class Client {
  readonly #server: string;
  #socket?: Socket;

  constructor(server: string) {
    this.#server = server;
  }

  /** Sends one command, and returns its reply. After a failure, the next call connects again. */
  call(words: string[], batch?: Batch): string | null {
    if (!this.#socket || this.#socket.closed) this.#socket = new Socket(this.#server);
    this.#socket.write(command(words, batch));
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

/** The batch's values follow the words. A null value becomes an empty string. */
export function command(words: string[], batch?: Batch): Uint8Array {
  const first = words.map(encode);
  const all = (first as (Uint8Array | null)[]).concat(batch?.values ?? []);
  const size = first.reduce((sum, word) => sum + word.length, batch?.bytes.length ?? 0);
  const bytes = new Uint8Array(size + (all.length + 1) * MAX_PREFIX_BYTES);
  const head = encode(`*${all.length}`);
  bytes.set(head);
  let at = head.length;
  // Many values have the same length, so they share its encoding.
  const prefixes: Uint8Array[] = [];
  for (const value of all) {
    const length = value ? value.length : 0;
    prefixes[length] ??= encode(`\r\n$${length}\r\n`);
    const prefix = prefixes[length];
    bytes.set(prefix, at);
    at += prefix.length;
    if (value) bytes.set(value, at);
    at += length;
  }
  bytes.set(encode('\r\n'), at);
  return bytes.subarray(0, at + 2);
}
