//! Cuts RFC 4180 rows, also with other separators or line ends; `row` normalizes them for the
//! sinks. A quoted field may contain line feeds, so csv-core decides where a row ends. A carriage
//! return before the final line feed is removed. Empty lines are skipped, and so are the
//! separator-only rows that spreadsheets write for them. `unquoted` has the rules for files without
//! quoting, where those rows count, and `trailing` those for an extra separator.

mod header;
mod regular;
mod row;
mod rows;
mod trailing;
mod unquoted;

use std::ops::Range;

pub use header::{Header, HeaderFound, KeptParser, find_header, find_header_with};

use super::{
    Cut, CutLimits, Dialect, Problem, ProblemKind, Quoting, Records, Window, batch_buffer,
    line_feeds, too_long,
};
use row::{has_padded_quote, push_row};
use rows::{Row, Rows};

/// Finds the ends of rows, and counts their fields.
#[derive(Debug)]
pub(super) struct CsvCutter {
    fields: usize,
    dialect: Dialect,
    rows: Rows,
    /// Scratch space for a normalized row.
    written: Vec<u8>,
    /// The ends of the regular rows at the start of the window.
    regular: Vec<u32>,
}

impl CsvCutter {
    pub(super) fn new(fields: usize, dialect: Dialect) -> Self {
        Self {
            fields,
            rows: Rows::new(&dialect),
            dialect,
            written: Vec::new(),
            regular: Vec::new(),
        }
    }

    pub(super) fn set_dialect(&mut self, dialect: Dialect) {
        if self.dialect != dialect {
            self.rows = Rows::new(&dialect);
            self.dialect = dialect;
        }
    }

    pub(super) fn separator(&self) -> u8 {
        self.dialect.separator
    }

    pub(super) fn is_text(&self) -> bool {
        self.dialect.quoting != Quoting::Backslashes
    }

    pub(super) fn line_end(&self) -> u8 {
        self.dialect.line_end()
    }

    /// Notes that a row cannot be read. If that is the first row, no later one may decide about a
    /// trailing separator in its place.
    pub(super) fn note_bad_row(&mut self) {
        self.dialect.trailing_separator.get_or_insert(false);
    }

    pub(super) fn cut(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        let bytes = window.bytes;
        if self.dialect.trailing_separator.is_none() {
            self.dialect.trailing_separator = trailing::in_first_row(
                &mut self.rows,
                bytes,
                window.last,
                self.fields,
                &self.dialect,
            );
        }
        let mut found = Taken::default();
        let mut start = 0;
        while found.ends.len() < limits.records as usize {
            start = self.take_regular(&mut found, bytes, start, limits);
            if found.ends.len() == limits.records as usize {
                break;
            }
            // Without quotes, an empty line is the only way to write one empty field.
            if self.fields > 1 || self.dialect.has_quotes() {
                let rest = bytes.get(start..).unwrap_or_default();
                let blank = rest.get(..blank_lines(rest, &self.dialect)).unwrap_or(rest);
                found.skipped += bytecount::count(blank, self.line_end()) as u64;
                start += blank.len();
            }
            let rest = bytes.get(start..).unwrap_or_default();
            if rest.is_empty() || rest == b"\r" && !window.last {
                // A lone carriage return may still become an empty line.
                break;
            }
            // A row that is longer than the limit is not searched to its end.
            let limit = limits.record_bytes.min(limits.bytes);
            // Allow for a carriage return before the line feed; it does not count toward the limit.
            let reach = rest.get(..limit + 1).unwrap_or(rest);
            let line = if self.dialect.multiline {
                None
            } else {
                memchr::memchr(self.line_end(), reach)
            };
            let reach = line.and_then(|end| reach.get(..=end)).unwrap_or(reach);
            let found_row = self
                .rows
                .next(reach, window.last && reach.len() == rest.len());
            let line_end = self.line_end();
            let is_terminated = |length: usize| rest.get(length.wrapping_sub(1)) == Some(&line_end);
            let (length, row) = match found_row {
                Row::Open { .. } if line.is_some() => {
                    return Err(Problem {
                        at: start,
                        kind: ProblemKind::OpenQuote,
                    });
                }
                Row::Whole { length, fields } => {
                    let row = self.content(rest.get(..length).unwrap_or(rest));
                    if self.is_empty(row, fields) {
                        found.skipped += 1;
                        found.unterminated =
                            row.contains(&self.dialect.separator) && !is_terminated(length);
                        start += length;
                        continue;
                    }
                    (length, self.check_fields(row, fields, start)?)
                }
                Row::Open { quoted } if found.ends.is_empty() => {
                    check_open_row(window, start, quoted, limits)?;
                    break;
                }
                Row::Open { .. } => break,
            };
            let terminated = is_terminated(length);
            let is_plain = !self
                .normalize(row)
                .map_err(|kind| Problem { at: start, kind })?;
            let size = if is_plain {
                row.len()
            } else {
                self.written.len()
            };
            if size + 1 > limit {
                if found.ends.is_empty() {
                    return Err(Problem {
                        at: start,
                        kind: ProblemKind::TooLong { limit },
                    });
                }
                break;
            }
            if found.length() + size + 1 > limits.bytes {
                break;
            }
            if is_plain {
                found.add(bytes, start..start + row.len(), start + length, terminated);
            } else {
                found.add_written(bytes, &self.written);
            }
            found.unterminated = !terminated;
            start += length;
        }
        Ok(found.into_cut(bytes, start))
    }

    /// Writes a row to `written` in the form that the sinks take. Returns false if the row goes to
    /// them unchanged.
    fn normalize(&mut self, row: &[u8]) -> Result<bool, ProblemKind> {
        let is_plain = self.dialect.is_plain();
        if is_plain && !has_padded_quote(row, &self.dialect) {
            return Ok(false);
        }
        self.written.clear();
        match push_row(&mut self.written, row, &self.dialect) {
            Ok(()) => Ok(true),
            // The first step or sink that parses a plain row rejects its misplaced quote.
            Err(_) if is_plain => Ok(false),
            Err(kind) => Err(kind),
        }
    }

    /// Takes regular rows from `start`, up to the limits, and returns their end.
    fn take_regular(
        &mut self,
        found: &mut Taken,
        window: &[u8],
        start: usize,
        limits: &CutLimits,
    ) -> usize {
        if self.dialect.returns || !self.dialect.has_quotes() {
            return start;
        }
        let rest = window.get(start..).unwrap_or_default();
        let rest = rest
            .get(..limits.bytes.saturating_sub(found.length()))
            .unwrap_or(rest);
        let shape = regular::Shape {
            separator: self.dialect.separator,
            fields: self.fields,
            multiline: self.dialect.multiline,
            row_bytes: limits.record_bytes,
            rows: limits.records as usize - found.ends.len(),
        };
        let has_returns = regular::find(rest, shape, &mut self.regular);
        let is_plain = self.dialect.is_plain();
        if is_plain && !has_returns {
            return found.add_unchanged(window, start, &self.regular);
        }
        let mut taken = 0;
        for end in &self.regular {
            let mut row = content(
                rest.get(taken..*end as usize).unwrap_or_default(),
                &self.dialect,
            );
            if !is_plain {
                self.written.clear();
                if push_row(&mut self.written, row, &self.dialect).is_err() {
                    break;
                }
                row = &self.written;
            }
            if row.len() >= limits.record_bytes || found.length() + row.len() >= limits.bytes {
                break;
            }
            found.add_written(window, row);
            taken = *end as usize;
        }
        start + taken
    }

    /// Whether a row of `fields` fields has only white space, or only separators.
    fn is_empty(&self, row: &[u8], fields: usize) -> bool {
        self.fields > 1
            && match fields {
                1 => row.iter().all(u8::is_ascii_whitespace),
                _ => self.dialect.has_quotes() && row.len() == fields - 1,
            }
    }

    /// A row without its end.
    pub(super) fn content<'a>(&self, row: &'a [u8]) -> &'a [u8] {
        content(row, &self.dialect)
    }

    /// The length of the first row including its line end, if the row ends within `bytes`.
    pub(super) fn row_length(&mut self, bytes: &[u8], last: bool) -> Option<usize> {
        match self.rows.next(bytes, last) {
            Row::Whole { length, .. } => Some(length),
            Row::Open { .. } => None,
        }
    }

    /// Checks the number of fields, and returns the row without a trailing separator.
    fn check_fields<'a>(
        &self,
        row: &'a [u8],
        found: usize,
        start: usize,
    ) -> Result<&'a [u8], Problem> {
        if found == self.fields {
            return Ok(row);
        }
        if found == self.fields + 1
            && self.dialect.trailing_separator == Some(true)
            && let Some(row) = trailing::strip(row, &self.dialect)
        {
            return Ok(row);
        }
        Err(Problem {
            at: start,
            kind: ProblemKind::Fields {
                found,
                expected: self.fields,
            },
        })
    }
}

/// Fails if the row at `start`, which does not end in the window, can never become a record.
fn check_open_row(
    window: Window<'_>,
    start: usize,
    quoted: bool,
    limits: &CutLimits,
) -> Result<(), Problem> {
    let rest = window.bytes.get(start..).unwrap_or_default();
    let kind = match too_long(rest, limits, false) {
        Some(problem) => problem.kind,
        None if window.last && quoted => ProblemKind::OpenQuote,
        None => return Ok(()),
    };
    Err(Problem { at: start, kind })
}

/// The rows found so far. They are a range of the window until a gap forces a copy.
#[derive(Default)]
struct Taken {
    stretch: Range<usize>,
    copied: Option<Vec<u8>>,
    ends: Vec<u32>,
    unterminated: bool,
    skipped: u64,
}

impl Taken {
    fn length(&self) -> usize {
        self.copied.as_ref().map_or(self.stretch.len(), Vec::len)
    }

    /// Adds a row. `end` is the window offset after its line end.
    fn add(&mut self, window: &[u8], content: Range<usize>, end: usize, terminated: bool) {
        if self.ends.is_empty() {
            self.stretch = content.start..content.start;
        }
        let as_it_lies = self.copied.is_none()
            && content.start == self.stretch.end
            && end == content.end + 1
            && terminated;
        if as_it_lies {
            self.stretch.end = end;
            self.ends.push(self.length() as u32);
        } else {
            self.add_written(window, window.get(content).unwrap_or_default());
        }
    }

    /// Adds rows unchanged, and returns the end of the last one. `ends` are relative to `start`.
    fn add_unchanged(&mut self, window: &[u8], start: usize, ends: &[u32]) -> usize {
        let Some(end) = ends.last().map(|end| start + *end as usize) else {
            return start;
        };
        let before = self.length() as u32;
        self.add(window, start..end - 1, end, true);
        self.ends.pop();
        self.ends.extend(ends.iter().map(|end| before + end));
        end
    }

    /// Adds a copy of a row.
    fn add_written(&mut self, window: &[u8], row: &[u8]) {
        let stretch = self.stretch.clone();
        let copy = self
            .copied
            .get_or_insert_with(|| batch_buffer(window.get(stretch).unwrap_or_default()));
        copy.extend_from_slice(row);
        copy.push(b'\n');
        self.ends.push(copy.len() as u32);
    }

    fn into_cut(self, window: &[u8], taken: usize) -> Cut {
        let lines = line_feeds(window.get(..taken).unwrap_or(window));
        let records = match self.copied {
            Some(copy) => Records::Copied(copy),
            None => Records::Window(self.stretch),
        };
        Cut {
            taken,
            lines,
            count: self.ends.len() as u32,
            records,
            ends: Some(self.ends),
            unterminated: self.unterminated,
            skipped: self.skipped,
        }
    }
}

/// Strips the line end. A line end that was converted twice has several carriage returns.
fn content<'a>(row: &'a [u8], dialect: &Dialect) -> &'a [u8] {
    let mut row = row.strip_suffix(&[dialect.line_end()]).unwrap_or(row);
    while let Some(shorter) = row.strip_suffix(b"\r").filter(|_| !dialect.returns) {
        row = shorter;
    }
    row
}

/// The length in bytes of the leading empty lines.
fn blank_lines(bytes: &[u8], dialect: &Dialect) -> usize {
    let mut length = 0;
    loop {
        match bytes.get(length..) {
            Some([b'\n', ..]) => length += 1,
            Some([b'\r', ..]) if dialect.returns => length += 1,
            Some([b'\r', b'\n', ..]) => length += 2,
            _ => return length,
        }
    }
}
