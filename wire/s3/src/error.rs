//! Why a call failed, and whether a retry can help.

use std::fmt::Display;

/// A failed call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    /// Determines how the caller reacts.
    pub kind: ErrorKind,
    /// The store's own code, such as `AccessDenied`. Empty if it gave none.
    pub code: String,
    /// For display. Contains no credentials.
    pub message: String,
}

/// The kinds of failure that callers tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// It may pass. The request may have taken effect.
    Unavailable,
    /// An operator must change the configuration, a grant, a right or the bucket.
    Refused,
}

impl Error {
    /// See [`ErrorKind::Unavailable`].
    pub fn unavailable(message: impl Display) -> Self {
        Self {
            kind: ErrorKind::Unavailable,
            code: String::new(),
            message: message.to_string(),
        }
    }

    /// See [`ErrorKind::Refused`].
    pub fn refused(message: impl Display) -> Self {
        Self {
            kind: ErrorKind::Refused,
            code: String::new(),
            message: message.to_string(),
        }
    }

    pub(crate) fn after(self, context: impl Display) -> Self {
        Self {
            message: format!("{context}: {}", self.message),
            ..self
        }
    }
}
