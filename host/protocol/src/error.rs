//! Violated invariants and impossible facts, with the expected and the actual values.

use thiserror::Error;

use crate::ids::{
    Attempt, Epoch, Generation, Hash, Label, Lane, MAX_LABEL_BYTES, MAX_NAME_BYTES,
    MAX_SPLIT_ID_BYTES, SinkId, SplitId,
};

/// Why the protocol refuses to continue. A retry never helps.
#[derive(Debug, Error)]
pub enum ProtocolError {
    /// A name that does not match its pattern.
    #[error(
        "{what} name {text:?} is not allowed: a pipeline or sink name matches [a-z0-9][a-z0-9_-]* \
         and has at most {MAX_NAME_BYTES} characters, a split name has at most \
         {MAX_SPLIT_ID_BYTES} bytes without control characters, and a label has at most \
         {MAX_LABEL_BYTES} characters of [a-z0-9-]"
    )]
    BadName {
        /// The kind of name, such as `sink`.
        what: &'static str,
        /// The invalid name.
        text: String,
    },
    /// A number that is too large for a label.
    #[error(
        "generation {generation}, epoch {epoch}, lane {lane}, attempt {attempt}: one of them is \
         too large for a label"
    )]
    NumberTooLarge {
        /// The generation.
        generation: Generation,
        /// The epoch.
        epoch: Epoch,
        /// The lane.
        lane: Lane,
        /// The attempt.
        attempt: Attempt,
    },
    /// A durable value that cannot be written as text.
    #[error("cannot encode a {what}")]
    Encode {
        /// The kind of value.
        what: &'static str,
        /// The cause.
        source: serde_json::Error,
    },
    /// A durable value that cannot be read back.
    #[error("cannot decode a {what}; the ledger was damaged, or written by a newer version")]
    Decode {
        /// The kind of value.
        what: &'static str,
        /// The cause.
        source: serde_json::Error,
    },
    /// A decision exceeds the size limit.
    #[error(
        "the checkpoint of epoch {epoch} has {bytes} bytes, more than the {} allowed; make \
         checkpoints more often, or read fewer splits in one pipeline",
        crate::facts::MAX_DECISION_BYTES
    )]
    DecisionTooLarge {
        /// The epoch.
        epoch: Epoch,
        /// Its size.
        bytes: usize,
    },
    /// A handle that is larger than the contract allows.
    #[error(
        "sink {sink} returned a handle of {bytes} bytes; at most {} are allowed",
        crate::facts::MAX_HANDLE_BYTES
    )]
    HandleTooLarge {
        /// The sink.
        sink: SinkId,
        /// Its size.
        bytes: usize,
    },
    /// A decision that does not follow the one before it (EO-4).
    #[error(
        "EO-4: the checkpoint of epoch {epoch} follows hash {found}, but the one before it has \
         hash {expected}; the ledger was damaged or edited"
    )]
    ChainBroken {
        /// The epoch whose decision does not fit.
        epoch: Epoch,
        /// The hash of the decision before it.
        expected: Hash,
        /// The hash that it names.
        found: Hash,
    },
    /// The positions cannot be derived from the facts.
    #[error(
        "the checkpoints up to epoch {epoch} have no snapshot of all positions; the ledger was \
         damaged or edited"
    )]
    NoSnapshot {
        /// The newest decision's epoch.
        epoch: Epoch,
    },
    /// A confirmation or a replacement of a handle that no decision names (EO-1).
    #[error("EO-1: the ledger refers to transaction {label}, which is in no completed checkpoint")]
    Unnamed {
        /// The label.
        label: Label,
    },
    /// A confirmation whose verdict does not say that the transaction is visible (EO-1).
    #[error(
        "EO-1: transaction {label} is recorded as committed, but its commit result does not say \
         that it is visible"
    )]
    NotVisible {
        /// The label.
        label: Label,
    },
    /// A generation continued after it stepped down.
    #[error(
        "EO-7: generation {generation} has ended, so it may no longer begin transactions or \
         complete checkpoints"
    )]
    SteppedDown {
        /// The generation.
        generation: Generation,
    },
    /// An epoch is out of order.
    #[error("epoch {found} is out of order: expected {expected}")]
    OutOfTurn {
        /// The epoch that is due.
        expected: Epoch,
        /// The actual epoch.
        found: Epoch,
    },
    /// A sweep for a generation that has no debt.
    #[error(
        "EO-2: generation {generation} has no pending abort of leftover transactions, or has not \
         ended"
    )]
    NotOwed {
        /// The generation.
        generation: Generation,
    },
    /// A right to commit that the generation's delivery does not give (EO-1).
    #[error("EO-1: epoch {epoch} may not be committed with this permit: {problem}")]
    NoSuchRight {
        /// The epoch.
        epoch: Epoch,
        /// Describes the mismatch.
        problem: String,
    },
    /// A sink's prepared transaction does not match the records that were read (EO-6).
    #[error("EO-6: epoch {epoch}: sink {sink}, lane {lane}: {problem}")]
    WrongContents {
        /// The epoch.
        epoch: Epoch,
        /// The sink.
        sink: SinkId,
        /// The lane.
        lane: Lane,
        /// Describes the mismatch, with both figures.
        problem: String,
    },
    /// The transactions of a lane's tables do not add up to the records that were read (EO-6).
    #[error("EO-6: epoch {epoch}: lane {lane}: {problem}")]
    WrongRoutes {
        /// The epoch.
        epoch: Epoch,
        /// The lane.
        lane: Lane,
        /// Describes the mismatch.
        problem: String,
    },
    /// A lane's positions do not match its slices (EO-3).
    #[error(
        "EO-3: epoch {epoch}: lane {lane} read split {split} to one position but resumes at \
         another"
    )]
    WrongPosition {
        /// The epoch.
        epoch: Epoch,
        /// The lane.
        lane: Lane,
        /// The split.
        split: SplitId,
    },
    /// Records were read for a window, and its state stayed the same (EO-10).
    #[error("EO-10: epoch {epoch}: lane {lane} read records that the window did not receive")]
    StateMissing {
        /// The epoch.
        epoch: Epoch,
        /// The lane.
        lane: Lane,
    },
    /// A lane that the manifest does not have (EO-6).
    #[error("EO-6: epoch {epoch}: there is no lane {lane}, the manifest has {lanes}")]
    NoSuchLane {
        /// The epoch.
        epoch: Epoch,
        /// The lane.
        lane: Lane,
        /// How many there are, numbered from 0.
        lanes: u32,
    },
    /// An invariant that events broke.
    #[error(transparent)]
    Violation(#[from] crate::invariants::Violation),
}
