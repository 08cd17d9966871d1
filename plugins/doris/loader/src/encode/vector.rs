//! Searches and comparisons of many bytes at once. WebAssembly has SIMD instructions for them. On
//! the native target, where the tests run, they look at one byte after another.

pub(super) use target::{matches, positions};

/// The number of bytes that `positions` searches at once: one for each bit of a `u64`.
pub(super) const BLOCK_BYTES: usize = 64;
/// The number of bytes that `matches` compares at once.
pub(super) const TEXT_BYTES: usize = 32;

/// Whether `bytes` has the byte `wanted`.
pub(super) fn contains(bytes: &[u8], wanted: u8) -> bool {
    let (blocks, rest) = bytes.as_chunks();
    blocks.iter().any(|block| positions(block, [wanted]) != 0) || rest.contains(&wanted)
}

#[cfg(target_family = "wasm")]
mod target {
    use std::arch::wasm32::{
        u8x16_bitmask, u8x16_eq, u8x16_splat, u64x2, v128, v128_and, v128_any_true, v128_or,
        v128_xor,
    };

    use super::{BLOCK_BYTES, TEXT_BYTES};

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

    /// Sets one bit for each byte of `block` that is one of `wanted`. The lowest bit stands for the
    /// first byte.
    #[inline]
    #[target_feature(enable = "simd128")]
    pub(crate) fn positions<const N: usize>(block: &[u8; BLOCK_BYTES], wanted: [u8; N]) -> u64 {
        let bits = |at| {
            let mut found = u8x16_splat(0);
            for byte in wanted {
                found = v128_or(found, u8x16_eq(load(block, at), u8x16_splat(byte)));
            }
            u64::from(u8x16_bitmask(found)) << at
        };
        bits(0) | bits(16) | bits(32) | bits(48)
    }

    /// Whether `found` equals `text` in all bits that are set in `mask`.
    #[inline]
    #[target_feature(enable = "simd128")]
    pub(crate) fn matches(
        found: &[u8; TEXT_BYTES],
        text: &[u8; TEXT_BYTES],
        mask: &[u8; TEXT_BYTES],
    ) -> bool {
        let differences = |at| v128_and(v128_xor(load(found, at), load(text, at)), load(mask, at));
        !v128_any_true(v128_or(differences(0), differences(16)))
    }
}

#[cfg(not(target_family = "wasm"))]
mod target {
    use super::{BLOCK_BYTES, TEXT_BYTES};

    pub(crate) fn positions<const N: usize>(block: &[u8; BLOCK_BYTES], wanted: [u8; N]) -> u64 {
        block
            .iter()
            .rev()
            .fold(0, |bits, byte| bits << 1 | u64::from(wanted.contains(byte)))
    }

    pub(crate) fn matches(
        found: &[u8; TEXT_BYTES],
        text: &[u8; TEXT_BYTES],
        mask: &[u8; TEXT_BYTES],
    ) -> bool {
        found
            .iter()
            .zip(text)
            .zip(mask)
            .all(|((found, text), mask)| (found ^ text) & mask == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_is_found_in_each_block_and_after_the_last_one() {
        let length = 2 * BLOCK_BYTES + 3;
        assert!(!contains(&vec![b'x'; length], b'\n'));
        for at in 0..length {
            let text = format!("{}\n{}", "x".repeat(at), "x".repeat(length - at - 1));
            assert!(contains(text.as_bytes(), b'\n'), "{at}");
        }
    }
}
