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

/// The longest text between two values, such as `,"id":`, that this fast path can compare.
const TEXT_BYTES: usize = 32;
/// The number of bytes that are searched for delimiters at once: one for each bit of a `u64`.
const BLOCK_BYTES: usize = 64;
const DELIMITERS: [u8; 3] = *b",}\n";

/// The text that must begin at one delimiter of a line, padded with zeros.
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
        let mut delimiters = vector::delimiters(searched);
        while delimiters != 0 {
            let at = delimiters.trailing_zeros() as usize;
            delimiters &= delimiters - 1;
            match (pending, block.get(at..).and_then(<[u8]>::first_chunk)) {
                ([expected, later @ ..], Some(found)) if vector::is_at(expected, found) => {
                    pending = later
                }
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

/// The search and the comparison, with WebAssembly's SIMD instructions.
#[cfg(target_family = "wasm")]
mod vector {
    use std::arch::wasm32::{
        u8x16_bitmask, u8x16_eq, u8x16_splat, u64x2, v128, v128_and, v128_any_true, v128_or,
        v128_xor,
    };

    use super::{BLOCK_BYTES, DELIMITERS, ExpectedText, TEXT_BYTES};

    #[inline]
    #[target_feature(enable = "simd128")]
    fn load(bytes: &[u8], at: usize) -> v128 {
        let word = |at| {
            bytes
                .get(at..)
                .and_then(<[u8]>::first_chunk)
                .map_or(0, |word| u64::from_le_bytes(*word))
        };
        u64x2(word(at), word(at + 8))
    }

    #[inline]
    #[target_feature(enable = "simd128")]
    pub(super) fn delimiters(block: &[u8; BLOCK_BYTES]) -> u64 {
        let bits = |at| {
            let is = |delimiter| u8x16_eq(load(block, at), u8x16_splat(delimiter));
            u64::from(u8x16_bitmask(v128_or(
                v128_or(is(DELIMITERS[0]), is(DELIMITERS[1])),
                is(DELIMITERS[2]),
            ))) << at
        };
        bits(0) | bits(16) | bits(32) | bits(48)
    }

    #[inline]
    #[target_feature(enable = "simd128")]
    pub(super) fn is_at(expected: &ExpectedText, found: &[u8; TEXT_BYTES]) -> bool {
        let differences = |at| {
            v128_and(
                v128_xor(load(found, at), load(&expected.text, at)),
                load(&expected.mask, at),
            )
        };
        !v128_any_true(v128_or(differences(0), differences(16)))
    }
}

/// A byte-by-byte replacement for the SIMD functions, for tests on the native target.
#[cfg(not(target_family = "wasm"))]
mod vector {
    use super::{BLOCK_BYTES, DELIMITERS, ExpectedText, TEXT_BYTES};

    pub(super) fn delimiters(block: &[u8; BLOCK_BYTES]) -> u64 {
        block.iter().rev().fold(0, |bits, byte| {
            bits << 1 | u64::from(DELIMITERS.contains(byte))
        })
    }

    pub(super) fn is_at(expected: &ExpectedText, found: &[u8; TEXT_BYTES]) -> bool {
        found
            .iter()
            .zip(expected.mask)
            .map(|(byte, mask)| byte & mask)
            .eq(expected.text)
    }
}
