// The web's globals beyond timers. The build adds this file only to a sink that names one of them.

import { platform } from '#platform';
import { globals } from './loop.ts';
import { AbortController, AbortSignal } from './web/abort.ts';
import { FormData } from './web/body.ts';
import { fetch } from './web/fetch.ts';
import { Headers } from './web/headers.ts';
import { Request, Response } from './web/messages.ts';
import { subtle } from './web/subtle.ts';

declare const require: (name: string) => Record<string, unknown>;

const random = { getRandomValues: crypto.getRandomValues.bind(crypto), randomUUID: crypto.randomUUID.bind(crypto) };
Object.assign(globals, {
  AbortController,
  AbortSignal,
  fetch,
  FormData,
  Headers,
  Request,
  Response,
  crypto: { ...random, subtle },
});
// The streams keep the class `Promise` that they find while they load.
const { ReadableStream, TransformStream, WritableStream } = platform.withGlobals(globals, () =>
  require('weir-pinned:web-streams-polyfill'),
);
Object.assign(globals, { ReadableStream, TransformStream, WritableStream });
