// `TextEncoder` and `TextDecoder` for UTF-8. QuickJS loops slowly, so its built-in functions do the work, on
// *binary strings*, which have one character for each byte.

// The well-formed sequences, from table 3-7 of the Unicode standard.
const NEXT = '[\\x80-\\xbf]';
const START_OF_3 = `(?:\\xe0[\\xa0-\\xbf]|\\xed[\\x80-\\x9f]|[\\xe1-\\xec\\xee\\xef]${NEXT})`;
const START_OF_4 = `(?:\\xf0[\\x90-\\xbf]|\\xf4[\\x80-\\x8f]|[\\xf1-\\xf3]${NEXT})`;
const WHOLE = `[\\xc2-\\xdf]${NEXT}|${START_OF_3}${NEXT}|${START_OF_4}${NEXT}${NEXT}`;
const PARTIAL = `${START_OF_4}${NEXT}?|${START_OF_3}|[\\xc2-\\xf4]`;
const SEQUENCE = new RegExp(`(${WHOLE})|${PARTIAL}|[\\x80-\\xff]`, 'g');
const UNFINISHED = new RegExp(`(?:${PARTIAL})$`);
/** Up to this length, a loop is faster than the built-in functions. */
const SHORT = 8;

export class TextEncoder {
  readonly encoding = 'utf-8';

  encode(input = ''): Uint8Array<ArrayBuffer> {
    const text = `${input}`;
    return shortAscii(text) ?? Uint8Array.fromBase64(btoa(unescape(encodeURIComponent(text.toWellFormed()))));
  }
}

export class TextDecoder {
  readonly encoding = 'utf-8';
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  #unfinished = '';
  #started = false;

  constructor(label = 'utf-8', { fatal = false, ignoreBOM = false } = {}) {
    if (!/^utf-?8$/i.test(label)) throw new RangeError(`the sandbox can decode only UTF-8, not ${label}`);
    this.fatal = fatal;
    this.ignoreBOM = ignoreBOM;
  }

  decode(input: ArrayBuffer | ArrayBufferView = new Uint8Array(), { stream = false } = {}): string {
    const bytes = ArrayBuffer.isView(input)
      ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
      : new Uint8Array(input);
    const binary = this.#unfinished + atob(bytes.toBase64());
    this.#unfinished = stream ? (UNFINISHED.exec(binary.slice(-3))?.[0] ?? '') : '';
    const text = fromUtf8(binary.slice(0, binary.length - this.#unfinished.length), this.fatal);
    const hasMark = !this.ignoreBOM && !this.#started && text.startsWith('\ufeff');
    this.#started = stream && (this.#started || text !== '');
    return hasMark ? text.slice(1) : text;
  }
}

function shortAscii(text: string): Uint8Array<ArrayBuffer> | undefined {
  if (text.length > SHORT) return undefined;
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    if (unit > 0x7f) return undefined;
    bytes[at] = unit;
  }
  return bytes;
}

function fromUtf8(binary: string, fatal: boolean): string {
  try {
    return decodeURIComponent(escape(binary));
  } catch {
    if (fatal) throw new TypeError('the bytes are not valid UTF-8');
    return binary.replace(SEQUENCE, (_, whole?: string) => (whole ? decodeURIComponent(escape(whole)) : '\ufffd'));
  }
}
