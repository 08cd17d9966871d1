// One declaration gives the config's type, its JSON Schema and its defaults.

import { refused } from './error.ts';

type Schema = Record<string, unknown>;
/** Checks a value and fills in its defaults. `path` names the value in errors. */
type Reader<T> = (value: unknown, path: string) => T;

/** One key of the config. It is required, unless it has a default or is optional. */
export class Field<T> {
  readonly schema: Schema;
  readonly read: Reader<T>;
  readonly required: boolean;

  constructor(schema: Schema, read: Reader<T>, required = true) {
    this.schema = schema;
    this.read = read;
    this.required = required;
  }

  /** The sink gets this value if the key is left out. */
  default(fallback: T): Field<T> {
    this.read(fallback, 'default');
    const read: Reader<T> = (value, path) => this.read(value === undefined ? fallback : value, path);
    return new Field({ ...this.schema, default: fallback }, read, false);
  }

  /** Says what to write in place of a wrong value. */
  advice(text: string): Field<T> {
    return new Field({ ...this.schema, 'x-weir-write': text }, this.read, this.required);
  }

  /** The sink gets `undefined` if the key is left out. */
  optional(): Field<T | undefined> {
    return new Field(this.schema, (value, path) => (value === undefined ? undefined : this.read(value, path)), false);
  }
}

export type Fields = Record<string, Field<unknown>>;
/** The type of a config with these fields. */
export type Config<F extends Fields> = { [Key in keyof F]: ReturnType<F[Key]['read']> };

interface Range {
  minimum?: number;
  maximum?: number;
}

/** Declares the keys of a config. `weir plugins inspect` shows each description. */
export const field = {
  /** `pattern` is a regular expression that must match a part of the value. */
  string(description?: string, { pattern }: { pattern?: string } = {}): Field<string> {
    const shape = new RegExp(pattern ?? '', 'u');
    const wanted = pattern === undefined ? 'a string' : `a string that matches ${pattern}`;
    const fits = (value: unknown) => typeof value === 'string' && shape.test(value);
    return plain({ type: 'string', description, pattern }, wanted, fits);
  },

  boolean: (description?: string): Field<boolean> =>
    plain({ type: 'boolean', description }, 'true or false', (value) => typeof value === 'boolean'),

  /** JavaScript holds integers exactly only up to 2^53, so a larger one is refused. */
  integer: (description?: string, range: Range = {}): Field<number> =>
    numeric({ type: 'integer', description }, 'an integer', range, Number.isSafeInteger),

  number: (description?: string, range: Range = {}): Field<number> =>
    numeric({ type: 'number', description }, 'a number', range, Number.isFinite),

  oneOf: <const T extends string>(choices: readonly T[], description?: string): Field<T> =>
    plain({ type: 'string', description, enum: choices }, `one of ${choices.join(', ')}`, (value) =>
      choices.includes(value as T),
    ),

  array: <T>(item: Field<T>, description?: string): Field<T[]> =>
    new Field({ type: 'array', description, items: item.schema }, (value, path) => {
      if (!Array.isArray(value)) throw mismatch(path, value, 'a list');
      return value.map((element, index) => item.read(element, `${path}[${index}]`));
    }),

  /** A mapping with any keys, such as HTTP headers. */
  record: <T>(item: Field<T>, description?: string): Field<Record<string, T>> =>
    new Field({ type: 'object', description, additionalProperties: item.schema }, (value, path) =>
      Object.fromEntries([...mapping(value, path)].map(([key, entry]) => [key, item.read(entry, `${path}.${key}`)])),
    ),

  /** A mapping with exactly these keys. */
  object<F extends Fields>(fields: F, description?: string): Field<Config<F>> {
    const keys = Object.keys(fields);
    const properties = Object.fromEntries(keys.map((key) => [key, fields[key].schema]));
    const required = keys.filter((key) => fields[key].required);
    const schema = { type: 'object', description, properties, required, additionalProperties: false };
    return new Field(schema, (value, path) => {
      const given = mapping(value, path);
      for (const key of given.keys()) {
        if (!keys.includes(key)) throw refused(`\`${path}.${key}\` is unknown; the keys are: ${keys.join(', ')}`);
      }
      const entries = keys.map((key) => [key, fields[key].read(given.get(key), `${path}.${key}`)]);
      return Object.fromEntries(entries) as Config<F>;
    });
  },
};

function plain<T>(schema: Schema, wanted: string, fits: (value: unknown) => boolean): Field<T> {
  return new Field(schema, (value, path) => {
    if (!fits(value)) throw mismatch(path, value, wanted);
    return value as T;
  });
}

function numeric(schema: Schema, kind: string, range: Range, isKind: (value: unknown) => boolean): Field<number> {
  const { minimum = -Infinity, maximum = Infinity } = range;
  const wanted =
    kind + (minimum > -Infinity ? ` from ${minimum}` : '') + (maximum < Infinity ? ` up to ${maximum}` : '');
  const fits = (value: unknown) => isKind(value) && Number(value) >= minimum && Number(value) <= maximum;
  return plain({ ...schema, ...range }, wanted, fits);
}

function mapping(value: unknown, path: string): Map<string, unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw mismatch(path, value, 'a mapping');
  return new Map(Object.entries(value));
}

/** Leaves the value out, because it may be a secret. */
function mismatch(path: string, value: unknown, wanted: string): Error {
  return refused(value === undefined ? `\`${path}\` is missing; it takes ${wanted}` : `\`${path}\` takes ${wanted}`);
}
