//! Guesses a file's format, separator, title lines and header from its beginning. Only `weir init`
//! uses this module; a running pipeline never guesses this much.

use std::cmp::Reverse;
use std::sync::Arc;

use weir_formats::cut::{
    Dialect, HeaderFound, Problem, ProblemKind, begins_joined, begins_list, find_header,
    list_in_document,
};
use weir_formats::{Number, csv, json, time};
use weir_records::source::SourceError;

use crate::codes;
use crate::common::config::{FileSourceConfig, Separator};
use crate::objects::fields::folders;
use crate::sample::{FileSample, SAMPLE_BYTES};
use crate::store::ObjectStore;

/// The maximum number of rows that are examined.
const ROWS: usize = 100;

/// How the first file of a pattern is written.
#[derive(Debug, PartialEq, Eq)]
pub enum Layout {
    /// One JSON value on each line.
    JsonLines,
    /// A JSON list, or JSON objects that span several lines or have nothing between them.
    JsonList,
    /// A JSON list inside an enclosing document.
    JsonDocument {
        /// The path of the list, as the value for the source's key `items`.
        items: String,
    },
    /// Rows whose fields are divided by a separator.
    Csv(Table),
    /// A Parquet file.
    Parquet,
}

/// The layout of a CSV file.
#[derive(Debug, PartialEq, Eq)]
pub struct Table {
    /// The character between two fields.
    pub separator: char,
    /// The number of lines above the table, such as a title.
    pub skip_lines: usize,
    /// The fields of the table's first row.
    pub first_row: Vec<String>,
    /// Whether the first row holds the column names.
    pub header: Header,
}

/// Whether the first row of a table is its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Header {
    /// The first row is a header: it has text above numbers or times.
    Found,
    /// Nothing shows whether the first row is a header, so it is treated as one.
    Assumed,
    /// The first row looks like the rows below, so it is a record.
    Missing,
}

/// What `weir init` learns from the first file of a source that is not empty.
#[derive(Debug)]
pub struct FirstFile {
    /// The file's format and structure.
    pub layout: Layout,
    /// The names in partition folders of the file's path, such as `dt` for `dt=2026-01-01`.
    pub folders: Vec<String>,
    /// The beginning of the file, with its encoding and the members of its archive.
    pub sample: FileSample,
}

impl FirstFile {
    /// Examines the first file of a store that is not empty. This call blocks.
    pub(crate) fn in_store(
        store: &Arc<dyn ObjectStore>,
        config: &FileSourceConfig,
    ) -> Result<Self, SourceError> {
        let found = FileSample::find_in_store(store, config, |sample| {
            let layout = if sample.is_parquet {
                Layout::Parquet
            } else {
                Layout::of_text(&sample.text, sample.is_whole)?
            };
            let folders = folders(&sample.name).map(|(name, _)| name).collect();
            Some(Self {
                layout,
                folders,
                sample,
            })
        })?;
        found.ok_or_else(|| {
            SourceError::stop(
                codes::NO_FILES,
                format!(
                    "no file that matches {} has a row that Weir can read. {}",
                    store.pattern(),
                    store.no_match_advice()
                ),
            )
        })
    }
}

impl Layout {
    fn of_text(text: &[u8], is_whole: bool) -> Option<Self> {
        if let Some(path) = list_in_document(text) {
            return Some(Self::JsonDocument {
                items: path.join("."),
            });
        }
        match text.trim_ascii_start().first()? {
            _ if begins_list(text) == Some(true) => Some(Self::JsonList),
            _ if begins_joined(text) == Some(true) => Some(Self::JsonList),
            b'{' => Some(Self::JsonLines),
            _ if has_mostly_objects(text) => Some(Self::JsonLines),
            _ => Table::of(text, is_whole).map(Self::Csv),
        }
    }
}

/// Whether at least half of the first lines are JSON objects. JSON lines may follow a comment, and
/// their commas would then be mistaken for CSV separators.
fn has_mostly_objects(text: &[u8]) -> bool {
    let lines = Vec::from_iter(
        text.split(|byte| *byte == b'\n')
            .map(<[u8]>::trim_ascii)
            .filter(|line| !line.is_empty())
            .take(ROWS),
    );
    let objects = lines
        .iter()
        .filter(|line| json::members(line).is_ok_and(|mut members| members.next().is_some()));
    2 * objects.count() >= lines.len()
}

struct SampleRow {
    /// The number of lines in the file before this row.
    lines_before: usize,
    fields: Vec<String>,
}

/// The first rows of a file, divided at one of the possible separators.
struct SeparatorTrial {
    separator: Separator,
    rows: Vec<SampleRow>,
    /// The most common number of fields in a row.
    width: usize,
    /// The number of rows with `width` fields, or 0 if those rows have only one field.
    score: usize,
}

impl SeparatorTrial {
    fn new(text: &[u8], is_whole: bool, separator: Separator) -> Self {
        let rows = rows(text, is_whole, separator.byte());
        let count = |width: usize| rows.iter().filter(|row| row.fields.len() == width).count();
        let width = rows
            .iter()
            .map(|row| row.fields.len())
            .max_by_key(|width| (count(*width), *width))
            .unwrap_or_default();
        let score = if width > 1 { count(width) } else { 0 };
        Self {
            separator,
            rows,
            width,
            score,
        }
    }
}

impl Table {
    /// Guesses the layout of CSV text. The separator that gives the most rows the same number of
    /// fields wins. The comma loses a tie, because it can be a decimal comma, as in `1;2,5`.
    /// `is_whole` says that `text` is the entire file.
    fn of(text: &[u8], is_whole: bool) -> Option<Self> {
        // Bytes that are not UTF-8 are tolerated here. A run reports them with their record.
        let text = String::from_utf8_lossy(text);
        let candidates = [
            Separator::Tab,
            Separator::Semicolon,
            Separator::Pipe,
            Separator::Comma,
        ]
        .map(|separator| SeparatorTrial::new(text.as_bytes(), is_whole, separator));
        let is_single = candidates.iter().all(|trial| trial.score == 0);
        let SeparatorTrial {
            separator,
            width,
            rows,
            ..
        } = candidates
            .into_iter()
            .filter(|trial| !is_single || trial.separator == Separator::Comma)
            .min_by_key(|trial| Reverse(trial.score))?;
        let title_rows = rows
            .iter()
            .position(|row| !is_title(row, width))
            .unwrap_or_default();
        let (first, below) = rows.get(title_rows..)?.split_first()?;
        Some(Self {
            separator: separator.byte().into(),
            skip_lines: if title_rows > 0 {
                first.lines_before
            } else {
                0
            },
            header: header_in(&first.fields, below),
            first_row: first.fields.clone(),
        })
    }
}

/// Parses up to [`ROWS`] rows with `separator`. Returns none if the file declares another separator
/// in a `sep=` line.
fn rows(text: &[u8], is_whole: bool, separator: u8) -> Vec<SampleRow> {
    let line_end = if text.contains(&b'\n') { b'\n' } else { b'\r' };
    let mut rows = Vec::new();
    let mut rest = text;
    let mut lines_before = 0;
    while rows.len() < ROWS && !rest.is_empty() {
        let (fields, length) =
            match find_header(rest, is_whole, Dialect::new(separator, None), SAMPLE_BYTES) {
                Ok(HeaderFound::Header(row)) => (row.names, row.length),
                Ok(HeaderFound::Empty | HeaderFound::Open)
                | Err(Problem {
                    kind: ProblemKind::OtherSeparator { .. },
                    ..
                }) => break,
                // A stray quote is no evidence against the separator, so divide this line without
                // quoting.
                Err(_) => {
                    let line = rest
                        .split_inclusive(|byte| *byte == line_end)
                        .next()
                        .unwrap_or(rest);
                    let fields = csv::without_line_end(line).split(|byte| *byte == separator);
                    (
                        fields
                            .map(|field| String::from_utf8_lossy(field).into_owned())
                            .collect(),
                        line.len(),
                    )
                }
            };
        let (row, below) = rest.split_at(length.min(rest.len()));
        rows.push(SampleRow {
            lines_before,
            fields,
        });
        lines_before += memchr::memchr_iter(line_end, row).count();
        rest = below;
    }
    rows
}

/// Whether a row is a title or a comment above a table of `width` columns. Such a row fills few
/// columns, although a spreadsheet pads it with separators.
fn is_title(row: &SampleRow, width: usize) -> bool {
    let filled = row
        .fields
        .iter()
        .filter(|field| !field.trim().is_empty())
        .count();
    let is_comment = row
        .fields
        .first()
        .is_some_and(|first| first.starts_with('#'));
    if row.fields.len() == width {
        filled <= 1 && width > 2
    } else {
        is_comment || filled * 2 <= width
    }
}

/// Guesses whether the row `first` is a header. A record has a number or a time wherever the rows
/// below have one, but a header may consist of years. In a table of only text, a record shares a
/// value with other rows.
fn header_in(first: &[String], below: &[SampleRow]) -> Header {
    let is_value = |field: &String| {
        let text = field.trim().replace(',', ".");
        Number::parse(text.as_bytes()).is_some()
            || time::Parts::parse_in(text.as_bytes(), Some(time::Order::DayFirst)).is_some()
    };
    let is_typed = |column: usize| {
        let mut filled = below
            .iter()
            .filter_map(|row| row.fields.get(column))
            .filter(|field| !field.is_empty())
            .peekable();
        filled.peek().is_some() && filled.all(is_value)
    };
    let typed = Vec::from_iter(
        first
            .iter()
            .enumerate()
            .filter(|(column, _)| is_typed(*column))
            .map(|(_, field)| field),
    );
    let numbers =
        Option::<Vec<i64>>::from_iter(typed.iter().map(|field| field.trim().parse().ok()))
            .unwrap_or_default();
    let is_year = |number: &i64| (1800..2200).contains(number);
    let counts_up = numbers.len() > 2 && numbers.iter().copied().eq(0..numbers.len() as i64);
    let are_years = numbers.len() > 1
        && numbers.iter().all(is_year)
        && numbers.is_sorted_by(|one, next| one < next);
    let is_repeated = |row: &&SampleRow| {
        row.fields != first
            && row
                .fields
                .iter()
                .zip(first)
                .any(|(own, first)| own == first && !own.is_empty())
    };
    if typed.is_empty() {
        if below.iter().filter(is_repeated).count() > 1 {
            Header::Missing
        } else {
            Header::Assumed
        }
    } else if !typed.into_iter().all(is_value) {
        Header::Found
    } else if counts_up || are_years {
        Header::Assumed
    } else {
        Header::Missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn separator_title_and_header_are_found() {
        for (text, expected) in [
            ("id,name\n1,a\n", (',', 0, true)),
            ("name\na, b\nc\n", (',', 0, true)),
            ("id;price\r\n1;2,5\r\n2;3,5\r\n", (';', 0, true)),
            ("1;2,5\n2;3,5\n", (';', 0, false)),
            ("sep=|\na|b\n1|x,y\n", ('|', 0, true)),
            ("a\tb\n\"x\" y\t1\n5\" z\t2\n", ('\t', 0, true)),
            (
                "Report\n\n# made, by, a, tool\nid,a,b\n1,2,3\n4,5,6\n",
                (',', 3, true),
            ),
            ("Report;;\n;;\nid;a;b\n1;2;3\n", (';', 2, true)),
            ("ham\ta\nspam\tb\nham\tc\nham\td\n", ('\t', 0, false)),
            ("country,1990,1991\nNZ,1,2\n", (',', 0, true)),
            ("a,2024-01-01,5.1\nb,2024-01-02,4.9\n", (',', 0, false)),
            ("a,\"b\nc\"\rx,y\r", (',', 0, true)),
        ] {
            let table = Table::of(text.as_bytes(), true).map(|table| {
                (
                    table.separator,
                    table.skip_lines,
                    table.header != Header::Missing,
                )
            });
            assert_eq!(table, Some(expected), "{text:?}");
        }
    }

    #[test]
    fn json_is_told_from_csv() {
        let of = |text: &str| Layout::of_text(text.as_bytes(), true);
        assert_eq!(of("{\"a\":[{}]}\n{}\n"), Some(Layout::JsonLines));
        assert_eq!(of("# a, b\n{\"a\":1,\"b\":2}\n"), Some(Layout::JsonLines));
        assert_eq!(of("[{},{}]"), Some(Layout::JsonList));
        assert_eq!(
            of("{\n\"features\":[{}]}"),
            Some(Layout::JsonDocument {
                items: "features".into()
            })
        );
        assert!(matches!(of("[id],[name]\n1,a\n"), Some(Layout::Csv(_))));
        assert_eq!(of(" \n"), None);
    }
}
