//! Reads CSV headers, and compares each with that of the first file.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use weir_formats::cut::{Dialect, Header, HeaderFound, Problem, ProblemKind, find_header};
use weir_formats::names::{Matcher, plain};
use weir_records::source::SourceError;

use super::blocks::BlockReader;
use super::contents::Contents;
use super::encodings::{self, Utf8Evidence};
use super::settings::{HeaderPolicy, ReadSettings};
use super::sniff;
use crate::codes;
use crate::common::config::{FileSourceConfig, Separator};
use crate::common::errors::{failed, stop};

/// Maximum number of header characters in a message.
const SHOWN: usize = 200;

/// The fields of the first CSV row, and the column names for the sinks.
pub(crate) type FirstRow = (Vec<String>, Vec<String>);

/// Reads the first row of a CSV file, or of the first member of an archive that has one. Returns
/// `None` if there are no rows, or if the file `grows` and the row is still incomplete.
pub(crate) fn first(
    contents: &Contents,
    path: &Path,
    config: &FileSourceConfig,
    grows: bool,
) -> Result<Option<Header>, SourceError> {
    for start in contents
        .selected_parts(config)
        .map_err(|error| failed(path, &error))?
    {
        let grows = grows && !contents.is_archive();
        if let Some(header) = of_part(contents, start, path, config, grows)? {
            return Ok(Some(header));
        }
    }
    Ok(None)
}

/// Reads the first row of the part at `start`, and as much of the next row as its dialect depends
/// on. Returns `None` if there is no complete row.
pub(super) fn of_part(
    contents: &Contents,
    start: u64,
    path: &Path,
    config: &FileSourceConfig,
    grows: bool,
) -> Result<Option<Header>, SourceError> {
    let path = &contents.show_part(path, start);
    let io = |error| failed(path, &error);
    let mut blocks = BlockReader::of_part(contents, start).map_err(io)?;
    loop {
        let ended = !blocks.fetch_more().map_err(io)?;
        let window = blocks.buffer.window();
        if let Some(legacy) = encodings::legacy(config.encoding())
            && Utf8Evidence::in_bytes(window) == Utf8Evidence::For
        {
            encodings::refuse_utf8(contents, start, legacy, path)?;
        }
        match find(path, window, ended && !grows, config)? {
            HeaderFound::Header(header) if ended || header.dialect.trailing_separator.is_some() => {
                return Ok(Some(header));
            }
            HeaderFound::Empty => return Ok(None),
            HeaderFound::Open if ended => return Ok(None),
            HeaderFound::Header(_) | HeaderFound::Open => {}
        }
    }
}

/// The column names for the sinks: the configured names, or else those in the first file's header,
/// which must be unique.
pub(crate) fn columns(
    names: &[String],
    config: &FileSourceConfig,
    path: &Path,
) -> Result<Vec<String>, SourceError> {
    let refused = |what: String| {
        Err(stop(
            codes::CSV_HEADER,
            format!("{}: {what}", path.display()),
        ))
    };
    if !config.columns.is_empty() {
        let given = config.columns.len();
        let found = names.len();
        if given != found {
            return refused(format!(
                "`columns` has {given} names, and the first row has {found} fields: `{}`",
                show(names, config)
            ));
        }
        return Ok(config.columns.clone());
    }
    if !config.header {
        return Ok(Vec::new());
    }
    if config.plain_names {
        return Ok(plain(names));
    }
    let mut seen = BTreeSet::new();
    // Unnamed columns may repeat. Spreadsheets often leave them at the right.
    match names
        .iter()
        .find(|name| !name.is_empty() && !seen.insert(*name))
    {
        Some(twice) => refused(format!("the header names the column `{twice}` twice")),
        None => Ok(names.to_vec()),
    }
}

/// Returns the header of an earlier run with its column names, if it fits the configuration.
pub(crate) fn recalled(names: Vec<String>, config: &FileSourceConfig) -> Option<FirstRow> {
    let columns = columns(&names, config, Path::new("")).ok()?;
    (!names.is_empty()).then_some((names, columns))
}

/// What the scan state stores of a source's first row. Without a header, that row is a record, so
/// only its number of fields is kept.
pub(crate) fn to_remember(settings: &ReadSettings) -> Vec<String> {
    if settings.config.header {
        settings.header.to_vec()
    } else {
        vec![String::new(); settings.header.len()]
    }
}

/// Returns a substitute for the first row and the column names when no file has a row. An export
/// without a header is empty if its query found nothing, and `columns` says all that the sinks
/// need.
pub(crate) fn without_rows(
    config: &FileSourceConfig,
    patterns: &str,
    advice: &str,
) -> Result<FirstRow, SourceError> {
    let FileSourceConfig {
        header, columns, ..
    } = config;
    let missing = match (header, columns.is_empty()) {
        (false, false) => return Ok((columns.clone(), columns.clone())),
        (false, true) => "a row, and `columns` is not set",
        (true, _) => "a header",
    };
    Err(SourceError::stop(
        codes::NO_FILES,
        format!("no file that matches {patterns} has {missing}. {advice}"),
    ))
}

/// Returns a warning if the header suggests a wrong separator, or looks like a title or a record.
pub(crate) fn warning(names: &[String], config: &FileSourceConfig) -> Option<String> {
    let current = config.dialect().separator;
    if let [name] = names {
        let others = Separator::ALL.into_iter();
        let other = others
            .filter(|other| other.byte() != current)
            .find(|other| name.contains(char::from(other.byte())))?;
        return Some(format!(
            "the first row is one field, `{}`. If it should be several, write `separator: {}`",
            show(names, config),
            other.written()
        ));
    }
    // Merged cells above the real header leave names with gaps between them. Empty columns at the
    // right are common, and mean nothing.
    let has_gaps = names
        .iter()
        .skip_while(|name| !name.is_empty())
        .any(|name| !name.is_empty());
    let unnamed = names.iter().filter(|name| name.is_empty()).count();
    if config.header && names.len() > 2 && unnamed * 2 + usize::from(has_gaps) > names.len() {
        let shown = show(names, config);
        return Some(format!(
            "the header is `{shown}`, and {unnamed} columns have no name. If that line is a \
             title, skip it with `skip_lines`"
        ));
    }
    None
}

/// Fails if the first row of the file at `path` is taken for its header, but looks like a record.
pub(crate) fn refuse_record(
    names: &[String],
    config: &FileSourceConfig,
    path: &Path,
) -> Result<(), SourceError> {
    let is_number = |name: &String| {
        name.parse::<f64>().is_ok() && name.contains(|letter: char| letter.is_ascii_digit())
    };
    if !config.doubts_header || !names.first().is_some_and(is_number) {
        return Ok(());
    }
    let message = format!(
        "the first row of {} is `{}`. If that is a record, write `header: false`. If it is the \
         header, write `header: true`",
        path.display(),
        show(names, config)
    );
    Err(SourceError::stop(codes::CSV_HEADER, message))
}

/// Formats the names as a row, for a message.
pub(super) fn show(names: &[String], config: &FileSourceConfig) -> String {
    let row = names.join(&char::from(config.dialect().separator).to_string());
    if row.chars().count() <= SHOWN {
        row
    } else {
        row.chars().take(SHOWN).chain(['…']).collect()
    }
}

/// Returns the settings for reading a file with this header. Fails if the header differs from the
/// first file's in a way that the sinks cannot accept.
pub(super) fn adopt(
    header: &Header,
    settings: &Arc<ReadSettings>,
    path: &Path,
) -> Result<Arc<ReadSettings>, SourceError> {
    if !settings.config.header || header.names == *settings.header {
        return Ok(settings.clone());
    }
    let for_sinks = |names: &[String]| {
        if settings.config.plain_names {
            plain(names)
        } else {
            names.to_vec()
        }
    };
    let first_names = for_sinks(&settings.header);
    let first = Matcher::new(first_names.iter().map(String::as_str));
    // A file that shares no name with the first has no header, or belongs to another table.
    let is_related = || {
        first
            .pair(&for_sinks(&header.names))
            .iter()
            .any(Option::is_some)
    };
    if settings.headers == HeaderPolicy::Any && is_related() {
        // A column keeps the spelling of the first file. Otherwise a Parquet sink would get the
        // column twice.
        let names = columns(&header.names, &settings.config, path)?;
        let known = first
            .pair_header(&names)
            .into_iter()
            .map(|index| first_names.get(index?));
        let header = Vec::from_iter(
            known
                .zip(&names)
                .map(|(known, own)| known.unwrap_or(own).clone()),
        )
        .into();
        return Ok(Arc::new(ReadSettings {
            config: settings.config.clone(),
            header,
            headers: HeaderPolicy::Own,
        }));
    }
    let found = show(&header.names, &settings.config);
    let first = show(&settings.header, &settings.config);
    Err(stop(
        codes::CSV_HEADER,
        format!(
            "{}: the header is `{found}`, but the first file's header is `{first}`",
            path.display()
        ),
    ))
}

/// Finds the first row in a file's first bytes.
pub(super) fn find(
    path: &Path,
    first: &[u8],
    last: bool,
    config: &FileSourceConfig,
) -> Result<HeaderFound, SourceError> {
    sniff::require_text(first, config, path)?;
    let with = |separator| {
        find_header(
            first,
            last,
            Dialect {
                separator,
                ..config.dialect()
            },
            config.max_record(),
        )
    };
    let is_single = |found: &HeaderFound| matches!(found, HeaderFound::Header(header) if header.names.len() == 1);
    let found = with(config.dialect().separator);
    let is_doubtful = found.as_ref().map_or_else(
        |problem| matches!(problem.kind, ProblemKind::OtherSeparator { .. }),
        is_single,
    );
    if is_doubtful && config.detects_separator() {
        // Accept another separator only if it is the only one that divides the header.
        let mut others: Vec<_> = Separator::ALL
            .iter()
            .filter_map(|other| with(other.byte()).ok())
            .filter(|one| !is_single(one))
            .collect();
        if others.contains(&HeaderFound::Open) {
            return Ok(HeaderFound::Open);
        }
        let only = if others.len() == 1 {
            others.pop()
        } else {
            None
        };
        match only {
            // A single column can have a separator in its name. Then the next row has only one
            // field.
            Some(HeaderFound::Header(header)) if found.is_ok() => {
                let below = Dialect {
                    skip_lines: (header.lines as u32).max(config.skip_lines.saturating_add(1)),
                    ..header.dialect.clone()
                };
                match find_header(first, last, below, config.max_record()) {
                    Ok(HeaderFound::Open) => return Ok(HeaderFound::Open),
                    Ok(row) if is_single(&row) => {}
                    Ok(_) | Err(_) => return Ok(HeaderFound::Header(header)),
                }
            }
            Some(only) => return Ok(only),
            None => {}
        }
    }
    found.map_err(|problem| explain(path, first, &problem, config))
}

/// The error for a bad header. `first` holds the file's first bytes.
fn explain(path: &Path, first: &[u8], problem: &Problem, config: &FileSourceConfig) -> SourceError {
    let (code, what) = match &problem.kind {
        ProblemKind::NotUtf8 => {
            let (code, name) = match &config.encoding {
                Some(name) => (codes::BAD_ENCODING, name.as_str()),
                None => (codes::BAD_UTF8, "UTF-8"),
            };
            let hint = encodings::suggestion(first)
                .filter(|_| config.encoding.is_none())
                .map(|hint| format!(". {hint}"));
            (
                code,
                format!("the header is not {name}{}", hint.unwrap_or_default()),
            )
        }
        ProblemKind::BadEscape => (
            codes::CSV_ESCAPE,
            "the header has a backslash that does not start a valid escape sequence".to_owned(),
        ),
        ProblemKind::OpenQuote | ProblemKind::MisplacedQuote => (
            codes::CSV_QUOTE,
            "the header has a quote that is not closed before the file ends".to_owned(),
        ),
        ProblemKind::TooLong { limit } => (
            codes::RECORD_TOO_LONG,
            format!(
                "the header is longer than {limit} bytes, the limit given by `max_record_bytes`, \
                 or a quote is never closed"
            ),
        ),
        ProblemKind::OtherSeparator { said } => (
            codes::CSV_HEADER,
            format!(
                "the file says `sep={said}` in its first line, but the configured `separator` is \
                 different"
            ),
        ),
        ProblemKind::NotJson { why }
        | ProblemKind::BadList { why }
        | ProblemKind::NoList { path: why } => (codes::CSV_HEADER, why.clone()),
        ProblemKind::Fields { found, expected } => (
            codes::CSV_HEADER,
            format!("the header has {found} fields, not {expected}"),
        ),
    };
    stop(
        code,
        format!("{}, line 1, byte {}: {what}", path.display(), problem.at),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::common::config::FileFormat;

    #[test]
    fn a_title_and_merged_cells_above_the_header_are_doubted() {
        let config = FileSourceConfig::new("x", FileFormat::Csv);
        let is_doubted = |row: &str| {
            warning(
                &row.split(',').map(str::to_owned).collect::<Vec<_>>(),
                &config,
            )
            .is_some()
        };
        assert_eq!(
            ["Report,,,", "Details,,Values,", "id,name,,", ",id,name"].map(is_doubted),
            [true, true, false, false]
        );
    }
}
