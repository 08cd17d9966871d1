//! Reads CSV headers, and checks that all files have the same header.

use std::collections::BTreeSet;
use std::fs::File;
use std::path::Path;

use super::blocks::{Blocks, Compression, Fetched};
use super::config::FileSourceConfig;
use super::cut::{Header, HeaderFound, Problem, ProblemKind, find_header};
use super::kind;
use super::separator::Separator;
use super::shared::Shared;
use crate::codes;
use weir_records::source::SourceError;

/// Maximum number of header characters in a message.
const SHOWN: usize = 200;

/// Reads a file's first row. `None`: the row is still incomplete, or the file has no rows.
pub(super) fn read_header(
    path: &Path,
    compression: Compression,
    config: &FileSourceConfig,
    grows: bool,
) -> Result<Option<Header>, SourceError> {
    let unreadable = |error: &std::io::Error| SourceError::io(codes::UNREADABLE, &format!("cannot read {}", path.display()), error);
    let file = File::open(path).map_err(|error| unreadable(&error))?;
    let mut blocks = Blocks::open(path.to_owned(), file, compression, None).map_err(|error| unreadable(&error))?;
    loop {
        let ended = match blocks.fetch().map_err(|error| unreadable(&error))? {
            Fetched::More { .. } => false,
            Fetched::Nothing { .. } | Fetched::Replaced { .. } => true,
            Fetched::Broken(error) => return Err(broken(path, &error)),
        };
        let window = blocks.buffer.window();
        match find_header(window, ended && !grows, config).map_err(|problem| explain(path, window, &problem))? {
            HeaderFound::Header(header) => return Ok(Some(header)),
            HeaderFound::Empty => return Ok(None),
            HeaderFound::Open if ended => return Ok(None),
            HeaderFound::Open => {}
        }
    }
}

/// The column names for the sinks: the configured names, or else those in the first file's header,
/// which must be unique.
pub(super) fn columns(names: &[String], config: &FileSourceConfig, path: &Path) -> Result<Vec<String>, SourceError> {
    let refused = |what: String| {
        let code = codes::CSV_HEADER;
        Err(SourceError::stop(code, format!("{}: {what}. {}", path.display(), code.remedy)))
    };
    if !config.columns.is_empty() {
        let (given, found) = (config.columns.len(), names.len());
        if given != found {
            return refused(format!("`columns` has {given} names, and the first row has {found} fields: `{}`", show(names, config)));
        }
        return Ok(config.columns.clone());
    }
    if !config.header {
        return Ok(Vec::new());
    }
    let mut seen = BTreeSet::new();
    // Unnamed columns may repeat. Spreadsheets often leave them at the right.
    match names.iter().find(|name| !name.is_empty() && !seen.insert(*name)) {
        Some(twice) => refused(format!("the header names the column `{twice}` twice")),
        None => Ok(names.to_vec()),
    }
}

/// Stands in for the first row and the column names when no file has a row. An export without a
/// header is empty if its query found nothing, and `columns` says all that the sinks need.
pub(super) fn without_rows(shared: &Shared) -> Result<(Vec<String>, Vec<String>), SourceError> {
    let FileSourceConfig { header, columns, .. } = &shared.config;
    let missing = match (header, columns.is_empty()) {
        (false, false) => return Ok((columns.clone(), columns.clone())),
        (false, true) => "a row, and `columns` is not set",
        (true, _) => "a header",
    };
    let code = codes::NO_FILES;
    Err(SourceError::stop(code, format!("no file that matches {} has {missing}. {}", shared.shown(), code.remedy)))
}

/// Returns a warning if the header suggests a wrong separator, or looks like a title or a record.
pub(super) fn doubt(names: &[String], config: &FileSourceConfig) -> Option<String> {
    let current = config.dialect().separator;
    if let [name] = names {
        let others = [Separator::Comma].into_iter().chain(Separator::OTHERS);
        let other = others.filter(|other| other.byte() != current).find(|other| name.contains(char::from(other.byte())))?;
        return Some(format!(
            "the first row is one field, `{}`. If it should be several, write `separator: {}`",
            show(names, config),
            other.written()
        ));
    }
    // Merged cells above the real header leave names with gaps between them. Empty columns at the
    // right are common, and mean nothing.
    let has_gaps = names.iter().skip_while(|name| !name.is_empty()).any(|name| !name.is_empty());
    let unnamed = names.iter().filter(|name| name.is_empty()).count();
    if config.header && names.len() > 2 && unnamed * 2 + usize::from(has_gaps) > names.len() {
        return Some(format!("the header is `{}`, and {unnamed} columns have no name. If that is a title, remove it", show(names, config)));
    }
    let is_number = |name: &String| name.parse::<f64>().is_ok() && name.contains(|letter: char| letter.is_ascii_digit());
    (config.header && names.first().is_some_and(is_number))
        .then(|| format!("the header is `{}`. If that is a record, write `header: false`", show(names, config)))
}

/// Formats the names as a row, for a message.
pub(super) fn show(names: &[String], config: &FileSourceConfig) -> String {
    let row = names.join(&char::from(config.dialect().separator).to_string());
    if row.chars().count() <= SHOWN { row } else { row.chars().take(SHOWN).chain(['…']).collect() }
}

/// Refuses a header that differs from the first file's.
pub(super) fn check_same(header: &Header, shared: &Shared, path: &Path) -> Result<(), SourceError> {
    if !shared.config.header || header.names == shared.header {
        return Ok(());
    }
    Err(SourceError::stop(
        codes::CSV_HEADER,
        format!(
            "{}: the header is `{}`, but the first file's header is `{}`. {}",
            path.display(),
            show(&header.names, &shared.config),
            show(&shared.header, &shared.config),
            codes::CSV_HEADER.remedy
        ),
    ))
}

/// The error for a bad header. `first` holds the file's first bytes.
pub(super) fn explain(path: &Path, first: &[u8], problem: &Problem) -> SourceError {
    let (code, what) = match &problem.kind {
        ProblemKind::NotUtf8 => match kind::no_text(first) {
            Some(kind) => return wrong_kind(path, kind),
            None => (codes::BAD_UTF8, "the header is not UTF-8".to_owned()),
        },
        ProblemKind::OpenQuote => (codes::CSV_QUOTE, "the header has a quote that is not closed before the file ends".to_owned()),
        ProblemKind::TooLong { limit } => match kind::no_text(first) {
            Some(kind) => return wrong_kind(path, kind),
            None => (
                codes::RECORD_TOO_LONG,
                format!("the header is longer than {limit} bytes, the limit given by `max_record_bytes`, or a quote is never closed"),
            ),
        },
        ProblemKind::OtherSeparator { said } => {
            (codes::CSV_HEADER, format!("the file says `sep={said}` in its first line, but the configured `separator` is different"))
        }
        ProblemKind::NotJson { why } => (codes::CSV_HEADER, why.clone()),
        ProblemKind::Fields { found, expected } => (codes::CSV_HEADER, format!("the header has {found} fields, not {expected}")),
    };
    SourceError::stop(code, format!("{}, line 1, byte {}: {what}. {}", path.display(), problem.at, code.remedy))
}

/// The error for a file whose type does not match its name or the configured format.
pub(super) fn wrong_kind(path: &Path, what: &str) -> SourceError {
    let code = codes::WRONG_KIND;
    SourceError::stop(code, format!("{} cannot be read as it is: {what}. {}", path.display(), code.remedy))
}

/// The error for a truncated or corrupt compressed file.
pub(super) fn broken(path: &Path, error: &std::io::Error) -> SourceError {
    let code = codes::COMPRESSED_BROKEN;
    SourceError::stop(code, format!("{} cannot be decompressed: {error}. {}", path.display(), code.remedy))
}

#[cfg(test)]
mod tests {
    use super::super::config::FileFormat;
    use super::*;

    #[test]
    fn a_title_and_merged_cells_above_the_header_are_doubted() {
        let config = FileSourceConfig::new("x", FileFormat::Csv);
        let is_doubted = |row: &str| doubt(&row.split(',').map(str::to_owned).collect::<Vec<_>>(), &config).is_some();
        assert_eq!(["Report,,,", "Details,,Values,", "id,name,,", ",id,name"].map(is_doubted), [true, true, false, false]);
    }
}
