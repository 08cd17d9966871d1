//! The errors that both scanning and reading report.

use std::io;
use std::ops::Range;
use std::path::Path;

use weir_protocol::Code;
use weir_records::source::SourceError;

use super::place::Place;
use crate::codes;

/// An error that needs an operator. The code's remedy follows the description.
pub(super) fn stop(code: Code, what: String) -> SourceError {
    SourceError::stop(code, format!("{what}. {}", code.remedy))
}

pub(super) fn unreadable(path: &Path, error: &io::Error) -> SourceError {
    SourceError::io(codes::UNREADABLE, &format!("cannot read {}", path.display()), error)
}

/// The error for a truncated or corrupt compressed file.
pub(super) fn broken(path: &Path, error: &io::Error) -> SourceError {
    stop(codes::COMPRESSED_BROKEN, format!("{} cannot be decompressed: {error}", path.display()))
}

/// The error for bytes that were lost before they were read.
pub(super) fn unread(code: Code, what: &str, place: &Place, range: Range<u64>) -> SourceError {
    let Place { path, record, .. } = place;
    let Range { start, end } = range;
    let missing = if end > start {
        format!("bytes {start} to {end}, from record {record} on, were there")
    } else {
        format!("its data from record {record} on is gone")
    };
    stop(code, format!("{path} {what}: {missing} and cannot be read any more"))
}
