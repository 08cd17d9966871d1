//! Presents the batches of a part as one sequence of records, without copying them.

use std::time::Duration;

use crate::id::Id;
use crate::{Batch, Error, Input, RecordBatch};

/// The payload of one request: the records that one `send` delivers under one idempotency key. They
/// can come from several splits, and their numbers can have gaps.
#[derive(Debug, Clone, Copy)]
pub struct Part<'a> {
    /// The format of the records, and the names of the CSV columns. Use this and not the
    /// [`Setup`](crate::Setup), which lacks those names in an instance that sends.
    pub input: &'a Input,
    /// If an earlier call may have stored this part, the longest time since it can have done so. If
    /// the target may have forgotten the idempotency key in that time, fail with
    /// [`Cause::Unknown`](crate::error::Cause).
    pub sent_before: Option<Duration>,
    batches: &'a [RecordBatch],
}

impl<'a> Part<'a> {
    /// Creates a part from one batch for each run of consecutive records.
    pub fn new(input: &'a Input, batches: &'a [RecordBatch]) -> Self {
        Self {
            input,
            sent_before: None,
            batches,
        }
    }

    /// Returns the number of records in all batches of the part.
    pub fn count(self) -> usize {
        self.batches.iter().map(|batch| batch.count as usize).sum()
    }

    /// Iterates over the part's batches, in order. Each is a run of consecutive records, and they
    /// can differ in their framing.
    pub fn batches(self) -> impl Iterator<Item = Batch<'a>> {
        self.batches.iter().map(Batch::from)
    }

    /// Iterates over all records, in order. Fails if the profile has turned `ends` off.
    pub fn records(self) -> Result<impl Iterator<Item = Record<'a>>, Error> {
        self.batches().try_for_each(|batch| batch.check_ends())?;
        Ok(self
            .batches
            .iter()
            .flat_map(|batch| (0..batch.count).map(move |index| Record { batch, index })))
    }

    /// Iterates over the [value](Record::value) of each record, in order. Fails if the profile has
    /// turned `ends` off.
    pub fn values(self) -> Result<impl Iterator<Item = Option<&'a [u8]>>, Error> {
        Ok(self.records()?.map(Record::value))
    }
}

/// One record of a part. It has a key, a timestamp and headers only if the sink's profile asks for
/// them.
#[derive(Debug, Clone, Copy)]
pub struct Record<'a> {
    batch: &'a RecordBatch,
    index: u32,
}

impl<'a> Record<'a> {
    /// Returns the record's id, which stays the same in every replay.
    pub fn id(self) -> Id<'a> {
        Batch::from(self.batch).id(self.index)
    }

    /// Returns the record's value without the framing's line feed, or `None` if the value is null.
    #[inline]
    pub fn value(self) -> Option<&'a [u8]> {
        Batch::from(self.batch).value(self.index)
    }

    /// Returns the record's own key, such as its Kafka key, or `None` if the key is null.
    pub fn key(self) -> Option<&'a [u8]> {
        Batch::from(self.batch).key(self.index)
    }

    /// Returns the record's timestamp in milliseconds since 1970, if the source gave one.
    pub fn timestamp_ms(self) -> Option<i64> {
        Batch::from(self.batch).timestamp_ms(self.index)
    }

    /// Iterates over the name and the value of each of the record's headers.
    pub fn headers(self) -> impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)> + Clone {
        Batch::from(self.batch).headers(self.index)
    }
}
