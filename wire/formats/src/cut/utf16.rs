//! Converts UTF-16 to UTF-8. Windows programs and spreadsheets save it as "Unicode text". Positions
//! remain offsets in the file.

use std::borrow::Cow;

/// The encoding of a text file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Encoding {
    /// Passed on unchanged.
    #[default]
    Utf8,
    /// Converted to UTF-8.
    Utf16 {
        /// The byte order.
        big_endian: bool,
    },
}

const LITTLE_ENDIAN: Encoding = Encoding::Utf16 { big_endian: false };
const BIG_ENDIAN: Encoding = Encoding::Utf16 { big_endian: true };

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

    /// Converts the beginning of a file, up to its last complete character.
    pub fn to_utf8(self, beginning: &[u8]) -> Cow<'_, [u8]> {
        match self {
            Self::Utf8 => Cow::Borrowed(beginning),
            Self::Utf16 { big_endian } => Cow::Owned(
                Decoded::new(beginning, big_endian, true, false)
                    .text
                    .into_bytes(),
            ),
        }
    }
}

/// Decoded text with a mapping to file offsets. An unpaired surrogate or a trailing odd byte
/// becomes U+FFFD, as on Windows.
#[derive(Debug)]
pub(super) struct Decoded {
    pub(super) text: String,
    /// Bytes of the byte order mark in front.
    mark: usize,
    /// Bytes that were decoded, with the mark.
    length: usize,
}

impl Decoded {
    /// Decodes `bytes`, stopping before a character that continues after them.
    pub(super) fn new(bytes: &[u8], big_endian: bool, first: bool, last: bool) -> Self {
        let unit = |pair: &[u8; 2]| {
            if big_endian {
                u16::from_be_bytes(*pair)
            } else {
                u16::from_le_bytes(*pair)
            }
        };
        let mark = if first && bytes.first_chunk().is_some_and(|pair| unit(pair) == 0xfeff) {
            2
        } else {
            0
        };
        let (pairs, odd) = bytes.get(mark..).unwrap_or_default().as_chunks();
        let is_open = !last
            && pairs
                .last()
                .is_some_and(|pair| (0xd800..0xdc00).contains(&unit(pair)));
        let pairs = pairs
            .get(..pairs.len() - usize::from(is_open))
            .unwrap_or(pairs);
        let mut text: String = char::decode_utf16(pairs.iter().map(unit))
            .map(|decoded| decoded.unwrap_or(char::REPLACEMENT_CHARACTER))
            .collect();
        let mut length = mark + 2 * pairs.len();
        if last && !odd.is_empty() {
            text.push(char::REPLACEMENT_CHARACTER);
            length += 1;
        }
        Self { text, mark, length }
    }

    /// Converts an offset in the text to an offset in the encoded bytes.
    pub(super) fn outside(&self, at: usize) -> usize {
        match self.text.get(..at) {
            Some("") if !self.text.is_empty() => 0,
            Some(before) if at < self.text.len() => {
                self.mark + 2 * before.chars().map(char::len_utf16).sum::<usize>()
            }
            _ => self.length,
        }
    }

    /// The inverse of `outside`.
    pub(super) fn inside(&self, at: usize) -> usize {
        let mut place = self.mark;
        self.text
            .char_indices()
            .find(|(_, letter)| {
                let found = place >= at;
                place += 2 * letter.len_utf16();
                found
            })
            .map_or(self.text.len(), |(inside, _)| inside)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn little(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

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
    fn places_are_those_of_the_file() {
        let bytes = little("\u{feff}aé😀b");
        let decoded = Decoded::new(&bytes, false, true, false);
        assert_eq!(decoded.text, "aé😀b");
        for (inside, outside) in [(1, 4), (3, 6), (7, 10), (8, 12)] {
            assert_eq!(
                (decoded.outside(inside), decoded.inside(outside)),
                (outside, inside)
            );
        }
        assert_eq!((decoded.outside(0), decoded.inside(0)), (0, 0));
    }

    #[test]
    fn a_character_that_goes_on_is_waited_for() {
        let bytes = little("a😀");
        for (end, text) in [(2, "a"), (3, "a"), (4, "a"), (5, "a"), (6, "a😀")] {
            let decoded = Decoded::new(&bytes[..end], false, false, false);
            assert_eq!(decoded.text, text, "{end}");
            let last = Decoded::new(&bytes[..end], false, false, true);
            assert_eq!(
                last.outside(last.text.len()),
                end,
                "the end of the file is taken"
            );
        }
    }
}
