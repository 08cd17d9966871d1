import { handle } from 'wasi:http/outgoing-handler@0.2.12';
import {
  Fields,
  type FutureIncomingResponse,
  type IncomingResponse,
  OutgoingBody,
  OutgoingRequest,
} from 'wasi:http/types@0.2.12';
import { concat, decode, encode } from '../bytes.ts';
import { unavailable } from '../error.ts';
import type { HttpRequest, HttpResponse } from '../platform.ts';
import { type Failure, failureOf, networkError, onNetwork, read, wait, write } from './streams.ts';

export function request(request: HttpRequest, until: number): HttpResponse {
  return onNetwork(() => {
    const outgoing = prepare(request);
    using body = new Body(outgoing.body());
    // The host reads the body only after this call, so a large one cannot be written before it.
    using reply = new Reply(handle(outgoing, null));
    const sent = body.send(request.body, reply, until);
    const response = receive(reply.wait(until), until);
    if (!sent && response.status < 300) throw unavailable('the server answered before it took the whole body');
    return response;
  });
}

function prepare({ method, https, authority, path, headers }: HttpRequest): OutgoingRequest {
  const outgoing = new OutgoingRequest(Fields.fromList(headers.map(([name, value]) => [name, encode(value)])));
  try {
    outgoing.setMethod({ tag: 'other', val: method });
    outgoing.setScheme({ tag: https ? 'HTTPS' : 'HTTP' });
    outgoing.setAuthority(authority);
    outgoing.setPathWithQuery(path);
    return outgoing;
  } catch (error) {
    outgoing[Symbol.dispose]();
    throw error;
  }
}

/** A request's body. Disposing an unfinished one breaks the connection off. */
class Body implements Disposable {
  readonly #body: OutgoingBody;
  #finished = false;

  constructor(body: OutgoingBody) {
    this.#body = body;
  }

  /** Returns false if the exchange has ended early. The reply then has the reason. */
  send(bytes: Uint8Array, reply: Reply, until: number): boolean {
    try {
      using stream = this.#body.write();
      const pause = () => {
        wait(until, stream, ...(reply.peek() ? [] : [reply.future]));
        return (reply.peek()?.status() ?? 0) < 300;
      };
      if (!write(stream, bytes, pause)) return false;
    } catch (error) {
      const failure = failureOf(error);
      if (failure.tag !== 'closed') throw networkError(failure);
      return false;
    }
    this.#finished = true;
    OutgoingBody.finish(this.#body, null);
    return true;
  }

  [Symbol.dispose](): void {
    if (!this.#finished) this.#body[Symbol.dispose]();
  }
}

/** A pending response. */
class Reply implements Disposable {
  readonly future: FutureIncomingResponse;
  #response?: IncomingResponse;

  constructor(future: FutureIncomingResponse) {
    this.future = future;
  }

  /** The response, if its head has arrived. */
  peek(): IncomingResponse | undefined {
    if (this.#response) return this.#response;
    const result = this.future.get()?.val;
    if (result?.tag === 'err') throw networkError(result.val as Failure);
    this.#response = result?.val;
    return this.#response;
  }

  wait(until: number): IncomingResponse {
    for (;;) {
      const response = this.peek();
      if (response) return response;
      wait(until, this.future);
    }
  }

  [Symbol.dispose](): void {
    this.#response?.[Symbol.dispose]();
    this.future[Symbol.dispose]();
  }
}

function receive(response: IncomingResponse, until: number): HttpResponse {
  using fields = response.headers();
  using body = response.consume();
  using stream = body.stream();
  const pieces: Uint8Array[] = [];
  for (let piece = read(stream, until); piece; piece = read(stream, until)) pieces.push(piece);
  const headers = fields.entries().map(([name, value]): [string, string] => [name, decode(value)]);
  return { status: response.status(), headers, body: concat(pieces) };
}
