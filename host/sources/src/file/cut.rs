//! Cutting bytes into records. Pure: what lies in front is looked at, and what comes out says how much of it was taken.
//!
//! One module a format: `lines`, `json`, `csv`; `utf16` for text in another encoding, `dialect` how a CSV file is written, and `bad` for what cannot be cut.

mod bad;
mod csv;
mod dialect;
mod json;
mod lines;
mod utf16;

#[cfg(test)]
mod tests;

use std::ops::Range;

pub(super) use bad::{Bad, Ending};
pub(super) use csv::{CsvCutter, Header, HeaderFound, find_header};
pub(super) use dialect::Dialect;
pub(super) use utf16::{Encoding, TELLING_BYTES};

use utf16::Decoded;

use super::config::{FileFormat, FileSourceConfig};

/// What a piece may hold at most.
#[derive(Clone, Copy, Debug)]
pub(super) struct CutLimits {
    /// Bytes in all.
    pub(super) bytes: usize,
    /// Records.
    pub(super) records: u32,
    /// Bytes of one record, with its line feed. Not more than `bytes`.
    pub(super) record_bytes: usize,
    /// Bytes of one record that comes alone.
    pub(super) longest: usize,
    /// Whether to note where each record ends, also where line feeds tell.
    pub(super) ends: bool,
}

/// What lies in front.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window<'a> {
    pub(super) bytes: &'a [u8],
    /// It begins at the beginning of the file.
    pub(super) first: bool,
    /// Nothing comes after it.
    pub(super) last: bool,
    /// Rows of nothing but separators that lie before it and have not been handed out.
    pub(super) held: u64,
}

/// What was cut off. Nothing taken: there is no whole record yet.
#[derive(Debug, Default)]
pub(super) struct Cut {
    /// How many bytes were taken from the front, with what belongs to no record.
    pub(super) taken: usize,
    /// How many line feeds are in them.
    pub(super) lines: u64,
    /// How many records they hold.
    pub(super) count: u32,
    /// The records, each with one line feed behind it.
    pub(super) records: Records,
    /// Where each record ends.
    pub(super) ends: Option<Vec<u32>>,
    /// The record has got a line feed that the file does not have.
    pub(super) unterminated: bool,
    /// Rows of nothing but separators that were taken and are not among the records: they are some only if a row with values follows.
    pub(super) held: u64,
}

/// The bytes of records.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Records {
    /// As they lie in the window.
    Window(Range<usize>),
    /// Put together anew, because something between them was left out or added.
    Copied(Vec<u8>),
}

impl Default for Records {
    fn default() -> Self {
        Records::Window(0..0)
    }
}

/// Why what lies in front cannot be cut.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Problem {
    /// Which byte of the window it is about.
    pub(super) at: usize,
    pub(super) kind: ProblemKind,
}

/// What is wrong.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ProblemKind {
    /// The record that begins there is longer than this many bytes.
    TooLong { limit: usize },
    /// The byte there is not UTF-8.
    NotUtf8,
    /// The line that begins there is not one JSON value.
    NotJson { why: String },
    /// The row that begins there has another number of fields than the header.
    Fields { found: usize, expected: usize },
    /// A field of the row that begins there has a quote that never ends, or not where it has to.
    OpenQuote,
    /// The file says in its first line which separator it has, and it is not the configured one.
    OtherSeparator { said: char },
}

/// Cuts one file.
#[derive(Debug)]
pub(super) struct Cutter {
    format: Format,
    encoding: Encoding,
}

/// Cuts one format.
#[derive(Debug)]
enum Format {
    Lines,
    Json { validate: bool },
    Csv(Box<CsvCutter>),
}

/// What stands in front where a line end is missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LateEnd {
    /// The line end, of so many bytes.
    Here(usize),
    /// More must be seen to tell.
    Open,
    /// Something else.
    Other,
}

impl Cutter {
    /// For rows of so many fields, if it is CSV. In UTF-8, until it is told otherwise.
    pub(super) fn new(config: &FileSourceConfig, fields: usize) -> Self {
        let format = match config.format {
            FileFormat::Lines => Format::Lines,
            FileFormat::Json => Format::Json { validate: config.validate },
            FileFormat::Csv | FileFormat::Tsv => Format::Csv(Box::new(CsvCutter::new(fields, config.multiline, config.dialect()))),
        };
        Self { format, encoding: Encoding::Utf8 }
    }

    /// The file's beginning has told its encoding. Lines are any bytes, whatever they mean.
    pub(super) fn set_encoding(&mut self, encoding: Encoding) {
        if !matches!(self.format, Format::Lines) {
            self.encoding = encoding;
        }
    }

    /// The file's beginning has told how it is written.
    pub(super) fn set_dialect(&mut self, dialect: Dialect) {
        self.encoding = dialect.encoding;
        if let Format::Csv(csv) = &mut self.format {
            csv.set_dialect(dialect);
        }
    }

    /// Cuts whole records off the front, as many as the limits allow.
    pub(super) fn cut(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        let Encoding::Utf16 { big_endian } = self.encoding else { return self.format.cut(window, limits) };
        let decoded = Decoded::new(window.bytes, big_endian, window.first, window.last);
        let text = decoded.text.as_bytes();
        let cut = self.format.cut(Window { bytes: text, first: false, ..window }, limits);
        let cut = cut.map_err(|problem| Problem { at: decoded.outside(problem.at), ..problem })?;
        let records = match cut.records {
            Records::Window(range) => Records::Copied(text.get(range).unwrap_or_default().to_vec()),
            copied => copied,
        };
        Ok(Cut { taken: decoded.outside(cut.taken), records, ..cut })
    }

    /// Rows of nothing but separators as records, as many as the limits allow.
    pub(super) fn held_rows(&self, held: u64, limits: &CutLimits) -> Cut {
        match &self.format {
            Format::Csv(csv) => csv.held_rows(held, limits),
            Format::Lines | Format::Json { .. } => Cut::default(),
        }
    }

    /// A record was taken without its line end, because the file ended there. Is that what comes now? `grows`: more may come.
    pub(super) fn late_end(&self, window: &[u8], grows: bool) -> LateEnd {
        let (text, width) = match self.encoding {
            Encoding::Utf8 => (window.get(..2).unwrap_or(window).to_vec(), 1),
            Encoding::Utf16 { big_endian } => {
                (Decoded::new(window.get(..4).unwrap_or(window), big_endian, false, false).text.into_bytes(), 2)
            }
        };
        match (&self.format, text.as_slice()) {
            (Format::Csv(csv), [first, ..]) if csv.line_end() == *first => LateEnd::Here(width),
            (Format::Lines | Format::Json { .. }, [b'\n', ..]) => LateEnd::Here(width),
            (Format::Json { .. } | Format::Csv(_), [b'\r', b'\n']) => LateEnd::Here(2 * width),
            (Format::Json { .. } | Format::Csv(_), [b'\r'] | []) if grows => LateEnd::Open,
            _ => LateEnd::Other,
        }
    }

    /// How much of what is in front belongs to the line that has begun before, and whether the line ends there.
    pub(super) fn rest_of_line(&self, window: &[u8], last: bool) -> (usize, bool) {
        let line_end = match &self.format {
            Format::Csv(csv) => csv.line_end(),
            Format::Lines | Format::Json { .. } => b'\n',
        };
        let end = match self.encoding {
            Encoding::Utf8 => memchr::memchr(line_end, window).map(|end| end + 1),
            Encoding::Utf16 { big_endian } => {
                let unit = if big_endian { [0, line_end] } else { [line_end, 0] };
                window.as_chunks().0.iter().position(|pair| *pair == unit).map(|at| 2 * at + 2)
            }
        };
        let whole_units = if self.encoding == Encoding::Utf8 || last { window.len() } else { window.len() & !1 };
        (end.unwrap_or(whole_units), end.is_some())
    }
}

impl Format {
    fn cut(&mut self, window: Window<'_>, limits: &CutLimits) -> Result<Cut, Problem> {
        match self {
            Self::Lines => lines::cut(window, limits),
            Self::Json { validate } => json::cut(window, *validate, limits),
            Self::Csv(csv) => csv.cut(window, limits),
        }
    }
}

/// The bytes of a UTF-8 byte order mark.
pub(super) const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

fn line_feeds(bytes: &[u8]) -> u64 {
    bytecount::count(bytes, b'\n') as u64
}

/// No record has its end within the limit.
fn too_long(window: &[u8], limits: &CutLimits, last: bool) -> Option<Problem> {
    let limit = limits.record_bytes.min(limits.bytes);
    // At the end, a line feed is added and counts.
    (window.len() + usize::from(last) > limit).then_some(Problem { at: 0, kind: ProblemKind::TooLong { limit } })
}

/// The last record of a file, which has no line feed.
fn unterminated(record: &[u8], taken: usize, lines: u64, ends: bool) -> Cut {
    let mut copy = Vec::with_capacity(record.len() + 1);
    copy.extend_from_slice(record);
    copy.push(b'\n');
    let ends = ends.then(|| vec![copy.len() as u32]);
    Cut { taken, lines, count: 1, records: Records::Copied(copy), ends, unterminated: true, held: 0 }
}
