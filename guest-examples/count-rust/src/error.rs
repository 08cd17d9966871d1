//! Constructors for the contract's error. The kind says who has to act.

use std::io;

use crate::bindings::weir::sink::types::{Error, ErrorKind};

/// The operator has to change the configuration, a grant or a permission.
pub(crate) fn refused(message: impl Into<String>) -> Error {
    error(ErrorKind::Refused, message)
}

/// The label is not in the state that the host expects.
pub(crate) fn conflict(message: impl Into<String>) -> Error {
    error(ErrorKind::Conflict, message)
}

/// A bug in this plugin, or calls in an order that the contract forbids.
pub(crate) fn broken(message: impl Into<String>) -> Error {
    error(ErrorKind::Broken, message)
}

/// Classifies a file error. Only the operator can fix permissions, but a full disk may be
/// temporary.
pub(crate) fn from_io(action: &str, error: &io::Error) -> Error {
    let kind = match error.kind() {
        io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::NotFound => ErrorKind::Refused,
        io::ErrorKind::AlreadyExists => ErrorKind::Conflict,
        _ => ErrorKind::Unavailable,
    };
    Error { kind, message: format!("cannot {action}: {error}"), code: error.kind().to_string(), retry_after_ms: 0 }
}

fn error(kind: ErrorKind, message: impl Into<String>) -> Error {
    Error { kind, message: message.into(), code: String::new(), retry_after_ms: 0 }
}
