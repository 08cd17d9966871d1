//! The encoding of a text file, and the text that a window of its bytes holds. Sinks receive UTF-8,
//! but positions remain offsets in the file.

use std::borrow::Cow;

use super::transcoded::Transcoded;
use super::utf16::Decoded;

/// The encoding of a text file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Encoding {
    /// Passed on unchanged.
    #[default]
    Utf8,
    /// Detected from the first bytes, and converted to UTF-8.
    Utf16 {
        /// The byte order.
        big_endian: bool,
    },
    /// Named by the user, and converted to UTF-8. A record with invalid bytes is a problem.
    Named(&'static encoding_rs::Encoding),
}

const LITTLE_ENDIAN: Encoding = Encoding::Utf16 { big_endian: false };
const BIG_ENDIAN: Encoding = Encoding::Utf16 { big_endian: true };

/// Names that Windows and iconv use, and that the WHATWG Encoding Standard lacks.
const ALIASES: [(&str, &str); 5] = [
    ("cp874", "windows-874"),
    ("cp932", "shift_jis"),
    ("cp936", "gbk"),
    ("cp949", "euc-kr"),
    ("cp950", "big5"),
];

impl Encoding {
    /// Detects the encoding from a byte order mark or two ASCII characters. `None`: more bytes are
    /// needed.
    pub fn of(first: &[u8]) -> Option<Self> {
        match first {
            [0xff, 0xfe, ..] => Some(LITTLE_ENDIAN),
            [0xfe, 0xff, ..] => Some(BIG_ENDIAN),
            [1..=0x7f, 0, 1..=0x7f, 0, ..] => Some(LITTLE_ENDIAN),
            [0, 1..=0x7f, 0, 1..=0x7f, ..] => Some(BIG_ENDIAN),
            [0xff | 0xfe]
            | [0]
            | [1..=0x7f, 0]
            | [0, 1..=0x7f]
            | [1..=0x7f, 0, 1..=0x7f]
            | [0, 1..=0x7f, 0] => None,
            _ => Some(Self::Utf8),
        }
    }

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

    /// This encoding if the user named it, or else the one that a file's first bytes show.
    pub fn or_detected(self, first: &[u8]) -> Option<Self> {
        match self {
            Self::Named(_) => Some(self),
            Self::Utf8 | Self::Utf16 { .. } => Self::of(first),
        }
    }

    /// For UTF-16, whether it is big-endian. In every other encoding, a line end is one byte that
    /// occurs in no other character.
    pub fn utf16_order(self) -> Option<bool> {
        match self {
            Self::Utf16 { big_endian } => Some(big_endian),
            Self::Named(named) if named == encoding_rs::UTF_16BE => Some(true),
            Self::Named(named) if named == encoding_rs::UTF_16LE => Some(false),
            Self::Named(_) | Self::Utf8 => None,
        }
    }

    /// Converts the beginning of a file, up to its last complete character. Bytes that are invalid
    /// in a named encoding become a byte that is invalid in UTF-8.
    pub fn to_utf8(self, beginning: &[u8]) -> Cow<'_, [u8]> {
        match self.convert(beginning, true, false) {
            Some(converted) => Cow::Owned(converted.text().to_vec()),
            None => Cow::Borrowed(beginning),
        }
    }

    /// Converts a whole record in a named encoding. `None` if it has invalid bytes, or if the
    /// encoding is not named.
    pub fn decode_record(self, record: &[u8]) -> Option<Vec<u8>> {
        let Self::Named(named) = self else {
            return None;
        };
        let text = Transcoded::new(record, named, true, true);
        text.first_invalid().is_none().then_some(text.text)
    }

    /// Converts a window. `None` if its bytes need no conversion.
    pub(super) fn convert(self, bytes: &[u8], first: bool, last: bool) -> Option<Converted<'_>> {
        match self {
            Self::Utf8 => None,
            Self::Utf16 { big_endian } => Some(Converted::Utf16(Decoded::new(
                bytes, big_endian, first, last,
            ))),
            Self::Named(named) => {
                Some(Converted::Named(Transcoded::new(bytes, named, first, last)))
            }
        }
    }
}

/// The UTF-8 text of a window, with a mapping to offsets in the window.
pub(super) enum Converted<'a> {
    Utf16(Decoded),
    Named(Transcoded<'a>),
}

impl Converted<'_> {
    pub(super) fn text(&self) -> &[u8] {
        match self {
            Self::Utf16(decoded) => decoded.text.as_bytes(),
            Self::Named(transcoded) => &transcoded.text,
        }
    }

    /// The offset in the text that stands for the first invalid bytes.
    pub(super) fn first_invalid(&self) -> Option<usize> {
        match self {
            Self::Utf16(_) => None,
            Self::Named(transcoded) => transcoded.first_invalid(),
        }
    }

    /// Converts an offset in the text to an offset in the window.
    pub(super) fn outside(&self, at: usize) -> usize {
        match self {
            Self::Utf16(decoded) => decoded.outside(at),
            Self::Named(transcoded) => transcoded.outside(at),
        }
    }

    /// The inverse of `outside`.
    pub(super) fn inside(&self, at: usize) -> usize {
        match self {
            Self::Utf16(decoded) => decoded.inside(at),
            Self::Named(transcoded) => transcoded.inside(at),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_encoding_is_told_by_the_first_bytes() {
        for (first, encoding) in [
            (b"\xff\xfei\0d\0".as_slice(), Some(LITTLE_ENDIAN)),
            (b"\xfe\xff\0i", Some(BIG_ENDIAN)),
            (b"i\0d\0", Some(LITTLE_ENDIAN)),
            (b"\0i\0d", Some(BIG_ENDIAN)),
            (b"i\0", None),
            (b"\xff", None),
            (b"id,a", Some(Encoding::Utf8)),
            (b"\xef\xbb\xbfid", Some(Encoding::Utf8)),
            (b"i", Some(Encoding::Utf8)),
            (b"", Some(Encoding::Utf8)),
        ] {
            assert_eq!(Encoding::of(first), encoding, "{first:?}");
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
