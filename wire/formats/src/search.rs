//! Finds the first byte of a class, many bytes at a time.
//!
//! In WebAssembly, a loop costs a look at the clock even if it ends at once. So the first step
//! stands alone.

/// The place of the first `wanted` from `at` on, or else the end.
#[inline(always)]
pub fn byte(bytes: &[u8], at: usize, wanted: u8) -> usize {
    first(bytes, at, Class::Byte(wanted))
}

/// Skips to the next quote, backslash or control character.
#[inline(always)]
pub fn plain_text(bytes: &[u8], at: usize) -> usize {
    first(bytes, at, Class::Escaped)
}

/// Skips digits.
#[inline(always)]
pub fn digits(bytes: &[u8], at: usize) -> usize {
    first(bytes, at, Class::NoDigit)
}

/// The offset of the first occurrence of the two-byte string `wanted`, at or after `at`.
#[cfg(feature = "cut")]
#[inline]
pub(crate) fn pair(bytes: &[u8], mut at: usize, wanted: [u8; 2]) -> Option<usize> {
    let word_at = |at: usize| Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    let [first, second] = wanted.map(|byte| u64::from_le_bytes([byte; 8]));
    while let Some((word, shifted)) = word_at(at).zip(word_at(at + 1)) {
        // A byte of `differences` is zero where the pair begins.
        let differences = (word ^ first) | (shifted ^ second);
        match Class::Byte(0).in_word(differences) {
            0 => at += 8,
            found => return Some(at + found.trailing_zeros() as usize / 8),
        }
    }
    let rest = bytes.get(at..)?;
    Some(at + rest.windows(2).position(|two| two == wanted)?)
}

#[derive(Clone, Copy, Debug)]
enum Class {
    Byte(u8),
    /// Those that JSON escapes.
    Escaped,
    NoDigit,
}

impl Class {
    #[inline(always)]
    fn has(self, byte: u8) -> bool {
        match self {
            Self::Byte(wanted) => byte == wanted,
            Self::Escaped => matches!(byte, b'"' | b'\\' | ..b' '),
            Self::NoDigit => !byte.is_ascii_digit(),
        }
    }

    /// Sets the top bit of its first byte in a word. A borrow or a carry may also mark later bytes.
    #[inline(always)]
    fn in_word(self, word: u64) -> u64 {
        let each = |byte: u8| u64::from_le_bytes([byte; 8]);
        let below = |word: u64, limit: u8| word.wrapping_sub(each(limit)) & !word;
        each(0x80)
            & match self {
                Self::Byte(wanted) => below(word ^ each(wanted), 1),
                Self::Escaped => {
                    below(word ^ each(b'"'), 1) | below(word ^ each(b'\\'), 1) | below(word, b' ')
                }
                Self::NoDigit => word | (word ^ each(b'0')).wrapping_add(each(0x80 - 10)),
            }
    }

    /// A bit for each of its bytes in a vector.
    #[cfg(target_feature = "simd128")]
    #[inline(always)]
    fn in_vector(self, bytes: &[u8; 16]) -> u32 {
        use std::arch::wasm32::{
            u8x16_add_sat, u8x16_bitmask, u8x16_eq, u8x16_splat as each, u64x2, v128_andnot,
            v128_or, v128_xor,
        };
        let both = u128::from_le_bytes(*bytes);
        let vector = u64x2(both as u64, (both >> u64::BITS) as u64);
        // Only the top bit of each byte counts.
        let (is, reaches) = (
            |byte| u8x16_eq(vector, each(byte)),
            |vector, limit: u8| u8x16_add_sat(vector, each(0x80 - limit)),
        );
        u32::from(match self {
            Self::Byte(wanted) => u8x16_bitmask(is(wanted)),
            Self::Escaped => !u8x16_bitmask(v128_andnot(
                reaches(vector, b' '),
                v128_or(is(b'"'), is(b'\\')),
            )),
            Self::NoDigit => u8x16_bitmask(reaches(v128_xor(vector, each(b'0')), 10)),
        })
    }

    /// The same in the host, with the instructions that every processor of its kind has: SSE2 on
    /// x86-64, and Neon on arm64. Wider vectors would not help, because most values are short.
    #[cfg(feature = "vectors")]
    #[inline(always)]
    fn in_vector(self, bytes: &[u8; 16]) -> u32 {
        use fearless_simd::prelude::*;
        use fearless_simd::{Level, dispatch, u8x16};

        // Each `dispatch!` becomes a function, which the compiler inlines only if it is small.
        let bits = match self {
            Self::Byte(wanted) => dispatch!(Level::baseline(), simd => {
                u8x16::from_slice(simd, bytes).simd_eq(wanted).to_bitmask()
            }),
            Self::Escaped => dispatch!(Level::baseline(), simd => {
                let vector = u8x16::from_slice(simd, bytes);
                // The flipped bit moves the quote right behind the control characters.
                ((vector ^ 2).simd_le(b' ') | vector.simd_eq(b'\\')).to_bitmask()
            }),
            Self::NoDigit => dispatch!(Level::baseline(), simd => {
                (u8x16::from_slice(simd, bytes) ^ b'0').simd_le(9).to_bitmask() ^ 0xffff
            }),
        };
        bits as u32
    }
}

#[cfg(any(target_feature = "simd128", feature = "vectors"))]
#[inline(always)]
fn first(bytes: &[u8], at: usize, class: Class) -> usize {
    match step(bytes, at, class) {
        Some(found @ 1..) => at + found.trailing_zeros() as usize,
        _ => match class {
            Class::Byte(wanted) => in_steps(bytes, at, || Class::Byte(wanted)),
            Class::Escaped => in_steps(bytes, at, || Class::Escaped),
            Class::NoDigit => in_steps(bytes, at, || Class::NoDigit),
        },
    }
}

/// The bits of the next sixteen bytes. Near the end, it reads some earlier bytes too. `None` if
/// there are too few.
#[cfg(any(target_feature = "simd128", feature = "vectors"))]
#[inline(always)]
fn step(bytes: &[u8], at: usize, class: Class) -> Option<u32> {
    let start = at.min(bytes.len().checked_sub(16)?);
    class
        .in_vector(bytes.get(start..)?.first_chunk()?)
        .checked_shr((at - start) as u32)
}

/// The closure gives each class its own code.
#[cfg(any(target_feature = "simd128", feature = "vectors"))]
#[inline(never)]
fn in_steps(bytes: &[u8], mut at: usize, class: impl Fn() -> Class) -> usize {
    loop {
        match step(bytes, at, class()) {
            None => return first_in_words(bytes, at, class()),
            Some(0) if at + 16 >= bytes.len() => return bytes.len().max(at),
            Some(0) => at += 16,
            Some(found) => return at + found.trailing_zeros() as usize,
        }
    }
}

#[cfg(not(any(target_feature = "simd128", feature = "vectors")))]
use first_in_words as first;

#[inline(always)]
fn first_in_words(bytes: &[u8], mut at: usize, class: Class) -> usize {
    while let Some(word) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        match class.in_word(u64::from_le_bytes(*word)) {
            0 => at += word.len(),
            found => return at + found.trailing_zeros() as usize / 8,
        }
    }
    while bytes.get(at).is_some_and(|byte| !class.has(*byte)) {
        at += 1;
    }
    at
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(feature = "cut")]
    #[test]
    fn a_pair_is_found_at_each_place() {
        for length in 2..30 {
            for place in 0..length - 1 {
                let bytes =
                    Vec::from_iter((0..length).map(|at| if at <= place { b',' } else { b'N' }));
                let found = [0, place, place + 1].map(|at| pair(&bytes, at, *b",N"));
                assert_eq!(found, [Some(place), Some(place), None], "{bytes:?}");
            }
        }
    }

    #[test]
    fn each_byte_is_found_at_each_place_if_it_is_of_the_class() {
        for (class, other) in [
            (Class::Byte(b','), b'-'),
            (Class::Escaped, b'#'),
            (Class::NoDigit, b'9'),
        ] {
            for (length, byte) in
                (0..20).flat_map(|length| (0..=u8::MAX).map(move |byte| (length, byte)))
            {
                for place in 0..length {
                    let bytes = Vec::from_iter(
                        (0..length).map(|at| if at == place { byte } else { other }),
                    );
                    let found = [0, place, place + 1].map(|at| first(&bytes, at, class));
                    let expected = if class.has(byte) { place } else { length };
                    assert_eq!(
                        found,
                        [expected, expected, length],
                        "{class:?} in {bytes:?}"
                    );
                }
            }
        }
    }
}
