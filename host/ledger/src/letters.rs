//! What the ledger knows of each dead letter. A decision lists its letters in the same write, so
//! this list and the letters' sink agree after any crash. docs/internals/design/dead-letters.md has
//! the sequences.

#[cfg(feature = "sql")]
mod prune;
#[cfg(feature = "sql")]
mod rewind;
#[cfg(feature = "sql")]
pub(crate) mod stored;

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use async_trait::async_trait;
use weir_protocol::notes::Note;
use weir_protocol::{Epoch, Hash, PipelineId, SinkId, SplitId};

use crate::LedgerError;
use crate::queues::Queue;

/// The ledger keeps so many characters of a reason, while its letter is open.
pub const REASON_CHARACTERS: usize = 300;

/// The name of a letter: the id of its record.
pub fn name(split: &str, record: u64) -> String {
    format!("{split} {record}")
}

/// A reason as the ledger keeps it. PostgreSQL refuses zero bytes.
pub fn short_reason(reason: &str) -> String {
    reason
        .chars()
        .filter(|letter| *letter != '\0')
        .take(REASON_CHARACTERS)
        .collect()
}

/// One refusal of a record.
#[derive(Clone, Debug)]
pub struct Refused {
    /// The record's split.
    pub split: SplitId,
    /// Its number there.
    pub record: u64,
    /// See [`DeadLetter::source_record`](weir_protocol::DeadLetter::source_record).
    pub source_record: Option<u64>,
    /// `None` if no sink got it.
    pub sink: Option<SinkId>,
    /// Why.
    pub reason: String,
    /// Whether the pipeline had steps.
    pub is_behind_steps: bool,
}

/// The dead letters of records that a target has refused after their checkpoint.
#[derive(Clone, Debug)]
pub struct LateLetters {
    /// The [`Note::Refused`] that names the part or the transaction.
    pub note: Note,
    /// The epoch of the records.
    pub epoch: Epoch,
    /// The queue from which a later checkpoint writes the dead letters to their sink.
    pub queue: Queue,
    /// Each refused record, and the bytes of its dead letter as the queue stores them.
    pub letters: Vec<(Refused, Vec<u8>)>,
}

/// The ledger's row for one refusal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The epoch that read the record. It tells one reading from another.
    pub epoch: Epoch,
    /// See [`short_reason`].
    pub reason: String,
    /// Whether the pipeline had steps.
    pub is_behind_steps: bool,
    /// What has become of it.
    pub state: State,
}

impl Listed {
    /// The key under which the ledger closes the letter with this [`name`]. Its epoch tells apart
    /// two reads of the same record.
    pub fn key(&self, name: &str) -> String {
        format!("{name} {}", self.epoch)
    }
}

/// The life of a letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum State {
    /// It waits for an operator.
    Open,
    /// It was replayed or discarded.
    Closed,
    /// A rewind has gone back behind its record.
    Rewound,
    /// A rewind may have. The letter comes from a replay, so its record's epoch is not known.
    MaybeRewound,
}

/// Whether a pipeline has letters that the ledger does not list. They are from Weir 0.4.0 or from
/// Flink.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Unlisted {
    /// It has none. So such a letter is from another ledger, or from before a rewind to the
    /// beginning.
    #[default]
    None,
    /// It may have some.
    Possible,
    /// It may, and a rewind may have gone back behind them.
    MaybeRewound,
}

/// How a letter was closed for one sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Closed {
    /// With the hash of its value.
    Replayed(Hash),
    /// An operator has given it up.
    Discarded,
}

/// All that the ledger knows of one pipeline's letters, with those of its replays.
#[derive(Debug, Default)]
pub struct Book {
    /// By [`name`] and sink.
    pub listed: BTreeMap<(String, Option<SinkId>), Listed>,
    /// By [`Entry::letter`](crate::queues::Entry::letter) and sink.
    pub closed: BTreeMap<(String, SinkId), Closed>,
    /// Whether that list may lack some.
    pub unlisted: Unlisted,
    /// For each split, the range of the record numbers whose rows the ledger has deleted.
    pub pruned: BTreeMap<String, RangeInclusive<u64>>,
}

impl Book {
    /// Whether a dead letter that is not listed may have been replayed or discarded, and pruned.
    pub fn is_pruned(&self, split: &str, record: u64) -> bool {
        self.pruned
            .get(split)
            .is_some_and(|range| range.contains(&record))
    }
}

/// A letter that an operator gives up for one sink.
#[derive(Clone, Debug)]
pub struct Discard {
    /// See [`Entry::letter`](crate::queues::Entry::letter).
    pub letter: String,
    /// See [`name`].
    pub name: String,
    /// The sink.
    pub sink: SinkId,
}

/// The letters of one ledger.
#[async_trait]
pub trait Letters: Send + Sync {
    /// Reads one pipeline's.
    async fn book(&self, pipeline: &PipelineId) -> Result<Book, LedgerError>;

    /// How many each pipeline has open, if it has any.
    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError>;

    /// Closes letters for good, unless they are closed already.
    async fn discard(&self, pipeline: &PipelineId, letters: &[Discard]) -> Result<(), LedgerError>;
}
