//! Where records come from. A source is replayable: opened again at a position, a split reads the same records with the same numbers.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use thiserror::Error;
use weir_protocol::{Code, Position, Positions, Slice, SplitId};

use crate::batch::{Batch, Input};

/// Longest record, in bytes.
pub const MAX_RECORD_BYTES: usize = 32 * 1024 * 1024;

/// Largest batch of several records, in bytes.
pub const MAX_BATCH_BYTES: usize = 1024 * 1024;

/// Most records in a batch.
pub const MAX_BATCH_RECORDS: u32 = 65_536;

/// Largest sighting, in bytes.
pub const MAX_SIGHTING_BYTES: usize = 16 * 1024 * 1024;

/// One place to read from, cut into splits. A pipeline has one, and each of its generations a new one: what a source remembers beside the
/// positions that it is given is true for one generation only.
#[async_trait]
pub trait Source: Send + Sync {
    /// What is read, in a form that stays the same for as long as it is the same place. Kept in the pipeline's manifest.
    fn identity(&self) -> String;

    /// Whether reading comes to an end.
    fn bounded(&self) -> bool;

    /// Takes what is decided, and what an earlier generation had seen ([`Source::sighting`]), perhaps in another process and another version of Weir. Called once, before
    /// everything that looks or opens.
    fn recall(&mut self, _decided: &Positions, _sighting: Option<&[u8]>) {}

    /// What it has seen of what it reads and no decided position says, for the ledger to keep. Asked after each look, and when a generation ends, however it does.
    /// `None`: there is nothing to keep beside the positions. At most [`MAX_SIGHTING_BYTES`].
    fn sighting(&self) -> Option<Vec<u8>> {
        None
    }

    /// Splits whose decided positions need not be kept any longer: they are read to their end and gone. Asked before a decision that lists every position. Those
    /// that something undecided or unconfirmed names are kept all the same.
    fn forgettable(&self, _decided: &Positions) -> BTreeSet<SplitId> {
        BTreeSet::new()
    }

    /// What the records are. Called once, before `discover`. A followed CSV source without a file waits here for its first header.
    async fn prepare(&mut self) -> Result<Input, SourceError>;

    /// The splits to read, given where the decided ones stand. Called at start, and again after each [`Source::changed`] while following: the answer
    /// then lists every split that may have something to read, also those listed before. The order is the one to read them in.
    /// A split that has a position, is not read to its end and cannot be found again is an error, not a silent end.
    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError>;

    /// Where splits begin, if a later start might choose otherwise: the parts of a file that was cut, or the offset that was a partition's latest. Asked
    /// after each `discover`. Such a split is read only once its beginning is decided.
    fn beginnings(&self) -> Positions {
        Positions::new()
    }

    /// Opens a split where reading goes on; `None`: at its beginning. Also called for splits that were not listed, to replay a decided slice: where
    /// the split no longer has what lies before the position, or is gone, that is an error.
    async fn open(&self, split: &SplitId, from: Option<&Position>) -> Result<Box<dyn SplitReader>, SourceError>;

    /// Opens a split to read a slice again.
    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        self.open(&slice.split, slice.from.as_ref()).await
    }

    /// Takes the positions after a decision.
    fn decided(&self, _positions: &Positions) {}

    /// About how many records lie behind the decided positions, if the source knows.
    fn lag(&self) -> Option<u64> {
        None
    }

    /// About how many bytes are still to be read, for a source that cannot count its unread records.
    fn unread_bytes(&self) -> Option<u64> {
        None
    }

    /// Called when a generation ends.
    async fn close(&self) {}

    /// Looks for trouble ahead, for `weir check --connect`, and returns warnings. Called after `prepare`. `replay_within` is the longest time
    /// after which a sink may lose a transaction.
    async fn probe(&self, _replay_within: Option<Duration>) -> Result<Vec<String>, SourceError> {
        Ok(Vec::new())
    }

    /// Returns when there may be something new to read. Never returns early in a loop: at most a few times a second. Only for unbounded sources.
    /// May be dropped and called again; no change is lost by that.
    async fn changed(&self) -> Result<(), SourceError>;

    /// Where a position is, for people: the file's name and the byte, or the like.
    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String;
}

/// Reads one split in order.
#[async_trait]
pub trait SplitReader: Send {
    /// The next records, as many as are at hand within the limits. One that cannot be decoded, or that is larger than `limits.bytes`, comes
    /// by itself.
    /// May be dropped and called again; no record is lost by that. After an error or [`Read::End`] the reader is of no more use.
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError>;

    /// Where reading would go on after the last read that was returned. A read without records may have moved it, too: past a header or blank
    /// lines, or to what is known of the file's size.
    fn position(&self) -> Position;

    /// The number of the next record in the split, unless [`Read::Skipped`] comes first.
    fn next_record(&self) -> u64;

    /// How many numbers right before that one belong to no record.
    fn skipped(&self) -> u64 {
        0
    }
}

/// What a read found.
#[derive(Debug)]
pub enum Read {
    /// Records.
    Batch(Batch),
    /// A record that cannot be decoded. Reading can go on behind it.
    Undecodable(Undecodable),
    /// The reader has moved past numbers that belong to no record. More may follow at once.
    Skipped,
    /// None now; there may be more later.
    Idle,
    /// The split has ended.
    End,
}

/// Slices that [`describe_slices`] names; the others are counted.
const SLICES_NAMED: usize = 3;

/// Which records slices are, for people.
pub fn describe_slices(source: &dyn Source, slices: &[Slice]) -> String {
    let named = slices.iter().take(SLICES_NAMED).map(|slice| {
        let place = source.describe(&slice.split, slice.from.as_ref());
        format!("{} records of {place}, from record {} on", slice.records, slice.first)
    });
    let named = named.collect::<Vec<_>>().join(", ");
    match slices.len().saturating_sub(SLICES_NAMED) {
        0 => named,
        more => format!("{named}, and {more} more"),
    }
}

/// Most bytes that are kept of a record that is too long.
pub const MAX_UNDECODABLE_BYTES: usize = 64 * 1024;

/// A record that the source cannot decode. It has its number like every other, and comes again, the same, whenever it is read again.
#[derive(Debug)]
pub struct Undecodable {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// Its bytes, without what ends it.
    pub bytes: Bytes,
    /// True: it is longer, and these are its first bytes, at most [`MAX_UNDECODABLE_BYTES`].
    pub is_cut: bool,
    /// What is wrong with it, and where it is. For a pipeline without dead letters this ends it.
    pub error: SourceError,
}

/// How large a batch may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchLimits {
    /// Most bytes in a batch of several records.
    pub bytes: usize,
    /// Most bytes in one record. One that is longer than a batch of several comes alone.
    pub record_bytes: usize,
    /// Most records in a batch.
    pub records: u32,
    /// Whether a batch must say where each record ends. False leaves that to the line feeds.
    pub ends: bool,
}

/// Why reading stopped, or why a record cannot be decoded. Never swallowed: nothing is skipped.
#[derive(Debug, Error)]
#[error("{message}")]
pub struct SourceError {
    /// What kind of failure it is.
    pub code: Code,
    /// What happened, where (file, record, byte), and what to do.
    pub message: String,
    /// Whether the same read may succeed later without anybody's help.
    pub retry: bool,
}

impl SourceError {
    /// An error that somebody has to do something about.
    pub fn stop(code: Code, message: String) -> Self {
        Self { code, message, retry: false }
    }

    /// An error of the file system. Whether it may pass by itself depends on its kind.
    pub fn io(code: Code, what: &str, error: &std::io::Error) -> Self {
        use std::io::ErrorKind::{InvalidInput, IsADirectory, NotADirectory, NotFound, PermissionDenied, Unsupported};
        let lasting = matches!(error.kind(), InvalidInput | IsADirectory | NotADirectory | NotFound | PermissionDenied | Unsupported);
        Self { code, message: format!("{what}: {error}"), retry: !lasting }
    }
}
