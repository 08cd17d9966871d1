// Installs the globals of `../web.ts`, and those that Node has by itself.

import '../web.ts';
import { globals } from '../loop.ts';

declare const require: (name: string) => unknown;

Object.assign(globalThis, globals, {
  URL: require('weir-pinned:core-js-pure/stable/url'),
  URLSearchParams: require('weir-pinned:core-js-pure/stable/url-search-params'),
  structuredClone: require('weir-pinned:core-js-pure/stable/structured-clone'),
});
