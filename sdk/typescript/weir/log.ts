import { platform } from '#platform';

/** Writes to the host's log. Each call gives one line. In the sandbox, `console` does the same. */
export const log = {
  info: (...parts: unknown[]): void => platform.log(line(parts)),
  /** `weir check --connect` shows warnings too. */
  warn: (...parts: unknown[]): void => platform.log(`warning: ${line(parts)}`),
};

const line = (parts: unknown[]): string =>
  parts
    .map(show)
    .join(' ')
    .replace(/\r\n?|\n/g, '\\n');

/** Any value as text. An error comes with its stack trace and its causes. */
export function show(value: unknown): string {
  try {
    if (!(value instanceof Error)) return typeof value === 'object' ? JSON.stringify(value, bigints) : String(value);
    const chain: Error[] = [];
    for (let error: unknown = value; error instanceof Error && !chain.includes(error); error = error.cause) {
      chain.push(error);
    }
    return chain.map((error) => `${error}\n${platform.trace(error)}`.trimEnd()).join('\ncaused by ');
  } catch {
    return `[an unprintable ${typeof value}]`;
  }
}

const bigints = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);
