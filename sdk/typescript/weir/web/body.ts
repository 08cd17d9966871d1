import { concat, encode, view } from '../bytes.ts';
import type { Headers } from './headers.ts';

export type BodyInit = string | ArrayBuffer | ArrayBufferView | URLSearchParams | ReadableStream<Uint8Array>;
type Content = Uint8Array | ReadableStream<Uint8Array> | null;

/** Libraries ask whether a body is one, so the class must exist. */
export class FormData {
  constructor() {
    throw new TypeError('a plugin cannot send FormData; use text, bytes or URLSearchParams');
  }
}

/** What requests and responses share. */
export class Body {
  readonly headers: Headers;
  bodyUsed = false;
  #content: Content;

  constructor(given: BodyInit | null, headers: Headers) {
    const isForm = given instanceof URLSearchParams;
    if ((isForm || typeof given === 'string') && !headers.has('content-type')) {
      headers.set('content-type', `${isForm ? 'application/x-www-form-urlencoded' : 'text/plain'};charset=UTF-8`);
    }
    this.headers = headers;
    this.#content = contentOf(isForm ? `${given}` : given);
  }

  get body(): ReadableStream<Uint8Array> | null {
    const bytes = this.#content;
    if (!(bytes instanceof Uint8Array)) return bytes;
    this.#content = new ReadableStream({
      start(stream) {
        if (bytes.length > 0) stream.enqueue(bytes);
        stream.close();
      },
    });
    return this.#content;
  }

  async bytes(): Promise<Uint8Array> {
    const content = this.#unread();
    this.bodyUsed = content !== null;
    if (content === null || content instanceof Uint8Array) return content ?? new Uint8Array();
    const pieces: Uint8Array[] = [];
    const reader = content.getReader();
    for (let next = await reader.read(); !next.done; next = await reader.read()) pieces.push(next.value);
    return concat(pieces);
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return (await this.bytes()).slice().buffer;
  }

  async text(): Promise<string> {
    return new TextDecoder().decode(await this.bytes());
  }

  async json(): Promise<unknown> {
    return JSON.parse(await this.text());
  }

  protected copy(): Content {
    const content = this.#unread();
    if (content === null || content instanceof Uint8Array) return content;
    const [own, other] = content.tee();
    this.#content = own;
    return other;
  }

  /** A second use of a stream would send nothing. */
  #unread(): Content {
    if (this.bodyUsed) throw new TypeError('the body was read before; call `clone` first');
    return this.#content;
  }
}

function contentOf(given: Exclude<BodyInit, URLSearchParams> | null): Content {
  if (given === null || given instanceof ReadableStream) return given;
  if (typeof given === 'string') return encode(given);
  // The request leaves later, and its caller may reuse the buffer.
  if (given instanceof ArrayBuffer || ArrayBuffer.isView(given)) return view(given).slice();
  // The standard would send `[object Object]`.
  throw new TypeError('a body must be text, bytes, a stream or URLSearchParams; for an object, use JSON.stringify');
}
