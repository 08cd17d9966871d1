//! Builds error messages that name the file, line, record and byte, and the remedy.

use std::io;

use weir_formats::cut::{Encoding, Problem, ProblemKind, Quoting};
use weir_records::source::SourceError;

use super::settings::ReadSettings;
use super::{encodings, header};
use crate::codes;
use crate::common::config::Quote;
use crate::common::errors::stop;
use crate::common::position::{FilePosition, ReadCursor};

/// The error for bytes that cannot be cut into records. `window` holds the bytes from `position`
/// on.
pub(super) fn problem(
    problem: &Problem,
    position: &FilePosition,
    window: &[u8],
    encoding: Encoding,
    settings: &ReadSettings,
) -> SourceError {
    let config = &settings.config;
    let before = window.get(..problem.at).unwrap_or(window);
    let line = position.cursor.line + memchr::memchr_iter(b'\n', before).count() as u64 + 1;
    let byte = position.cursor.offset + problem.at as u64;
    let (code, what) = match &problem.kind {
        ProblemKind::TooLong { limit } => {
            let by = if *limit < config.max_record() {
                "the largest record that the pipeline's sinks accept"
            } else {
                "`max_record_bytes`"
            };
            let or = if config.is_csv() && config.quote != Some(Quote::None) {
                ", or it has a quote that is never closed"
            } else {
                ""
            };
            (
                codes::RECORD_TOO_LONG,
                format!(
                    "the record that begins here is longer than {limit} bytes, the limit given by \
                     {by}{or}"
                ),
            )
        }
        ProblemKind::NotUtf8 => match encoding {
            Encoding::Named(named) => (
                codes::BAD_ENCODING,
                format!(
                    "this record has bytes that are not valid in {}",
                    named.name()
                ),
            ),
            Encoding::Utf8 => (
                codes::BAD_UTF8,
                format!("the line {} is not UTF-8", encodings::invalid_line(window)),
            ),
        },
        ProblemKind::NoList { path } => {
            let message = format!(
                "{}, {}, byte {byte}: the document has no list `{path}`. If the file holds other \
                 data, such as a digest of CloudTrail, skip it with `exclude`. Otherwise correct \
                 `items`",
                position.path,
                position.show_line(line)
            );
            return SourceError::stop(codes::BAD_JSON, message);
        }
        ProblemKind::NotJson { why } => (
            codes::BAD_JSON,
            format!("the line is not one JSON value: {why}"),
        ),
        ProblemKind::BadList { why } => (codes::BAD_JSON, format!("the JSON is damaged: {why}")),
        ProblemKind::Fields { found, expected } => {
            let row = window.get(problem.at..).unwrap_or_default();
            (
                codes::CSV_FIELDS,
                wrong_field_count(*found, *expected, row, settings),
            )
        }
        ProblemKind::OtherSeparator { said } => (
            codes::CSV_HEADER,
            format!(
                "the file has a line `sep={said}` among its rows, but such a line is allowed only \
                 at the beginning"
            ),
        ),
        ProblemKind::MisplacedQuote => (
            codes::CSV_QUOTE,
            "the row that begins here has a value that continues after its closing quote"
                .to_owned(),
        ),
        ProblemKind::BadEscape => (
            codes::CSV_ESCAPE,
            "the row that begins here has a backslash that does not start a valid escape sequence"
                .to_owned(),
        ),
        ProblemKind::OpenQuote if config.quote == Some(Quote::None) => (
            codes::CSV_ESCAPE,
            "the row that begins here ends with a backslash, which starts an incomplete escape \
             sequence"
                .to_owned(),
        ),
        ProblemKind::OpenQuote if !config.multiline => {
            let what = "the row that begins here has a quote that is not closed before its line \
                        ends, but `multiline: false` requires every row to be one line";
            (codes::CSV_QUOTE, what.to_owned())
        }
        ProblemKind::OpenQuote => (
            codes::CSV_QUOTE,
            "the row that begins here has a quote that is not closed before the file ends"
                .to_owned(),
        ),
    };
    stop(
        code,
        format!(
            "{}, {}, byte {byte}: {what}",
            position.path,
            position.show_line(line)
        ),
    )
}

/// Describes a CSV row with `found` fields instead of `expected`, and suggests the likely cause.
/// `row` holds the bytes from the start of that row on.
fn wrong_field_count(found: usize, expected: usize, row: &[u8], settings: &ReadSettings) -> String {
    let config = &settings.config;
    let many = if found < expected {
        "too few"
    } else {
        "too many"
    };
    let first = if config.header { "header" } else { "first row" };
    let hint = if let Some(doubt) = header::doubt(&settings.header, config) {
        format!(": {doubt}")
    } else if settings.header.len() == 1 {
        ". If there is a title above the header, set `skip_lines`".to_owned()
    } else if matches!(config.dialect().quoting, Quoting::Backslashes)
        && first_line_has_backslash(row)
    {
        ". If a backslash in it is ordinary text, write `escape: none`".to_owned()
    } else {
        String::new()
    };
    let shown = header::show(&settings.header, config);
    format!(
        "the row that begins here has {many} fields: {found}, and the {first} `{shown}` has \
         {expected}{hint}"
    )
}

fn first_line_has_backslash(bytes: &[u8]) -> bool {
    bytes
        .iter()
        .take_while(|byte| **byte != b'\n')
        .any(|byte| *byte == b'\\')
}

/// The error for a line that grew after it was read as the last line.
pub(super) fn line_continued(position: &FilePosition) -> SourceError {
    let path = &position.path;
    let ReadCursor { offset, record, .. } = position.cursor;
    let last = record.saturating_sub(1);
    stop(
        codes::CHANGED,
        format!(
            "{path} continues at byte {offset} within a line that Weir has already read as its \
             complete last line, record {last}"
        ),
    )
}

/// The error for a truncated or corrupt compressed file.
pub(super) fn broken(position: &FilePosition, error: &io::Error) -> SourceError {
    let path = &position.path;
    let ReadCursor { offset, record, .. } = position.cursor;
    stop(
        codes::COMPRESSED_BROKEN,
        format!(
            "{path} cannot be decompressed after byte {offset} of its contents, record {record}: \
             {error}"
        ),
    )
}
