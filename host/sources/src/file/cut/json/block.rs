//! One pass over a block of JSON lines with vector instructions: it counts the lines, and finds out whether any needs a closer look.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x64};

/// Bytes in a vector.
const WIDTH: usize = 64;
/// Bytes between two checks for an early end.
const STRIDE: usize = 32 * WIDTH;

/// Lines that are all records.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Block {
    pub(super) lines: u32,
    pub(super) is_ascii: bool,
}

/// Surveys whole lines. `None`: there are none or more than `most`, or one begins with white space or a control character and so may be blank.
pub(super) fn survey(whole: &[u8], most: u32) -> Option<Block> {
    whole.first().filter(|first| **first > b' ')?;
    dispatch!(Level::new(), simd => survey_with(simd, whole, most))
}

#[inline(always)]
fn survey_with<S: Simd>(simd: S, whole: &[u8], most: u32) -> Option<Block> {
    // Each byte is paired with the next one. The last line feed has none.
    let (bytes, next) = (whole.split_last()?.1, whole.get(1..)?);
    let mut lines = 1;
    let mut bits = u8x64::splat(simd, 0);
    for (bytes, next) in bytes.chunks(STRIDE).zip(next.chunks(STRIDE)) {
        let ((vectors, rest), (next_vectors, next_rest)) = (bytes.as_chunks::<WIDTH>(), next.as_chunks::<WIDTH>());
        let mut doubtful = u8x64::splat(simd, 0).simd_eq(1);
        for (vector, next) in vectors.iter().zip(next_vectors) {
            let vector = u8x64::from_slice(simd, vector);
            let feeds = vector.simd_eq(b'\n');
            lines += feeds.to_bitmask().count_ones();
            doubtful |= feeds & u8x64::from_slice(simd, next).simd_le(b' ');
            bits |= vector;
        }
        for (byte, next) in rest.iter().zip(next_rest) {
            if *byte == b'\n' && *next <= b' ' {
                return None;
            }
            lines += u32::from(*byte == b'\n');
            bits |= *byte;
        }
        if doubtful.any_true() || lines > most {
            return None;
        }
    }
    Some(Block { lines, is_ascii: bits.simd_le(0x7f).all_true() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blank_line_or_a_letter_outside_ascii_is_noticed_at_every_place() {
        for length in 1..STRIDE + 2 * WIDTH {
            for behind in [1, 200] {
                let with = |line: &str, most| survey(format!("{}\n{line}\n{}\n", "1".repeat(length), "2".repeat(behind)).as_bytes(), most);
                assert_eq!(with("{}", 3), Some(Block { lines: 3, is_ascii: true }));
                assert_eq!(with("ä", 3), Some(Block { lines: 3, is_ascii: false }));
                assert_eq!([with("{}", 2), with("", 3), with(" ", 3), with("\r", 3), with("\t", 3)], [const { None }; 5]);
            }
        }
        assert_eq!([survey(b"", 9), survey(b"\n1\n", 9), survey(b"1\n\n", 9)], [const { None }; 3]);
    }
}
