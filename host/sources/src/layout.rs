//! Guesses a file's format, separator, title lines and header from its beginning. Only `weir init`
//! uses this module; a running pipeline never guesses this much.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use weir_formats::cut::{
    Dialect, HeaderFound, Problem, ProblemKind, begins_joined, begins_list, fields_beside_list,
    find_header, list_in_document,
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
/// A row below a header with typed columns counts as this many rows that merely have equal widths.
const HEADED_WEIGHT: usize = 4;
/// The fewest fields of a table with spaces. Ordinary text has spaces too.
const MIN_SPACED_WIDTH: usize = 5;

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
    /// For a list inside a JSON document: the document's other fields, as far as the sample shows.
    pub fn ignored_fields(&self) -> Vec<String> {
        let Layout::JsonDocument { items } = &self.layout else {
            return Vec::new();
        };
        fields_beside_list(
            &self.sample.text,
            items.split('.').next().unwrap_or_default(),
        )
    }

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

impl SampleRow {
    /// Whether the row belongs to a table of `width` columns. It may end in a separator.
    fn fits(&self, width: usize) -> bool {
        self.fields.get(width..).is_some_and(|rest| match rest {
            [extra] => extra.trim().is_empty(),
            _ => rest.is_empty(),
        })
    }

    fn filled(&self) -> usize {
        self.fields
            .iter()
            .filter(|field| !field.trim().is_empty())
            .count()
    }
}

/// The table that one of the possible separators finds in the first rows of a file.
struct SeparatorTrial {
    separator: Separator,
    rows: Vec<SampleRow>,
    /// The index of the table's first row.
    start: usize,
    width: usize,
    /// Whether the first row is a header above columns of numbers or times.
    is_headed: bool,
    /// How well the rows support this table. It is 0 for a single column.
    score: usize,
}

impl SeparatorTrial {
    /// Takes the largest table with a header and typed columns, even if notes outnumber its rows.
    /// Without one, the most common number of fields decides.
    fn new(text: &[u8], is_whole: bool, separator: Separator) -> Self {
        let rows = rows(text, is_whole, separator.byte());
        let widths = || rows.iter().map(|row| row.fields.len());
        let count = |width: usize| widths().filter(|own| *own == width).count();
        let common = widths()
            .max_by_key(|width| (count(*width), *width))
            .unwrap_or_default();
        let headed = BTreeSet::from_iter(widths())
            .into_iter()
            .filter(|width| *width > 1 && width + 1 >= common)
            .filter_map(|width| {
                let (start, length) = headed_table(&rows, width, width == common)?;
                let is_large =
                    common == 1 || HEADED_WEIGHT * length * width >= count(common) * common;
                is_large.then_some((start, width, length))
            })
            .max_by_key(|(_, width, length)| width * length);
        let (start, width, score) = match headed {
            Some((start, width, length)) => (start, width, HEADED_WEIGHT * length),
            None => (
                rows.iter()
                    .position(|row| !is_title(row, common))
                    .unwrap_or_default(),
                common,
                if common > 1 { count(common) } else { 0 },
            ),
        };
        Self {
            separator,
            rows,
            start,
            width,
            is_headed: headed.is_some(),
            score,
        }
    }

    /// Whether all rows have the same width, and at least two columns are numbers or times.
    fn is_regular(&self) -> bool {
        let below = Vec::from_iter(self.rows.iter().skip(1));
        self.rows.iter().all(|row| row.fields.len() == self.width)
            && (0..self.width)
                .filter(|column| is_typed(&below, *column))
                .count()
                > 1
    }
}

/// Finds a table of `width` columns that has a header above numbers or times. Returns the index of
/// the header and the number of rows. Unless that width `is_common`, the rows must be adjacent.
fn headed_table(rows: &[SampleRow], width: usize, is_common: bool) -> Option<(usize, usize)> {
    let start = rows
        .iter()
        .position(|row| row.fields.len() == width && 2 * row.filled() > width)?;
    let (first, rest) = rows.get(start..)?.split_first()?;
    let below = Vec::from_iter(
        rest.iter()
            .take_while(|row| is_common || row.fits(width))
            .filter(|row| row.fits(width)),
    );
    let has_names = match header_in(&first.fields, &below) {
        Header::Found => !first.fields.iter().any(|field| is_value(field)) || start == 0,
        Header::Assumed => (0..width).any(|column| is_typed(&below, column)),
        Header::Missing => false,
    };
    // Two adjacent lines of a single column can each contain a comma by chance.
    let is_chance = !is_common && width == 2 && below.len() < rest.len();
    (has_names && !is_chance).then_some((start, 1 + below.len()))
}

impl Table {
    /// Guesses the layout of CSV text. The separator with the best score wins. The comma loses a
    /// tie, because it can be a decimal comma, as in `1;2,5`. `is_whole` says that `text` is the
    /// entire file.
    fn of(text: &[u8], is_whole: bool) -> Option<Self> {
        // Bytes that are not UTF-8 are tolerated here. A run reports them with their record.
        let text = String::from_utf8_lossy(text);
        let trial = |separator| SeparatorTrial::new(text.as_bytes(), is_whole, separator);
        let candidates = [
            Separator::Tab,
            Separator::Semicolon,
            Separator::Pipe,
            Separator::Comma,
        ]
        .map(trial);
        let is_single = candidates.iter().all(|trial| trial.score == 0);
        let best = candidates
            .into_iter()
            .filter(|trial| !is_single || trial.separator == Separator::Comma)
            .min_by_key(|trial| Reverse(trial.score))?;
        let spaced = trial(Separator::Space);
        let has_spaces = !best.is_headed
            && spaced.width >= MIN_SPACED_WIDTH.max(best.width + 1)
            && spaced.is_regular();
        let SeparatorTrial {
            separator,
            rows,
            start,
            width,
            ..
        } = if has_spaces { spaced } else { best };
        let (first, rest) = rows.get(start..)?.split_first()?;
        let below = Vec::from_iter(rest.iter().filter(|row| row.fits(width)));
        Some(Self {
            separator: separator.byte().into(),
            skip_lines: if start > 0 { first.lines_before } else { 0 },
            header: header_in(&first.fields, &below),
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
    let filled = row.filled();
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

/// Whether a field is a number or a time.
fn is_value(field: &str) -> bool {
    let text = field.trim().replace(',', ".");
    Number::parse(text.as_bytes()).is_some()
        || time::Parts::parse_in(text.as_bytes(), Some(time::Order::DayFirst)).is_some()
}

/// Whether a column of these rows has values, and only numbers or times.
fn is_typed(rows: &[&SampleRow], column: usize) -> bool {
    let mut filled = rows
        .iter()
        .filter_map(|row| row.fields.get(column))
        .filter(|field| !field.trim().is_empty())
        .peekable();
    filled.peek().is_some() && filled.all(|field| is_value(field))
}

/// Guesses whether the row `first` is a header. A record has a number or a time wherever the rows
/// below have one, but a header may consist of years. In a table of only text, a record shares a
/// value with other rows.
fn header_in(first: &[String], below: &[&SampleRow]) -> Header {
    let typed = Vec::from_iter(
        first
            .iter()
            .enumerate()
            .filter(|(column, _)| is_typed(below, *column))
            .map(|(_, field)| field),
    );
    let numbers =
        Option::<Vec<i64>>::from_iter(typed.iter().map(|field| field.trim().parse().ok()))
            .unwrap_or_default();
    let is_year = |number: &i64| (1800..2200).contains(number);
    let counts_up = numbers.len() > 2 && numbers.iter().copied().eq(0..numbers.len() as i64);
    let are_years = numbers.len() > 1
        && numbers.iter().all(is_year)
        && (numbers.is_sorted_by(|one, next| one < next)
            || numbers.is_sorted_by(|one, next| one > next));
    let is_repeated = |row: &&&SampleRow| {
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
    } else if !typed.into_iter().all(|field| is_value(field)) {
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
            ("region,2025,2024\nNZ,1,2\n", (',', 0, true)),
            (
                "A\nB\nC\nD\nday,payee,sum\n2026-03-01,a,1.50\nEnd\n",
                (',', 4, true),
            ),
            (
                "Account,7,Unit,EUR\na,b,c,d,e\n1,x,x,x,2\n3,y,y,y,4\n",
                (',', 1, true),
            ),
            (
                "day,n,sum\n2026-03-01\t,\"1\t\",1.5\n2026-03-02\t,\"2\t\",2.5\nall\t,\t\n",
                (',', 0, true),
            ),
            ("id,a,b\n1,x,y,\n2,x,y,\n3,x,y,\n", (',', 0, true)),
            ("name\nAda, b\nc, 1\nd\ne\nf\n", (',', 0, true)),
            ("c0\nv0\na;b\n", (',', 0, true)),
            (
                "version id from to bytes\n2 a - - 10\n2 b c d 20\n",
                (' ', 0, true),
            ),
            (
                "h2 200 - - \"a, b\" 5\nh2 404 - - \"c d, e\" 7\n",
                (' ', 0, false),
            ),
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
