//! Parses a file's first row, and detects the dialect from it.

use super::super::dialect::ends_in_returns;
use super::super::{BYTE_ORDER_MARK, Dialect, Encoding, Problem, ProblemKind, line_feeds};
use super::row::{has_padded_quote, push_row};
use super::rows::{Row, Rows};
use super::{blank_lines, content, trailing, unquoted};

/// The first row of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// Its fields.
    pub names: Vec<String>,
    /// Bytes from the beginning of the file to the first row of data.
    pub length: usize,
    /// Line feeds in those bytes.
    pub lines: u64,
    /// The lines above the first row.
    pub skipped: u64,
    /// The dialect, with the detected encoding and line end.
    pub dialect: Dialect,
}

/// The result of [`find_header`].
#[derive(Debug, PartialEq, Eq)]
pub enum HeaderFound {
    /// The first row is complete.
    Header(Header),
    /// The file contains only empty lines.
    Empty,
    /// More bytes are needed.
    Open,
}

/// Keeps the parser between calls of [`find_header_with`]. Building a parser takes far longer than
/// parsing a row.
#[derive(Default)]
pub struct KeptParser(Option<Rows>);

impl KeptParser {
    /// Returns the kept parser, or a new one if the dialect has changed.
    fn of(&mut self, dialect: &Dialect) -> &mut Rows {
        self.0.take_if(|rows| rows.dialect != *dialect);
        self.0.get_or_insert_with(|| Rows::new(dialect))
    }
}

/// Finds the first row within the first `limit` bytes. In a dialect without a header, it remains
/// data.
pub fn find_header(
    bytes: &[u8],
    last: bool,
    dialect: Dialect,
    limit: usize,
) -> Result<HeaderFound, Problem> {
    find_header_with(&mut KeptParser::default(), bytes, last, dialect, limit)
}

/// Like [`find_header`], but reuses `parser`. Call it in a loop that parses one row after another.
pub fn find_header_with(
    parser: &mut KeptParser,
    bytes: &[u8],
    last: bool,
    dialect: Dialect,
    limit: usize,
) -> Result<HeaderFound, Problem> {
    let encoding = match dialect.encoding.or_marked(bytes) {
        Some(encoding) => encoding,
        None if last => Encoding::Utf8,
        None => return Ok(HeaderFound::Open),
    };
    let dialect = Dialect {
        encoding,
        ..dialect
    };
    let Some(decoded) = encoding.convert(bytes, true, last) else {
        let mark = if bytes.starts_with(BYTE_ORDER_MARK) {
            BYTE_ORDER_MARK.len()
        } else {
            0
        };
        return find(parser, (bytes, mark), last, dialect, limit);
    };
    let found = find(parser, (&decoded.text, 0), last, dialect, limit);
    match found.map_err(|problem| Problem {
        at: decoded.outside(problem.at),
        ..problem
    })? {
        HeaderFound::Header(header) => Ok(HeaderFound::Header(Header {
            length: decoded.outside(header.length),
            ..header
        })),
        other => Ok(other),
    }
}

fn find(
    parser: &mut KeptParser,
    (bytes, mark): (&[u8], usize),
    last: bool,
    dialect: Dialect,
    limit: usize,
) -> Result<HeaderFound, Problem> {
    let dialect = Dialect {
        returns: ends_in_returns(bytes.get(mark..).unwrap_or_default(), dialect.has_quotes()),
        ..dialect
    };
    let mut start = mark;
    for _ in 0..dialect.skip_lines {
        let rest = bytes.get(start..).unwrap_or_default();
        match memchr::memchr(dialect.line_end(), rest) {
            Some(end) => start += end + 1,
            None if rest.len() >= limit => {
                return Err(Problem {
                    at: start,
                    kind: ProblemKind::TooLong { limit },
                });
            }
            None => {
                return Ok(if last {
                    HeaderFound::Empty
                } else {
                    HeaderFound::Open
                });
            }
        }
    }
    loop {
        let before = start;
        start += blank_lines(bytes.get(start..).unwrap_or_default(), &dialect);
        let rest = bytes.get(start..).unwrap_or_default();
        if rest.is_empty() {
            return Ok(if last {
                HeaderFound::Empty
            } else {
                HeaderFound::Open
            });
        }
        let rows = parser.of(&dialect);
        let length = match rows.next(rest, last) {
            Row::Whole { length, .. } => length,
            Row::Open { .. } if rest.len() >= limit => {
                return Err(Problem {
                    at: start,
                    kind: ProblemKind::TooLong { limit },
                });
            }
            Row::Open { quoted: true } if last => {
                return Err(Problem {
                    at: start,
                    kind: ProblemKind::OpenQuote,
                });
            }
            Row::Open { .. } => return Ok(HeaderFound::Open),
        };
        let row = content(rest.get(..length).unwrap_or(rest), &dialect);
        match said_separator(row) {
            Some(said) if said == dialect.separator => start += length,
            Some(said) => {
                return Err(Problem {
                    at: start,
                    kind: ProblemKind::OtherSeparator { said: said.into() },
                });
            }
            None => {
                let names = names(rows, row, &dialect).map_err(|problem| Problem {
                    at: start + problem.at,
                    ..problem
                })?;
                // Without quotes, empty lines are data too, if there is only one column.
                let data = if dialect.has_quotes() { start } else { before };
                let length = if dialect.header { start + length } else { data };
                let lines = line_feeds(bytes.get(..length).unwrap_or(bytes));
                let above = bytes.get(..start.min(length)).unwrap_or_default();
                // A line without its end may still grow, so it decides nothing here.
                let below = bytes.get(length..).unwrap_or_default();
                let is_final = last && below.trim_ascii_start().contains(&dialect.line_end());
                let trailing_separator =
                    trailing::in_first_row(rows, below, is_final, names.len(), &dialect);
                return Ok(HeaderFound::Header(Header {
                    names,
                    length,
                    lines,
                    skipped: bytecount::count(above, dialect.line_end()) as u64,
                    dialect: Dialect {
                        trailing_separator,
                        ..dialect
                    },
                }));
            }
        }
    }
}

/// The fields of the first row, as text.
fn names(rows: &mut Rows, row: &[u8], dialect: &Dialect) -> Result<Vec<String>, Problem> {
    std::str::from_utf8(row).map_err(|error| Problem {
        at: error.valid_up_to(),
        kind: ProblemKind::NotUtf8,
    })?;
    if dialect.has_quotes() {
        let mut unpadded = Vec::new();
        if has_padded_quote(row, dialect)
            && push_row(&mut unpadded, row, &Dialect::new(dialect.separator, None)).is_ok()
        {
            return Ok(Rows::new(&Dialect::new(b',', None)).fields(&unpadded));
        }
        return Ok(rows.fields(row));
    }
    // Without a header, the cutter reports a bad escape, so that the row can become a dead letter.
    let name = |field: &[u8]| match unquoted::value(field, dialect) {
        Ok(name) => Ok(String::from_utf8_lossy(&name).into_owned()),
        Err(kind) if dialect.header => Err(Problem { at: 0, kind }),
        Err(_) => Ok(String::from_utf8_lossy(field).into_owned()),
    };
    unquoted::fields(row, dialect).map(name).collect()
}

/// Parses a first line such as `sep=;`, which declares the separator for spreadsheets.
fn said_separator(row: &[u8]) -> Option<u8> {
    match row {
        [b's' | b'S', b'e' | b'E', b'p' | b'P', b'=', separator] => Some(*separator),
        _ => None,
    }
}
