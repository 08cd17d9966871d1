// Constructors for the contract's error. The kind says who has to act. Each function returns a
// value to throw.

// The operator has to change the configuration, a grant or a permission.
export const refused = (message) => new SinkError('refused', message);
// The label is not in the state that the host expects.
export const conflict = (message) => new SinkError('conflict', message);
// A bug in this plugin, or calls in an order that the contract forbids.
export const broken = (message) => new SinkError('broken', message);

class SinkError extends Error {
  constructor(kind, message, code = '') {
    super(message);
    Object.assign(this, { kind, code });
  }
}

// Errors that only the operator can fix. Others, such as a full disk, may be temporary.
const REFUSED = ['access', 'not-permitted', 'read-only', 'no-entry', 'not-directory'];

// Classifies a failed WASI call. The exception carries the error code in `payload`.
function fromWasi(error) {
  const code = error.payload;
  const kind = REFUSED.includes(code) ? 'refused' : code === 'exist' ? 'conflict' : 'unavailable';
  return new SinkError(kind, `the file system answers ${code}`, code);
}

// Wraps an exported function so that every exception reaches the host as the contract's error, a
// plain object with exactly these fields. Throwing any other value would trap the instance.
export function typedErrors(call) {
  return (...parameters) => {
    try {
      return call(...parameters);
    } catch (thrown) {
      const { kind, message, code } = describe(thrown);
      throw { kind, message, code, retryAfterMs: 0 };
    }
  };
}

function describe(thrown) {
  if (thrown instanceof SinkError) return thrown;
  if (typeof thrown?.payload === 'string') return fromWasi(thrown);
  // There is no console, so the stack goes into the message that the operator sees.
  return { kind: 'broken', message: `${thrown}\n${thrown?.stack ?? ''}`, code: '' };
}
