//! Creates the errors that a sink returns to the host. The kind of an error says who must act. Keep
//! credentials out of the messages.

use std::fmt::{self, Display};
use std::io;
use std::time::Duration;

/// The error of a failed call to a sink. Create one with the functions in this module.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The class of the error, which says who must act and whether a retry can help.
    pub kind: ErrorKind,
    /// The description for the operator. It must not contain credentials.
    pub message: String,
    /// The target's own error code, or an empty string.
    pub code: String,
    /// The milliseconds to wait before a retry, or 0 to let the host choose.
    pub retry_after_ms: u32,
    /// What the sink knows beyond the kind. It tells the host more precisely how to recover.
    pub cause: Option<Cause>,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl std::error::Error for Error {}

/// The kinds of error that the contract knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// Try again.
    Unavailable,
    /// Config, credentials, schema.
    Refused,
    /// The target refuses some records and cannot say which.
    BadData,
    /// The target's state contradicts the host's.
    Conflict,
    /// The plugin's own bug.
    Broken,
}

/// What a sink knows about an error, beyond its code. It steers the recovery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// A deadlock, or a long wait for a lock. If it repeats, the host goes on with one lane.
    LockConflict,
    /// The transaction has met a limit. The host writes its records again, in shorter epochs.
    EpochTooLarge,
    /// The table must change first. The host settles its transactions, and shows the schema in the
    /// next `begin`.
    NewColumns,
    /// The request of a `send` may have arrived. The host keeps the instance for the repeat.
    AnswerLost,
    /// This `send` has surely stored no record, so the host may split a refused part.
    StoredNothing,
    /// A repeat of this `send` would double some records.
    PartlyStored,
    /// The target may hold the part of this `send`, and may have forgotten its key.
    Unknown,
    /// Records that the target has confirmed are gone.
    DataLost,
}

impl Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LockConflict => "lock conflict",
            Self::EpochTooLarge => "epoch too large",
            Self::NewColumns => "new columns",
            Self::AnswerLost => "answer lost",
            Self::StoredNothing => "stored nothing",
            Self::PartlyStored => "partly stored",
            Self::Unknown => "unknown",
            Self::DataLost => "data lost",
        })
    }
}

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

    /// Tells the host how long to wait before it retries, for example from a `Retry-After` header.
    pub fn with_retry_after(self, wait: Duration) -> Self {
        Self {
            retry_after_ms: wait.as_millis().try_into().unwrap_or(u32::MAX),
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

/// A missing permission becomes `refused`. Any other failure may be temporary, so it becomes
/// `unavailable`.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => refused(error),
            _ => unavailable(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ErrorKind::{Refused, Unavailable};
    use super::*;

    #[test]
    fn only_a_missing_permission_needs_the_operator() {
        let kinds = [
            io::ErrorKind::PermissionDenied,
            io::ErrorKind::ConnectionReset,
            io::ErrorKind::StorageFull,
        ];
        assert_eq!(
            kinds.map(|kind| Error::from(io::Error::from(kind)).kind),
            [Refused, Unavailable, Unavailable]
        );
    }

    #[test]
    fn a_wait_that_is_too_long_becomes_the_longest() {
        let waits = [Duration::from_secs(2), Duration::MAX];
        assert_eq!(
            waits.map(|wait| unavailable("busy").with_retry_after(wait).retry_after_ms),
            [2000, u32::MAX]
        );
    }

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
