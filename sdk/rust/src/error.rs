//! Creates the contract's errors. The kind says who must act. Keep credentials out of messages.

#[cfg(feature = "patterns")]
mod convert;

use std::fmt::Display;

use crate::{Error, ErrorKind};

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

/// Tells the host more about an error than its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// A deadlock, or a long wait for a lock. If it repeats, the host goes on with one lane.
    LockConflict,
    /// The host writes the records again, in shorter epochs.
    EpochTooLarge,
    /// This `send` has certainly stored no record. With `bad_data`, the host may split the part.
    StoredNothing,
    /// With `bad_data`: a repeat of this `send` would double some records.
    PartlyStored,
    /// The target must change for this batch's schema. The host settles its transactions, and shows the schema in each next `begin`.
    NewColumns,
    /// This `send` may have arrived. The host keeps the instance for the repeat.
    AnswerLost,
}

impl Error {
    /// Call it last, because the sign must begin the message.
    pub fn with_sign(self, sign: Sign) -> Self {
        let words = match sign {
            Sign::LockConflict => "lock conflict",
            Sign::EpochTooLarge => "epoch too large",
            Sign::StoredNothing => "stored nothing",
            Sign::PartlyStored => "partly stored",
            Sign::NewColumns => "new columns",
            Sign::AnswerLost => "answer lost",
        };
        Self { message: format!("{words}: {}", self.message), ..self }
    }

    /// Has no code, and leaves the time of a retry to the host.
    pub fn new(kind: ErrorKind, message: impl Display) -> Self {
        Self { kind, message: message.to_string(), code: String::new(), retry_after_ms: 0 }
    }

    /// Adds the target's own code, such as a SQLSTATE or an HTTP status.
    pub fn with_code(self, code: impl Display) -> Self {
        Self { code: code.to_string(), ..self }
    }

    /// Appends what the operator should do.
    pub fn with_advice(self, advice: &str) -> Self {
        Self { message: format!("{}; {advice}", self.message), ..self }
    }

    /// Prefixes the message with the failed operation.
    pub fn while_doing(self, what: &str) -> Self {
        Self { message: format!("{what}: {}", self.message), ..self }
    }
}
