//! Finds the separator, the title and the header of a CSV file, and says what stays unproven.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use weir_formats::csv;
use weir_formats::cut::{Dialect, HeaderFound, KeptParser, Problem, ProblemKind, find_header_with};

use super::cells::{CellKind, Evidence, typed_columns};
use super::{Layout, ROWS};
use crate::sample::SAMPLE_BYTES;
use crate::text::header::unlike_header;

/// The separators that are tried. The comma is last, and so loses a tie, as it must in `1;2,5`.
const SEPARATORS: [u8; 4] = *b"\t;|,";
/// A row below a header with typed columns counts as this many rows that merely have equal widths.
const HEADED_WEIGHT: usize = 4;
/// The fewest fields of a table with spaces. Ordinary text has spaces too.
const MIN_SPACED_WIDTH: usize = 5;
/// The most rows that a header is suspected to have.
const MAX_HEADER_ROWS: usize = 4;

/// What the user has said about a CSV file.
#[derive(Clone, Copy, Debug, Default)]
pub struct Given {
    /// The character between two fields.
    pub separator: Option<char>,
    /// The number of lines above the table.
    pub skip_lines: Option<usize>,
}

/// The likeliest layout of a CSV file.
#[derive(Debug, PartialEq, Eq)]
pub struct Table {
    /// The character between two fields.
    pub separator: char,
    /// Another separator that fits the rows as well.
    pub other_separator: Option<char>,
    /// The number of lines above the table, such as a title.
    pub skip_lines: usize,
    /// Whether those lines may be rows and no title.
    pub may_skip_rows: bool,
    /// The fields of the table's first row.
    pub first_row: Vec<String>,
    /// For each of the first rows, the number of lines up to its end.
    pub row_ends: Vec<usize>,
    /// Whether the first row holds the column names.
    pub header: Header,
}

/// What the rows of a table prove about its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Header {
    /// The first row is a header.
    Found,
    /// The first row is a record.
    Missing,
    /// The first row may be either.
    Unproven,
    /// This many rows look like headers, as names and units do.
    Several(usize),
    /// The first row has another number of fields than all rows below it.
    Misfit,
}

struct SampleRow {
    /// The number of lines in the file before this row.
    lines_before: usize,
    lines_to_end: usize,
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

    /// Whether the row has `width` fields, and values in most of them.
    fn fills(&self, width: usize) -> bool {
        self.fields.len() == width && 2 * self.filled() > width
    }

    fn has_value(&self) -> bool {
        self.fields
            .iter()
            .any(|field| CellKind::of(field).is_value())
    }

    fn filled(&self) -> usize {
        self.fields
            .iter()
            .filter(|field| !field.trim().is_empty())
            .count()
    }
}

/// The fields of those `rows` that belong to a table of `width` columns.
fn fitting<'a>(rows: impl IntoIterator<Item = &'a SampleRow>, width: usize) -> Vec<&'a [String]> {
    let rows = rows.into_iter().filter(|row| row.fits(width));
    rows.filter_map(|row| row.fields.get(..width)).collect()
}

/// The table that one of the possible separators finds in the first rows of a file.
struct Trial {
    separator: u8,
    rows: Vec<SampleRow>,
    /// The index of the table's first row.
    start: usize,
    width: usize,
    /// How well the rows support this table. It is 0 for a single column.
    score: usize,
}

impl Trial {
    /// Takes the largest table with a header and typed columns, even if notes outnumber its rows.
    /// Without one, the most common number of fields decides.
    fn new(text: &[u8], is_whole: bool, separator: u8) -> Self {
        let rows = rows(text, is_whole, separator);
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
            score,
        }
    }

    fn typed_columns(&self) -> usize {
        typed_columns(&fitting(self.rows.iter().skip(self.start + 1), self.width))
    }

    /// Whether all rows have the same number of fields, and that is at least `least`.
    fn is_regular(&self, least: usize) -> bool {
        self.width >= least && self.rows.iter().all(|row| row.fields.len() == self.width)
    }
}

/// Finds a table of `width` columns that has a header above numbers or times. Returns the index of
/// the header and the number of rows. Unless that width `is_common`, the rows must be adjacent.
fn headed_table(rows: &[SampleRow], width: usize, is_common: bool) -> Option<(usize, usize)> {
    let full = || rows.iter().enumerate().filter(|(_, row)| row.fills(width));
    // A line of a title, such as a balance, can have as many fields as the header.
    let titles = full()
        .take(MAX_HEADER_ROWS)
        .take_while(|(_, row)| row.has_value());
    full().take(titles.count() + 1).find_map(|(start, first)| {
        let rest = rows.get(start + 1..)?;
        let below = fitting(
            rest.iter().take_while(|row| is_common || row.fits(width)),
            width,
        );
        let has_names =
            typed_columns(&below) > 0 && Evidence::about(&first.fields, &below).proves_header();
        // Two adjacent lines of a single column can each contain a comma by chance.
        let is_chance = !is_common && width == 2 && below.len() < rest.len();
        (has_names && !is_chance).then_some((start, 1 + below.len()))
    })
}

impl Table {
    /// Examines CSV text. `is_whole` says that it is the entire file. Returns `None` if the file has
    /// no row, apart from a header.
    pub(super) fn of(text: &[u8], is_whole: bool, given: Given) -> Option<Layout> {
        // Bytes that are not UTF-8 are tolerated here, because `weir init` asks about them.
        let text = String::from_utf8_lossy(text);
        let skipped = given.skip_lines.unwrap_or_default();
        let line_end = if text.contains('\n') { '\n' } else { '\r' };
        let text = text
            .splitn(skipped.checked_add(1)?, line_end)
            .nth(skipped)?;
        let trial = |separator| Trial::new(text.as_bytes(), is_whole, separator);
        let (best, other_separator) = match given.separator {
            Some(separator) => (trial(separator as u8), None),
            None => best_separator(trial)?,
        };
        if best.score == 0
            && given.separator.is_none()
            && let Some(what) = unknown_separator(&best.rows)
        {
            return Some(Layout::NoTable(what));
        }
        let start = if given.skip_lines.is_some() {
            0
        } else {
            best.start
        };
        let (above, rows) = best.rows.split_at_checked(start)?;
        let (first, rest) = rows.split_first()?;
        if rest.is_empty() && is_whole && !first.has_value() {
            return None;
        }
        let below = fitting(rest, first.fields.len());
        let header = match below.is_empty() && fitting(rest, best.width).len() > 1 {
            true => Header::Misfit,
            false => header_of(&first.fields, &below),
        };
        let is_row = |row: &SampleRow| row.filled() > 2 && row.has_value();
        let is_table = |rows: &[SampleRow]| rows.iter().all(is_row);
        Some(Layout::Csv(Self {
            separator: best.separator.into(),
            other_separator,
            skip_lines: skipped + first.lines_before,
            may_skip_rows: (start > 0 && header == Header::Missing)
                || above.iter().any(|row| row.fills(best.width))
                || above.windows(3).any(is_table),
            first_row: first.fields.clone(),
            row_ends: rows.iter().map(|row| skipped + row.lines_to_end).collect(),
            header,
        }))
    }

    /// Whether a run accepts the first row as a header only with `header: true`.
    pub fn has_unusual_names(&self) -> bool {
        unlike_header(&self.first_row).is_some()
    }
}

/// The trial with the best score, and another separator that makes a table of the rows as well.
fn best_separator(trial: impl Fn(u8) -> Trial) -> Option<(Trial, Option<char>)> {
    let mut trials = Vec::from(SEPARATORS.map(&trial));
    // Of the trials that find only one column, the comma's comes first.
    trials.sort_by_key(|it| (Reverse(it.score), it.score == 0 && it.separator != b','));
    let mut trials = trials.into_iter();
    let best = trials.next()?;
    let spaced = Some(trial(b' '));
    let spaced = spaced.filter(|it| it.is_regular(MIN_SPACED_WIDTH) && it.typed_columns() > 1);
    if best.score == 0 {
        return Some((spaced.unwrap_or(best), None));
    }
    let other = trials
        .chain(spaced)
        .find(|it| it.is_regular(2) && it.typed_columns() >= best.typed_columns());
    Some((best, other.map(|it| it.separator.into())))
}

/// For a single column: describes a separator that all rows have, and that Weir does not read.
fn unknown_separator(rows: &[SampleRow]) -> Option<&'static str> {
    let all_have = |part: &str| {
        rows.iter()
            .flat_map(|row| &row.fields)
            .all(|it| it.trim().contains(part))
    };
    ["\u{1}", "\u{1f}", "~", "^", "¦", "  "].into_iter().any(all_have).then_some(
        "its fields are aligned with spaces, or have a separator that Weir does not read. Convert \
         it to CSV. If it really has one column, pass `--separator ,`",
    )
}

fn header_of(first: &[String], below: &[&[String]]) -> Header {
    let is_header = |index: &usize| {
        let Some((row, rest)) = below.get(*index..).and_then(<[_]>::split_first) else {
            return false;
        };
        let evidence = Evidence::about(row, rest);
        let typed = typed_columns(rest);
        // A row of units may name only one, but it has no number or date.
        let is_units =
            *index == 0 && typed > 1 && !row.iter().any(|it| CellKind::of(it).is_value());
        let least = if is_units { 1 } else { row.len() };
        rest.len() > 1
            && *row != first
            && typed > 0
            && evidence.record == 0
            && evidence.header > least
    };
    let evidence = Evidence::about(first, below);
    match (0..MAX_HEADER_ROWS - 1).rfind(is_header) {
        Some(index) => Header::Several(index + 2),
        None if evidence.proves_record() => Header::Missing,
        None if evidence.proves_header() => Header::Found,
        None => Header::Unproven,
    }
}

/// Parses up to [`ROWS`] rows with `separator`. Returns none if the file declares another separator
/// in a `sep=` line.
fn rows(text: &[u8], is_whole: bool, separator: u8) -> Vec<SampleRow> {
    let line_end = if text.contains(&b'\n') { b'\n' } else { b'\r' };
    let mut rows = Vec::new();
    let mut rest = text;
    let mut lines_before = 0;
    let mut parser = KeptParser::default();
    while rows.len() < ROWS && !rest.is_empty() {
        let dialect = Dialect::new(separator, None);
        let (fields, length) =
            match find_header_with(&mut parser, rest, is_whole, dialect, SAMPLE_BYTES) {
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
        let lines_to_end = lines_before + memchr::memchr_iter(line_end, row).count();
        // A run skips rows of separators as it skips empty lines.
        if fields.len() == 1 || fields.iter().any(|field| !field.is_empty()) {
            rows.push(SampleRow {
                lines_before,
                lines_to_end,
                fields,
            });
        }
        lines_before = lines_to_end;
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

#[cfg(test)]
mod tests {
    use super::Header::{Found, Misfit, Missing, Several, Unproven};
    use super::*;

    fn table(text: &str) -> Option<Table> {
        match Table::of(text.as_bytes(), true, Given::default())? {
            Layout::Csv(table) => Some(table),
            _ => None,
        }
    }

    #[test]
    fn the_rows_prove_separator_title_and_header() {
        for (text, expected) in [
            ("id,name\n1,a\n", (',', 0, Found)),
            ("name\na, b\nc\n", (',', 0, Found)),
            ("id;price\r\n1;2,5\r\n2;3,5\r\n", (';', 0, Found)),
            ("1;2,5\n2;3,5\n", (';', 0, Missing)),
            ("sep=|\na|b\n1|x,y\n", ('|', 0, Found)),
            ("a\tb\n\"x\" y\t1\n5\" z\t2\n", ('\t', 0, Found)),
            (
                "Report\n\n# made, by, a, tool\nid,a,b\n1,2,3\n4,5,6\n",
                (',', 3, Found),
            ),
            ("Report;;\n;;\nid;a;b\n1;2;3\n", (';', 2, Found)),
            (";;\nid;a;b\n;;\n1;2;3\n", (';', 1, Found)),
            ("region,2025,2024\nNZ,1,2\n", (',', 0, Found)),
            (
                "A\nB\nC\nD\nday,payee,sum\n2026-03-01,a,1.50\nEnd\n",
                (',', 4, Found),
            ),
            (
                "Account,7,Unit,EUR\na,b,c,d,e\n1,x,x,x,2\n3,y,y,y,4\n",
                (',', 1, Found),
            ),
            ("id,a,b\n1,x,y,\n2,x,y,\n3,x,y,\n", (',', 0, Found)),
            ("name\nAda, b\nc, 1\nd\ne\nf\n", (',', 0, Found)),
            (
                "version id from to bytes\n2 a - - 10\n2 b c d 20\n",
                (' ', 0, Found),
            ),
            ("a,2024-01-01,5.1\nb,2024-01-02,4.9\n", (',', 0, Missing)),
            (
                "2026-03-01,Salary,,2500.00\n2026-03-14,Rent,900.00,\n",
                (',', 0, Missing),
            ),
            ("\r\r\rid,\"b\nc\"\r1,y\r", (',', 0, Found)),
            ("ham\ta\nspam\tb\nham\tc\nham\td\n", ('\t', 0, Unproven)),
            ("Ada,Bern\nGrace,Oslo\n", (',', 0, Unproven)),
            ("0,1,2\n5,3,4\n9,8,7\n", (',', 0, Unproven)),
            ("time,heat\ns,K\n1,2.5\n2,3.5\n", (',', 0, Several(2))),
            ("id,a,b\n,$,\n1,2.5,x\n2,3.5,y\n", (',', 0, Several(2))),
            ("day,a,b\n1,2,3,4\n5,6,7,8\n", (',', 0, Misfit)),
        ] {
            let found = table(text).map(|it| (it.separator, it.skip_lines, it.header));
            assert_eq!(found, Some(expected), "{text:?}");
        }
    }

    #[test]
    fn a_second_separator_and_skipped_rows_stay_open() {
        for (text, expected) in [
            ("a;b,c\nx;y,z\n", (Some(','), false)),
            (
                "h2 200 - - \"a, b\" 5\nh2 404 - - \"c d, e\" 7\n",
                (Some(' '), false),
            ),
            ("1;2,5\n2;3,5\n", (None, false)),
            (
                "Saldo;1,5;EUR\nTag;Text;Betrag\n1.3.2026;a;-9,00\n14.3.2026;b;2,00\n",
                (None, true),
            ),
            (
                "2026-03-01,,\n2026-03-02,a,1.50\n2026-03-03,b,2.50\n",
                (None, true),
            ),
        ] {
            let found = table(text).map(|it| (it.other_separator, it.may_skip_rows));
            assert_eq!(found, Some(expected), "{text:?}");
        }
    }
}
