//! Converts a window in a named encoding to UTF-8, and maps offsets between the two.

use encoding_rs::{DecoderResult, Encoding};

/// Stands for invalid bytes in the text. It never occurs in UTF-8.
const INVALID: u8 = 0xff;
/// More than the bytes that one character takes in UTF-8.
const SLACK_BYTES: usize = 16;

/// The text of a window, up to its last complete character.
pub(super) struct Transcoded<'a> {
    pub(super) text: Vec<u8>,
    bytes: &'a [u8],
    encoding: &'static Encoding,
    /// Where each stretch of valid bytes begins. One [`INVALID`] lies between two stretches.
    stretches: Vec<Stretch>,
}

/// The start of a stretch, as an offset in the text and as an offset in the window.
#[derive(Clone, Copy, Default)]
struct Stretch {
    inside: usize,
    outside: usize,
}

impl<'a> Transcoded<'a> {
    pub(super) fn new(
        bytes: &'a [u8],
        encoding: &'static Encoding,
        first: bool,
        last: bool,
    ) -> Self {
        let mut outside = match Encoding::for_bom(bytes) {
            Some((marked, length)) if first && marked == encoding => length,
            _ => 0,
        };
        let mut text = vec![0; room_for(bytes)];
        let mut inside = 0;
        let mut stretches = Vec::new();
        loop {
            stretches.push(Stretch { inside, outside });
            let (result, read, written) = encoding
                .new_decoder_without_bom_handling()
                .decode_to_utf8_without_replacement(
                    bytes.get(outside..).unwrap_or_default(),
                    text.get_mut(inside..).unwrap_or_default(),
                    last,
                );
            inside += written;
            let (DecoderResult::Malformed(_, read_ahead), Some(slot)) =
                (result, text.get_mut(inside))
            else {
                break;
            };
            *slot = INVALID;
            inside += 1;
            outside += read.saturating_sub(read_ahead.into()).max(1);
        }
        text.truncate(inside);
        Self {
            text,
            bytes,
            encoding,
            stretches,
        }
    }

    pub(super) fn first_invalid(&self) -> Option<usize> {
        self.stretches.get(1).map(|second| second.inside - 1)
    }

    /// Converts an offset in the text to an offset in the window, by decoding up to there again.
    /// An offset within a character counts as that character's end.
    pub(super) fn outside(&self, at: usize) -> usize {
        if at == 0 && !self.text.is_empty() {
            return 0;
        }
        let start = self.last_stretch(|stretch| stretch.inside <= at);
        let wanted = at - start.inside;
        let mut decoder = self.encoding.new_decoder_without_bom_handling();
        let mut space = vec![0; wanted + SLACK_BYTES];
        let mut outside = start.outside;
        let mut written = 0;
        if wanted > 2 * SLACK_BYTES {
            let (_, read, bulk) = decoder.decode_to_utf8_without_replacement(
                self.bytes.get(outside..).unwrap_or_default(),
                space.get_mut(..wanted - SLACK_BYTES).unwrap_or_default(),
                false,
            );
            outside += read;
            written = bulk;
        }
        // A decoder does not say where a character ends, so the last bytes go in one by one.
        while written < wanted
            && let Some(byte) = self.bytes.get(outside..=outside)
        {
            written += decoder
                .decode_to_utf8_without_replacement(byte, &mut space, false)
                .2;
            outside += 1;
        }
        outside
    }

    /// The inverse of `outside`.
    pub(super) fn inside(&self, at: usize) -> usize {
        let start = self.last_stretch(|stretch| stretch.outside <= at);
        let before = self.bytes.get(start.outside..at).unwrap_or_default();
        let (_, _, written) = self
            .encoding
            .new_decoder_without_bom_handling()
            .decode_to_utf8_without_replacement(before, &mut vec![0; room_for(before)], false);
        start.inside + written
    }

    /// The last stretch that `has_begun` accepts, or else the first one.
    fn last_stretch(&self, has_begun: impl Fn(&Stretch) -> bool) -> Stretch {
        let index = self.stretches.partition_point(has_begun).saturating_sub(1);
        self.stretches.get(index).copied().unwrap_or_default()
    }
}

/// No byte of any encoding takes more than three bytes in UTF-8.
fn room_for(bytes: &[u8]) -> usize {
    3 * bytes.len() + SLACK_BYTES
}
