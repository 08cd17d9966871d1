//! Remembers a filter's latest results. A result depends only on the values that the program names,
//! and most filters name a field with few values, such as a status.

use weir_formats::Value;

const ENTRY_BITS: u32 = 10;
const KEY_WORDS: usize = 4;
const TRIED_RECORDS: u32 = 4 << ENTRY_BITS;
const RESTING_RECORDS: u32 = 30 * TRIED_RECORDS;
/// A hit saves about the time of so many keys.
const MISSES_FOR_A_HIT: u32 = 3;

/// The kind, length and text of each value.
pub(crate) type Key = [u64; KEY_WORDS];

/// `None` if a value is unknown, or if they are too long together.
pub(crate) fn key<'a>(values: impl Iterator<Item = Option<Value<'a>>>) -> Option<Key> {
    let (mut key, mut at) = (Key::default(), 0);
    for value in values {
        let value = value?;
        let (kind, text) = match &value {
            Value::Missing => (1, ""),
            Value::Null => (2, ""),
            Value::Text(text) => (3, text.as_ref()),
            Value::Number(text) | Value::Boolean(text) | Value::Nested(text) => (4, *text),
        };
        if at + 1 + text.len() > size_of::<Key>() {
            return None;
        }
        for byte in std::iter::once(kind << 5 | text.len() as u8).chain(text.bytes()) {
            *key.get_mut(at / 8)? |= u64::from(byte) << (at % 8 * 8);
            at += 1;
        }
    }
    Some(key)
}

/// Each key has one place, and replaces the key that was there.
pub(crate) struct Verdicts {
    entries: Vec<Option<(Key, bool)>>,
    /// It grows with each miss, and falls with each hit.
    doubt: u32,
}

impl Verdicts {
    pub(crate) fn new() -> Self {
        Self {
            entries: vec![None; 1 << ENTRY_BITS],
            doubt: 0,
        }
    }

    /// With values that seldom repeat, such as prices, a key only costs time.
    pub(crate) fn is_resting(&self) -> bool {
        self.doubt > TRIED_RECORDS
    }

    /// Call it for each record that needs the filter, also during a rest.
    pub(crate) fn count_miss(&mut self) {
        self.doubt = (self.doubt + 1) % (TRIED_RECORDS + RESTING_RECORDS);
    }

    pub(crate) fn get(&mut self, key: &Key) -> Option<bool> {
        let (_, passes) = self
            .entries
            .get(place(key))?
            .filter(|(known, _)| known.iter().eq(key))?;
        self.doubt = self.doubt.saturating_sub(MISSES_FOR_A_HIT);
        Some(passes)
    }

    pub(crate) fn set(&mut self, key: Key, passes: bool) {
        if let Some(entry) = self.entries.get_mut(place(&key)) {
            *entry = Some((key, passes));
        }
    }
}

/// Fibonacci hashing.
fn place(key: &Key) -> usize {
    (key.iter().fold(0, |hash: u64, word| {
        (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
    }) >> (u64::BITS - ENTRY_BITS)) as usize
}
