//! The errors that scans and readers report when they cannot open, read or decompress a file.

use std::path::Path;
use std::{fmt, io};

use weir_protocol::Code;
use weir_records::source::SourceError;

use crate::codes;

/// Builds an error that stops the source until an operator acts. The code's remedy follows the
/// description.
pub(crate) fn stop(code: Code, what: String) -> SourceError {
    SourceError::stop(code, format!("{what}. {}", code.remedy))
}

/// The error for a file whose type does not match the configured format.
pub(crate) fn wrong_kind(path: &Path, what: &str) -> SourceError {
    stop(
        codes::WRONG_KIND,
        format!("{} cannot be read as it is: {what}", path.display()),
    )
}

/// Why Weir does not read an intact archive, and what to do about it.
#[derive(Debug)]
struct Unsupported(String);

impl fmt::Display for Unsupported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unsupported {}

/// An I/O error that [`failed`] reports as a file of the wrong kind.
pub(crate) fn unsupported(what: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, Unsupported(what.into()))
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
pub(crate) fn of_store(error: &io::Error) -> Option<&SourceError> {
    error.get_ref()?.downcast_ref()
}

pub(crate) fn is_of_store(error: &io::Error) -> bool {
    of_store(error).is_some()
}

/// The error for a failed read of a file that may be compressed. It tells corrupt data from an I/O
/// failure.
pub(crate) fn failed(path: &Path, error: &io::Error) -> SourceError {
    if error
        .get_ref()
        .is_some_and(|inner| inner.is::<Unsupported>())
    {
        wrong_kind(path, &error.to_string())
    } else if is_broken(error) && !is_of_store(error) {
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
