//! One pass over a block of JSON lines with vector instructions: it counts the lines, and makes
//! sure that all are UTF-8 and none is blank.
//!
//! A separate simdutf8 pass would make non-ASCII text 1.4 times as costly as plain lines. This
//! module uses the same method: Keiser and Lemire, "Validating UTF-8 In Less Than One Instruction
//! Per Byte". The rules come from RFC 3629, section 4.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x16, u8x64};

/// Bytes in a vector.
const WIDTH: usize = 64;
/// Bytes between two checks for an early exit. The number of vectors in a stride must fit in a
/// byte.
const STRIDE: usize = 64 * WIDTH;
/// The number of preceding bytes needed to validate a byte.
const CONTEXT: usize = 3;

// Sets of the 16 values of half a byte: bit n stands for n.
const ANY: u16 = 0xffff;
const CONTINUATION: u16 = 0x0f00;
const LEAD: u16 = 0xf000;

/// Pairs of bytes that a block must not have, by the high half of the first, the low half of the
/// first, and the high half of the second.
const WRONG_PAIRS: [[u16; 3]; 8] = [
    // A line that begins below the digits may be blank.
    [1, 1 << 0xa, 0b111],
    [LEAD, ANY, !CONTINUATION],
    // C0 and C1, and E0 before 80 to 9F, could be written shorter.
    [1 << 0xc, 0b11, ANY],
    [1 << 0xe, 1, 0b11 << 8],
    // ED before A0 to BF is a surrogate.
    [1 << 0xe, 1 << 0xd, 0b11 << 0xa],
    // Only F1 to F4 come before 80 to 8F, and only F0 to F3 before 90 to BF.
    [1 << 0xf, !0b1_1110, 1 << 8],
    [1 << 0xf, !0b1111, 0b111 << 9],
    // This pair must stand at the third and fourth byte of a character, and nowhere else. It has
    // the highest bit.
    [!LEAD, ANY, CONTINUATION],
];

/// For each of the three halves and each of its values: bit n is set if wrong pair n has it.
fn tables() -> [[u8; 16]; 3] {
    let mut tables = [[0; 16]; 3];
    for (bit, pair) in WRONG_PAIRS.iter().enumerate() {
        for (table, set) in tables.iter_mut().zip(pair) {
            table
                .iter_mut()
                .enumerate()
                .for_each(|(value, bits)| *bits |= ((set >> value & 1) as u8) << bit);
        }
    }
    tables
}

/// Counts complete lines. Returns `None` if each line must be checked: the input is only a few
/// bytes, has more than `most` lines, is not UTF-8, or may have a blank line.
pub(super) fn count_records(whole: &[u8], most: u32) -> Option<u32> {
    dispatch!(Level::new(), simd => count_with(simd, whole, most)).filter(|lines| *lines > 0)
}

#[inline(always)]
fn count_with<S: Simd>(simd: S, whole: &[u8], most: u32) -> Option<u32> {
    let tables = tables();
    // The vectors in the middle are aligned. Those at both ends are copied, with a line feed before
    // the first byte and letters after the last.
    let front = CONTEXT + whole.as_ptr().addr().wrapping_add(CONTEXT).wrapping_neg() % WIDTH;
    let mut lines = 0;
    let mut is_ascii = true;
    let mut at = 0;
    while at < whole.len() {
        let length = ((whole.len() - at) / WIDTH * WIDTH).min(STRIDE);
        let mut padded = [b'x'; CONTEXT + 2 * WIDTH];
        let (window, next) = if at == 0 && whole.len() > front {
            let (before, bytes) = padded.split_at_mut(CONTEXT + 2 * WIDTH - front);
            *before.last_mut()? = b'\n';
            bytes.copy_from_slice(whole.get(..front)?);
            (padded.as_slice(), front)
        } else if at > 0 && length > 0 {
            (whole.get(at - CONTEXT..at + length)?, at + length)
        } else {
            let rest = whole.get(at.checked_sub(CONTEXT)?..)?;
            padded.get_mut(..rest.len())?.copy_from_slice(rest);
            // The last line feed begins no line. Replace it with a space, which also fails the
            // check at the start of a line or inside a character.
            *padded.get_mut(rest.len() - 1)? = b' ';
            (padded.as_slice(), whole.len())
        };
        let found = if is_ascii {
            count_beginnings::<S, true>(simd, window, &tables)
        } else {
            count_beginnings::<S, false>(simd, window, &tables)
        };
        match found {
            Some(more) if more <= most - lines => (lines, at) = (lines + more, next),
            None if is_ascii => is_ascii = false,
            _ => return None,
        }
    }
    Some(lines)
}

/// Counts the lines that begin in a window: context, then whole vectors. `None`: a byte is wrong.
#[inline(always)]
fn count_beginnings<S: Simd, const ASCII_ONLY: bool>(
    simd: S,
    window: &[u8],
    tables: &[[u8; 16]; 3],
) -> Option<u32> {
    let [first_high, first_low, second_high] = tables;
    let first_high = u8x64::block_splat(u8x16::from_slice(simd, first_high));
    let first_low = u8x64::block_splat(u8x16::from_slice(simd, first_low));
    let second_high = u8x64::block_splat(u8x16::from_slice(simd, second_high));
    let zero = u8x64::splat(simd, 0);
    let mut lines = zero;
    let mut wrong = zero;
    let mut rest = window;
    while let Some(bytes) = rest.first_chunk::<{ CONTEXT + WIDTH }>() {
        let first = back(simd, bytes, 1)?;
        let second = back(simd, bytes, 0)?;
        let begins = first.simd_eq(b'\n').select(!zero, zero);
        lines -= begins;
        wrong |= if ASCII_ONLY {
            // The highest bit is set outside ASCII, and where a line begins with a blank or less.
            (second - (begins & (b' ' + 1))) | second
        } else {
            let pairs = first_high.swizzle_dyn_within_blocks(first >> 4)
                & first_low.swizzle_dyn_within_blocks(first & 0xf)
                & second_high.swizzle_dyn_within_blocks(second >> 4);
            let third_or_fourth = back(simd, bytes, 2)?.saturating_sub(0xe0 - 0x80)
                | back(simd, bytes, 3)?.saturating_sub(0xf0 - 0x80);
            pairs ^ (third_or_fourth & 0x80)
        };
        rest = rest.get(WIDTH..)?;
    }
    let is_right = wrong.simd_le(if ASCII_ONLY { 0x7f } else { 0 }).all_true();
    is_right.then_some(lines.as_slice().iter().map(|count| u32::from(*count)).sum())
}

/// Loads the vector that starts `distance` bytes earlier.
#[inline(always)]
fn back<S: Simd>(simd: S, bytes: &[u8; CONTEXT + WIDTH], distance: usize) -> Option<u8x64<S>> {
    Some(u8x64::from_slice(
        simd,
        bytes.get(CONTEXT - distance..CONTEXT - distance + WIDTH)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts `middle` between runs of digits. Their lengths vary the block's alignment.
    fn count(before: usize, middle: &[u8], behind: usize, most: u32) -> Option<u32> {
        let shift = (before + behind) % 65;
        count_records(
            [
                &vec![b'1'; shift + before],
                middle,
                &vec![b'2'; behind],
                b"\n",
            ]
            .concat()
            .get(shift..)?,
            most,
        )
    }

    #[test]
    fn a_blank_line_and_a_cut_character_are_noticed_at_every_place() {
        for before in 0..STRIDE + 4 * WIDTH {
            for behind in [0, 1, 2, 70]
                .into_iter()
                .filter(|behind| before + behind >= 70)
            {
                let with = |middle: &[u8]| count(before, middle, behind, 3);
                assert_eq!(
                    ["0\n{}\n0", "ä\n€\n😀"].map(|good| with(good.as_bytes())),
                    [Some(3); 2],
                    "{before} {behind}"
                );
                for bad in [
                    &b"0\n1\n2\n3"[..],
                    b"0\n\n0",
                    b"0\n ",
                    b"0\n\r",
                    b"0\n\t",
                    b"\xc3",
                    b"\xe2\x82",
                    b"\xf0\x9f\x98",
                    b"\x80",
                ] {
                    assert_eq!(with(bad), None, "{before} {bad:?} {behind}");
                }
            }
            assert_eq!(
                [count(before, b"\n", 0, 9), count(0, b"\n", before, 9)],
                [None; 2],
                "{before}"
            );
        }
    }

    #[test]
    fn it_takes_for_utf8_exactly_what_std_does() {
        let later = [b'a', 0x80, 0xbf, 0xc3, 0xe2];
        for pair in (0..=u16::MAX)
            .map(u16::to_be_bytes)
            .filter(|pair| !pair.contains(&b'\n'))
        {
            for (third, fourth) in later
                .into_iter()
                .flat_map(|third| later.map(|fourth| (third, fourth)))
            {
                let bytes = [pair, [third, fourth]].concat();
                assert_eq!(
                    count(70, &bytes, 0, 1).is_some(),
                    std::str::from_utf8(&bytes).is_ok(),
                    "{bytes:x?}"
                );
            }
        }
    }
}
