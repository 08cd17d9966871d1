//! The records that `weir replay` and `weir compare --fix` hand to the holder of the lease, and the dead letters of records
//! that a target has refused after their checkpoint. A queue only grows, and its records never
//! change. So it is a source like any other, and its writes need no fence.

#[cfg(feature = "sql")]
pub(crate) mod stored;

use std::ops::Range;

use async_trait::async_trait;
use weir_protocol::{Hash, PipelineId, SinkId};

use crate::LedgerError;
use crate::letters::Letters;

/// The records for one sink, in one format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queue {
    /// The name of the pipeline that delivers them.
    pub id: PipelineId,
    /// The pipeline of their letters.
    pub pipeline: PipelineId,
    /// The sink that gets them.
    pub sink: SinkId,
    /// In the caller's own spelling.
    pub format: String,
    /// The numbers of the records that are not known to be delivered.
    pub waiting: Range<u64>,
    /// Rises with each [`Queues::append`], also without a new record.
    pub calls: u64,
}

/// One dead letter.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Tells it from all others: its name, and the epoch that has read its record if the ledger
    /// lists it.
    pub letter: String,
    /// See [`name`](crate::letters::name).
    pub name: String,
    /// Of its value. It only tells that the letter was edited later.
    pub hash: Hash,
    /// Steps can make several of one.
    pub records: Vec<Vec<u8>>,
}

/// What became of an [`Entry`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Taken {
    /// Its records are now in the queue.
    Now,
    /// The letter was closed for this sink.
    Before,
}

/// The queues of one ledger.
#[async_trait]
pub trait Queues: Letters {
    /// Sorted by name.
    async fn list(&self) -> Result<Vec<Queue>, LedgerError>;

    /// Notes the new letters and appends their records, in one durable write. Creates a missing
    /// queue.
    async fn append(&self, queue: &Queue, entries: &[Entry]) -> Result<Vec<Taken>, LedgerError>;

    /// Appends records that belong to no dead letter, in one durable write. Creates a missing queue.
    async fn add(&self, queue: &Queue, records: &[Vec<u8>]) -> Result<(), LedgerError>;

    /// The waiting records with these numbers.
    async fn read(
        &self,
        queue: &PipelineId,
        numbers: Range<u64>,
    ) -> Result<Vec<Vec<u8>>, LedgerError>;

    /// Removes the records before `end`. Their transactions must be confirmed.
    async fn remove_delivered(&self, queue: &PipelineId, end: u64) -> Result<(), LedgerError>;
}
