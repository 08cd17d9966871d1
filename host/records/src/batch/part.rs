//! Splits a batch into parts, to leave records out.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::{Batch, Column, HeaderColumns};

impl Batch {
    /// The bytes of one record, with its line feed if it has one. `None` if there is no such
    /// record, or the batch does not say where it ends.
    pub fn record(&self, index: u32) -> Option<Bytes> {
        let ends = self.ends.as_ref()?;
        Some(
            self.bytes
                .slice(span(ends, index..index.checked_add(1)?, self.bytes.len())?),
        )
    }

    /// The records of a range of indexes, under their own numbers. `None` if the range is empty or
    /// not within the batch, or if the batch does not say where its records end.
    pub fn part(&self, range: Range<u32>) -> Option<Self> {
        if range.is_empty() || range.end > self.count {
            return None;
        }
        if range.len() == self.count as usize {
            return Some(self.clone());
        }
        let bytes = self
            .bytes
            .slice(span(self.ends.as_ref()?, range.clone(), self.bytes.len())?);
        Some(Self {
            split: self.split.clone(),
            first: self.number(range.start),
            gaps: self.gaps.as_deref().map(|gaps| {
                let before = gaps.partition_point(|(index, _)| *index <= range.start);
                let inside = gaps
                    .iter()
                    .skip(before)
                    .take_while(|(index, _)| *index < range.end);
                inside
                    .map(|(index, number)| (index - range.start, *number))
                    .collect()
            }),
            count: range.end - range.start,
            framing: self.framing,
            schema: self.schema.clone(),
            schemas: self
                .schemas
                .as_ref()
                .and_then(|all| all.get(range.start as usize..range.end as usize))
                .map(Arc::from),
            header: self.header.clone(),
            bytes,
            ends: Some(shifted(self.ends.as_ref()?, &range)?),
            absent: self.absent.as_deref().map(|absent| within(absent, &range)),
            keys: match &self.keys {
                Some(keys) => Some(keys.part(&range)?),
                None => None,
            },
            timestamps: match &self.timestamps {
                Some(timestamps) => Some(
                    timestamps
                        .get(range.start as usize..range.end as usize)?
                        .into(),
                ),
                None => None,
            },
            source_records: self
                .source_records
                .as_ref()
                .and_then(|all| all.get(range.start as usize..range.end as usize))
                .map(Arc::from),
            headers: match &self.headers {
                Some(headers) => Some(headers.part(&range)?),
                None => None,
            },
        })
    }

    /// One batch for each run of consecutive records.
    pub fn cut_at_gaps(&self) -> impl Iterator<Item = Option<Self>> {
        self.runs().scan(0, |end, (_, count, _)| {
            *end += count;
            Some(self.part(*end - count..*end))
        })
    }

    /// The batch without the records that `drop` names by their number in the split, as the parts
    /// between them, in order. `None` if that cannot be done because the batch does not say where
    /// its records end.
    pub fn without(&self, drop: impl Fn(u64) -> bool) -> Option<Vec<Self>> {
        let mut parts = Vec::new();
        let mut start = 0;
        let mut before = 0;
        for (first, count, _) in self.runs() {
            for index in (0..count)
                .filter(|offset| drop(first + u64::from(*offset)))
                .map(|offset| before + offset)
            {
                if start < index {
                    parts.push(self.part(start..index)?);
                }
                start = index + 1;
            }
            before += count;
        }
        if start < self.count {
            parts.push(self.part(start..self.count)?);
        }
        Some(parts)
    }
}

impl Column {
    fn part(&self, range: &Range<u32>) -> Option<Self> {
        Some(Self {
            bytes: self
                .bytes
                .slice(span(&self.ends, range.clone(), self.bytes.len())?),
            ends: shifted(&self.ends, range)?,
            absent: within(&self.absent, range),
        })
    }
}

impl HeaderColumns {
    fn part(&self, range: &Range<u32>) -> Option<Self> {
        let first = start_of(&self.ends, range.start)?;
        let last = *self.ends.get(range.end.checked_sub(1)? as usize)?;
        let entries = first..last;
        let (names, values) = if entries.is_empty() {
            (Column::default(), Column::default())
        } else {
            (self.names.part(&entries)?, self.values.part(&entries)?)
        };
        Some(Self {
            ends: shifted(&self.ends, range)?,
            names,
            values,
        })
    }
}

/// Where value `index` begins.
fn start_of(ends: &[u32], index: u32) -> Option<u32> {
    match index.checked_sub(1) {
        Some(before) => ends.get(before as usize).copied(),
        None => Some(0),
    }
}

/// The bytes of some values, if they are within `length`.
pub(super) fn span(ends: &[u32], range: Range<u32>, length: usize) -> Option<Range<usize>> {
    let from = start_of(ends, range.start)? as usize;
    let to = *ends.get(range.end.checked_sub(1)? as usize)? as usize;
    (from <= to && to <= length).then_some(from..to)
}

/// Where the values of a range end, counted from where the first begins.
fn shifted(ends: &[u32], range: &Range<u32>) -> Option<Arc<[u32]>> {
    let base = start_of(ends, range.start)?;
    ends.get(range.start as usize..range.end as usize)?
        .iter()
        .map(|end| end.checked_sub(base))
        .collect()
}

/// The indexes within a range, counted from its beginning.
fn within(indexes: &[u32], range: &Range<u32>) -> Arc<[u32]> {
    let before = indexes.partition_point(|index| *index < range.start);
    indexes
        .iter()
        .skip(before)
        .take_while(|index| **index < range.end)
        .map(|index| index - range.start)
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        reason = "a test that cannot go on must say so and end"
    )]

    use super::*;
    use crate::Framing;

    fn column(values: &[&str]) -> Column {
        let mut ends = Vec::new();
        let mut bytes = Vec::new();
        for value in values {
            bytes.extend_from_slice(value.as_bytes());
            ends.push(u32::try_from(bytes.len()).unwrap());
        }
        Column {
            bytes: bytes.into(),
            ends: ends.into(),
            absent: Arc::from([1]),
        }
    }

    fn batch() -> Batch {
        let records = column(&["a\n", "bb\n", "\n", "dddd\n"]);
        let split = weir_protocol::SplitId::try_from("s".to_owned()).unwrap();
        let mut batch = Batch::new(
            split,
            10,
            4,
            Framing::LineFeed,
            records.bytes,
            Some(records.ends),
        );
        batch.absent = Some(Arc::from([0, 2]));
        batch.keys = Some(column(&["k0", "", "k2", "k3"]));
        batch.timestamps = Some(Arc::from([0, 1, 2, 3]));
        batch.headers = Some(HeaderColumns {
            ends: Arc::from([1, 1, 3, 3]),
            names: Column {
                absent: Arc::from([]),
                ..column(&["n0", "n2a", "n2b"])
            },
            values: Column {
                absent: Arc::from([2]),
                ..column(&["v0", "v2a", ""])
            },
        });
        batch
    }

    #[test]
    fn a_part_has_the_records_of_its_range_under_their_own_numbers_with_all_that_belongs_to_them() {
        let part = batch().part(1..3).unwrap();
        assert_eq!(
            (part.first, part.count, &part.bytes[..]),
            (11, 2, &b"bb\n\n"[..])
        );
        assert_eq!(part.ends.as_deref(), Some(&[3, 4][..]));
        assert_eq!(part.absent.as_deref(), Some(&[1][..]));
        let keys = part.keys.as_ref().unwrap();
        assert_eq!(
            (&keys.bytes[..], &keys.ends[..], &keys.absent[..]),
            (&b"k2"[..], &[0, 2][..], &[0][..])
        );
        assert_eq!(part.timestamps.as_deref(), Some(&[1, 2][..]));
        let headers = part.headers.unwrap();
        assert_eq!(
            (
                &headers.ends[..],
                &headers.names.bytes[..],
                &headers.values.absent[..]
            ),
            (&[0, 2][..], &b"n2an2b"[..], &[1][..])
        );
        let none = batch().part(3..4).unwrap().headers.unwrap();
        assert_eq!((&none.ends[..], none.names.ends.len()), (&[0][..], 0));
        assert_eq!(batch().record(3).unwrap(), "dddd\n");
    }

    #[test]
    fn each_part_of_a_batch_with_gaps_keeps_its_numbers() {
        let whole = Batch {
            gaps: Some([(1, 20), (3, 30)].into()),
            ..batch()
        };
        let numbers = [10, 20, 21, 30];
        assert!(
            whole
                .runs()
                .eq([(10, 1, &b"a\n"[..]), (20, 2, b"bb\n\n"), (30, 1, b"dddd\n")])
        );
        assert_eq!(
            (whole.numbers(), batch().numbers()),
            (numbers.to_vec(), vec![])
        );
        let runs: Vec<Batch> = whole.cut_at_gaps().flatten().collect();
        assert!(
            runs.iter().flat_map(Batch::runs).eq(whole.runs()) && !runs.iter().any(Batch::has_gaps)
        );
        let left = whole.without(|number| number == 21).unwrap();
        assert!(left.iter().flat_map(Batch::runs).eq([
            (10, 1, &b"a\n"[..]),
            (20, 1, b"bb\n"),
            (30, 1, b"dddd\n")
        ]));
        for range in (0..4).flat_map(|start| (start + 1..=4).map(move |end| start..end)) {
            let part = whole.part(range.clone()).unwrap();
            let expected = range.map(|index| numbers[index as usize]);
            assert!(
                (0..part.count)
                    .map(|index| part.number(index))
                    .eq(expected.clone())
            );
            assert!(
                part.runs()
                    .flat_map(|(first, count, _)| (first..).take(count as usize))
                    .eq(expected)
            );
        }
    }

    #[test]
    fn taking_records_out_leaves_the_parts_between_them() {
        let numbers = |parts: Vec<Batch>| {
            parts
                .iter()
                .map(|part| (part.first, part.count))
                .collect::<Vec<_>>()
        };
        let without =
            |gone: &[u64]| numbers(batch().without(|record| gone.contains(&record)).unwrap());
        assert_eq!(without(&[]), [(10, 4)]);
        assert_eq!(without(&[10, 13]), [(11, 2)]);
        assert_eq!(without(&[11]), [(10, 1), (12, 2)]);
        assert_eq!(without(&[10, 11, 12, 13]), []);
    }

    #[test]
    fn a_batch_that_does_not_say_where_its_records_end_cannot_be_cut() {
        let blind = Batch {
            ends: None,
            ..batch()
        };
        assert!(blind.part(0..1).is_none());
        assert_eq!(
            blind.part(0..4).unwrap().count,
            4,
            "the whole of it needs no cut"
        );
        let lying = Batch {
            ends: Some(Arc::from([2, 1, 9, 90])),
            ..batch()
        };
        assert!(lying.part(1..2).is_none() && lying.part(3..4).is_none());
    }
}
