// The parts of `wit/` that the SDK calls, as componentize-qjs presents them. A failed call throws an error whose
// `payload` is the failure. A resource must be disposed before its parent, or the instance traps.

declare module 'wasi:io/poll@0.2.12' {
  export interface Pollable extends Disposable {
    ready(): boolean;
  }
  export function poll(pollables: Pollable[]): ArrayLike<number>;
}

declare module 'wasi:io/streams@0.2.12' {
  import type { Pollable } from 'wasi:io/poll@0.2.12';
  export interface IoError extends Disposable {
    toDebugString(): string;
  }
  export interface InputStream extends Disposable {
    read(length: bigint): Uint8Array;
    subscribe(): Pollable;
  }
  export interface OutputStream extends Disposable {
    checkWrite(): bigint;
    write(bytes: Uint8Array): void;
    blockingWriteAndFlush(bytes: Uint8Array): void;
    flush(): void;
    blockingFlush(): void;
    subscribe(): Pollable;
  }
}

declare module 'wasi:clocks/monotonic-clock@0.2.12' {
  import type { Pollable } from 'wasi:io/poll@0.2.12';
  export function subscribeDuration(nanoseconds: bigint): Pollable;
}

declare module 'wasi:random/random@0.2.12' {
  export function getRandomBytes(length: bigint): Uint8Array;
  export function getRandomU64(): bigint;
}

declare module 'wasi:cli/environment@0.2.12' {
  export function getEnvironment(): [name: string, value: string][];
}

declare module 'wasi:cli/stderr@0.2.12' {
  import type { OutputStream } from 'wasi:io/streams@0.2.12';
  export function getStderr(): OutputStream;
}

declare module 'wasi:filesystem/types@0.2.12' {
  import type { IoError, OutputStream } from 'wasi:io/streams@0.2.12';

  type Flags<Name extends string> = Partial<Record<Name, boolean>>;
  export interface Descriptor extends Disposable {
    openAt(
      pathFlags: Flags<'symlinkFollow'>,
      path: string,
      openFlags: Flags<'create' | 'directory' | 'truncate'>,
      flags: Flags<'read' | 'write' | 'mutateDirectory'>,
    ): Descriptor;
    statAt(pathFlags: Flags<'symlinkFollow'>, path: string): { size: bigint };
    read(length: bigint, offset: bigint): [bytes: Uint8Array, atEnd: boolean];
    appendViaStream(): OutputStream;
    readDirectory(): Disposable & { readDirectoryEntry(): { name: string } | null };
    renameAt(from: string, folder: Descriptor, to: string): void;
    unlinkFileAt(path: string): void;
    sync(): void;
  }
  export function filesystemErrorCode(error: IoError): string | null;
}

declare module 'wasi:filesystem/preopens@0.2.12' {
  import type { Descriptor } from 'wasi:filesystem/types@0.2.12';
  export function getDirectories(): [folder: Descriptor, path: string][];
}

declare module 'wasi:sockets/instance-network@0.2.12' {
  export function instanceNetwork(): Disposable;
}

declare module 'wasi:sockets/ip-name-lookup@0.2.12' {
  import type { Pollable } from 'wasi:io/poll@0.2.12';
  export interface IpAddress {
    tag: 'ipv4' | 'ipv6';
    val: number[];
  }
  export function resolveAddresses(
    network: Disposable,
    name: string,
  ): Disposable & { resolveNextAddress(): IpAddress | null; subscribe(): Pollable };
}

declare module 'wasi:sockets/tcp-create-socket@0.2.12' {
  import type { Pollable } from 'wasi:io/poll@0.2.12';
  import type { InputStream, OutputStream } from 'wasi:io/streams@0.2.12';
  export interface TcpSocket extends Disposable {
    startConnect(
      network: Disposable,
      remote: { tag: 'ipv4' | 'ipv6'; val: { port: number; address: number[]; flowInfo: number; scopeId: number } },
    ): void;
    finishConnect(): [InputStream, OutputStream];
    subscribe(): Pollable;
  }
  export function createTcpSocket(family: 'ipv4' | 'ipv6'): TcpSocket;
}

declare module 'weir:net/tls@0.1.0' {
  import type { InputStream, OutputStream } from 'wasi:io/streams@0.2.12';
  import type { TcpSocket } from 'wasi:sockets/tcp-create-socket@0.2.12';
  export function handshake(
    socket: TcpSocket,
    input: InputStream,
    output: OutputStream,
    serverName: string,
    timeoutMs: number,
  ): [InputStream, OutputStream];
}

declare module 'wasi:http/types@0.2.12' {
  import type { Pollable } from 'wasi:io/poll@0.2.12';
  import type { InputStream, OutputStream } from 'wasi:io/streams@0.2.12';
  export class Fields {
    static fromList(entries: [name: string, value: Uint8Array][]): Fields;
    entries(): [name: string, value: Uint8Array][];
    [Symbol.dispose](): void;
  }
  export class OutgoingRequest {
    constructor(headers: Fields);
    setMethod(method: { tag: 'other'; val: string }): void;
    setScheme(scheme: { tag: 'HTTP' | 'HTTPS' }): void;
    setAuthority(authority: string): void;
    setPathWithQuery(path: string): void;
    body(): OutgoingBody;
    [Symbol.dispose](): void;
  }
  export class OutgoingBody {
    static finish(body: OutgoingBody, trailers: null): void;
    write(): OutputStream;
    [Symbol.dispose](): void;
  }
  export interface IncomingResponse extends Disposable {
    status(): number;
    headers(): Fields;
    consume(): Disposable & { stream(): InputStream };
  }
  export interface FutureIncomingResponse extends Disposable {
    subscribe(): Pollable;
    get(): { val: { tag: 'ok'; val: IncomingResponse } | { tag: 'err'; val: unknown } } | null;
  }
}

declare module 'wasi:http/outgoing-handler@0.2.12' {
  import type { FutureIncomingResponse, OutgoingRequest } from 'wasi:http/types@0.2.12';
  export function handle(request: OutgoingRequest, options: null): FutureIncomingResponse;
}

declare module 'weir:schema/columns@0.1.0' {
  export function ask(keys: boolean): boolean;
  export function get(index: number): import('../platform.ts').SchemaColumn[];
  export function plan(statement: string): void;
}
