// The hashes and signatures of `crypto.subtle` that logins need.

import { view } from '../bytes.ts';

type Bytes = ArrayBuffer | ArrayBufferView;
type Algorithm = string | { name: string; hash?: Algorithm };
type Hash = (bytes: Uint8Array) => Uint8Array;

interface Key {
  hash: Hash;
  secret: Uint8Array;
}

declare const require: <T = Hash>(name: string) => Record<string, T>;

const { sha1 } = require('weir-pinned:@noble/hashes/legacy.js');
const { sha256, sha384, sha512 } = require('weir-pinned:@noble/hashes/sha2.js');
const { hmac } = require<
  (hash: Hash, key: Uint8Array, data: Uint8Array) => Uint8Array
>('weir-pinned:@noble/hashes/hmac.js');
const HASHES: Record<string, Hash | undefined> = {
  'SHA-1': sha1,
  'SHA-256': sha256,
  'SHA-384': sha384,
  'SHA-512': sha512,
};

const nameOf = (algorithm: Algorithm): string =>
  (typeof algorithm === 'string' ? algorithm : algorithm.name).toUpperCase();
const hashOf = (algorithm: Algorithm): Hash => HASHES[nameOf(algorithm)] ?? unsupported(algorithm);

function unsupported(algorithm: Algorithm): never {
  throw new TypeError(
    `\`crypto.subtle\` has SHA and HMAC with raw keys, but not ${nameOf(algorithm)}; use a library in pure JavaScript`,
  );
}

export const subtle = {
  digest: async (algorithm: Algorithm, data: Bytes): Promise<ArrayBuffer> =>
    hashOf(algorithm)(view(data)).slice().buffer,

  async importKey(format: 'raw', secret: Bytes, algorithm: Algorithm, ..._uses: unknown[]): Promise<Key> {
    if (format !== 'raw' || typeof algorithm === 'string' || nameOf(algorithm) !== 'HMAC') unsupported(algorithm);
    return { hash: hashOf(algorithm.hash ?? algorithm), secret: view(secret).slice() };
  },

  sign: async (_algorithm: Algorithm, { hash, secret }: Key, data: Bytes): Promise<ArrayBuffer> =>
    hmac(hash, secret, view(data)).slice().buffer,
};
