//! The errors that scans and readers report when they cannot open, read or decompress a file.

use std::io;
use std::path::Path;

use weir_protocol::Code;
use weir_records::source::SourceError;

use crate::codes;

/// Builds an error that stops the source until an operator acts. The code's remedy follows the
/// description.
pub(crate) fn stop(code: Code, what: String) -> SourceError {
    SourceError::stop(code, format!("{what}. {}", code.remedy))
}

pub(crate) fn unreadable(path: &Path, error: &io::Error) -> SourceError {
    match of_store(error) {
        Some(error) => error.clone(),
        None => SourceError::io(
            codes::UNREADABLE,
            &format!("cannot read {}", path.display()),
            error,
        ),
    }
}

/// The object store's error inside an I/O error, if there is one. A store wraps its errors so that
/// they pass through a decompressor.
fn of_store(error: &io::Error) -> Option<&SourceError> {
    error.get_ref()?.downcast_ref()
}

pub(crate) fn is_of_store(error: &io::Error) -> bool {
    of_store(error).is_some()
}

/// The error for a failed read of a file that may be compressed. It tells corrupt data from an I/O
/// failure.
pub(crate) fn failed(path: &Path, error: &io::Error) -> SourceError {
    if is_broken(error) && !is_of_store(error) {
        broken(path, error)
    } else {
        unreadable(path, error)
    }
}

/// The error for a truncated or corrupt compressed file.
pub(crate) fn broken(path: &Path, error: &io::Error) -> SourceError {
    stop(
        codes::COMPRESSED_BROKEN,
        format!("{} cannot be decompressed: {error}", path.display()),
    )
}

/// Whether a decoder error means corrupt data rather than an I/O failure.
pub(crate) fn is_broken(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidData, InvalidInput, Other, UnexpectedEof};
    // zstd's own errors have no OS error code.
    error.raw_os_error().is_none()
        && matches!(
            error.kind(),
            InvalidData | InvalidInput | Other | UnexpectedEof
        )
}
