//! The fastest way to skip JSON lines that have the same keys as a batch's first line. It handles
//! flat objects without a comma or a closing brace in any value.
//!
//! SIMD instructions find all *delimiters*: commas, closing braces and line feeds. Each must be
//! followed by the same text, such as `,"id":`, as its counterpart in the first line. No value is
//! parsed.
//!
//! This is sound for valid JSON: the sequence of a comma, a quote and a letter cannot begin inside
//! a string, and a key cannot appear in a list. A line whose only closing brace is at its end has
//! no second object.

use weir_sdk::formats::json;

use crate::encode::vector::{self, BLOCK_BYTES, TEXT_BYTES};

const DELIMITERS: [u8; 3] = *b",}\n";

/// The text that must begin at one delimiter of a line, padded with zeros. This fast path cannot
/// compare a text that is longer than [`TEXT_BYTES`].
struct ExpectedText {
    text: [u8; TEXT_BYTES],
    /// Has all bits set in the bytes of `text` that are not padding.
    mask: [u8; TEXT_BYTES],
}

impl ExpectedText {
    fn new(wanted: &[u8]) -> Option<Self> {
        let mut text = [0; TEXT_BYTES];
        let mut mask = [0; TEXT_BYTES];
        text.get_mut(..wanted.len())?.copy_from_slice(wanted);
        mask.get_mut(..wanted.len())?.fill(u8::MAX);
        Some(Self { text, mask })
    }

    #[inline(always)]
    fn is_at(&self, found: &[u8; TEXT_BYTES]) -> bool {
        vector::matches(found, &self.text, &self.mask)
    }
}

/// Skips the leading lines of `lines` that have the same keys as `first`, which is its first line.
/// Returns their number and the remaining bytes. The search reads ahead, so the last lines of a
/// batch always remain.
#[inline(never)]
#[cfg_attr(target_family = "wasm", target_feature(enable = "simd128"))]
pub(crate) fn skip_lines<'a>(first: &[u8], lines: &'a [u8]) -> (usize, &'a [u8]) {
    let Some(all) = expected_texts(first) else {
        return (0, lines);
    };
    let mut count = 0;
    let mut done = 0;
    let mut start = 0;
    let mut pending = all.as_slice();
    'blocks: while let Some(block) = lines
        .get(start..)
        .and_then(<[u8]>::first_chunk::<{ BLOCK_BYTES + TEXT_BYTES }>)
    {
        let Some(searched) = block.first_chunk() else {
            break;
        };
        let mut delimiters = vector::positions(searched, DELIMITERS);
        while delimiters != 0 {
            let at = delimiters.trailing_zeros() as usize;
            delimiters &= delimiters - 1;
            match (pending, block.get(at..).and_then(<[u8]>::first_chunk)) {
                ([expected, later @ ..], Some(found)) if expected.is_at(found) => pending = later,
                _ => break 'blocks,
            }
            if pending.is_empty() {
                count += 1;
                done = start + at + 1;
                pending = &all;
            }
        }
        start += BLOCK_BYTES;
    }
    (count, lines.get(done..).unwrap_or_default())
}

/// Returns the expected text for each delimiter of `line`. The text for the line feed extends to
/// the first value of the next line. Returns `None` if the line does not suit this fast path.
fn expected_texts(line: &[u8]) -> Option<Vec<ExpectedText>> {
    let mut texts = Vec::new();
    let mut done = 0;
    for (key, value) in json::members(line).ok()? {
        key.strip_prefix(|first: char| first.is_alphanumeric() || "_@$".contains(first))?;
        let range = json::range_in(line, value);
        texts.push(line.get(done..range.start)?);
        done = range.end;
    }
    let (opening, between) = texts.split_first()?;
    between
        .iter()
        .copied()
        .chain([line.get(done..)?, &[b"\n", *opening].concat()])
        .map(ExpectedText::new)
        .collect()
}
