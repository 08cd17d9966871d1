//! Numbers the different values of a column.

use weir_formats::short::{Interner, append};

use super::cells::LENGTH_BYTES;
use super::row;

/// Bounds the time of a look-up, whatever the values are. A value that is not found gets a second
/// number.
const MAX_PROBES: usize = 64;

/// Takes and gives values in the plain encoding.
pub(super) struct Dictionary {
    width: Option<usize>,
    /// The values are in one of these.
    words: Words,
    others: Interner,
}

impl Dictionary {
    pub(super) fn new(width: Option<usize>) -> Self {
        Self {
            width,
            words: Words::default(),
            others: Interner::default(),
        }
    }

    /// Appends the number of each value.
    #[inline(never)]
    pub(super) fn number(&mut self, plain: &[u8], numbers: &mut Vec<u32>) {
        let Self {
            width,
            words,
            others,
        } = self;
        match width {
            Some(4) => numbers.extend(
                plain
                    .as_chunks()
                    .0
                    .iter()
                    .map(|value| words.number(u32::from_le_bytes(*value).into())),
            ),
            Some(8) => numbers.extend(
                plain
                    .as_chunks()
                    .0
                    .iter()
                    .map(|value| words.number(u64::from_le_bytes(*value))),
            ),
            _ => row::values(plain, *width).for_each(|value| {
                numbers.push(others.get(value).unwrap_or_else(|| others.add(value)) as u32)
            }),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.words.all.len() + self.others.keys().len()
    }

    /// The size of its values.
    pub(super) fn bytes(&self) -> usize {
        self.words.all.len() * self.width.unwrap_or_default() + self.others.bytes()
    }

    /// Its values, by their numbers.
    pub(super) fn into_plain(self) -> Vec<u8> {
        let mut plain = Vec::with_capacity(self.bytes() + self.others.keys().len() * LENGTH_BYTES);
        for word in self.words.all {
            append(
                &mut plain,
                word.to_le_bytes()
                    .get(..self.width.unwrap_or_default())
                    .unwrap_or_default(),
            );
        }
        for value in self.others.keys() {
            if self.width.is_none() {
                plain.extend((value.len() as u32).to_le_bytes());
            }
            append(&mut plain, value);
        }
        plain
    }
}

/// Most columns have values of 4 or 8 bytes, which need less than half the work of an [`Interner`].
#[derive(Default)]
struct Words {
    /// A word's number plus one. At most a quarter is used.
    slots: Vec<u32>,
    all: Vec<u64>,
}

impl Words {
    #[inline(always)]
    fn number(&mut self, word: u64) -> u32 {
        let first = self
            .slots
            .get(self.slot(word, 0))
            .map_or(u32::MAX, |slot| slot.wrapping_sub(1));
        if self.all.get(first as usize) == Some(&word) {
            first
        } else {
            self.find_or_add(word)
        }
    }

    #[inline(never)]
    fn find_or_add(&mut self, word: u64) -> u32 {
        if 4 * self.all.len() >= self.slots.len() {
            self.slots = vec![0; (4 * self.slots.len()).max(4 * MAX_PROBES)];
            for number in 0..self.all.len() {
                self.all
                    .get(number)
                    .copied()
                    .and_then(|known| self.find_or_place(known, number));
            }
        }
        self.find_or_place(word, self.all.len()).unwrap_or_else(|| {
            self.all.push(word);
            self.all.len() as u32 - 1
        })
    }

    /// The word's number. If it has none, a free slot gets this one.
    #[inline(always)]
    fn find_or_place(&mut self, word: u64, number: usize) -> Option<u32> {
        for probe in 0..MAX_PROBES {
            let place = self.slot(word, probe);
            let slot = self.slots.get_mut(place)?;
            match slot.checked_sub(1) {
                Some(known) if self.all.get(known as usize) == Some(&word) => return Some(known),
                Some(_) => {}
                None => {
                    *slot = number as u32 + 1;
                    break;
                }
            }
        }
        None
    }

    /// Fibonacci hashing.
    #[inline(always)]
    fn slot(&self, word: u64, probe: usize) -> usize {
        let hash = (word ^ word >> 32).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
        (hash as usize + probe) & self.slots.len().wrapping_sub(1)
    }
}
