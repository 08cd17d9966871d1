//! The encoding of a text file, and the text that a window of its bytes holds. Sinks receive UTF-8,
//! but positions remain offsets in the file.

use std::borrow::Cow;

use super::transcoded::Transcoded;

/// The encoding of a text file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Encoding {
    /// Passed on unchanged.
    #[default]
    Utf8,
    /// Named by the user or by a byte order mark, and converted to UTF-8. A record with invalid
    /// bytes is a problem.
    Named(&'static encoding_rs::Encoding),
}

/// Names that Windows and iconv use, and that the WHATWG Encoding Standard lacks.
const ALIASES: [(&str, &str); 5] = [
    ("cp874", "windows-874"),
    ("cp932", "shift_jis"),
    ("cp936", "gbk"),
    ("cp949", "euc-kr"),
    ("cp950", "big5"),
];

impl Encoding {
    /// Looks up a name such as `gb18030`, in any case. ISO-2022-JP is left out: the meaning of its
    /// bytes depends on earlier ones, so reading could not resume in the middle of a file.
    pub fn named(name: &str) -> Option<Self> {
        let label = ALIASES
            .iter()
            .find(|(alias, _)| alias.eq_ignore_ascii_case(name))
            .map_or(name, |(_, label)| label);
        encoding_rs::Encoding::for_label_no_replacement(label.as_bytes())
            .filter(|found| *found != encoding_rs::ISO_2022_JP)
            .map(Self::Named)
    }

    /// This encoding if the user named it, or else the one of the byte order mark in a file's first
    /// bytes. `None`: more bytes are needed.
    pub fn or_marked(self, first: &[u8]) -> Option<Self> {
        match (self, first) {
            (Self::Utf8, [0xff, 0xfe, ..]) => Some(Self::Named(encoding_rs::UTF_16LE)),
            (Self::Utf8, [0xfe, 0xff, ..]) => Some(Self::Named(encoding_rs::UTF_16BE)),
            (Self::Utf8, [0xff | 0xfe]) => None,
            _ => Some(self),
        }
    }

    /// For UTF-16, whether it is big-endian. In every other encoding, a line end is one byte that
    /// occurs in no other character.
    pub fn utf16_order(self) -> Option<bool> {
        match self {
            Self::Named(named) if named == encoding_rs::UTF_16BE => Some(true),
            Self::Named(named) if named == encoding_rs::UTF_16LE => Some(false),
            Self::Named(_) | Self::Utf8 => None,
        }
    }

    /// Converts the beginning of a file, up to its last complete character. Bytes that are invalid
    /// in a named encoding become a byte that is invalid in UTF-8.
    pub fn to_utf8(self, beginning: &[u8]) -> Cow<'_, [u8]> {
        match self.convert(beginning, true, false) {
            Some(converted) => Cow::Owned(converted.text),
            None => Cow::Borrowed(beginning),
        }
    }

    /// Converts a whole record in a named encoding. `None` if it has invalid bytes, or if the
    /// encoding is not named.
    pub fn decode_record(self, record: &[u8]) -> Option<Vec<u8>> {
        let text = self.convert(record, true, true)?;
        text.first_invalid().is_none().then_some(text.text)
    }

    /// Converts a window. `None` if its bytes need no conversion.
    pub(super) fn convert(self, bytes: &[u8], first: bool, last: bool) -> Option<Transcoded<'_>> {
        match self {
            Self::Utf8 => None,
            Self::Named(named) => Some(Transcoded::new(bytes, named, first, last)),
        }
    }

    /// The bytes of an ASCII character, such as a line end.
    pub(super) fn unit(self, ascii: u8) -> Vec<u8> {
        match self.utf16_order() {
            None => vec![ascii],
            Some(true) => vec![0, ascii],
            Some(false) => vec![ascii, 0],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_byte_order_mark_shows_an_encoding() {
        for (first, encoding) in [
            (b"\xff\xfei\0".as_slice(), Encoding::named("utf-16le")),
            (b"\xfe\xff\0i", Encoding::named("utf-16be")),
            (b"\xff", None),
            (b"i\0d\0", Some(Encoding::Utf8)),
            (b"\xef\xbb\xbfid", Some(Encoding::Utf8)),
            (b"", Some(Encoding::Utf8)),
        ] {
            assert_eq!(Encoding::Utf8.or_marked(first), encoding, "{first:?}");
        }
    }

    #[test]
    fn usual_names_are_known() {
        for name in ["GB2312", "cp932", "Shift-JIS", "latin1", "CP1250", "utf8"] {
            assert!(Encoding::named(name).is_some(), "{name}");
        }
        for name in ["", "ansi", "iso-2022-jp", "iso-2022-kr"] {
            assert_eq!(Encoding::named(name), None, "{name}");
        }
    }
}
