//! The contract's error.

use std::fmt::Display;
use std::io;

pub(crate) use contract::error;
use contract::types::{Error, ErrorKind};

pub(crate) fn refused(message: impl Display) -> Error {
    error(ErrorKind::Refused, message)
}

pub(crate) fn conflict(message: impl Display) -> Error {
    error(ErrorKind::Conflict, message)
}

pub(crate) fn broken(message: impl Display) -> Error {
    error(ErrorKind::Broken, message)
}

pub(crate) fn from_io(action: &str, found: &io::Error) -> Error {
    error(ErrorKind::Unavailable, format!("cannot {action}: {found}"))
}

/// The contract's word for a kind, for the log of calls.
pub(crate) fn word(kind: ErrorKind) -> &'static str {
    match kind {
        ErrorKind::Unavailable => "unavailable",
        ErrorKind::Refused => "refused",
        ErrorKind::BadData => "bad-data",
        ErrorKind::Conflict => "conflict",
        ErrorKind::Broken => "broken",
    }
}
