//! Reads records from the columnar batches of the sink contract, without copying them.

use std::ops::Range;

use crate::error::broken;
use crate::{Error, Rejection};

/// How the records of a batch lie in its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// The records' bytes and nothing else.
    Bare,
    /// Every record ends in its one line feed.
    LineFeed,
}

/// Values back to back. Value `i` is `bytes[ends[i - 1]..ends[i]]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// The values, concatenated.
    pub bytes: Vec<u8>,
    /// The offset in `bytes` at which each value ends.
    pub ends: Vec<u32>,
    /// The indexes of the values that are null, in ascending order.
    pub absent: Vec<u32>,
}

/// The headers of a batch. Record `i` owns the entries `ends[i - 1]..ends[i]` of both columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeaderColumns {
    /// The entry at which each record's headers end.
    pub ends: Vec<u32>,
    /// The headers' names.
    pub names: Column,
    /// The headers' values.
    pub values: Column,
}

/// An owned batch of records. Convert a reference to it into a [`Batch`] to read the
/// records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordBatch {
    /// The split that the records come from, such as a file or a Kafka partition.
    pub split: String,
    /// The number of the first record in its split.
    pub first: u64,
    /// The number of records in the batch.
    pub count: u32,
    /// Whether each value ends in a line feed.
    pub framing: Framing,
    /// The records' values.
    pub values: Column,
    /// The records' keys, if the profile asks for them.
    pub keys: Option<Column>,
    /// The records' timestamps in milliseconds since 1970, if the profile asks for them. `i64::MIN`
    /// marks a record without one.
    pub timestamps: Option<Vec<i64>>,
    /// The records' headers, if the profile asks for them.
    pub headers: Option<HeaderColumns>,
}

/// A batch of records from one split, borrowed from the host's columns. The sink's
/// profile says which of the optional columns are filled.
#[derive(Debug, Clone, Copy)]
pub struct Batch<'a> {
    /// The split that the records come from, such as a file or a Kafka partition. The split and a
    /// record's [number](Batch::number) identify that record permanently.
    pub split: &'a str,
    /// The number of the first record in its split.
    pub first: u64,
    /// The number of records in the batch.
    pub count: u32,
    /// Whether each value ends in a line feed.
    pub framing: Framing,
    /// The values of all records, concatenated.
    pub bytes: &'a [u8],
    /// The offset in `bytes` at which each value ends. With line-feed framing, this may be empty
    /// unless the profile sets `ends`.
    pub ends: &'a [u32],
    /// The indexes of the records whose value is null, in ascending order.
    pub absent: &'a [u32],
    /// The records' timestamps, or empty if the profile does not ask for them. Read them with
    /// [`Batch::timestamp_ms`].
    pub timestamps: &'a [i64],
    /// The records' keys, if the profile asks for them. Read them with [`Batch::key`].
    pub keys: Option<&'a Column>,
    /// The records' headers, if the profile asks for them. Read them with [`Batch::headers`].
    pub headers: Option<&'a HeaderColumns>,
}

impl<'a> Batch<'a> {
    /// A batch without records. Tests build their batches from it, with `..Batch::EMPTY`.
    pub const EMPTY: Self = Self {
        split: "",
        first: 0,
        count: 0,
        framing: Framing::LineFeed,
        bytes: &[],
        ends: &[],
        absent: &[],
        timestamps: &[],
        keys: None,
        headers: None,
    };

    /// Iterates over the index and the [value](Batch::value) of each record. Fails if the batch
    /// lacks its `ends`.
    pub fn values(self) -> Result<impl ExactSizeIterator<Item = (u32, Option<&'a [u8]>)>, Error> {
        self.check_ends()?;
        Ok((0..self.count).map(move |index| (index, self.value(index))))
    }

    /// Returns the number that the record at `index` has in its split. That is `first + index`,
    /// unless the sink has asked for gaps.
    pub fn number(&self, index: u32) -> u64 {
        crate::context::number(self.first, index)
    }

    /// Fails unless `ends` has a valid end offset for each value. Set `ends` in the profile to get
    /// them.
    pub fn check_ends(&self) -> Result<(), Error> {
        let Self {
            bytes, ends, count, ..
        } = *self;
        let fit = ends.len() == count as usize
            && ends.is_sorted()
            && ends.last().is_none_or(|end| *end as usize == bytes.len());
        if fit {
            Ok(())
        } else {
            Err(broken("a batch's ends do not fit its bytes"))
        }
    }

    /// Returns the value of the record at `index`, without the framing's line feed, or `None` if
    /// the value is null. Call [`Batch::check_ends`] first.
    #[inline]
    pub fn value(&self, index: u32) -> Option<&'a [u8]> {
        let value = cell(self.bytes, self.ends, self.absent, index as usize)?;
        match value.strip_suffix(b"\n") {
            Some(line) if self.framing == Framing::LineFeed => Some(line),
            _ => Some(value),
        }
    }

    /// Returns the key of the record at `index`, or `None` if the key is null or the batch has no
    /// keys.
    #[inline]
    pub fn key(&self, index: u32) -> Option<&'a [u8]> {
        self.keys?.get(index as usize)
    }

    /// Returns the timestamp of the record at `index` in milliseconds since 1970, if the source
    /// gave one and the profile asks for timestamps.
    #[inline]
    pub fn timestamp_ms(&self, index: u32) -> Option<i64> {
        self.timestamps
            .get(index as usize)
            .copied()
            .filter(|&time| time != i64::MIN)
    }

    /// Iterates over the name and the value of each header of the record at `index`. A value of
    /// `None` is null.
    #[inline]
    pub fn headers(
        &self,
        index: u32,
    ) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone + use<'a> {
        let all = self.headers;
        let entries = all.map_or(0..0, |all| range(&all.ends, index as usize));
        entries.filter_map(move |entry| {
            all.map(|all| {
                (
                    all.names.get(entry).unwrap_or_default(),
                    all.values.get(entry),
                )
            })
        })
    }

    /// The number of records that a sink did not reject.
    pub fn taken(&self, rejections: &[Rejection]) -> u64 {
        u64::from(self.count).saturating_sub(rejections.len() as u64)
    }
}

impl<'a> From<&'a RecordBatch> for Batch<'a> {
    fn from(batch: &'a RecordBatch) -> Self {
        let RecordBatch {
            split,
            first,
            count,
            framing,
            values:
                Column {
                    bytes,
                    ends,
                    absent,
                },
            ..
        } = batch;
        let keys = batch.keys.as_ref();
        let headers = batch.headers.as_ref();
        let timestamps = batch.timestamps.as_deref().unwrap_or_default();
        Self {
            split,
            first: *first,
            count: *count,
            framing: *framing,
            bytes,
            ends,
            absent,
            timestamps,
            keys,
            headers,
        }
    }
}

impl Column {
    #[inline(always)]
    fn get(&self, index: usize) -> Option<&[u8]> {
        cell(&self.bytes, &self.ends, &self.absent, index)
    }
}

#[inline(always)]
fn range(ends: &[u32], index: usize) -> Range<usize> {
    let end = |index: usize| ends.get(index).map_or(0, |end| *end as usize);
    end(index.wrapping_sub(1))..end(index)
}

#[inline(always)]
fn cell<'a>(bytes: &'a [u8], ends: &[u32], absent: &[u32], index: usize) -> Option<&'a [u8]> {
    let bytes = bytes.get(range(ends, index))?;
    let is_null = bytes.len() <= 1
        && (absent.len() == ends.len() || absent.binary_search(&(index as u32)).is_ok());
    (!is_null).then_some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_behind_gaps_have_their_own_numbers() {
        let batch = Batch {
            first: 4,
            count: 3,
            ..Batch::EMPTY
        };
        assert_eq!([0, 1, 2].map(|index| batch.number(index)), [4, 5, 6]);
        crate::context::set(|context| context.numbers = vec![4, 9, u64::MAX]);
        assert_eq!([0, 1, 2].map(|index| batch.number(index)), [4, 9, u64::MAX]);
        assert_eq!(
            Batch {
                first: 9,
                count: 2,
                ..batch
            }
            .number(1),
            u64::MAX
        );
    }

    #[test]
    fn values_tell_null_from_empty_and_need_their_ends() {
        let values = |batch: Batch<'static>| {
            batch
                .values()
                .map(|all| all.map(|(_, value)| value).collect::<Vec<_>>())
        };
        let batch = Batch {
            count: 3,
            bytes: b"a\n\n\n",
            ends: &[2, 3, 4],
            absent: &[1],
            ..Batch::EMPTY
        };
        assert_eq!(values(batch), Ok(vec![Some(&b"a"[..]), None, Some(b"")]));
        assert_eq!(
            Batch {
                framing: Framing::Bare,
                ..batch
            }
            .value(0),
            Some(&b"a\n"[..])
        );
        for ends in [&[][..], &[3, 2, 4], &[2, 3, 5]] {
            assert!(values(Batch { ends, ..batch }).is_err(), "{ends:?}");
        }
    }
}
