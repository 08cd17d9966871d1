//! Copies and looks up short byte strings a word at a time. In WebAssembly, `memcpy` calls the host, and `memcmp` goes
//! byte by byte. Either costs more than reading a field does.

/// From this size on, `memcpy` is faster.
const LONG_BYTES: usize = 128;
/// What [`ends`] covers.
const SHORT_BYTES: usize = 16;
/// Bounds the time of a look-up, whatever the keys are.
const MAX_PROBES: usize = 64;

/// Like `extend_from_slice`.
#[inline(always)]
pub fn append(out: &mut Vec<u8>, bytes: &[u8]) {
    match *bytes {
        _ if bytes.len() > 2 * SHORT_BYTES => append_long(out, bytes),
        _ if overlap::<16>(out, bytes) || overlap::<8>(out, bytes) || overlap::<4>(out, bytes) || overlap::<2>(out, bytes) => {}
        [only] => out.push(only),
        _ => {}
    }
}

/// Copies `N` to `2 * N` bytes. False if there are fewer.
#[inline(always)]
fn overlap<const N: usize>(out: &mut Vec<u8>, bytes: &[u8]) -> bool {
    let Some((first, last)) = bytes.first_chunk::<N>().zip(bytes.last_chunk::<N>()) else { return false };
    let tail = out.len() + bytes.len() - N;
    out.extend(*first);
    out.truncate(tail);
    out.extend(*last);
    true
}

fn append_long(out: &mut Vec<u8>, mut bytes: &[u8]) {
    if bytes.len() > LONG_BYTES {
        return out.extend_from_slice(bytes);
    }
    while let Some((first, rest)) = bytes.split_first_chunk::<SHORT_BYTES>().filter(|(_, rest)| rest.len() > SHORT_BYTES) {
        out.extend(*first);
        bytes = rest;
    }
    overlap::<SHORT_BYTES>(out, bytes);
}

/// Like `==`.
#[inline(always)]
pub fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && ends(one) == ends(other) && (one.len() <= SHORT_BYTES || words(one).eq(words(other)))
}

/// The place of the first `wanted`.
#[inline(always)]
pub fn find(bytes: &[u8], wanted: u8) -> Option<usize> {
    let (each, mut at) = (|byte: u8| u64::from_le_bytes([byte; 8]), 0);
    while let Some(word) = bytes.get(at..).and_then(<[u8]>::first_chunk).map(|word| u64::from_le_bytes(*word) ^ each(wanted)) {
        // The subtraction sets the top bit of a zero byte. Its borrow can only mark later bytes.
        let found = word.wrapping_sub(each(1)) & !word & each(0x80);
        if found != 0 {
            return Some(at + found.trailing_zeros() as usize / 8);
        }
        at += 8;
    }
    Some(at + bytes.get(at..)?.iter().position(|byte| *byte == wanted)?)
}

/// The first and the last bytes. With the length, they tell all short strings apart.
#[inline(always)]
fn ends(bytes: &[u8]) -> (u64, u64) {
    if let Some((first, last)) = bytes.first_chunk().zip(bytes.last_chunk()) {
        return (u64::from_le_bytes(*first), u64::from_le_bytes(*last));
    }
    match bytes.first_chunk().zip(bytes.last_chunk()) {
        Some((first, last)) => (u32::from_le_bytes(*first).into(), u32::from_le_bytes(*last).into()),
        None => (bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)), 0),
    }
}

/// Numbers byte strings in the order in which they come. It may miss a key if very many others have its hash, so a
/// second number for one key must do no harm.
#[derive(Debug, Default)]
pub struct Interner {
    /// A key's number plus one. At most a quarter is used.
    slots: Vec<u32>,
    entries: Vec<Entry>,
    bytes: Vec<u8>,
}

#[derive(Debug)]
struct Entry {
    ends: (u64, u64),
    start: usize,
    length: usize,
}

impl Interner {
    /// A key's number.
    #[inline(always)]
    pub fn get(&self, key: &[u8]) -> Option<usize> {
        self.find(key).ok()
    }

    /// Gives a key the next number.
    pub fn add(&mut self, key: &[u8]) -> usize {
        let number = self.entries.len();
        self.entries.push(Entry { ends: ends(key), start: self.bytes.len(), length: key.len() });
        append(&mut self.bytes, key);
        let is_full = 4 * number >= self.slots.len();
        if is_full {
            self.slots = vec![0; (4 * self.slots.len()).max(MAX_PROBES)];
        }
        for each in if is_full { 0 } else { number }..=number {
            if let Some(slot) = self.find(self.key(each)).err().flatten().and_then(|free| self.slots.get_mut(free)) {
                *slot = each as u32 + 1;
            }
        }
        number
    }

    /// The keys, by their numbers.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        (0..self.entries.len()).map(|number| self.key(number))
    }

    /// The size of all keys.
    pub fn bytes(&self) -> usize {
        self.bytes.len()
    }

    #[inline(always)]
    fn key(&self, number: usize) -> &[u8] {
        self.entries.get(number).and_then(|entry| self.bytes.get(entry.start..entry.start + entry.length)).unwrap_or_default()
    }

    /// The key's number, or else a free slot.
    #[inline(always)]
    fn find(&self, key: &[u8]) -> Result<usize, Option<usize>> {
        let mix = |hash: u64, word: u64| (hash ^ word ^ word >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(24);
        let (ends, is_short) = (ends(key), key.len() <= SHORT_BYTES);
        let seed = if is_short { key.len() as u64 } else { words(key).fold(key.len() as u64, mix) };
        let hash = mix(mix(seed, ends.0), ends.1) as usize;
        for probe in 0..MAX_PROBES {
            let slot = hash.wrapping_add(probe) & self.slots.len().wrapping_sub(1);
            let number = (*self.slots.get(slot).ok_or(None)? as usize).wrapping_sub(1);
            let entry = self.entries.get(number).ok_or(Some(slot))?;
            if entry.ends == ends && entry.length == key.len() && (is_short || words(key).eq(words(self.key(number)))) {
                return Ok(number);
            }
        }
        Err(None)
    }
}

#[inline(always)]
fn words(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_length_is_copied_whole() {
        for length in 0..=u8::MAX {
            let mut out = vec![0];
            append(&mut out, &Vec::from_iter(1..=length));
            assert!(out.into_iter().eq(0..=length));
        }
    }

    #[test]
    fn one_byte_is_found_and_makes_a_difference_at_each_place() {
        for length in 0..40 {
            let plain = vec![b'-'; length];
            assert!(find(&plain, b',').is_none() && is_same(&plain, &plain) && !is_same(&plain, &vec![b'-'; length + 1]));
            for at in 0..length {
                let other = Vec::from_iter((0..length).map(|each| if each == at { b',' } else { b'-' }));
                assert!(find(&other, b',') == Some(at) && !is_same(&plain, &other));
            }
        }
    }

    #[test]
    fn keys_that_differ_in_one_byte_or_in_length_have_their_own_numbers() {
        let with_one = |length: usize| (0..=length).map(move |one| Vec::from_iter((0..length).map(|at| u8::from(at == one))));
        let (keys, mut interner): (Vec<_>, _) = ((0..70).flat_map(with_one).collect(), Interner::default());
        for (number, key) in keys.iter().enumerate() {
            assert_eq!((interner.get(key), interner.add(key)), (None, number));
        }
        assert!(keys.iter().map(|key| interner.get(key)).eq((0..keys.len()).map(Some)) && interner.keys().eq(&keys));
    }
}
