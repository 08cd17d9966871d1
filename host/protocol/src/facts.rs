//! The durable facts of a pipeline. All other state is derived from them, and never stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};

use crate::delivery::AT_MOST_ONCE_LOOKS_BACK;
use crate::error::ProtocolError;
use crate::ids::{
    Attempt, Epoch, Generation, Hash, Label, Labels, Lane, LedgerId, PipelineId, SinkId, SplitId,
    Transaction,
};
use crate::past::Past;
use crate::permit::{AbortPermit, Durable};
use crate::pieces::Piece;
use crate::routed::{RoutedShare, Routes};
use crate::window::{WindowManifest, WindowState};

/// Largest handle that a plugin may return, in bytes.
pub const MAX_HANDLE_BYTES: usize = 64 * 1024;
/// Largest decision, in bytes of its canonical form.
pub const MAX_DECISION_BYTES: usize = 16 * 1024 * 1024;
/// Most epochs that a pipeline may have undecided at one time, and so how far a sweep must look.
pub const MAX_UNDECIDED_EPOCHS: u64 = 2;
/// Most epochs from their first `begin` to their last confirmation at one time.
pub const MAX_EPOCHS_IN_FLIGHT: usize = 2;

/// Bytes kept as text: base64 in JSON.
mod base64 {
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(&super::BASE64.encode(bytes))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>, T: From<Vec<u8>>>(
        from: D,
    ) -> Result<T, D::Error> {
        super::BASE64
            .decode(String::deserialize(from)?.as_bytes())
            .map(T::from)
            .map_err(D::Error::custom)
    }
}

/// Where reading a split resumes. Only the source interprets the bytes. Clones share them,
/// because a pipeline can have 45,000 positions, and each lane has a copy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(#[serde(with = "base64")] pub Arc<[u8]>);

impl Position {
    /// Begins a position behind steps, in format 1. No source's position begins like this.
    pub const STEPS_PREFIX: &[u8] = b"\0weir-steps-1\0";
}

/// The position of every split that has one.
pub type Positions = BTreeMap<SplitId, Position>;

/// The records of one split that one handle holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Slice {
    /// The split.
    pub split: SplitId,
    /// Where its first record begins; a replay opens the split here. Absent: at the split's
    /// beginning.
    pub from: Option<Position>,
    /// Where reading resumes after its last record.
    pub to: Position,
    /// The first record's number in the split, from 0.
    pub first: u64,
    /// How many numbers right before `first` have no record, such as the offsets of Kafka's
    /// transaction markers.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub skipped: u64,
    /// How many records.
    pub records: u64,
    /// How many numbers between its first and its last record have no record.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub gaps: u64,
    /// How many bytes they have, as handed to the sink.
    pub bytes: u64,
    /// Hash of the last bytes, at most [`TAIL_BYTES`], so that a replay can check that it reads the
    /// same data (EO-8).
    pub tail: Hash,
    /// Hash of all the bytes (XXH3, 64 bits), for the same check, because a replay may happen much
    /// later. Absent if the slice was assembled from pieces for an immediate re-read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<u64>,
}

impl Slice {
    /// The number that follows the last record before this slice.
    pub fn follows(&self) -> u64 {
        self.first.saturating_sub(self.skipped)
    }

    /// The number that follows its last record.
    pub fn end(&self) -> u64 {
        self.first
            .saturating_add(self.records)
            .saturating_add(self.gaps)
    }

    /// Whether a record lies between its first and its last one.
    pub fn covers(&self, split: &SplitId, record: u64) -> bool {
        (self.first..self.end()).contains(&record) && self.split == *split
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// How many bytes [`Slice::tail`] covers.
pub const TAIL_BYTES: usize = 256;

/// A record that a sink can never take.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RejectedRecord {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// The target's error message.
    pub reason: String,
}

/// A record that goes to the dead-letter sink, because a sink can never take it or the source
/// cannot decode it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeadLetter {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// Behind steps, `record` counts their output. This is then the source's number of the record
    /// that it came from, if that is known. It is known for a Kafka source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source_record: Option<u64>,
    /// The reasons. There is at least one.
    pub refusals: Vec<Refusal>,
    /// Whether the letter shows the record's key and headers. A repair writes the same line.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_envelope: bool,
    /// The same for the stage and the columns of its value.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_details: bool,
}

/// Why a record is a dead letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Refusal {
    /// The sink that refused the record. Absent if the source cannot decode the record, so that no
    /// sink holds it.
    pub sink: Option<SinkId>,
    /// The error message of the target or the source.
    pub reason: String,
    /// Where the record was refused, if no sink has refused it. Ledgers up to Weir 0.6.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stage: Option<Stage>,
}

impl Refusal {
    /// A refusal by `sink`, or else by the source or a step at `stage`.
    pub fn new(sink: Option<&SinkId>, stage: Stage, reason: &str) -> Self {
        Self {
            sink: sink.cloned(),
            reason: reason.to_owned(),
            stage: sink.is_none().then_some(stage),
        }
    }
}

/// How far a record had come when it was refused. The stage says which form its dead letter's value
/// has, and so where `weir replay` must put the value back into the pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// The source could not decode the record. The value is the bytes that the source has found.
    Undecoded,
    /// A step or the window rejected the record. The value is the input of the steps, or of the
    /// window.
    BeforeSteps,
    /// A sink refused the record, or it was too long for the sinks. The value is the output of the
    /// steps.
    AfterSteps,
}

/// A prepared transaction, with everything needed to commit it in another process, or to repair it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PreparedHandle {
    /// The transaction.
    pub transaction: Transaction,
    /// The format of the handle, one of those that the plugin's description lists.
    pub format: String,
    /// The handle: bytes that belong to the plugin. At most [`MAX_HANDLE_BYTES`].
    #[serde(with = "base64")]
    pub handle: Vec<u8>,
    /// The target's record count, if it reports one.
    pub held: Option<u64>,
    /// The records that were read for it. A slice may span gaps in the record numbers.
    pub slices: Vec<Slice>,
    /// Which of those records it does not hold.
    pub rejected: Vec<RejectedRecord>,
    /// The records that the dead-letter sink holds. Empty for every other sink, which holds the
    /// records in `slices` minus `rejected`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dead_letters: Vec<DeadLetter>,
    /// Present if it holds only some of those records, because it replaces a larger transaction.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub piece: Option<Piece>,
    /// Present if its sink gets only the records of one table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routed: Option<Box<RoutedShare>>,
}

impl PreparedHandle {
    /// Whether the transaction's records are in a spool, and not at its target.
    pub fn is_spooled(&self) -> bool {
        self.format == PARTS_FORMAT
    }

    /// How many records were read for it, rejected ones included.
    pub fn records_read(&self) -> u64 {
        match &self.routed {
            Some(share) => share.records,
            None => self.slices.iter().map(|slice| slice.records).sum(),
        }
    }

    /// How many records or dead letters its slices give to its sink.
    pub fn records_of_slices(&self) -> u64 {
        match self.dead_letters.len() {
            0 => self
                .records_read()
                .saturating_sub(self.rejected.len() as u64),
            letters => letters as u64,
        }
    }

    /// How many records or dead letters its commit makes visible.
    pub fn records(&self) -> u64 {
        self.piece
            .map_or_else(|| self.records_of_slices(), |piece| piece.records)
    }
}

/// An epoch's positions, handles and state, written in one step (EO-3). After this write the epoch
/// is certain to commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, remote = "Self")]
pub struct Decision {
    /// The pipeline.
    pub pipeline: PipelineId,
    /// The generation that decides. The ledger refuses any but its newest.
    pub generation: Generation,
    /// The epoch decided.
    pub epoch: Epoch,
    /// The epoch decided before it, or [`Epoch::GENESIS`].
    pub base: Epoch,
    /// The hash of that decision, or [`Hash::GENESIS`] (EO-4).
    pub base_hash: Hash,
    /// True: `positions` lists every split. False: only those that changed since `base`.
    pub snapshot: bool,
    /// Where reading resumes after this epoch.
    pub positions: Positions,
    /// The transactions to commit. Empty if positions moved without records.
    pub handles: Vec<PreparedHandle>,
    /// Replaces `handles` under at-most-once. Only the process that prepared these transactions
    /// commits them, once, after this decision. The handle bytes are left out, so that other
    /// processes cannot commit them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub once: Vec<PreparedHandle>,
    /// Present if an operator has rewound the pipeline to this older epoch, so that later records
    /// are re-read. Such a decision is a snapshot of that epoch's positions, without handles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewound_to: Option<Epoch>,
    /// The splits that an operator has moved to other records, as in a rewind to a time. Such a
    /// decision is a snapshot without handles.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub seeks: BTreeMap<SplitId, Seek>,
    /// The window's state after this epoch. A host that does not know the field refuses the
    /// decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub state: Option<Box<WindowState>>,
    /// The splits among `positions` that have ended for good. The ledger keeps their positions in a
    /// table, so that a later snapshot can leave them out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub finished: Vec<SplitId>,
    /// In a pipeline with `route`, where each lane's records have gone.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub routed: Routes,
}

/// The move of one split, in the source's record numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Seek {
    /// The number of the next record before the move.
    pub from: u64,
    /// The number of the next record after the move.
    pub to: u64,
}

impl Seek {
    /// Whether records are read again.
    pub fn goes_back(&self) -> bool {
        self.to < self.from
    }
}

impl Decision {
    /// Whether an operator has set its positions, so that they need not continue the earlier ones.
    pub fn is_rewind(&self) -> bool {
        self.rewound_to.is_some() || !self.seeks.is_empty()
    }

    /// The positions of the splits that it finishes.
    pub fn finished_positions(&self) -> impl Iterator<Item = (&SplitId, &Position)> {
        self.finished
            .iter()
            .filter_map(|split| self.positions.get_key_value(split))
    }

    /// The canonical bytes, which are stored, hashed, and sent again when an answer is lost.
    ///
    /// JSON with the fields in their order of declaration and maps in key order, so the same
    /// decision gives the same bytes.
    pub fn to_bytes(&self) -> Result<Vec<u8>, ProtocolError> {
        let bytes = serde_json::to_vec(self).map_err(|source| ProtocolError::Encode {
            what: "checkpoint",
            source,
        })?;
        if bytes.len() > MAX_DECISION_BYTES {
            return Err(ProtocolError::DecisionTooLarge {
                epoch: self.epoch,
                bytes: bytes.len(),
            });
        }
        Ok(bytes)
    }

    /// The inverse of [`Decision::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ProtocolError> {
        serde_json::from_slice(bytes).map_err(|source| ProtocolError::Decode {
            what: "checkpoint",
            source,
        })
    }

    /// All its prepared transactions, from `handles` and `once`.
    pub fn prepared(&self) -> impl Iterator<Item = &PreparedHandle> {
        self.handles.iter().chain(&self.once)
    }

    /// Its place in the chain after it is decided.
    pub fn head(&self) -> Result<Head, ProtocolError> {
        Ok(Head {
            epoch: self.epoch,
            hash: Hash::of(&self.to_bytes()?),
        })
    }
}

/// The newest decision of a pipeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Head {
    /// Its epoch.
    pub epoch: Epoch,
    /// The hash of its canonical bytes.
    pub hash: Hash,
}

impl Head {
    /// The head of a pipeline that has decided nothing.
    pub const GENESIS: Head = Head {
        epoch: Epoch::GENESIS,
        hash: Hash::GENESIS,
    };
}

/// A plugin's answer to commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// This call made it visible.
    Committed,
    /// It was visible before.
    AlreadyCommitted,
    /// It was never visible, and the plugin has made sure that it never can be.
    Lost,
    /// The target no longer remembers.
    Unknown,
}

/// A prepared handle that is known to be visible at its target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Confirmation {
    /// The epoch whose decision names the handle.
    pub epoch: Epoch,
    /// The handle's transaction.
    pub label: Label,
    /// [`Verdict::Committed`] or [`Verdict::AlreadyCommitted`].
    pub verdict: Verdict,
}

/// The handle that replaces one that the target lost. A fenced write stores it before it is
/// committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replacement {
    /// The label of the handle that was lost.
    pub lost: Label,
    /// The new handle with the same records, or the first of its pieces.
    pub handle: PreparedHandle,
    /// The further pieces, in order.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rest: Vec<PreparedHandle>,
}

impl Replacement {
    /// By one transaction.
    pub fn new(lost: Label, handle: PreparedHandle) -> Self {
        Self {
            lost,
            handle,
            rest: Vec::new(),
        }
    }

    /// All new handles, in order.
    pub fn handles(&self) -> impl Iterator<Item = &PreparedHandle> {
        std::iter::once(&self.handle).chain(&self.rest)
    }
}

/// An operator's answer about a decided transaction that its target no longer remembers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resolution {
    /// An unconfirmed transaction that a decision or a replacement names.
    pub label: Label,
    /// The outcome that the operator found at the target.
    pub answer: Answer,
}

/// The outcome of a transaction, according to an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// Its records are visible. Counts as a confirmation.
    Committed,
    /// Its records will never be visible. Counts as the verdict `lost`, so its slices are replayed
    /// into another transaction.
    Lost,
}

/// A pipeline's delivery guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// Each record appears once, even after crashes.
    ExactlyOnce,
    /// No record is lost, but a crash can duplicate an epoch. The handles are committed first, and
    /// then the positions are decided.
    AtLeastOnce,
    /// No record is duplicated, but a crash can lose an epoch. The positions are decided first, and
    /// then every handle is committed once.
    AtMostOnce,
}

impl Delivery {
    /// Its name, as in a configuration.
    pub fn as_str(self) -> &'static str {
        match self {
            Delivery::ExactlyOnce => "exactly-once",
            Delivery::AtLeastOnce => "at-least-once",
            Delivery::AtMostOnce => "at-most-once",
        }
    }
}

impl std::fmt::Display for Delivery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.as_str())
    }
}

/// The setup of one generation of a pipeline. It is enough to compute the generation's labels and
/// to settle its debt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// How many lanes.
    pub lanes: u32,
    /// A stable name for the place that the source reads.
    pub source: String,
    /// The guarantee that this generation gives.
    pub delivery: Delivery,
    /// The sinks.
    pub sinks: Vec<SinkManifest>,
    /// A debt may belong to a host that fell silent but may still be alive. Calls that it began
    /// before its lease ended may still be running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_silence: bool,
    /// The history of earlier configurations.
    #[serde(default, skip_serializing_if = "Past::is_empty")]
    pub past: Past,
    /// Present if the pipeline has a window. `lanes` then includes the lanes of its output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub window: Option<WindowManifest>,
}

/// One sink of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SinkManifest {
    /// The sink.
    pub sink: SinkId,
    /// The plugin's name, as its description gives it.
    pub plugin: String,
    /// The plugin's version, as its description gives it.
    pub version: String,
    /// The SHA-256 of the component.
    pub digest: Hash,
    /// The target's name, from the profile of an open instance.
    pub target: String,
    /// The target as its user wrote it, if that differs. It is only for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shown_as: Option<String>,
    /// Other names of the same target.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_known_as: Vec<String>,
    /// The formats of handles that the plugin commits; it writes the first.
    pub handle_formats: Vec<String>,
    /// How long a request that was sent can still take effect at the target after its sender is
    /// gone, in milliseconds.
    pub settle_ms: u32,
    /// How long one call may take, in milliseconds. A silent host may still be in a call for this
    /// long.
    #[serde(default)]
    pub call_ms: u64,
    /// How long the target keeps a prepared transaction, in seconds. Absent means forever. Used
    /// only for display and budgets, never to conclude that a transaction is lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepared_lifetime_s: Option<u64>,
    /// The minimum time that the target remembers a finished transaction's label, in seconds.
    /// Absent means forever, or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels_kept_s: Option<u64>,
    /// True for the dead-letter sink, which gets only the records that other sinks can never take.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dead_letters: bool,
}

impl Manifest {
    /// The entry of one sink.
    pub fn sink(&self, id: &SinkId) -> Option<&SinkManifest> {
        // A host sorts its sinks, which may be thousands. Other writers of manifests need not.
        match self.sinks.binary_search_by(|sink| sink.sink.cmp(id)) {
            Ok(index) => self.sinks.get(index),
            Err(_) => self.sinks.iter().find(|sink| &sink.sink == id),
        }
    }
}

/// A second or later attempt of a transaction. It is recorded before its `begin`, because its label
/// cannot be computed from the manifest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttemptRecord {
    /// The sink.
    pub sink: SinkId,
    /// The lane.
    pub lane: Lane,
    /// The epoch.
    pub epoch: Epoch,
    /// The attempt's number, from 1.
    pub attempt: Attempt,
}

impl AttemptRecord {
    /// The transaction of this attempt in a generation.
    pub fn transaction(
        &self,
        generation: Generation,
        labels: &Labels,
    ) -> Result<Transaction, ProtocolError> {
        labels.transaction(&self.sink, generation, self.epoch, self.lane, self.attempt)
    }
}

/// The transactions that an ended generation may have left at its targets. The debt is paid when
/// one pass has aborted every label. That pass must begin at least the settle time after the
/// generation's host was known to be gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepDebt {
    /// The generation that ended.
    pub generation: Generation,
    /// The newest decided epoch when the generation ended. Its undecided epochs come after this
    /// one.
    pub base: Epoch,
    /// That generation's manifest.
    pub manifest: Manifest,
    /// Its second and later attempts that no decision or replacement names. A repair attempt can
    /// belong to an epoch up to `base`.
    pub attempts: Vec<AttemptRecord>,
}

impl SweepDebt {
    /// The longest settle time of its sinks, in milliseconds. The pass that pays the debt may begin
    /// this long after the host is gone.
    pub fn settle_ms(&self) -> u32 {
        self.manifest
            .sinks
            .iter()
            .map(|sink| sink.settle_ms)
            .max()
            .unwrap_or(0)
    }

    /// The longest call limit of its sinks, in milliseconds. A host may still be in a call this
    /// long after it stopped making new ones.
    pub fn call_ms(&self) -> u64 {
        self.manifest
            .sinks
            .iter()
            .map(|sink| sink.call_ms)
            .max()
            .unwrap_or(0)
    }

    /// The epochs in which the generation may have left transactions. These are its undecided
    /// epochs. Under at-most-once they also include its newest decided epoch, which may be
    /// uncommitted.
    pub fn epochs(&self) -> std::ops::RangeInclusive<u64> {
        let back = match self.manifest.delivery {
            Delivery::ExactlyOnce | Delivery::AtLeastOnce => 0,
            Delivery::AtMostOnce => AT_MOST_ONCE_LOOKS_BACK,
        };
        let oldest = (self.base.0.saturating_add(1)).saturating_sub(back).max(1);
        oldest..=self.base.0.saturating_add(MAX_UNDECIDED_EPOCHS)
    }

    /// Every attempt that the generation may have begun, and that no decided handle names.
    pub fn tries(&self) -> impl Iterator<Item = AttemptRecord> {
        let first = |sink: &SinkId, epoch, lane| AttemptRecord {
            sink: sink.clone(),
            lane: Lane(lane),
            epoch,
            attempt: Attempt::FIRST,
        };
        let firsts = self.manifest.sinks.iter().flat_map(move |sink| {
            self.epochs().map(Epoch).flat_map(move |epoch| {
                (0..self.manifest.lanes).map(move |lane| first(&sink.sink, epoch, lane))
            })
        });
        firsts.chain(self.attempts.iter().cloned())
    }
}

/// Everything durable about one pipeline that is not pruned, as one consistent read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PipelineFacts {
    /// The pipeline.
    pub pipeline: PipelineId,
    /// The ledger.
    pub ledger: LedgerId,
    /// The newest generation.
    pub generation: Generation,
    /// The newest generation's manifest.
    pub manifest: Manifest,
    /// The newest decision.
    pub head: Head,
    /// The decisions since the newest snapshot, and every older one that has a handle unconfirmed,
    /// ascending.
    pub decisions: Vec<Decision>,
    /// The confirmations of those decisions' handles, replacements and at-most-once transactions.
    pub confirmations: Vec<Confirmation>,
    /// The replacements of those decisions' handles, oldest first.
    pub replacements: Vec<Replacement>,
    /// Operators' answers about those decisions' handles and their replacements.
    pub resolutions: Vec<Resolution>,
    /// The sweeps that are owed for ended generations.
    pub debts: Vec<SweepDebt>,
    /// Whether the newest generation may have undecided transactions. False after it stepped down
    /// with nothing in flight. The next generation then owes no sweep for it.
    pub undecided_may_exist: bool,
    /// The newest generation's second and later attempts that no decision or replacement names.
    pub attempts: Vec<AttemptRecord>,
}

impl PipelineFacts {
    /// The debt that the newest generation would leave if the next one were raised now.
    pub fn under_way(&self) -> Option<SweepDebt> {
        self.undecided_may_exist.then(|| SweepDebt {
            generation: self.generation,
            base: self.head.epoch,
            manifest: self.manifest.clone(),
            attempts: self.attempts.clone(),
        })
    }

    /// The at-most-once transactions of a debt that may be uncommitted.
    pub fn perhaps_lost(&self, debt: &SweepDebt) -> impl Iterator<Item = &PreparedHandle> {
        let owing = debt.generation;
        let epochs = debt.epochs();
        let open = self
            .decisions
            .iter()
            .filter(move |made| made.generation == owing && epochs.contains(&made.epoch.0));
        open.flat_map(|decision| &decision.once)
            .filter(|once| !self.is_confirmed(&once.transaction.label))
    }

    /// Is it durably known to be visible?
    fn is_confirmed(&self, label: &Label) -> bool {
        self.confirmations
            .iter()
            .any(|confirmation| confirmation.label == *label)
    }
}

impl Durable<PipelineFacts> {
    /// The rights to abort every transaction that a debt may have left. The debt's generation is
    /// older than that of these facts, so it can no longer decide (EO-2).
    pub fn sweep(&self, debt: &SweepDebt) -> Result<Vec<AbortPermit>, ProtocolError> {
        let facts = self.get();
        if !facts.debts.contains(debt) || debt.generation >= facts.generation {
            return Err(ProtocolError::NotOwed {
                generation: debt.generation,
            });
        }
        let labels = Labels::new(facts.ledger, facts.pipeline.clone());
        let transactions = debt
            .tries()
            .map(|tried| tried.transaction(debt.generation, &labels));
        // Skip confirmed at-most-once transactions, which the target may have forgotten by now.
        let open = transactions.filter(|tried| {
            tried
                .as_ref()
                .map_or(true, |tried| !facts.is_confirmed(&tried.label))
        });
        open.map(|tried| Ok(debt.permit(tried?, &facts.manifest)))
            .collect()
    }
}

/// The handle format of a deferred sink's transactions. The host writes these handles itself.
pub const PARTS_FORMAT: &str = "weir-parts/1";

impl SinkManifest {
    /// Whether the sink is deferred, so that its plugin only sends records that are already
    /// decided.
    pub fn is_deferred(&self) -> bool {
        self.handle_formats
            .iter()
            .any(|format| format == PARTS_FORMAT)
    }
}
