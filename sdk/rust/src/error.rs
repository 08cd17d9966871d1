//! Creates the errors that a sink returns to the host. The kind of an error says who must act. Keep
//! credentials out of the messages.

#[cfg(feature = "patterns")]
mod convert;

use std::fmt::Display;

pub use crate::export::wit::Cause;
use crate::{Error, ErrorKind};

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
            cause: None,
        }
    }

    /// Adds the target's own code, such as a SQLSTATE or an HTTP status.
    pub fn with_code(self, code: impl Display) -> Self {
        Self {
            code: code.to_string(),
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
        Self {
            message: format!("{what}: {}", self.message),
            ..self
        }
    }

    /// Adds a cause, which tells the host more precisely than the kind how to recover.
    pub fn with_cause(self, cause: Cause) -> Self {
        Self {
            cause: Some(cause),
            ..self
        }
    }

    /// Returns [`Error::cause`](Error#structfield.cause).
    pub fn known_cause(&self) -> Option<Cause> {
        self.cause
    }

    /// Returns the target's own error code, or an empty string if there is none.
    pub fn target_code(&self) -> &str {
        &self.code
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_survives_added_context() {
        let error = unavailable("down")
            .with_cause(Cause::AnswerLost)
            .with_code(503)
            .while_doing("load")
            .with_advice("wait");
        assert_eq!(error.known_cause(), Some(Cause::AnswerLost));
        assert_eq!(error.target_code(), "503");
        assert_eq!(error.message, "load: down; wait");
    }
}
