// What differs between the sandbox (`wasi/`) and native tests (`node/`). `#platform` is one of them.
// A failed call throws a `SinkError`, which the caller completes with the file or the server.
// Each `until` is a time of `deadline.ts`.

export interface Platform {
  log(line: string): void;
  env(name: string): string | undefined;
  /** An error's frames, with the author's files and lines. */
  trace(error: Error): string;
  sleep(ms: number): void;
  /** The sandbox always has these globals. A test has them only during the call. */
  withGlobals<T>(globals: object, call: () => T): T;
  openFolder(path: string): Files;
  connect(host: string, port: number, until: number): Connection;
  request(request: HttpRequest, until: number): HttpResponse;
  schema: { ask(keys: boolean): boolean; get(index: number): SchemaColumn[]; plan(statement: string): void };
}

/** A field at the top of a record. */
export interface SchemaColumn {
  name: string;
  /** Its type, such as `decimal(12,2)`. Empty if the field has none. */
  kind: string;
  /** It is never null, except in a delete. */
  required: boolean;
  key: boolean;
  /** The source gives it a default other than null. */
  hasDefault: boolean;
  /** The host adds it to each record. */
  metadata: boolean;
}

/** The code of each error is POSIX's name, such as `ENOENT`. */
export interface Files {
  size(name: string): number;
  list(): string[];
  /** Returns at most `length` bytes, and none only at the end. */
  read(name: string, offset: number, length: number): Uint8Array;
  /** Creates the file if needed, and syncs it. */
  write(name: string, bytes: Uint8Array, mode: 'append' | 'replace'): void;
  rename(from: string, to: string): void;
  remove(name: string): void;
  sync(): void;
}

export interface Connection {
  write(bytes: Uint8Array, until: number): void;
  /** Returns no bytes only at the end. */
  read(until: number): Uint8Array;
  startTls(serverName: string, until: number): void;
  close(): void;
}

export interface HttpRequest {
  method: string;
  https: boolean;
  authority: string;
  path: string;
  headers: [name: string, value: string][];
  body: Uint8Array;
}

export interface HttpResponse {
  status: number;
  headers: [name: string, value: string][];
  body: Uint8Array;
}
