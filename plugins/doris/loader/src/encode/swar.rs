//! Helpers that treat a `u64` as eight bytes, to search them at once ("SIMD within a register").

/// A word in which each of the eight bytes is `byte`.
#[inline(always)]
pub(super) const fn every(byte: u8) -> u64 {
    u64::from_le_bytes([byte; 8])
}

/// Sets the highest bit of each byte in `word` that equals `byte`.
pub(super) fn equal(word: u64, byte: u8) -> u64 {
    let difference = word ^ every(byte);
    let low = every(0x7f);
    !(((difference & low) + low) | difference | low)
}
