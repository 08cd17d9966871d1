/** Bytes, text that is sent as UTF-8, or several of these in a row. */
export type Data = string | Uint8Array | readonly (string | Uint8Array)[];

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** Writes UTF-8. A lone surrogate becomes U+FFFD. */
export const encode = (text: string): Uint8Array => encoder.encode(text);

/** Reads UTF-8. Invalid bytes become U+FFFD, and a byte order mark stays. */
export const decode = (bytes: Uint8Array): string => decoder.decode(bytes);

/** Joins the parts. It returns a single `Uint8Array` as it is. */
export function concat(data: Data): Uint8Array {
  if (typeof data === 'string') return encode(data);
  if (data instanceof Uint8Array) return data;
  const parts = data.map((part) => (typeof part === 'string' ? encode(part) : part));
  let size = 0;
  for (const part of parts) size += part.length;
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** The same memory, as bytes. */
export const view = (data: ArrayBuffer | ArrayBufferView): Uint8Array =>
  ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data);
