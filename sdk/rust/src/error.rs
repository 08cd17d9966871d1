//! Creates the errors that a sink returns to the host. The kind of an error says who must act. Keep
//! credentials out of the messages.

mod cause;
#[cfg(feature = "patterns")]
mod convert;
mod sign;

use std::fmt::Display;

pub use crate::export::wit::Cause;
use crate::{Error, ErrorKind};
pub use sign::Sign;

/// Creates the error for a target that is unreachable or temporarily failing. The host retries.
pub fn unavailable(message: impl Display) -> Error {
    Error::new(ErrorKind::Unavailable, message)
}

/// Creates the error for a problem that the operator must fix, in the configuration, the
/// credentials, a grant or the target.
pub fn refused(message: impl Display) -> Error {
    Error::new(ErrorKind::Refused, message)
}

/// Creates the error for a transaction with invalid records, if the target does not say which
/// records they are.
pub fn bad_data(message: impl Display) -> Error {
    Error::new(ErrorKind::BadData, message)
}

/// Creates the error for a `begin` that finds its label in use, or an `abort` that finds its
/// transaction committed.
pub fn conflict(message: impl Display) -> Error {
    Error::new(ErrorKind::Conflict, message)
}

/// Creates the error for a bug in the plugin or in its caller.
pub fn broken(message: impl Display) -> Error {
    Error::new(ErrorKind::Broken, message)
}

impl Error {
    /// Creates an error without a code. The host chooses the delay before a retry.
    pub fn new(kind: ErrorKind, message: impl Display) -> Self {
        Self {
            kind,
            message: message.to_string(),
            code: String::new(),
            retry_after_ms: 0,
        }
    }

    /// Adds the target's own code, such as a SQLSTATE or an HTTP status.
    pub fn with_code(self, code: impl Display) -> Self {
        Self {
            code: cause::join(&code.to_string(), self.known_cause()),
            ..self
        }
    }

    /// Appends advice to the message, which says what the operator should do.
    pub fn with_advice(self, advice: &str) -> Self {
        Self {
            message: format!("{}; {advice}", self.message),
            ..self
        }
    }

    /// Prefixes the message with the failed operation.
    pub fn while_doing(self, what: &str) -> Self {
        let (sign, rest) = sign::split(&self.message);
        Self {
            message: format!("{sign}{what}: {rest}"),
            ..self
        }
    }
}
