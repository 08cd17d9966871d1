// Reads the values of a change by their types. No integer passes through a float.

/**
 * A `long` is a `bigint`, and so is an integer without a type from 2^53 on. Decimals, times, UUIDs and
 * bytes are text, and so is a number that fits neither 64 bits nor a float.
 */
export type Value = null | boolean | number | bigint | string | Value[] | { [name: string]: Value };

const MAX_DEPTH = 128;
/** The tokens of valid JSON. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]:,]|[^\s{}[\]:,"]+/g;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][-+]?\d+)?$/;
const INTEGER = /^(-?(?:0|[1-9]\d{0,18}))(?:\.0+)?$/;
const NO_NUMBERS = ['NaN', 'Infinity', '-Infinity'];
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The fields of a JSON object, each as it is written, but without white space. */
export function fieldsOf(record: Uint8Array): Map<string, string> | undefined {
  let json: string;
  try {
    json = decoder.decode(record);
    JSON.parse(json);
  } catch {
    return undefined;
  }
  const tokens: string[] = json.match(TOKEN) ?? [];
  if (tokens[0] !== '{' || (json.includes('\\u') && !tokens.every((token) => text(token).isWellFormed()))) {
    return undefined;
  }
  const fields = new Map<string, string>();
  for (let name = 1; name < tokens.length - 1;) {
    let end = name + 2;
    for (let depth = 1; depth > 1 || end === name + 2; end++) {
      if (isNested(tokens[end]) && ++depth > MAX_DEPTH) return undefined;
      if (tokens[end] === ']' || tokens[end] === '}') depth--;
    }
    fields.set(text(tokens[name]), end === name + 3 ? tokens[name + 2] : tokens.slice(name + 2, end).join(''));
    name = end + 1;
  }
  return fields;
}

export const isNested = (written: string): boolean => written[0] === '[' || written[0] === '{';

/** The value, and its JSON in the spelling of its type, unless it does not fit. */
export function typed(kind: string, written: string): [Value, string] | undefined {
  const family = kind.endsWith(')') || kind.endsWith('>') ? kind.split(/[(<]/, 1)[0] : kind;
  if (written === 'null') return [null, written];
  switch (family) {
    case 'list':
    case 'map':
    case 'struct':
      return written[0] === (family === 'list' ? '[' : '{') ? [untyped(written), written] : undefined;
    case 'boolean':
      return plain(boolean(text(written)));
    case 'long':
      return plain(integer(text(written)));
    case 'int': {
      const value = Number(integer(text(written)));
      return plain((value | 0) === value ? value : undefined);
    }
    case 'float':
    case 'double': {
      const word = text(written);
      if (NO_NUMBERS.includes(word)) return [Number(word), written];
      const value = float(word);
      return value === undefined ? undefined : [value, word];
    }
    case 'decimal':
      return NUMBER.test(text(written)) || NO_NUMBERS.includes(text(written)) ? quoted(written) : undefined;
    case 'uuid':
      return quoted(written.toLowerCase());
    case 'string':
    case 'bytes':
      return quoted(written);
    default:
      return [untyped(written), written];
  }
}

const plain = (value: Value | undefined): [Value, string] | undefined =>
  value === undefined ? undefined : [value, String(value)];

const quoted = (written: string): [Value, string] | undefined =>
  isNested(written) ? undefined : [text(written), written[0] === '"' ? written : `"${written}"`];

function untyped(written: string): Value {
  if (!isNested(written)) return single(written);
  const tokens: string[] = written.match(TOKEN) ?? [];
  let at = 0;
  const next = (): Value => {
    const token = tokens[at++];
    if (!isNested(token)) return single(token);
    const items: Value[] = [];
    while (tokens[at] !== ']' && tokens[at] !== '}') {
      if (items.length > 0) at++; // A comma or a colon.
      items.push(next());
    }
    at++;
    if (token === '[') return items;
    return Object.fromEntries(items.flatMap((name, index) => (index % 2 ? [] : [[name, items[index + 1]]])));
  };
  return next();
}

function single(written: string): Value {
  if ('"tfn'.includes(written[0])) return JSON.parse(written);
  if (/[.eE]/.test(written)) return float(written) ?? written;
  return Number.isSafeInteger(Number(written)) ? Number(written) : (integer(written) ?? written);
}

/** A string without its quotes, and any other value as it is written. */
export function text(written: string): string {
  if (written[0] !== '"') return written;
  return written.includes('\\') ? JSON.parse(written) : written.slice(1, -1);
}

export function boolean(word: string): boolean | undefined {
  const found = ['false', 'f', '0', 'true', 't', '1'].indexOf(word.toLowerCase());
  return found < 0 ? undefined : found > 2;
}

/** Zeros may follow a point. */
export function integer(word: string): bigint | undefined {
  const digits = INTEGER.exec(word)?.[1];
  const value = digits === undefined ? undefined : BigInt(digits);
  return value !== undefined && value >= -(2n ** 63n) && value < 2n ** 63n ? value : undefined;
}

/** Refuses an integer that would lose a digit. Zeros at its end may stand for any digits. */
function float(word: string): number | undefined {
  const value = Number(word);
  if (!NUMBER.test(word) || !Number.isFinite(value)) return undefined;
  const exact = word.includes('.') ? undefined : integer(word);
  const zeros = word.length - word.replace(/0{1,19}$/, '').length;
  return exact === undefined || Math.abs(Number(BigInt(value) - exact)) < 10 ** zeros ? value : undefined;
}
