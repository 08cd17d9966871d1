//! Where records come from. A source is replayable: opened again at a position, a split reads the
//! same records with the same numbers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use thiserror::Error;
pub use weir_protocol::Stage;
use weir_protocol::question::Question;
use weir_protocol::{Code, Position, Positions, Slice, SplitId};

use crate::batch::{Batch, Envelope, Input};
use crate::migration::{CopiedTables, CopyMark, SnapshotRows, WaitingTruncate};

/// Longest record, in bytes.
pub const MAX_RECORD_BYTES: usize = 32 * 1024 * 1024;

/// Largest batch of several records, in bytes.
pub const MAX_BATCH_BYTES: usize = 1024 * 1024;

/// The same, if every sink asks for more. A target may have a fixed cost for each batch.
pub const MAX_LARGE_BATCH_BYTES: usize = 4 * 1024 * 1024;

/// Most records in a batch.
pub const MAX_BATCH_RECORDS: u32 = 65_536;

/// Largest scan state, in bytes.
pub const MAX_SCAN_STATE_BYTES: usize = 16 * 1024 * 1024;

/// An input, divided into splits. Each generation of a pipeline gets a new source, so its in-memory
/// state lasts for one generation.
#[async_trait]
pub trait Source: Send + Sync {
    /// A stable name for the input, kept in the pipeline's manifest.
    fn identity(&self) -> String;

    /// A description of the input for the status page. Unlike the identity, it may change.
    fn summary(&self) -> String {
        self.identity()
    }

    /// Whether this source reads any of the input that another source with the same
    /// [identity](Source::identity) has read up to `positions`. The source is not opened for this.
    fn shares_input(&self, _positions: &Positions) -> bool {
        true
    }

    /// Tells the source that the ledger has no checkpoint of its pipeline. If the source finds
    /// traces of an earlier run, that ledger may be the wrong one, so `discover` and `probe` fail.
    /// `was_reset` says that an operator has just asked to read from the beginning anyway. Called
    /// before [`Source::recall`].
    fn note_new_pipeline(&mut self, _was_reset: bool) {}

    /// Whether reading comes to an end.
    fn bounded(&self) -> bool;

    /// Whether a split exists before its records, as a partition does. A window then waits for an
    /// empty split. A file comes with its records, so a window waits for more files instead.
    fn splits_precede_records(&self) -> bool {
        true
    }

    /// The order that lanes keep between splits.
    fn order(&self) -> SplitOrder {
        SplitOrder::Interleaved
    }

    /// Restores the decided positions and an earlier [`Source::scan_state`], which may come from
    /// another process or version of Weir. Called once, before `discover` and `open`.
    fn recall(&mut self, _decided: &Positions, _scan_state: Option<&[u8]>) {}

    /// Observations that the decided positions do not cover, for the ledger to keep. Called after
    /// scans and whenever a generation ends. At most [`MAX_SCAN_STATE_BYTES`].
    fn scan_state(&self) -> Option<Vec<u8>> {
        None
    }

    /// Splits that are fully read and gone, so that their positions can be dropped. Called before a
    /// decision that lists every position. Splits of undecided or unconfirmed transactions are
    /// still kept.
    fn forgettable(&self, _decided: &Positions) -> BTreeSet<SplitId> {
        BTreeSet::new()
    }

    /// Whether its splits end for good, and may be too many for a decision. The ledger then keeps
    /// the [finished](Source::finished) ones in a table.
    fn finishes_splits(&self) -> bool {
        false
    }

    /// The splits that have ended for good at these positions.
    fn finished(&self, _positions: &Positions) -> BTreeSet<SplitId> {
        BTreeSet::new()
    }

    /// Restores some positions from that table. Called before [`Source::recall`].
    fn recall_finished(&mut self, _positions: &Positions) -> Result<(), SourceError> {
        Ok(())
    }

    /// Determines the input format. Called once, before `discover`. A followed CSV source without a
    /// file waits here for its first header.
    async fn prepare(&mut self) -> Result<Input, SourceError>;

    /// Like [`Source::prepare`], but returns `None` instead of waiting for the first header. Call
    /// it again after [`Source::changed`].
    async fn try_prepare(&mut self) -> Result<Option<Input>, SourceError> {
        self.prepare().await.map(Some)
    }

    /// Restores the input format from a stored scan state, after `try_prepare` has failed. Returns
    /// whether it is worth another try. That lets a CSV source start when none of its files is
    /// left.
    fn recall_input(&mut self, _scan_state: &[u8]) -> bool {
        false
    }

    /// Lists, in reading order, every split that may have unread records, including those listed
    /// before. Called at start and after each [`Source::changed`]. It is an error if a partly read
    /// split has disappeared.
    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError>;

    /// Where splits begin, if a later start might choose otherwise: the parts of a file that was
    /// cut, or the offset that was a partition's latest. Asked after each `discover`. Such a split
    /// is read only once its beginning is decided.
    fn beginnings(&self) -> Positions {
        Positions::new()
    }

    /// Whether users may edit the records that are not delivered yet.
    fn is_correctable(&self) -> bool {
        false
    }

    /// The new positions of splits that were edited behind their `decided` ones. Each lies before
    /// the same record number. Asked after the first `discover`. One decision lists them all,
    /// before any is read.
    fn corrections(&self, _decided: &Positions) -> Positions {
        Positions::new()
    }

    /// Opens a split at a position, or at its beginning for `None`. A replay may also open unlisted
    /// splits. Fails if the split is gone, or has lost the data before the position.
    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError>;

    /// Opens a split to read a slice again.
    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        self.open(&slice.split, slice.from.as_ref()).await
    }

    /// Takes the positions after a decision.
    fn decided(&self, _positions: &Positions) {}

    /// Makes batches carry the schema of their records, and end where it changes. Called before
    /// `open`.
    fn describe_records(&self, _wanted: crate::schema::Wanted) {}

    /// Lets a batch continue where the schema changes, with [`Batch::schemas`]. A topic that mixes
    /// tables would otherwise give a batch for each record. Called before `open`.
    fn mix_schemas(&self) {}

    /// Makes the source note the rows of Debezium's snapshots that it reads. Called before `open`.
    fn watch_snapshots(&self) {}

    /// Returns the marks that the source has noted since the last call. It notes each before it hands
    /// out the records that follow its cause.
    fn take_marks(&self) -> Vec<CopyMark> {
        Vec::new()
    }

    /// Makes a source of changes watch for what its events do not show. Called before `discover`,
    /// and again when a routed pipeline gets further tables.
    fn watch_changes(&self, _copies: CopiedTables) {}

    /// The first truncate before which a reader waits.
    fn waiting_truncate(&self) -> Option<WaitingTruncate> {
        None
    }

    /// The timestamp of the producer's newest heartbeat, if it sends any.
    fn last_heartbeat(&self) -> Option<i64> {
        None
    }

    /// The rows of snapshots that the source has read from each topic, after
    /// [`Source::watch_snapshots`]. A pipeline that routes by the source's table gets them by table.
    fn snapshots(&self) -> BTreeMap<String, SnapshotRows> {
        BTreeMap::new()
    }

    /// Lets each CSV file have [its own header](Batch::header). Called before `open`.
    fn allow_other_headers(&mut self) {}

    /// About how many records lie behind the decided positions, if the source knows.
    fn lag(&self) -> Option<u64> {
        None
    }

    /// About how many bytes are still to be read, for a source that cannot count its unread
    /// records.
    fn unread_bytes(&self) -> Option<u64> {
        None
    }

    /// The number of lines, such as titles and footers, that the source has skipped since this
    /// process began.
    fn skipped_lines(&self) -> u64 {
        0
    }

    /// The offset and the lag of each partition, if the source has partitions. It must not wait.
    fn partitions(&self) -> Vec<PartitionLag> {
        Vec::new()
    }

    /// Whether the source knows of readable records after the decided positions. A source needs
    /// this only if its readers can return [`Read::Idle`] although such records exist.
    fn has_undecided_records(&self) -> bool {
        false
    }

    /// How long some of the source's background requests have been unanswered, or `None` if its
    /// servers respond. A source needs this only if `discover` does not wait for those servers.
    fn silence(&self) -> Option<Duration> {
        None
    }

    /// The splits that cannot be read to their end now. They go on holding back a window's time.
    /// Asked as often as the lag, so it must not wait.
    fn blocked(&self) -> Vec<BlockedSplit> {
        Vec::new()
    }

    /// Called when a generation ends.
    async fn close(&self) {}

    /// Looks for trouble ahead, for `weir check --connect`, and returns warnings. Called after
    /// `prepare`. `replay_within` is the longest time after which a sink may lose a transaction.
    async fn probe(&self, _replay_within: Option<Duration>) -> Result<Vec<String>, SourceError> {
        Ok(Vec::new())
    }

    /// Returns when there may be new records, at most a few times a second. Only for unbounded
    /// sources. Cancel-safe.
    async fn changed(&self) -> Result<(), SourceError>;

    /// Describes a position for messages, for example as a file name and byte offset.
    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String;

    /// Names a record for a message that stops the pipeline. The record lies behind `from`, so a
    /// source may read it again from there, to find its line.
    async fn name_record(&self, split: &SplitId, _from: Option<&Position>, record: u64) -> String {
        format!("record {record} of {}", self.describe(split, None))
    }
}

/// The order of records between splits. Splits are in the order of [`Source::discover`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitOrder {
    /// Splits take turns, so that none waits for another.
    Interleaved,
    /// Each lane reads its first split that has records.
    PerLane,
    /// The same, and one lane gets all splits.
    Total,
}

/// How far the completed checkpoints have come in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLag {
    /// The name of the partition's topic.
    pub topic: String,
    /// The partition's number in its topic.
    pub index: i32,
    /// The first offset after the last completed checkpoint.
    pub offset: i64,
    /// The partition's end offset, or `None` if its leader does not report it now.
    pub end: Option<i64>,
}

/// A split whose records wait for something outside of Weir. Other splits go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockedSplit {
    /// The split.
    pub split: SplitId,
    /// The category, for alert rules.
    pub cause: BlockCause,
    /// Names the split, what waits, and what to do.
    pub message: String,
}

/// Why a split is blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BlockCause {
    /// No server serves it, as with a partition without a leader.
    Unavailable,
    /// Its records lie behind a producer's open transaction.
    OpenTransaction,
    /// It stands for a topic that does not exist yet.
    NoTopic,
    /// Its file ends within a line, or within compressed data, and does not grow.
    Incomplete,
    /// Its file cannot be opened.
    Unreadable,
    /// Its next record begins a migration, which waits for the older records of other splits.
    Migration,
}

impl BlockCause {
    /// Its name for programs, as it is serialized.
    pub fn name(self) -> &'static str {
        match self {
            Self::Unavailable => "unavailable",
            Self::OpenTransaction => "open-transaction",
            Self::NoTopic => "no-topic",
            Self::Incomplete => "incomplete",
            Self::Unreadable => "unreadable",
            Self::Migration => "migration",
        }
    }
}

/// Reads one split in order.
#[async_trait]
pub trait SplitReader: Send {
    /// Reads the available records, within the limits. A record that is undecodable or larger than
    /// `limits.bytes` comes alone. Cancel-safe without steps. Do not call it after an error or
    /// [`Read::End`].
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError>;

    /// The position after the last completed read. A read without records can also change it, by
    /// passing a header or blank lines or by updating the known file size.
    fn position(&self) -> Position;

    /// The number of the next record in the split, unless a gap comes first. A read may pass over a
    /// gap before its first record, but holds one only after [`SplitReader::span_gaps`].
    fn next_record(&self) -> u64;

    /// Allows later batches to have [gaps](Batch::gaps). A replay never asks for that.
    fn span_gaps(&mut self) {}

    /// How many numbers right before that one belong to no record.
    fn skipped(&self) -> u64 {
        0
    }

    /// Whether it holds records that [`SplitReader::position`] has passed already. Read them before
    /// you take the position.
    fn has_pending(&self) -> bool {
        false
    }

    /// Whether opening the split again at this position costs more than a seek.
    fn is_costly_to_reopen(&self) -> bool {
        false
    }

    /// The event times, if the reader took them before a filter.
    fn event_times(&self) -> Option<&EventTimes> {
        None
    }

    /// The stage at which the record of the last read was refused, if that read returned
    /// [`Read::Undecodable`]. A reader that applies steps or wraps another reader must override
    /// this.
    fn refusal_stage(&self) -> Stage {
        Stage::Undecoded
    }
}

/// Event times in milliseconds since 1970 UTC.
#[derive(Debug, Default)]
pub struct EventTimes {
    /// The time of each record of the last batch, with the nanoseconds after its millisecond; or
    /// the reason why it has none.
    pub of_batch: Vec<Result<(i64, u32), String>>,
    /// The times that the last read found, also in records that were filtered out.
    pub of_read: Vec<i64>,
}

/// The result of a read.
#[derive(Debug)]
pub enum Read {
    /// Records.
    Batch(Batch),
    /// A record that cannot be decoded. Reading can go on behind it.
    Undecodable(Undecodable),
    /// The reader has moved without finding a record. More may follow at once. If it has passed a
    /// gap, the next record begins a new slice, so a replay never has to repeat the move.
    Skipped,
    /// None now; there may be more later.
    Idle,
    /// The split has ended.
    End,
}

impl Read {
    /// Gives a batch its schema.
    #[must_use]
    pub fn with_schema(mut self, schema: Option<&std::sync::Arc<crate::schema::Schema>>) -> Self {
        if let Self::Batch(batch) = &mut self {
            batch.schema = schema.cloned();
        }
        self
    }
}

/// Slices that [`describe_slices`] names; the others are counted.
const SLICES_NAMED: usize = 3;

/// Describes slices for a message.
pub fn describe_slices(source: &dyn Source, slices: &[Slice]) -> String {
    let named = slices.iter().take(SLICES_NAMED).map(|slice| {
        let place = source.describe(&slice.split, slice.from.as_ref());
        format!(
            "{} records of {place}, from record {} on",
            slice.records, slice.first
        )
    });
    let named = named.collect::<Vec<_>>().join(", ");
    match slices.len().saturating_sub(SLICES_NAMED) {
        0 => named,
        more => format!("{named}, and {more} more"),
    }
}

/// Most bytes that are kept of a record that is too long.
pub const MAX_UNDECODABLE_BYTES: usize = 64 * 1024;

/// A record that the source cannot decode. It is numbered like any other, and is identical on every
/// re-read.
#[derive(Debug)]
pub struct Undecodable {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// See [`Batch::source_records`].
    pub source_record: Option<u64>,
    /// Its bytes, without the terminator.
    pub bytes: Bytes,
    /// True: it is longer, and these are its first bytes, at most [`MAX_UNDECODABLE_BYTES`].
    pub is_cut: bool,
    /// Its key and headers, for the dead letter.
    pub envelope: Envelope,
    /// See [`Batch::header`].
    pub header: Option<crate::schema::Header>,
    /// The problem and its location. It stops a pipeline that has no dead-letter sink.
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
#[derive(Clone, Debug, Error)]
#[error("{message}")]
pub struct SourceError {
    /// The kind of failure.
    pub code: Code,
    /// What happened, where (file, record, byte), and what to do.
    pub message: String,
    /// Whether a later retry may succeed without intervention.
    pub retry: bool,
    /// The decision with which an operator can let the source continue.
    pub question: Option<Box<Question>>,
}

impl SourceError {
    /// Creates an error without a question. `retry` says whether it may go away by itself.
    pub fn new(code: Code, message: String, retry: bool) -> Self {
        Self {
            code,
            message,
            retry,
            question: None,
        }
    }

    /// An error that needs an operator.
    pub fn stop(code: Code, message: String) -> Self {
        Self::new(code, message, false)
    }

    /// Adds the question that an operator can answer to continue.
    #[must_use]
    pub fn asking(self, question: Question) -> Self {
        Self {
            question: Some(question.into()),
            ..self
        }
    }

    /// A file system error. Its kind determines whether it is retried.
    pub fn io(code: Code, what: &str, error: &std::io::Error) -> Self {
        use std::io::ErrorKind::{
            InvalidInput, IsADirectory, NotADirectory, NotFound, PermissionDenied, Unsupported,
        };
        let lasting = matches!(
            error.kind(),
            InvalidInput | IsADirectory | NotADirectory | NotFound | PermissionDenied | Unsupported
        );
        Self::new(code, format!("{what}: {error}"), !lasting)
    }
}
