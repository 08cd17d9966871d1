//! Turns file errors into the contract's errors. The kind says who has to act.

use std::io;

use weir_sdk::{Error, ErrorKind};

/// Classifies a file error. Only the operator can fix permissions, but a full disk may be
/// temporary.
pub(crate) fn from_io(action: &str, error: &io::Error) -> Error {
    let kind = match error.kind() {
        io::ErrorKind::PermissionDenied
        | io::ErrorKind::ReadOnlyFilesystem
        | io::ErrorKind::NotFound => ErrorKind::Refused,
        io::ErrorKind::AlreadyExists => ErrorKind::Conflict,
        _ => ErrorKind::Unavailable,
    };
    Error::new(kind, format!("cannot {action}: {error}")).with_code(error.kind())
}
