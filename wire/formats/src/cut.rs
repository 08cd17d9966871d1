//! Cuts bytes into records, without I/O. A cutter examines a window of bytes and reports how many
//! it consumed.
//!
//! Each format has a module: `lines`, `json`, `list` and `csv`. `document` finds a list in an
//! object, `dialect` describes CSV variants, and `bad` locates undecodable records. `encoding`
//! converts text to UTF-8, with the help of `transcoded`.

mod bad;
mod csv;
mod dialect;
mod document;
mod encoding;
mod json;
mod lines;
mod list;
mod transcoded;

#[cfg(test)]
mod tests;
#[cfg(test)]
mod window_tests;

use std::ops::Range;

pub use bad::{Bad, Ending};
pub use csv::{Header, HeaderFound, KeptParser, find_header, find_header_with};
pub use dialect::{Dialect, Quoting};
pub use document::{fields_beside_list, list_in_document};
pub use encoding::Encoding;
pub use list::{begins_joined, begins_list};

use csv::CsvCutter;

/// How much one cut may take.
#[derive(Clone, Copy, Debug)]
pub struct CutLimits {
    /// Total bytes of one cut.
    pub bytes: usize,
    /// Records in one cut.
    pub records: u32,
    /// Bytes of one record, with its line feed. Not more than `bytes`.
    pub record_bytes: usize,
    /// Bytes of a record that is alone in its batch.
    pub longest: usize,
    /// Whether to list the record ends even if line feeds mark them.
    pub ends: bool,
}

/// The unconsumed bytes of a file.
#[derive(Clone, Copy, Debug)]
pub struct Window<'a> {
    /// They start at a record boundary.
    pub bytes: &'a [u8],
    /// The window starts at the beginning of the file.
    pub first: bool,
    /// No more bytes follow the window.
    pub last: bool,
}

/// The result of a cut. If `taken` is 0, the window has no complete record yet.
#[derive(Debug, Default)]
pub struct Cut {
    /// Bytes consumed, including those that belong to no record.
    pub taken: usize,
    /// Line feeds consumed.
    pub lines: u64,
    /// The number of records.
    pub count: u32,
    /// The records, each followed by one line feed.
    pub records: Records,
    /// Where each record ends.
    pub ends: Option<Vec<u32>>,
    /// The cutter added a line feed that the file lacks.
    pub unterminated: bool,
    /// Consumed lines that have no value, and so are no records.
    pub skipped: u64,
}

/// The bytes of records.
#[derive(Debug, PartialEq, Eq)]
pub enum Records {
    /// An unchanged range of the window.
    Window(Range<usize>),
    /// A copy, because bytes were removed or added.
    Copied(Vec<u8>),
}

impl Default for Records {
    fn default() -> Self {
        Records::Window(0..0)
    }
}

/// Why the window cannot be cut.
#[derive(Debug, PartialEq, Eq)]
pub struct Problem {
    /// The offset in the window.
    pub at: usize,
    /// What is wrong there.
    pub kind: ProblemKind,
}

/// What is wrong with a record or a header.
#[derive(Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant explains its fields")]
pub enum ProblemKind {
    /// The record is longer than `limit` bytes.
    TooLong { limit: usize },
    /// The record there has bytes that are invalid in its encoding.
    NotUtf8,
    /// The line that begins there is not one JSON value.
    NotJson { why: String },
    /// A JSON list, or an object over several lines, is damaged there.
    BadList { why: String },
    /// The document that begins there has no list at `path`.
    NoList { path: String },
    /// The row and the header have different numbers of fields.
    Fields { found: usize, expected: usize },
    /// A quote in the row is never closed, or is closed too late. Without quotes: a backslash
    /// escapes the line end that should end the row.
    OpenQuote,
    /// A value in the row continues after its closing quote.
    MisplacedQuote,
    /// A backslash in the row begins no known escape.
    BadEscape,
    /// The file's first line declares a separator that differs from the configured one.
    OtherSeparator { said: char },
}

/// Cuts one file. The initial encoding is UTF-8.
#[derive(Debug)]
pub struct Cutter {
    format: Format,
    encoding: Encoding,
    /// Whether the last window had bytes that are not UTF-8. The next one probably has too.
    expects_invalid: bool,
}

/// Cuts one format.
#[derive(Debug)]
enum Format {
    Lines,
    Json { validate: bool },
    List { path: Vec<String> },
    Csv(Box<CsvCutter>),
}

/// The result of checking for a line end that arrives after its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LateEnd {
    /// The line end, with its length in bytes.
    Here(usize),
    /// More bytes are needed.
    Open,
    /// Something else.
    Other,
}

impl Cutter {
    /// Cuts lines of any bytes.
    pub fn lines() -> Self {
        Self {
            format: Format::Lines,
            encoding: Encoding::Utf8,
            expects_invalid: false,
        }
    }

    /// Cuts JSON lines. With `validate`, each line is parsed.
    pub fn json(validate: bool) -> Self {
        Self {
            format: Format::Json { validate },
            ..Self::lines()
        }
    }

    /// Cuts CSV rows of `fields` fields.
    pub fn csv(dialect: Dialect, fields: usize) -> Self {
        Self {
            encoding: dialect.encoding,
            format: Format::Csv(Box::new(CsvCutter::new(fields, dialect))),
            ..Self::lines()
        }
    }

    /// The encoding of the bytes that it cuts.
    pub fn encoding(&self) -> Encoding {
        self.encoding
    }

    /// Sets the encoding.
    pub fn set_encoding(&mut self, encoding: Encoding) {
        self.encoding = encoding;
    }

    /// Sets the dialect that [`find_header`] detected.
    pub fn set_dialect(&mut self, dialect: Dialect) {
        self.encoding = dialect.encoding;
        if let Format::Csv(csv) = &mut self.format {
            csv.set_dialect(dialect);
        }
    }

    /// Cuts the items of JSON lists from now on. Call it if [`begins_list`] says so. With a `path`,
    /// each list lies there in a document.
    pub fn set_list(&mut self, path: Vec<String>) {
        self.format = Format::List { path };
    }

    /// Whether it cuts the items of JSON lists. Reading cannot go on after a problem there, because
    /// no line end tells where the next item begins.
    pub fn is_list(&self) -> bool {
        matches!(self.format, Format::List { .. })
    }

    /// The separator of CSV fields.
    pub fn separator(&self) -> Option<u8> {
        if let Format::Csv(csv) = &self.format {
            Some(csv.separator())
        } else {
            None
        }
    }

    /// Cuts whole records off the front, as many as the limits allow.
    pub fn cut(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        let Some(decoded) = self
            .encoding
            .convert(window.bytes, window.first, window.last)
        else {
            return self.cut_utf8(window, limits);
        };
        let text = &decoded.text;
        let converted = Window {
            bytes: text,
            first: false,
            ..window
        };
        let cut = match decoded.first_invalid() {
            None => self.format.cut(converted, limits),
            Some(invalid) => self.format.cut_before(invalid, converted, limits),
        };
        let cut = cut.map_err(|problem| Problem {
            at: decoded.outside(problem.at),
            ..problem
        })?;
        let records = match cut.records {
            Records::Window(range) => Records::Copied(text.get(range).unwrap_or_default().to_vec()),
            copied => copied,
        };
        Ok(Cut {
            taken: decoded.outside(cut.taken),
            records,
            ..cut
        })
    }

    /// Cuts a window that needs no conversion. CSV rows must be UTF-8, except in the text format of
    /// databases, which write the bytes of binary columns as they are.
    fn cut_utf8(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        if !matches!(&self.format, Format::Csv(csv) if csv.is_text()) {
            return self.format.cut(window, limits);
        }
        let error_before = |end: usize| {
            simdutf8::compat::from_utf8(window.bytes.get(..end).unwrap_or(window.bytes)).err()
        };
        // Otherwise each of many bad rows would cost the cut of a whole batch.
        if self.expects_invalid
            && let Some(error) = error_before(limits.bytes).filter(|it| it.error_len().is_some())
        {
            return self.format.cut_before(error.valid_up_to(), window, limits);
        }
        let cut = self.format.cut(window, limits);
        let error = error_before(cut.as_ref().map_or_else(|it| it.at, |cut| cut.taken));
        self.expects_invalid = error.is_some();
        match error {
            Some(error) => self.format.cut_before(error.valid_up_to(), window, limits),
            None => cut,
        }
    }

    /// Checks whether the window starts with the line end of a record that was taken without one at
    /// the end of the file. `grows`: more bytes may arrive.
    pub fn late_end(&self, window: &[u8], grows: bool) -> LateEnd {
        let width = self.encoding.unit(b'\n').len();
        let text = self
            .encoding
            .to_utf8(window.get(..2 * width).unwrap_or(window));
        match (&self.format, &*text) {
            (Format::Csv(csv), [first, ..]) if csv.line_end() == *first => LateEnd::Here(width),
            (Format::Lines | Format::Json { .. } | Format::List { .. }, [b'\n', ..]) => {
                LateEnd::Here(width)
            }
            (Format::Json { .. } | Format::Csv(_), [b'\r', b'\n']) => LateEnd::Here(2 * width),
            (Format::Json { .. } | Format::Csv(_), [b'\r'] | []) if grows => LateEnd::Open,
            _ => LateEnd::Other,
        }
    }

    /// Returns how many bytes of the window belong to the current line, and whether the line ends
    /// there.
    pub fn rest_of_line(&self, window: &[u8], last: bool) -> (usize, bool) {
        let unit = self.encoding.unit(self.format.line_end());
        let end = memchr::memmem::find_iter(window, &unit).find(|at| at % unit.len() == 0);
        match end {
            Some(end) => (end + unit.len(), true),
            None if last => (window.len(), false),
            None => (window.len() - window.len() % unit.len(), false),
        }
    }

    /// The offset at which the last line of `bytes` begins. That line may lack its line end.
    pub fn last_line(&self, bytes: &[u8]) -> usize {
        let unit = self.encoding.unit(self.format.line_end());
        memchr::memmem::rfind_iter(bytes, &unit)
            .map(|at| at + unit.len())
            .find(|end| end % unit.len() == 0 && *end < bytes.len())
            .unwrap_or_default()
    }
}

impl Format {
    fn line_end(&self) -> u8 {
        if let Self::Csv(csv) = self {
            csv.line_end()
        } else {
            b'\n'
        }
    }

    fn cut(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        match self {
            Self::Lines => lines::cut(window, limits),
            Self::Json { validate } => json::cut(window, *validate, limits),
            Self::List { path } => list::cut(window, path, limits),
            Self::Csv(csv) => csv.cut(window, limits),
        }
    }

    /// Cuts a window up to the record that has invalid bytes at the offset `invalid`.
    fn cut_before(
        &mut self,
        invalid: usize,
        whole: Window<'_>,
        limits: &CutLimits,
    ) -> Result<Cut, Problem> {
        let valid = Window {
            bytes: whole.bytes.get(..invalid).unwrap_or_default(),
            last: false,
            ..whole
        };
        let before = self.cut(valid, limits)?;
        if before.taken > 0 || before.count > 0 {
            return Ok(before);
        }
        let next = self.cut(
            whole,
            &CutLimits {
                records: 1,
                ..*limits
            },
        )?;
        if next.taken <= invalid {
            return Ok(next);
        }
        Err(Problem {
            at: 0,
            kind: ProblemKind::NotUtf8,
        })
    }
}

/// The bytes of a UTF-8 byte order mark.
pub const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

fn line_feeds(bytes: &[u8]) -> u64 {
    bytecount::count(bytes, b'\n') as u64
}

/// A buffer that begins with `start`, and will grow to a batch.
///
/// glibc may answer a request for up to 1 KiB with memory of another thread, and lets it grow
/// there. From such a start, each thread of a long run would come to keep the memory of a batch.
pub fn batch_buffer(start: &[u8]) -> Vec<u8> {
    let mut buffer = Vec::with_capacity(start.len().max(4096));
    buffer.extend_from_slice(start);
    buffer
}

/// Checks the length limit for a window in which no record ends.
fn too_long(window: &[u8], limits: &CutLimits, last: bool) -> Option<Problem> {
    let limit = limits.record_bytes.min(limits.bytes);
    // At the end, a line feed is added and counts.
    (window.len() + usize::from(last) > limit).then_some(Problem {
        at: 0,
        kind: ProblemKind::TooLong { limit },
    })
}

/// The last record of a file, which has no line feed.
fn unterminated(record: &[u8], taken: usize, lines: u64, ends: bool) -> Cut {
    let mut copy = Vec::with_capacity(record.len() + 1);
    copy.extend_from_slice(record);
    copy.push(b'\n');
    let ends = ends.then(|| vec![copy.len() as u32]);
    Cut {
        taken,
        lines,
        count: 1,
        records: Records::Copied(copy),
        ends,
        unterminated: true,
        skipped: 0,
    }
}
