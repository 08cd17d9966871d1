// Runs first of all, because other modules make their encoders while they load.

import { TextDecoder, TextEncoder } from './text.ts';

Object.assign(globalThis, { TextEncoder, TextDecoder });
