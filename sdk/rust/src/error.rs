//! Creates the contract's errors. The kind says who must act. Keep credentials out of messages.

mod cause;
#[cfg(feature = "patterns")]
mod convert;
mod sign;

use std::fmt::Display;

pub use crate::export::wit::Cause;
use crate::{Error, ErrorKind};
pub use sign::Sign;

/// The target is unreachable or temporarily failing. The host retries.
pub fn unavailable(message: impl Display) -> Error {
    Error::new(ErrorKind::Unavailable, message)
}

/// The operator must change the config, the credentials, a grant or the target.
pub fn refused(message: impl Display) -> Error {
    Error::new(ErrorKind::Refused, message)
}

/// Some of the transaction's records are invalid, and the target does not say which.
pub fn bad_data(message: impl Display) -> Error {
    Error::new(ErrorKind::BadData, message)
}

/// `begin` found the label taken, or `abort` found it committed.
pub fn conflict(message: impl Display) -> Error {
    Error::new(ErrorKind::Conflict, message)
}

/// The plugin or its caller has a bug.
pub fn broken(message: impl Display) -> Error {
    Error::new(ErrorKind::Broken, message)
}

impl Error {
    /// Has no code, and leaves the time of a retry to the host.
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

    /// Appends what the operator should do.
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
