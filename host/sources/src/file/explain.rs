//! Builds error messages that name the file, line, record and byte, and the remedy.

use std::io;
use std::ops::Range;

use super::cut::{Problem, ProblemKind};
use super::place::Place;
use super::shared::Shared;
use super::{header, kind};
use crate::codes;
use weir_protocol::Code;
use weir_records::source::SourceError;

/// The error for bytes that cannot be cut into records. `window` begins at `place`.
pub(super) fn problem(problem: &Problem, place: &Place, window: &[u8], shared: &Shared) -> SourceError {
    let config = &shared.config;
    let before = window.get(..problem.at).unwrap_or(window);
    let line = place.line + memchr::memchr_iter(b'\n', before).count() as u64 + 1;
    let byte = place.offset + problem.at as u64;
    let (code, what) = match &problem.kind {
        ProblemKind::TooLong { limit } => {
            let by = if *limit < config.max_record() { "the largest record that the pipeline's sinks take" } else { "`max_record_bytes`" };
            let or = if shared.is_csv() { ", or it has a quote that is never closed" } else { "" };
            (codes::RECORD_TOO_LONG, format!("the record that begins here is longer than {limit} bytes, the limit given by {by}{or}"))
        }
        ProblemKind::NotUtf8 => match kind::no_text(window).filter(|_| place.offset == 0) {
            Some(kind) => return header::wrong_kind(place.path(), kind),
            None => (codes::BAD_UTF8, "this byte is not UTF-8, which `format: json` requires".to_owned()),
        },
        ProblemKind::NotJson { why } => (codes::BAD_JSON, format!("the line is not one JSON value: {why}")),
        ProblemKind::Fields { found, expected } => {
            let many = if found < expected { "too few" } else { "too many" };
            let first = if config.header { "header" } else { "first row" };
            let hint = header::doubt(&shared.header, config).map_or_else(
                || if shared.header.len() == 1 { ". If there is a title above the header, remove it".to_owned() } else { String::new() },
                |doubt| format!(": {doubt}"),
            );
            let shown = header::show(&shared.header, config);
            let what = format!("the row that begins here has {many} fields: {found}, and the {first} `{shown}` has {expected}{hint}");
            (codes::CSV_FIELDS, what)
        }
        ProblemKind::OtherSeparator { said } => (codes::CSV_HEADER, format!("the file says `sep={said}` within its rows")),
        ProblemKind::OpenQuote if !config.multiline => {
            let what = "the row that begins here has a quote that is not closed before its line ends, but `multiline: false` requires every row to be one line";
            (codes::CSV_QUOTE, what.to_owned())
        }
        ProblemKind::OpenQuote => {
            (codes::CSV_QUOTE, "the row that begins here has a quote that is not closed before the file ends".to_owned())
        }
    };
    SourceError::stop(code, format!("{}, {}, byte {byte}: {what}. {}", place.path, place.show_line(line), code.remedy))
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
    SourceError::stop(code, format!("{path} {what}: {missing} and cannot be read any more. {}", code.remedy))
}

/// The error for a line that grew after it was read as the last line.
pub(super) fn line_went_on(place: &Place) -> SourceError {
    let code = codes::CHANGED;
    let last = place.record.saturating_sub(1);
    SourceError::stop(
        code,
        format!(
            "{} continues at byte {} within a line that was already read as its last line, record {last}. {}",
            place.path, place.offset, code.remedy
        ),
    )
}

/// The error for a truncated or corrupt compressed file.
pub(super) fn broken(place: &Place, error: &io::Error) -> SourceError {
    let code = codes::COMPRESSED_BROKEN;
    SourceError::stop(
        code,
        format!(
            "{} cannot be decompressed after byte {} of its contents, record {}: {error}. {}",
            place.path, place.offset, place.record, code.remedy
        ),
    )
}
