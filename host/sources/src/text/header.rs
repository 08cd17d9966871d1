//! Reads CSV headers, and compares each with that of the first file.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use weir_formats::Number;
use weir_formats::cut::{
    Dialect, Header, HeaderFound, KeptParser, Problem, ProblemKind, find_header, find_header_with,
};
use weir_formats::names::{Matcher, bare, plain};
use weir_formats::time::{Order, Parts};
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
/// The bytes below a header that are searched for values in its unnamed columns.
const SEARCHED_BYTES: usize = 16 * 1024;

/// The fields of the first CSV row, and the column names for the sinks.
pub(crate) type FirstRow = (Vec<String>, Vec<String>);

/// Reads the first row of a CSV file, or of the first member of an archive that has one. Returns
/// `None` if there are no rows, or if the file `grows` and the row is still incomplete. Fails if the
/// row is taken for the header, but does not look like one.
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
            if config.doubts_header && unlike_header(&header.names).is_some() {
                let io = |error| failed(path, &error);
                let mut blocks = BlockReader::of_part(contents, start).map_err(io)?;
                while blocks.buffer.window().len() < header.length + SEARCHED_BYTES
                    && blocks.fetch_more().map_err(io)?
                {}
                require_header(&header, blocks.buffer.window(), config, path)?;
            }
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

/// Says why the first row may not be the header, or may have another separator.
pub(super) fn doubt(names: &[String], config: &FileSourceConfig) -> Option<String> {
    other_separator(names, config).or_else(|| {
        let what = unlike_header(names).filter(|_| config.header)?;
        Some(format!(
            "the first row is `{}`. {what}",
            show(names, config)
        ))
    })
}

/// Returns a warning if the first row is one field that another separator would divide.
pub(crate) fn other_separator(names: &[String], config: &FileSourceConfig) -> Option<String> {
    let [name] = names else {
        return None;
    };
    let other = Separator::ALL
        .into_iter()
        .filter(|other| other.byte() != config.dialect().separator)
        .find(|other| name.contains(char::from(other.byte())))?;
    Some(format!(
        "the first row is one field, `{}`. If it should be several, write `separator: {}`",
        show(names, config),
        other.written()
    ))
}

/// Returns advice if a row that should be a header looks like a record or a title.
pub(crate) fn unlike_header(names: &[String]) -> Option<&'static str> {
    let is_number = |name: &String| Number::parse(name.as_bytes()).is_some();
    let is_value = |name: &String| {
        let is_time = Parts::parse_in(name.as_bytes(), Some(Order::DayFirst)).is_some();
        if is_number(name) {
            name.contains('.')
        } else {
            is_time
        }
    };
    // Merged cells above the real header leave names with gaps between them. Empty columns at the
    // right are common, and mean nothing.
    let has_gaps = names
        .iter()
        .skip_while(|name| !name.is_empty())
        .any(|name| !name.is_empty());
    let unnamed = names.iter().filter(|name| name.is_empty()).count();
    let is_title = unnamed + 1 == names.len() || (has_gaps && 2 * unnamed >= names.len());
    if names.first().is_some_and(is_number) || names.iter().any(is_value) {
        Some("If that is a record, write `header: false`")
    } else {
        (names.len() > 2 && is_title).then_some("If that is a title, skip it with `skip_lines`")
    }
}

/// Fails if `header` looks like a record or a title. A title has values below its empty fields, so
/// a header may have unnamed columns that are empty in `first`, the file's first bytes.
fn require_header(
    header: &Header,
    first: &[u8],
    config: &FileSourceConfig,
    path: &Path,
) -> Result<(), SourceError> {
    let dialect = Dialect {
        skip_lines: 0,
        ..header.dialect.clone()
    };
    let below = first.get(header.length..).unwrap_or_default();
    let mut rest = below.get(..SEARCHED_BYTES).unwrap_or(below);
    let mut rows = Vec::new();
    let mut parser = KeptParser::default();
    while let Ok(HeaderFound::Header(row)) =
        find_header_with(&mut parser, rest, true, dialect.clone(), usize::MAX)
    {
        rest = rest.get(row.length..).unwrap_or_default();
        rows.push(row.names);
    }
    let is_unused = |index: usize| {
        !rows.is_empty()
            && rows
                .iter()
                .all(|row| row.get(index).is_none_or(String::is_empty))
    };
    let names = &header.names;
    let used = names
        .iter()
        .enumerate()
        .filter(|(index, name)| !(name.is_empty() && is_unused(*index)));
    let used = Vec::from_iter(used.map(|(_, name)| name.clone()));
    let advice = unlike_header(names).filter(|_| used.len() > 1 && used.contains(&String::new()));
    let Some(advice) = unlike_header(&used).or(advice) else {
        return Ok(());
    };
    let message = format!(
        "the first row of {} is `{}`. {advice}. If it is the header, write `header: true`",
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
    if settings.headers == HeaderPolicy::Any
        && let Some(header) = names_in_first_file(header, settings, path)?
    {
        return Ok(Arc::new(ReadSettings {
            header: header.into(),
            headers: HeaderPolicy::Own,
            ..(**settings).clone()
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

/// The sinks' names for the columns of a later file. A column that the first file has keeps its
/// name from there, and the names in the two headers decide which columns those are. Returns `None`
/// if the files share no column, because this one has no header or belongs to another table.
fn names_in_first_file(
    header: &Header,
    settings: &ReadSettings,
    path: &Path,
) -> Result<Option<Vec<String>>, SourceError> {
    let config = &settings.config;
    let known = columns(&settings.header, config, path)?;
    let own = columns(&header.names, config, path)?;
    let originals = Matcher::new(settings.header.iter().map(String::as_str));
    let places = match config.plain_names {
        true => originals.pair(&header.names),
        false => originals.pair_header(&header.names),
    };
    let is_related = originals.pair(&header.names).iter().any(Option::is_some);
    let known_places = Matcher::new(known.iter().map(String::as_str));
    let mut names = Vec::new();
    for ((place, own), original) in places.into_iter().zip(own).zip(&header.names) {
        // `plain_names` turns both `Price ($)` and `Price (€)` into `price`.
        let namesake = known_places
            .exact(&own)
            .and_then(|it| settings.header.get(it));
        if let Some(other) = namesake.filter(|it| place.is_none() && bare(it) != bare(original)) {
            let message = format!(
                "{}: `plain_names` gives the column `{original}` the name `{own}`, which the \
                 column `{other}` of the first file has. If they are the same column, give it the \
                 same name in both files. Otherwise rename it in this file",
                path.display()
            );
            return Err(SourceError::stop(codes::CSV_HEADER, message));
        }
        // Unnamed columns have no name to match.
        let place = place.filter(|_| !original.is_empty());
        names.push(
            place
                .and_then(|place| known.get(place).cloned())
                .unwrap_or(own),
        );
    }
    Ok(is_related.then_some(names))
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
    let usual = with(config.dialect().separator);
    if !config.detects_separator() {
        return usual.map_err(|problem| explain(path, first, &problem, config));
    }
    let mut dividing = Vec::new();
    for separator in Separator::ALL {
        let header = match with(separator.byte()) {
            Ok(HeaderFound::Open) => return Ok(HeaderFound::Open),
            Ok(HeaderFound::Header(header)) if header.names.len() > 1 => header,
            _ => continue,
        };
        dividing.push((separator, header));
    }
    if matches!(&*dividing, [] | [(Separator::Comma, _)]) {
        return usual.map_err(|problem| explain(path, first, &problem, config));
    }
    let mut fitting = Vec::new();
    for (separator, header) in dividing {
        let below = Dialect {
            skip_lines: (header.lines as u32).max(config.skip_lines.saturating_add(1)),
            ..header.dialect.clone()
        };
        let fields = match find_header(first, last, below, config.max_record()) {
            Ok(HeaderFound::Open) => return Ok(HeaderFound::Open),
            Ok(HeaderFound::Header(row)) => row.names.len(),
            Ok(HeaderFound::Empty) | Err(_) => header.names.len(),
        };
        // A single column can have a separator in its name. Then the next row has only one field.
        if fields > 1 {
            fitting.push((fields == header.names.len(), separator, header));
        }
    }
    if fitting.iter().any(|(is_exact, ..)| *is_exact) {
        fitting.retain(|(is_exact, ..)| *is_exact);
    }
    match &*fitting {
        [] => usual.map_err(|problem| explain(path, first, &problem, config)),
        [(_, _, header)] => Ok(HeaderFound::Header(header.clone())),
        [(_, one, _), (_, other, _), ..] => {
            let message = format!(
                "{}: two characters could separate the fields of the first rows. Write \
                 `separator: {}` or `separator: {}`",
                path.display(),
                one.written(),
                other.written()
            );
            Err(SourceError::stop(codes::CSV_HEADER, message))
        }
    }
}

/// The error for a bad header. `first` holds the file's first bytes.
fn explain(path: &Path, first: &[u8], problem: &Problem, config: &FileSourceConfig) -> SourceError {
    let (code, what) = match &problem.kind {
        ProblemKind::NotUtf8 => match &config.encoding {
            Some(name) => (codes::BAD_ENCODING, format!("the header is not {name}")),
            None => {
                let line = encodings::invalid_line(first);
                (codes::BAD_UTF8, format!("the line {line} is not UTF-8"))
            }
        },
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

    #[test]
    fn a_title_merged_cells_and_a_record_are_no_header() {
        let is_doubted =
            |row: &str| unlike_header(&Vec::from_iter(row.split(',').map(str::to_owned))).is_some();
        for row in [
            "Report,,,",
            "Details,,Values,",
            "1,Ada",
            "Rent,900.00",
            "Rent,2026-03-14",
        ] {
            assert!(is_doubted(row), "{row}");
        }
        for row in ["id,name,,", "id,name,,,,", ",id,name", "country,1990,1991"] {
            assert!(!is_doubted(row), "{row}");
        }
    }
}
