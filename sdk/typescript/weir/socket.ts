import { platform } from '#platform';
import { parseAddress } from './address.ts';
import { LINE_FEED } from './batch.ts';
import { concat, type Data, decode } from './bytes.ts';
import { deadline } from './deadline.ts';
import { unavailable, whileDoing } from './error.ts';
import type { Connection } from './platform.ts';

export interface SocketOptions {
  /** Starts TLS at once. The host checks the certificate, and takes certificate files from the grant. */
  tls?: boolean;
  /** Limits each call. The time that is left of the host's limit for a call always applies. */
  timeoutMs?: number;
}

/**
 * A blocking TCP connection to a server of `grant.tcp`. A failure is `unavailable`, or `refused` if a retry
 * cannot help. It closes the socket, so a late answer is never taken for the answer to the next request.
 */
export class Socket implements Disposable {
  readonly #address: string;
  readonly #host: string;
  readonly #timeoutMs?: number;
  #connection?: Connection;
  /** Received, and not yet read. */
  #rest: Uint8Array = new Uint8Array();

  /** Connects to `host:port`. An IPv6 address is in brackets. */
  constructor(address: string, { tls = false, timeoutMs }: SocketOptions = {}) {
    const { host, port } = parseAddress(address);
    this.#address = address;
    this.#host = host;
    this.#timeoutMs = timeoutMs;
    this.#connection = whileDoing(`cannot connect to ${address}`, () =>
      platform.connect(host, port, deadline(timeoutMs)),
    );
    if (tls) this.startTls();
  }

  /** True after `close`, and after any failure. */
  get closed(): boolean {
    return !this.#connection;
  }

  /** Turns the connection into TLS after some plain messages. */
  startTls(serverName: string = this.#host): void {
    this.#use('start TLS with', (connection, until) => {
      // Anyone on the network could have sent these bytes, and they would pass for encrypted ones.
      if (this.#rest.length > 0) throw unavailable('the server sent data before the handshake');
      connection.startTls(serverName, until);
    });
  }

  /** Sends all the data. Send a request in one call: a second small write can wait 40 ms. */
  write(data: Data): void {
    this.#use('write to', (connection, until) => connection.write(concat(data), until));
  }

  /** Waits for some bytes. It returns none if the server has ended the connection. */
  read(): Uint8Array {
    return this.#use('read from', (connection, until) => {
      if (this.#rest.length === 0) this.#rest = connection.read(until);
      return this.#take(this.#rest.length);
    });
  }

  /** Waits for `length` bytes. */
  readExactly(length: number): Uint8Array {
    return this.#readUpTo((piece, before) => (before + piece.length >= length ? length - before : -1));
  }

  /** Waits for a line, and returns it as UTF-8 without `\n` or `\r\n`. */
  readLine(): string {
    return decode(this.#readUpTo((piece) => piece.indexOf(LINE_FEED) + 1 || -1)).replace(/\r?\n$/, '');
  }

  close(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** `findEnd` gives the end of the message in a piece, or -1. `before` counts the bytes of earlier pieces. */
  #readUpTo(findEnd: (piece: Uint8Array, before: number) => number): Uint8Array {
    return this.#use('read from', (connection, until) => {
      const pieces: Uint8Array[] = [];
      for (let before = 0; ;) {
        const end = findEnd(this.#rest, before);
        if (end >= 0) return concat([...pieces, this.#take(end)]);
        pieces.push(this.#rest);
        before += this.#rest.length;
        this.#rest = connection.read(until);
        if (this.#rest.length === 0) throw unavailable('the server closed the connection');
      }
    });
  }

  #take(length: number): Uint8Array {
    const taken = this.#rest.subarray(0, length);
    this.#rest = this.#rest.subarray(length);
    return taken;
  }

  #use<T>(verb: string, work: (connection: Connection, until: number) => T): T {
    return whileDoing(`cannot ${verb} ${this.#address}`, () => {
      if (!this.#connection) throw unavailable('the socket is closed');
      try {
        return work(this.#connection, deadline(this.#timeoutMs));
      } catch (error) {
        this.close();
        throw error;
      }
    });
  }
}
