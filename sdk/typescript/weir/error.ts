import type { Cause, ErrorKind } from './contract.ts';

export interface ErrorDetails {
  /** The target's own code, such as a SQLSTATE or an HTTP status. */
  code?: string;
  /** The earliest time for a retry. By default, the host decides. */
  retryAfterMs?: number;
  /** It steers the recovery, also from inside another error's standard `cause`. */
  knownCause?: Cause | undefined;
}

/**
 * An error of the contract. Its kind says who must act. Keep credentials out of the message.
 * The host gets any other exception as `broken`, with its stack trace.
 */
export class SinkError extends Error {
  override readonly name = 'SinkError';
  readonly kind: ErrorKind;
  readonly code: string;
  readonly retryAfterMs: number;
  readonly knownCause: Cause | undefined;

  constructor(kind: ErrorKind, message: string, { code = '', retryAfterMs = 0, knownCause }: ErrorDetails = {}) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.retryAfterMs = retryAfterMs;
    this.knownCause = knownCause;
  }
}

/** The outermost error with a known cause, in an exception and in what it wraps. */
export function withKnownCause(thrown: unknown): SinkError | undefined {
  const seen = new Set<Error>();
  for (let error = thrown; error instanceof Error && !seen.has(error); error = error.cause) {
    if (error instanceof SinkError && error.knownCause) return error;
    seen.add(error);
  }
  return undefined;
}

const maker = (kind: ErrorKind) => (message: string, details?: ErrorDetails) => new SinkError(kind, message, details);

/** The target is unreachable or temporarily failing. The host retries. */
export const unavailable = maker('unavailable');
/** The operator must change the config, the credentials, a grant or the target. */
export const refused = maker('refused');
/** Some of the transaction's records are invalid, and the target does not say which. */
export const badData = maker('bad-data');
/** `begin` found the label taken, or `abort` found it committed. */
export const conflict = maker('conflict');
/** The plugin has a bug. */
export const broken = maker('broken');

/** Names the failed operation in front of a `SinkError`'s message. */
export function whileDoing<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw error instanceof SinkError ? new SinkError(error.kind, `${what}: ${error.message}`, error) : error;
  }
}

/** Only the operator can fix these. Others, such as a full disk, may pass. */
const PERMANENT = ['EACCES', 'EPERM', 'EROFS', 'ENOENT', 'ENOTDIR', 'EISDIR', 'ENAMETOOLONG', 'ELOOP'];

/** The error of a file operation, from POSIX's name for it. */
export function fileError(code: string): SinkError {
  return new SinkError(PERMANENT.includes(code) ? 'refused' : 'unavailable', `the system answers ${code}`, { code });
}
