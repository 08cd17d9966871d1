//! What can be observed durably about a pipeline. Everything else is derived from these values, and never stored beside them.

use std::collections::BTreeMap;

use data_encoding::BASE64;
use serde::{Deserialize, Serialize};

use crate::delivery::AT_MOST_ONCE_LOOKS_BACK;
use crate::error::ProtocolError;
use crate::ids::{Attempt, Epoch, Generation, Hash, Label, Labels, Lane, LedgerId, PipelineId, SinkId, SplitId, Transaction};
use crate::past::Past;
use crate::permit::{AbortPermit, Durable};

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

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        super::BASE64.decode(String::deserialize(from)?.as_bytes()).map_err(D::Error::custom)
    }
}

/// Where reading a split would go on. The bytes belong to the source; nothing else looks inside.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Position(#[serde(with = "base64")] pub Vec<u8>);

/// The position of every split that has one.
pub type Positions = BTreeMap<SplitId, Position>;

/// The records of one split that one handle holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Slice {
    /// The split.
    pub split: SplitId,
    /// Where its first record begins; a replay opens the split here. Absent: at the split's beginning.
    pub from: Option<Position>,
    /// Where reading goes on after its last record.
    pub to: Position,
    /// The first record's number in the split, from 0.
    pub first: u64,
    /// How many numbers right before `first` belong to no record, as the offsets of Kafka's transaction markers.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub skipped: u64,
    /// How many records.
    pub records: u64,
    /// How many bytes they have, as handed to the sink.
    pub bytes: u64,
    /// Hash of the last bytes, at most [`TAIL_BYTES`], so that a replay can tell whether it reads the same (EO-8).
    pub tail: Hash,
    /// Hash of all the bytes (XXH3, 64 bits), for the same purpose: what is decided may be read again long after. Absent where a slice was put together from
    /// pieces, to be read again at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub content: Option<u64>,
}

impl Slice {
    /// The number that follows the last record before this slice.
    pub fn follows(&self) -> u64 {
        self.first.saturating_sub(self.skipped)
    }
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// How many of a slice's last bytes its hash is over.
pub const TAIL_BYTES: usize = 256;

/// A record that a sink can never take.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RejectedRecord {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// The target's words.
    pub reason: String,
}

/// A record that goes to the dead-letter sink, because some sink can never take it or because the source cannot tell what it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DeadLetter {
    /// Its split.
    pub split: SplitId,
    /// Its number in the split.
    pub record: u64,
    /// Who does not take it, and why; at least one.
    pub refusals: Vec<Refusal>,
}

/// Why a record is a dead letter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Refusal {
    /// The sink that can never take it, and that does not hold it. Absent: the source cannot decode it, and no sink holds it.
    pub sink: Option<SinkId>,
    /// The target's words, or the source's.
    pub reason: String,
}

/// A transaction that a plugin has prepared, with all that is needed to commit it in another process, or to fill it anew.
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
    /// How many records the target says it holds, where it says so.
    pub held: Option<u64>,
    /// What was read into it, a slice for each split and stretch.
    pub slices: Vec<Slice>,
    /// Which of those records it does not hold.
    pub rejected: Vec<RejectedRecord>,
    /// For the dead-letter sink: the records that it holds, each as one dead letter. Empty for every other sink, which holds what is in `slices`
    /// and not in `rejected`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub dead_letters: Vec<DeadLetter>,
}

impl PreparedHandle {
    /// How many records were read for it, rejected ones included.
    pub fn records_read(&self) -> u64 {
        self.slices.iter().map(|slice| slice.records).sum()
    }
}

/// What makes an epoch certain to commit: positions and handles, written in one step (EO-3).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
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
    /// Where reading goes on after this epoch.
    pub positions: Positions,
    /// What is to be committed. Empty where positions moved without records.
    pub handles: Vec<PreparedHandle>,
    /// Under at-most-once, instead of `handles`: what is committed once after this decision, by the process that prepared it and by no other. The bytes
    /// of each handle are left out, so that nobody can commit it from the ledger.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub once: Vec<PreparedHandle>,
    /// Present if a person has set the pipeline back: the positions are those of this older epoch, and records read since are read again. Such
    /// a decision is a snapshot without handles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rewound_to: Option<Epoch>,
}

impl Decision {
    /// The canonical bytes: what is stored, sent again when an answer is lost, and hashed.
    ///
    /// JSON with the fields in their order of declaration and maps in key order, so the same decision gives the same bytes.
    pub fn to_bytes(&self) -> Result<Vec<u8>, ProtocolError> {
        let bytes = serde_json::to_vec(self).map_err(|source| ProtocolError::Encode { what: "decision", source })?;
        if bytes.len() > MAX_DECISION_BYTES {
            return Err(ProtocolError::DecisionTooLarge { epoch: self.epoch, bytes: bytes.len() });
        }
        Ok(bytes)
    }

    /// Reads back what [`Decision::to_bytes`] made.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, ProtocolError> {
        serde_json::from_slice(bytes).map_err(|source| ProtocolError::Decode { what: "decision", source })
    }

    /// Everything that was prepared for it: its handles, or what is committed once.
    pub fn prepared(&self) -> impl Iterator<Item = &PreparedHandle> {
        self.handles.iter().chain(&self.once)
    }

    /// Its place in the chain after it is decided.
    pub fn head(&self) -> Result<Head, ProtocolError> {
        Ok(Head { epoch: self.epoch, hash: Hash::of(&self.to_bytes()?) })
    }
}

/// The newest decision of a pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Head {
    /// Its epoch.
    pub epoch: Epoch,
    /// The hash of its canonical bytes.
    pub hash: Hash,
}

impl Head {
    /// The head of a pipeline that has decided nothing.
    pub const GENESIS: Head = Head { epoch: Epoch::GENESIS, hash: Hash::GENESIS };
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

/// The handle that stands in for one that its target lost. Written under the fence before it is committed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Replacement {
    /// The label of the handle that was lost.
    pub lost: Label,
    /// What holds its slices now, less its rejected records.
    pub handle: PreparedHandle,
}

/// A person's answer about a decided transaction that its target no longer remembers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Resolution {
    /// The transaction: a decision or a replacement names it, and it is not confirmed.
    pub label: Label,
    /// What the person has found at the target.
    pub answer: Answer,
}

/// What became of a transaction, as a person says.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// Its records are visible. Counts as a confirmation.
    Committed,
    /// They are not, and never will be. Counts as the verdict `lost`: its slices are replayed into another transaction.
    Lost,
}

/// What a pipeline delivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// Each record once, through every crash.
    ExactlyOnce,
    /// No record is lost; a crash can double those of an epoch. Everything prepared is committed first, and then the positions are decided.
    AtLeastOnce,
    /// No record is doubled; a crash can lose those of an epoch. The positions are decided first, and then every handle is committed once.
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

/// What one generation of a pipeline runs: enough to compute the labels that it may use, and to settle what it owes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Manifest {
    /// How many lanes.
    pub lanes: u32,
    /// What is read, in a form that stays the same for as long as it is the same place.
    pub source: String,
    /// What is promised.
    pub delivery: Delivery,
    /// The sinks.
    pub sinks: Vec<SinkManifest>,
    /// Some debt may be of a host that fell silent and is not known to be dead: what it had under way when its lease ended may still go on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub after_silence: bool,
    /// What is known of the configurations before.
    #[serde(default, skip_serializing_if = "Past::is_empty")]
    pub past: Past,
}

/// One sink of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SinkManifest {
    /// The sink.
    pub sink: SinkId,
    /// The plugin's name, as its description gives it.
    pub plugin: String,
    /// The plugin's version, likewise.
    pub version: String,
    /// The SHA-256 of the component.
    pub digest: Hash,
    /// What is written to, as the profile of an open instance names it.
    pub target: String,
    /// Other names of the same place.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub also_known_as: Vec<String>,
    /// The formats of handles that the plugin commits; it writes the first.
    pub handle_formats: Vec<String>,
    /// How long a request that was sent can still take effect at the target after its sender is gone, in milliseconds.
    pub settle_ms: u32,
    /// How long one call may take, in milliseconds: what a host that cannot be heard any more may still be in the middle of.
    #[serde(default)]
    pub call_ms: u64,
    /// How long the target keeps a prepared transaction, in seconds; absent: for ever. Only for people and for budgets: nothing is taken for
    /// lost because of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepared_lifetime_s: Option<u64>,
    /// How long the target remembers the label of a finished transaction, at the least, in seconds; absent: for ever, or not said.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub labels_kept_s: Option<u64>,
    /// True for the one that gets the records that the others can never take, and nothing else.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dead_letters: bool,
}

impl Manifest {
    /// The entry of one sink.
    pub fn sink(&self, id: &SinkId) -> Option<&SinkManifest> {
        self.sinks.iter().find(|sink| &sink.sink == id)
    }
}

/// A try of a transaction other than its first, recorded before its `begin`, since its label cannot be computed from the manifest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttemptRecord {
    /// The sink.
    pub sink: SinkId,
    /// The lane.
    pub lane: Lane,
    /// The epoch.
    pub epoch: Epoch,
    /// Which try.
    pub attempt: Attempt,
}

impl AttemptRecord {
    /// The transaction of this try in a generation.
    pub fn transaction(&self, generation: Generation, labels: &Labels) -> Result<Transaction, ProtocolError> {
        labels.transaction(&self.sink, generation, self.epoch, self.lane, self.attempt)
    }
}

/// What a generation that ended may have left at its targets. It is paid when every label has been aborted by a pass that began at
/// least the settle time after the generation's host was known to be gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SweepDebt {
    /// The generation that ended.
    pub generation: Generation,
    /// The newest decision when it ended: what it had under way comes after.
    pub base: Epoch,
    /// What it ran.
    pub manifest: Manifest,
    /// Its tries other than the first that no decision and no replacement names. One of a repair can be of an epoch up to `base`.
    pub attempts: Vec<AttemptRecord>,
}

impl SweepDebt {
    /// The longest settle time of its sinks, in milliseconds: how long after the end of its host the paying pass may begin.
    pub fn settle_ms(&self) -> u32 {
        self.manifest.sinks.iter().map(|sink| sink.settle_ms).max().unwrap_or(0)
    }

    /// The longest call of its sinks, in milliseconds: how long a host that starts none any more may still be in the middle of one.
    pub fn call_ms(&self) -> u64 {
        self.manifest.sinks.iter().map(|sink| sink.call_ms).max().unwrap_or(0)
    }

    /// The epochs that it may have left transactions of: those that were not decided when it ended, and under at-most-once the newest that was,
    /// whose transactions may not have been committed.
    pub fn epochs(&self) -> std::ops::RangeInclusive<u64> {
        let back = match self.manifest.delivery {
            Delivery::ExactlyOnce | Delivery::AtLeastOnce => 0,
            Delivery::AtMostOnce => AT_MOST_ONCE_LOOKS_BACK,
        };
        let oldest = (self.base.0.saturating_add(1)).saturating_sub(back).max(1);
        oldest..=self.base.0.saturating_add(MAX_UNDECIDED_EPOCHS)
    }

    /// Every try that it may have begun and that no decision's handle names.
    pub fn tries(&self) -> impl Iterator<Item = AttemptRecord> {
        let first = |sink: &SinkId, epoch, lane| AttemptRecord { sink: sink.clone(), lane: Lane(lane), epoch, attempt: Attempt::FIRST };
        let firsts = self.manifest.sinks.iter().flat_map(move |sink| {
            self.epochs().map(Epoch).flat_map(move |epoch| (0..self.manifest.lanes).map(move |lane| first(&sink.sink, epoch, lane)))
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
    /// What the newest generation runs.
    pub manifest: Manifest,
    /// The newest decision.
    pub head: Head,
    /// The decisions since the newest snapshot, and every older one that has a handle unconfirmed, ascending.
    pub decisions: Vec<Decision>,
    /// The confirmations of those decisions' handles, of their replacements, and of what was committed once.
    pub confirmations: Vec<Confirmation>,
    /// The replacements of those decisions' handles, oldest first.
    pub replacements: Vec<Replacement>,
    /// What people have said of those decisions' handles and their replacements.
    pub resolutions: Vec<Resolution>,
    /// What ended generations may have left behind.
    pub debts: Vec<SweepDebt>,
    /// Whether the newest generation may have transactions that no decision names. False once its host has written that it stepped down with
    /// nothing under way; the next generation then owes no sweep for it.
    pub undecided_may_exist: bool,
    /// The newest generation's tries other than the first that no decision and no replacement names.
    pub attempts: Vec<AttemptRecord>,
}

impl PipelineFacts {
    /// What the newest generation leaves if it ends now: the debt that raising the next one makes of it.
    pub fn under_way(&self) -> Option<SweepDebt> {
        self.undecided_may_exist.then(|| SweepDebt {
            generation: self.generation,
            base: self.head.epoch,
            manifest: self.manifest.clone(),
            attempts: self.attempts.clone(),
        })
    }

    /// What a generation that owes a sweep was to commit once, and may not have committed.
    pub fn perhaps_lost(&self, debt: &SweepDebt) -> impl Iterator<Item = &PreparedHandle> {
        let (owing, epochs) = (debt.generation, debt.epochs());
        let open = self.decisions.iter().filter(move |made| made.generation == owing && epochs.contains(&made.epoch.0));
        open.flat_map(|decision| &decision.once).filter(|once| !self.is_confirmed(&once.transaction.label))
    }

    /// Is it durably known to be visible?
    fn is_confirmed(&self, label: &Label) -> bool {
        self.confirmations.iter().any(|confirmation| confirmation.label == *label)
    }
}

impl Durable<PipelineFacts> {
    /// The right to abort whatever a debt may have left. The debt's generation is older than the one these facts were read under, so it can
    /// decide nothing any more (EO-2).
    pub fn sweep(&self, debt: &SweepDebt) -> Result<Vec<AbortPermit>, ProtocolError> {
        let facts = self.get();
        if !facts.debts.contains(debt) || debt.generation >= facts.generation {
            return Err(ProtocolError::NotOwed { generation: debt.generation });
        }
        let labels = Labels::new(facts.ledger, facts.pipeline.clone());
        let transactions = debt.tries().map(|tried| tried.transaction(debt.generation, &labels));
        // What was committed once, and is known to be visible, may be forgotten by its target by now.
        let open = transactions.filter(|tried| tried.as_ref().map_or(true, |tried| !facts.is_confirmed(&tried.label)));
        open.map(|tried| Ok(debt.permit(tried?, &facts.manifest))).collect()
    }
}
