//! Converts UTF-16 to UTF-8. Windows programs and spreadsheets save it as "Unicode text". Positions
//! remain offsets in the file.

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
