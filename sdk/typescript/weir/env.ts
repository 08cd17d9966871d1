import { platform } from '#platform';

/** Reads a variable of the sink's `grant.env`. In a native test, it reads the process's environment. */
export const env = (name: string): string | undefined => platform.env(name);
