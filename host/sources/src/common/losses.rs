//! The errors for a file whose data was lost or changed before Weir had read all of it.

use std::ops::Range;

use weir_protocol::Code;
use weir_records::source::SourceError;

use super::errors::stop;
use super::position::FilePosition;
use crate::codes;

/// The error for bytes that were lost before they were read.
pub(crate) fn unread(
    code: Code,
    what: &str,
    position: &FilePosition,
    range: Range<u64>,
) -> SourceError {
    let path = &position.path;
    let record = position.cursor.record;
    let Range { start, end } = range;
    let missing = if end > start {
        format!("bytes {start} to {end}, from record {record} on, were not yet delivered")
    } else {
        format!("its data from record {record} on is gone")
    };
    stop(
        code,
        format!("{path} {what}: {missing} and cannot be read any more"),
    )
}

/// The error for a half-read file whose delivered part has changed.
pub(crate) fn edited(code: Code, position: &FilePosition, records: u64) -> SourceError {
    let message = format!(
        "{} was overwritten, and has changed within the records that Weir has delivered \
         ({records}). Undo that change, and correct only later records. Or start over with `weir \
         reset`",
        position.path
    );
    SourceError::stop(code, message)
}

/// The error for a half-read file whose delivered part has changed, when it is certain that the
/// file is the old one and not a new file with the same name.
pub(crate) fn edited_in_place(position: &FilePosition, records: u64) -> SourceError {
    let message = format!(
        "{} has changed within the records that Weir has delivered ({records}), and the sinks \
         keep their old values. Undo that change, and correct only later records. Or start over \
         with `weir reset`",
        position.path
    );
    SourceError::stop(codes::CHANGED, message)
}
