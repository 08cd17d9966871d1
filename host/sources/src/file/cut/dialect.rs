//! The dialect of a CSV file, partly configured and partly detected from its first bytes.

use super::utf16::Encoding;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::file) struct Dialect {
    pub(in crate::file) separator: u8,
    /// The unquoted field text that means NULL.
    pub(in crate::file) null: Option<Vec<u8>>,
    /// Rows end in carriage returns alone, as the oldest Macintosh programs write them.
    pub(in crate::file) returns: bool,
    pub(in crate::file) encoding: Encoding,
}

impl Dialect {
    /// RFC 4180 with the configured separator and NULL text.
    pub(in crate::file) fn new(separator: u8, null: Option<&str>) -> Self {
        Self { separator, null: null.map(|text| text.as_bytes().to_vec()), returns: false, encoding: Encoding::Utf8 }
    }

    pub(super) fn line_end(&self) -> u8 {
        if self.returns { b'\r' } else { b'\n' }
    }

    /// Whether rows can go to the sinks unchanged.
    pub(super) fn is_plain(&self) -> bool {
        self.separator == b',' && self.null.is_none() && !self.returns
    }
}

/// Whether rows end in a lone carriage return, judging by the first row.
pub(super) fn ends_in_returns(bytes: &[u8]) -> bool {
    let mut quoted = false;
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'"' => quoted = !quoted,
            b'\n' if !quoted => return false,
            // `\r\r\n` is a line feed that was converted twice.
            b'\r' if !quoted => return bytes.get(at + 1).is_some_and(|next| !matches!(next, b'\r' | b'\n')),
            _ => {}
        }
    }
    false
}
