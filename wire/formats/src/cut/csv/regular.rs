//! Finds regular rows with vector instructions, 64 bytes at a time. Every other row is left to
//! csv-core.
//!
//! A row is regular if it has the expected number of fields, holds a value, opens quotes only where
//! RFC 4180 does, and has no text after a closing quote. Then a byte is within quotes exactly if
//! an odd number of quotes lies before it.

use fearless_simd::prelude::*;
use fearless_simd::{Level, dispatch, u8x64};

use super::super::BYTE_ORDER_MARK;

/// Bytes in a vector, and bits in a mask.
const WIDTH: usize = 64;

/// The rows to look for. They end in line feeds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Shape {
    pub(super) separator: u8,
    pub(super) fields: usize,
    /// Whether a quoted field may hold line feeds.
    pub(super) multiline: bool,
    /// Maximum bytes in a row, including its line end.
    pub(super) row_bytes: usize,
    /// Maximum number of rows.
    pub(super) rows: usize,
}

/// Sets `ends` to the ends of the leading regular rows. Returns true if one of them may end in
/// CRLF.
pub(super) fn find(bytes: &[u8], shape: Shape, ends: &mut Vec<u32>) -> bool {
    ends.clear();
    dispatch!(Level::new(), simd => find_with(simd, bytes, shape, ends))
}

#[inline(always)]
fn find_with<S: Simd>(simd: S, bytes: &[u8], shape: Shape, ends: &mut Vec<u32>) -> bool {
    let mut start = 0;
    let mut fields = 1;
    let mut has_returns = false;
    // Carried from one vector to the next: all ones within quotes, and 1 if a quote may open at its
    // first byte.
    let mut within = 0_u64;
    let mut may_open = 1_u64;
    let single_line = if shape.multiline { 0 } else { u64::MAX };
    let mut vectors = bytes.as_chunks::<WIDTH>().0.iter();
    let mut offset = 0;
    while let Some(vector) = vectors.next() {
        let vector = u8x64::from_slice(simd, vector);
        let quotes = vector.simd_eq(b'"').to_bitmask();
        let mut feeds = vector.simd_eq(b'\n').to_bitmask();
        let mut separators = vector.simd_eq(shape.separator).to_bitmask();
        let bounds = quotes | feeds | separators;
        if quotes | within != 0 {
            let quoted = odd_prefixes(quotes) ^ within;
            let misplaced = quoted & (quotes & !(bounds << 1 | may_open) | feeds & single_line);
            // The closing quotes that no separator, line feed or quote follows in this vector.
            let doubtful = quotes & !(quoted | bounds >> 1);
            if misplaced | doubtful != 0 {
                let next = bytes.get(offset + WIDTH);
                let is_blank = matches!(next, Some(b' ' | b'\t')) && next != Some(&shape.separator);
                let before_returns = vector.simd_eq(b'\r').to_bitmask() >> 1;
                let harmless = before_returns | u64::from(!is_blank) << (WIDTH - 1);
                let irregular = misplaced | doubtful & !harmless;
                if irregular != 0 {
                    // The rows before that byte are the last ones.
                    feeds &= below_lowest(irregular);
                    vectors = [].iter();
                }
            }
            feeds &= !quoted;
            separators &= !quoted;
            within = (quoted >> (WIDTH - 1)).wrapping_neg();
        }
        may_open = bounds >> (WIDTH - 1);
        while feeds != 0 {
            let feed = offset + feeds.trailing_zeros() as usize;
            let line = bytes.get(start..feed).unwrap_or_default();
            let mut row = line;
            while let [shorter @ .., b'\r'] = row {
                (row, has_returns) = (shorter, true);
            }
            fields += (separators & below_lowest(feeds)).count_ones() as usize;
            // csv-core skips a byte order mark in front of any row.
            let is_regular = fields == shape.fields && row.len() >= fields && !has_mark(row);
            if !is_regular || line.len() >= shape.row_bytes || ends.len() == shape.rows {
                return has_returns;
            }
            (start, fields) = (feed + 1, 1);
            ends.push(start as u32);
            separators &= !below_lowest(feeds);
            feeds &= feeds - 1;
        }
        fields += separators.count_ones() as usize;
        offset += WIDTH;
    }
    has_returns
}

/// Bit i is set if an odd number of the bits 0 to i are.
#[inline(always)]
fn odd_prefixes(bits: u64) -> u64 {
    [1, 2, 4, 8, 16, 32]
        .into_iter()
        .fold(bits, |bits, shift| bits ^ bits << shift)
}

/// The bits below the lowest one that is set; all, if none is.
#[inline(always)]
fn below_lowest(bits: u64) -> u64 {
    !bits & bits.wrapping_sub(1)
}

/// Whether a row begins with a byte order mark. One byte decides that for nearly every row.
#[inline(always)]
fn has_mark(row: &[u8]) -> bool {
    row.first() == BYTE_ORDER_MARK.first() && row.starts_with(BYTE_ORDER_MARK)
}
