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
    match of_store(error) {
        Some(error) => error.clone(),
        None => SourceError::io(
            codes::UNREADABLE,
            &format!("cannot read {}", path.display()),
            error,
        ),
    }
}

/// The error of a store, which has come through a decompressor.
fn of_store(error: &io::Error) -> Option<&SourceError> {
    error.get_ref()?.downcast_ref()
}

pub(super) fn is_of_store(error: &io::Error) -> bool {
    of_store(error).is_some()
}

/// The error of a read that may decompress.
pub(super) fn failed(path: &Path, error: &io::Error) -> SourceError {
    if super::read::is_broken(error) && !is_of_store(error) {
        broken(path, error)
    } else {
        unreadable(path, error)
    }
}

/// The error for a truncated or corrupt compressed file.
pub(super) fn broken(path: &Path, error: &io::Error) -> SourceError {
    stop(
        codes::COMPRESSED_BROKEN,
        format!("{} cannot be decompressed: {error}", path.display()),
    )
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
    stop(
        code,
        format!("{path} {what}: {missing} and cannot be read any more"),
    )
}

/// The error for a half-read file whose delivered part has changed.
pub(super) fn edited(code: Code, place: &Place, records: u64) -> SourceError {
    let message = format!(
        "{} was overwritten, and has changed within the records that Weir has delivered \
         ({records}). Undo that change, and correct only later records. Or start over with `weir \
         reset`. If it is a new file, name the split under `abandon`: Weir then gives up the rest \
         of the old one, and reads the new one from its beginning",
        place.path
    );
    SourceError::stop(code, message)
}

/// The same if the file is surely the old one.
pub(super) fn edited_in_place(place: &Place, records: u64) -> SourceError {
    let message = format!(
        "{} has changed within the records that Weir has delivered ({records}), and the sinks \
         keep their old values. Undo that change, and correct only later records. Or start over \
         with `weir reset`. To go on all the same, name the split under `abandon`",
        place.path
    );
    SourceError::stop(codes::CHANGED, message)
}
