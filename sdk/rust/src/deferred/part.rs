//! Joins the batches of a part, without copies.

use std::time::Duration;

use crate::id::Id;
use crate::{Batch, Error, Input, RecordBatch};

/// The records of one `send`. They can come from several splits, and their numbers can have gaps.
#[derive(Debug, Clone, Copy)]
pub struct Part<'a> {
    /// The format, and the names of the CSV columns. The setup of a sender lacks those names.
    pub input: &'a Input,
    /// The longest time since an earlier call can have stored it. If the target may have forgotten
    /// its key since, answer with [`Cause::Unknown`](crate::error::Cause).
    pub sent_before: Option<Duration>,
    batches: &'a [RecordBatch],
}

impl<'a> Part<'a> {
    /// Takes one batch for each run of consecutive records.
    pub fn new(input: &'a Input, batches: &'a [RecordBatch]) -> Self {
        Self {
            input,
            sent_before: None,
            batches,
        }
    }

    /// The number of records.
    pub fn count(self) -> usize {
        self.batches.iter().map(|batch| batch.count as usize).sum()
    }

    /// The runs of consecutive records, in order. They can differ in their framing.
    pub fn batches(self) -> impl Iterator<Item = Batch<'a>> {
        self.batches.iter().map(Batch::from)
    }

    /// All records, in order. Fails if the profile has turned `ends` off.
    pub fn records(self) -> Result<impl Iterator<Item = Record<'a>>, Error> {
        self.batches().try_for_each(|batch| batch.check_ends())?;
        Ok(self
            .batches
            .iter()
            .flat_map(|batch| (0..batch.count).map(move |index| Record { batch, index })))
    }

    /// The [value](Record::value) of each record.
    pub fn values(self) -> Result<impl Iterator<Item = Option<&'a [u8]>>, Error> {
        Ok(self.records()?.map(Record::value))
    }
}

/// One record of a part. The profile says which optional columns are filled.
#[derive(Debug, Clone, Copy)]
pub struct Record<'a> {
    batch: &'a RecordBatch,
    index: u32,
}

impl<'a> Record<'a> {
    /// Names the record for ever.
    pub fn id(self) -> Id<'a> {
        Batch::from(self.batch).id(self.index)
    }

    /// The value, without the framing's line feed. `None` is null.
    #[inline]
    pub fn value(self) -> Option<&'a [u8]> {
        Batch::from(self.batch).value(self.index)
    }

    /// The record's own key, such as that of Kafka. `None` is null.
    pub fn key(self) -> Option<&'a [u8]> {
        Batch::from(self.batch).key(self.index)
    }

    /// Milliseconds since 1970, if the source gave a time.
    pub fn timestamp_ms(self) -> Option<i64> {
        Batch::from(self.batch).timestamp_ms(self.index)
    }

    /// The names and values of its headers.
    pub fn headers(self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone {
        Batch::from(self.batch).headers(self.index)
    }
}
