//! Most records differ from the one before only in their values. Then the text between the values
//! needs only a comparison, and no name needs a look-up.

use std::ops::Range;

use super::{Depth, Scanner, TopValue};

/// The last object that needed a full scan.
#[derive(Debug, Default)]
pub(crate) struct Template {
    record: Vec<u8>,
    /// The text before each value, and the index of the value's span if it is wanted.
    gaps: Vec<(Gap, Option<usize>)>,
    /// Where the text after the last value begins.
    tail: usize,
    /// The full scan fills this.
    pub(super) values: Vec<TopValue>,
}

#[derive(Debug)]
struct Gap {
    place: Range<usize>,
    /// The bytes and their mask, if they fit one comparison.
    short: Option<(u128, u128)>,
}

fn sixteen(bytes: &[u8], at: usize) -> Option<u128> {
    bytes.get(at..)?.first_chunk().copied().map(u128::from_le_bytes)
}

impl Template {
    /// Takes a valid object, whose values are in `values`.
    pub(super) fn learn(&mut self, record: &[u8]) {
        record.clone_into(&mut self.record);
        self.gaps.clear();
        self.tail = 0;
        for (value, index) in &self.values {
            let place = std::mem::replace(&mut self.tail, value.end)..value.start;
            let mask = size_of::<u128>().checked_sub(place.len()).map(|spare| u128::MAX >> (8 * spare));
            self.gaps.push((Gap { short: sixteen(record, place.start).zip(mask), place }, *index));
        }
    }

    /// Sets the spans if the record has the same gaps, with valid values between them.
    pub(super) fn apply(&self, record: &[u8], allowed: Depth, spans: &mut [Range<usize>]) -> Option<()> {
        let (mut scanner, mut at) = (Scanner { spans, depth: 1, allowed, top: &mut Vec::new() }, 0);
        for (gap, index) in &self.gaps {
            let start = at + gap.place.len();
            let is_same = match (gap.short, sixteen(record, at)) {
                (Some((expected, mask)), Some(found)) => (expected ^ found) & mask == 0,
                _ => record.get(at..start) == self.record.get(gap.place.clone()),
            };
            if !is_same {
                return None;
            }
            at = scanner.value(record, start, &[]).ok()?;
            if let Some(index) = index {
                scanner.set(*index, start..at);
            }
        }
        (at > 0 && record.get(at..)?.iter().eq(self.record.get(self.tail..)?)).then_some(())
    }
}
