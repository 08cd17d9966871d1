//! The dialect of a CSV file, partly configured and partly detected from its first bytes.

use super::Encoding;

/// How a CSV file is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dialect {
    /// The byte between two fields.
    pub separator: u8,
    /// How a value can hold a separator or a line end.
    pub quoting: Quoting,
    /// The unquoted field text that means NULL.
    pub null: Option<Vec<u8>>,
    /// For each field of a row, whether `null` applies to it. `None`: it applies to all.
    pub null_fields: Option<Vec<bool>>,
    /// The number of lines before the first row.
    pub skip_lines: u32,
    /// The first row holds the column names.
    pub header: bool,
    /// A quoted field may hold line feeds.
    pub multiline: bool,
    /// Rows end in carriage returns alone, as the oldest Macintosh programs write them.
    pub returns: bool,
    /// Named by the user, or by a byte order mark.
    pub encoding: Encoding,
    /// Whether rows may end in one more separator than the header. The first row below the header
    /// decides that for the whole file, and it is `None` until that row is complete.
    pub trailing_separator: Option<bool>,
}

/// How a value can hold a separator or a line end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Quoting {
    /// Between double quotes, as in RFC 4180.
    Quotes,
    /// After a backslash, as PostgreSQL, MySQL and ClickHouse write text. A quote is data.
    Backslashes,
    /// It cannot. Quotes and backslashes are data, as in `text/tab-separated-values`.
    None,
}

impl Dialect {
    /// RFC 4180 with the configured separator and NULL text.
    pub fn new(separator: u8, null: Option<&str>) -> Self {
        let null = null.map(|text| text.as_bytes().to_vec());
        let quoting = Quoting::Quotes;
        let encoding = Encoding::Utf8;
        Self {
            separator,
            quoting,
            null,
            null_fields: None,
            skip_lines: 0,
            header: true,
            multiline: true,
            returns: false,
            encoding,
            trailing_separator: Some(false),
        }
    }

    /// Whether `null` applies to the field with this index.
    pub(super) fn has_null_at(&self, index: usize) -> bool {
        self.null_fields
            .as_ref()
            .is_none_or(|fields| fields.get(index) == Some(&true))
    }

    pub(super) fn line_end(&self) -> u8 {
        if self.returns { b'\r' } else { b'\n' }
    }

    /// Whether rows can go to the sinks unchanged.
    pub(super) fn is_plain(&self) -> bool {
        self.separator == b',' && self.null.is_none() && !self.returns && self.has_quotes()
    }

    /// Whether a byte is padding: a space or a tab that is not the separator.
    pub(super) fn is_blank(&self, byte: u8) -> bool {
        matches!(byte, b' ' | b'\t') && byte != self.separator
    }

    pub(super) fn has_quotes(&self) -> bool {
        self.quoting == Quoting::Quotes
    }
}

/// Whether rows end in a lone carriage return, judging by the first row.
pub(super) fn ends_in_returns(bytes: &[u8], has_quotes: bool) -> bool {
    let mut quoted = false;
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'"' if has_quotes => quoted = !quoted,
            b'\n' if !quoted => return false,
            // `\r\r\n` is a line feed that was converted twice.
            b'\r' if !quoted => {
                let mut rest = bytes.iter().skip(at);
                return rest
                    .find(|next| **next != b'\r')
                    .is_some_and(|next| *next != b'\n');
            }
            _ => {}
        }
    }
    false
}
