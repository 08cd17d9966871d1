//! Copies and looks up short byte strings a word at a time. In WebAssembly, `memcpy` calls the
//! host, and `memcmp` goes byte by byte. Either costs more than reading a field does.

/// From this size on, `memcpy` is faster.
const LONG_BYTES: usize = 128;
/// What [`ends`] covers.
const SHORT_BYTES: usize = 16;
/// What [`append_first`] copies at once.
pub const SPARE_BYTES: usize = 32;
/// Bounds the time of a look-up, whatever the keys are.
const MAX_PROBES: usize = 64;

/// Like `extend_from_slice`.
#[inline(always)]
pub fn append(out: &mut Vec<u8>, bytes: &[u8]) {
    match *bytes {
        _ if bytes.len() > 2 * SHORT_BYTES => append_long(out, bytes),
        _ if overlap::<16>(out, bytes)
            || overlap::<8>(out, bytes)
            || overlap::<4>(out, bytes)
            || overlap::<2>(out, bytes) => {}
        [only] => out.push(only),
        _ => {}
    }
}

/// Appends the first `length` bytes. It is faster than [`append`] if the source has [`SPARE_BYTES`]
/// or more.
#[inline(always)]
pub fn append_first(out: &mut Vec<u8>, source: &[u8], length: usize) {
    match source.first_chunk::<SPARE_BYTES>() {
        Some(first) if length <= SPARE_BYTES => {
            let end = out.len() + length;
            out.extend(*first);
            out.truncate(end);
        }
        _ => append_any(out, source.get(..length).unwrap_or(source)),
    }
}

#[inline(never)]
fn append_any(out: &mut Vec<u8>, bytes: &[u8]) {
    append(out, bytes);
}

/// Copies `N` to `2 * N` bytes. False if there are fewer.
#[inline(always)]
fn overlap<const N: usize>(out: &mut Vec<u8>, bytes: &[u8]) -> bool {
    let Some((first, last)) = bytes.first_chunk::<N>().zip(bytes.last_chunk::<N>()) else {
        return false;
    };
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
    while let Some((first, rest)) = bytes
        .split_first_chunk::<SHORT_BYTES>()
        .filter(|(_, rest)| rest.len() > SHORT_BYTES)
    {
        out.extend(*first);
        bytes = rest;
    }
    overlap::<SHORT_BYTES>(out, bytes);
}

/// Like `==`.
#[inline(always)]
pub fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len()
        && ends(one) == ends(other)
        && (one.len() <= SHORT_BYTES || has_same_words(one, other))
}

#[inline(never)]
fn has_same_words(one: &[u8], other: &[u8]) -> bool {
    words(one)
        .zip(words(other))
        .fold(0, |differences, (one, other)| differences | one ^ other)
        == 0
}

/// The place of the first `wanted`.
#[inline(always)]
pub fn find(bytes: &[u8], wanted: u8) -> Option<usize> {
    Some(crate::search::byte(bytes, 0, wanted)).filter(|at| *at < bytes.len())
}

/// Like `[u8]::is_ascii`.
#[inline(always)]
pub fn is_ascii(bytes: &[u8]) -> bool {
    let (first, last) = ends(bytes);
    let all = if bytes.len() <= SHORT_BYTES {
        first
    } else {
        words(bytes).fold(0, |all, word| all | word)
    };
    (all | last) & u64::from_le_bytes([0x80; 8]) == 0
}

/// The first and the last bytes. With the length, they tell all short strings apart.
#[inline(always)]
fn ends(bytes: &[u8]) -> (u64, u64) {
    if let Some((first, last)) = bytes.first_chunk().zip(bytes.last_chunk()) {
        return (u64::from_le_bytes(*first), u64::from_le_bytes(*last));
    }
    match bytes.first_chunk().zip(bytes.last_chunk()) {
        Some((first, last)) => (
            u32::from_le_bytes(*first).into(),
            u32::from_le_bytes(*last).into(),
        ),
        None => match (bytes.first(), bytes.get(bytes.len() / 2), bytes.last()) {
            (Some(first), Some(middle), Some(last)) => {
                (u64::from(*first) | u64::from(*middle) << 8, (*last).into())
            }
            _ => (0, 0),
        },
    }
}

/// Numbers byte strings in the order in which they come. It may miss a key if very many others have
/// its hash, so a second number for one key must do no harm.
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
        // Most keys are short, and in their first slot.
        let ends = ends(key);
        let slot = self
            .slots
            .get(hash(key.len() as u64, ends) & self.slots.len().wrapping_sub(1));
        let number = (*slot? as usize).wrapping_sub(1);
        match self.entries.get(number) {
            Some(entry)
                if key.len() <= SHORT_BYTES && entry.length == key.len() && entry.ends == ends =>
            {
                Some(number)
            }
            _ => self.find(key).ok(),
        }
    }

    /// Gives a key the next number.
    pub fn add(&mut self, key: &[u8]) -> usize {
        let number = self.entries.len();
        self.entries.push(Entry {
            ends: ends(key),
            start: self.bytes.len(),
            length: key.len(),
        });
        append(&mut self.bytes, key);
        let is_full = 4 * number >= self.slots.len();
        if is_full {
            self.slots = vec![0; (4 * self.slots.len()).max(MAX_PROBES)];
        }
        for each in if is_full { 0 } else { number }..=number {
            if let Some(slot) = self
                .find(self.key(each))
                .err()
                .flatten()
                .and_then(|free| self.slots.get_mut(free))
            {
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
        self.entries
            .get(number)
            .and_then(|entry| self.bytes.get(entry.start..entry.start + entry.length))
            .unwrap_or_default()
    }

    /// The key's number, or else a free slot.
    #[inline(never)]
    fn find(&self, key: &[u8]) -> Result<usize, Option<usize>> {
        let ends = ends(key);
        let is_short = key.len() <= SHORT_BYTES;
        let seed = if is_short {
            key.len() as u64
        } else {
            words(key).fold(key.len() as u64, mix)
        };
        let hash = hash(seed, ends);
        for probe in 0..MAX_PROBES {
            let slot = hash.wrapping_add(probe) & self.slots.len().wrapping_sub(1);
            let number = (*self.slots.get(slot).ok_or(None)? as usize).wrapping_sub(1);
            let entry = self.entries.get(number).ok_or(Some(slot))?;
            if entry.ends == ends
                && entry.length == key.len()
                && (is_short || has_same_words(key, self.key(number)))
            {
                return Ok(number);
            }
        }
        Err(None)
    }
}

#[inline(always)]
fn hash(seed: u64, (first, last): (u64, u64)) -> usize {
    mix(mix(seed, first), last) as usize
}

#[inline(always)]
fn mix(hash: u64, word: u64) -> u64 {
    (hash ^ word ^ word >> 32)
        .wrapping_mul(0x9e37_79b9_7f4a_7c15)
        .rotate_left(24)
}

#[inline(always)]
fn words(bytes: &[u8]) -> impl Iterator<Item = u64> {
    bytes
        .as_chunks()
        .0
        .iter()
        .map(|word| u64::from_le_bytes(*word))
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
            for last in [length, u8::MAX] {
                let mut out = vec![0];
                append_first(&mut out, &Vec::from_iter(1..=last), length.into());
                assert!(out.into_iter().eq(0..=length));
            }
        }
    }

    #[test]
    fn one_byte_is_found_and_makes_a_difference_at_each_place() {
        for length in 0..40 {
            let plain = vec![b'-'; length];
            assert!(
                find(&plain, b',').is_none()
                    && is_same(&plain, &plain)
                    && !is_same(&plain, &vec![b'-'; length + 1])
            );
            for at in 0..length {
                let other =
                    Vec::from_iter((0..length).map(|each| if each == at { 0xad } else { b'-' }));
                assert!(
                    find(&other, 0xad) == Some(at)
                        && !is_same(&plain, &other)
                        && is_ascii(&plain)
                        && !is_ascii(&other)
                );
            }
        }
    }

    #[test]
    fn keys_that_differ_in_one_byte_or_in_length_have_their_own_numbers() {
        let with_one = |length: usize| {
            (0..=length).map(move |one| Vec::from_iter((0..length).map(|at| u8::from(at == one))))
        };
        let (keys, mut interner): (Vec<_>, _) =
            ((0..70).flat_map(with_one).collect(), Interner::default());
        for (number, key) in keys.iter().enumerate() {
            assert_eq!((interner.get(key), interner.add(key)), (None, number));
        }
        assert!(
            keys.iter()
                .map(|key| interner.get(key))
                .eq((0..keys.len()).map(Some))
                && interner.keys().eq(&keys)
        );
    }
}
