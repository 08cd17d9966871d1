//! Cuts RFC 4180 rows, also with other separators or line ends; `row` normalizes them for the
//! sinks. A quoted field may contain line feeds, so csv-core decides where a row ends. A carriage
//! return before the final line feed is removed. Empty lines are skipped. So are separator-only
//! rows after the last row with values, which spreadsheets often leave. `unquoted` has the rules
//! for files without quoting, where those rows count, and `trailing` those for an extra separator.

mod header;
mod regular;
mod row;
mod rows;
mod trailing;
mod unquoted;

use std::ops::Range;

pub use header::{Header, HeaderFound, find_header};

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
        let mut held = window.held;
        let mut start = 0;
        while found.ends.len() < limits.records as usize {
            if held == 0 {
                start = self.take_regular(&mut found, bytes, start, limits);
                if found.ends.len() == limits.records as usize {
                    break;
                }
            }
            // Without quotes, an empty line is the only way to write one empty field.
            if self.fields > 1 || self.dialect.has_quotes() {
                start += blank_lines(bytes.get(start..).unwrap_or_default(), &self.dialect);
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
            let (length, row) = match found_row {
                Row::Open { .. } if line.is_some() => {
                    return Err(Problem {
                        at: start,
                        kind: ProblemKind::OpenQuote,
                    });
                }
                Row::Whole { length, fields } => {
                    let row = self.content(rest.get(..length).unwrap_or(rest));
                    if fields == 1 && self.fields > 1 && row.iter().all(u8::is_ascii_whitespace) {
                        start += length;
                        continue;
                    }
                    (length, self.check_fields(row, fields, start)?)
                }
                Row::Open { quoted } if found.ends.is_empty() => {
                    return self.open_row(window, (start, held), quoted, limits);
                }
                Row::Open { .. } => break,
            };
            let terminated = rest.get(length.wrapping_sub(1)) == Some(&self.line_end());
            if self.is_bare(row) {
                held += 1;
                found.unterminated = !terminated;
                start += length;
                continue;
            }
            if held > 0 {
                held = self.add_held(&mut found, bytes, held, limits);
                if held > 0 {
                    break;
                }
                continue;
            }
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
        Ok(found.into_cut(bytes, start, held))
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

    /// Emits held separator-only rows as records, up to the limits.
    pub(super) fn held_rows(&self, held: u64, limits: &CutLimits) -> Cut {
        let mut found = Taken::default();
        let held = self.add_held(&mut found, &[], held, limits);
        found.into_cut(&[], 0, held)
    }

    /// Adds held rows, and returns how many remain.
    fn add_held(&self, found: &mut Taken, window: &[u8], held: u64, limits: &CutLimits) -> u64 {
        let mut row = Vec::new();
        // A row without quotes and backslashes cannot be refused.
        let _ = push_row(
            &mut row,
            &vec![self.dialect.separator; self.fields.saturating_sub(1)],
            &self.dialect,
        );
        let mut left = held;
        while left > 0
            && found.ends.len() < limits.records as usize
            && found.length() + row.len() < limits.bytes
        {
            found.add_written(window, &row);
            left -= 1;
        }
        left
    }

    /// Whether the row contains only separators.
    fn is_bare(&self, row: &[u8]) -> bool {
        self.dialect.has_quotes()
            && self.fields > 1
            && row.len() == self.fields - 1
            && row.iter().all(|byte| *byte == self.dialect.separator)
    }

    /// A row without its end.
    pub(super) fn content<'a>(&self, row: &'a [u8]) -> &'a [u8] {
        content(row, &self.dialect)
    }

    /// Handles a row that does not end in the window.
    fn open_row(
        &self,
        window: Window<'_>,
        (start, held): (usize, u64),
        quoted: bool,
        limits: &CutLimits,
    ) -> Result<Cut, Problem> {
        let rest = window.bytes.get(start..).unwrap_or_default();
        if let Some(problem) = too_long(rest, limits, false) {
            return Err(Problem {
                at: start,
                ..problem
            });
        }
        if window.last && quoted {
            return Err(Problem {
                at: start,
                kind: ProblemKind::OpenQuote,
            });
        }
        let lines = line_feeds(window.bytes.get(..start).unwrap_or_default());
        Ok(Cut {
            taken: start,
            lines,
            held,
            ..Cut::default()
        })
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

/// The rows found so far. They are a range of the window until a gap forces a copy.
#[derive(Default)]
struct Taken {
    stretch: Range<usize>,
    copied: Option<Vec<u8>>,
    ends: Vec<u32>,
    unterminated: bool,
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

    fn into_cut(self, window: &[u8], taken: usize, held: u64) -> Cut {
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
            held,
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
