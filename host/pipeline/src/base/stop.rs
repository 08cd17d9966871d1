//! Errors that stop a pipeline. Each leads to a restart, the end of the pipeline, or the end of the
//! host.

use std::fmt;

use weir_ledger::{Holder, LedgerError, codes as ledger_codes};
use weir_protocol::invariants::Violation;
use weir_protocol::question::Question;
use weir_protocol::{
    Code, Epoch, Generation, Label, PreparedHandle, ProtocolError, Retry, SinkId, Slice, SplitId,
    Transaction,
};
use weir_records::source::SourceError;
use weir_records::{Call, Cause, PluginError, codes as plugin_codes};

use crate::base::codes;
use crate::base::lease::LeaseLost;

/// The consequence of a [`Stop`], from the least severe to the most severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Then {
    /// The pipeline restarts from the last decision, under its restart policy.
    Restart,
    /// This pipeline ends and needs an operator. Other pipelines continue.
    EndPipeline,
    /// The host ends, because it must make no more decisions.
    EndHost,
}

/// An error that stops a pipeline's generation, with its consequence.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message} [{code}]")]
pub struct Stop {
    /// The error code, which `weir explain <code>` describes.
    pub code: Code,
    /// What happened, where, and what to do.
    pub message: String,
    /// Whether the pipeline restarts, the pipeline ends, or the host ends.
    pub then: Then,
    /// The cause of a writer's error, if its sink has named one, or of too many dead letters.
    pub(crate) cause: Option<Cause>,
    /// The sink that cannot continue, if the error concerns only one.
    pub(crate) sink: Option<SinkId>,
    /// The decision with which an operator can let the pipeline continue.
    pub question: Option<Box<Question>>,
}

impl Stop {
    /// Logs that this error has stopped `pipeline`.
    pub(crate) fn log(&self, pipeline: &weir_protocol::PipelineId) {
        tracing::error!(%pipeline, code = self.code.text, "{}", self.message);
    }

    /// Creates a stop that has no [`Cause`] from a sink.
    pub fn new(code: Code, then: Then, message: String) -> Self {
        Self {
            code,
            message,
            then,
            cause: None,
            sink: None,
            question: None,
        }
    }

    /// Creates a stop that ends the pipeline, and needs an operator.
    pub(crate) fn end_pipeline(code: Code, message: String) -> Self {
        Self::new(code, Then::EndPipeline, message)
    }

    /// Adds the question that an operator can answer to continue.
    #[must_use]
    pub fn asking(self, question: Question) -> Self {
        Self {
            question: Some(question.into()),
            ..self
        }
    }

    /// Notes that the error concerns only this sink.
    pub(crate) fn of_sink(self, sink: &SinkId) -> Self {
        Self {
            sink: Some(sink.clone()),
            ..self
        }
    }

    /// Returns the more severe of two stops, or `self` if they are equal. Ending the host outranks
    /// ending the pipeline, which outranks a restart.
    pub(crate) fn more_severe(self, other: Option<Self>) -> Self {
        other.filter(|other| other.then > self.then).unwrap_or(self)
    }

    /// Whether all commits and aborts must wait for an operator.
    pub(crate) fn leaves_targets_alone(&self) -> bool {
        const LOOK_FIRST: [Code; 11] = [
            plugin_codes::DATA_LOST,
            plugin_codes::PART_UNKNOWN,
            ledger_codes::LEDGER_IS_OLDER,
            codes::TRANSACTION_LOST,
            codes::RANGE_GONE,
            codes::RANGE_CHANGED,
            codes::TRANSACTION_UNKNOWN,
            codes::UNSETTLED_OBLIGATIONS,
            codes::PIPELINE_MOVED,
            ledger_codes::LEDGER_CORRUPT,
            ledger_codes::INVARIANT_VIOLATED,
        ];
        LOOK_FIRST.contains(&self.code)
    }

    /// Whether an instance reached its memory or table limit. A plugin that leaks memory can
    /// continue in a new instance.
    pub(crate) fn is_used_up_instance(&self) -> bool {
        [plugin_codes::PLUGIN_MEMORY, plugin_codes::PLUGIN_TABLE].contains(&self.code)
    }

    /// Whether a repair failed because the source or the sink treats a record differently now.
    pub(crate) fn is_change_of_records(&self) -> bool {
        [
            codes::RANGE_GONE,
            codes::RANGE_CHANGED,
            codes::RECORD_REJECTED,
            plugin_codes::PLUGIN_BAD_DATA,
        ]
        .contains(&self.code)
    }

    /// Whether the ledger is temporarily unavailable. The pipeline waits out such an outage,
    /// whatever its restart policy says.
    pub(crate) fn is_ledger_outage(&self) -> bool {
        self.code == ledger_codes::LEDGER_UNAVAILABLE && self.then == Then::Restart
    }

    /// Adds to the message that the restart policy allows no further attempt.
    pub(crate) fn gave_up(mut self, tries: u32) -> Self {
        self.message = format!("{}; Weir gave up after {tries} attempts", self.message);
        self
    }

    /// The stop for a bug in the host.
    pub fn internal(message: impl fmt::Display) -> Self {
        Self::end_pipeline(
            codes::INTERNAL,
            format!("{message}; this is a bug in the host, please report it"),
        )
    }

    /// The stop for a plugin call that failed before the decision. `conflict` on `begin` means that
    /// a host with a newer ledger used the label.
    pub fn from_plugin(sink: &SinkId, error: PluginError) -> Self {
        let then = match error.retry() {
            Retry::Later => Then::Restart,
            Retry::Never => Then::EndPipeline,
        };
        if error.call() == Call::Begin && error.code() == plugin_codes::PLUGIN_CONFLICT {
            return Self::end_pipeline(
                ledger_codes::LEDGER_IS_OLDER,
                format!(
                    "sink {sink}: the target already knows a label that this ledger never used: \
                     {error}. The ledger is older than the target: it is a restored copy, or it \
                     lost its last writes. Restore the newest ledger, or start over under another \
                     pipeline name"
                ),
            );
        }
        let is_writer_call = matches!(error.call(), Call::Begin | Call::Invoke | Call::Precommit);
        let cause = if is_writer_call {
            error.known_cause()
        } else {
            None
        };
        Self {
            cause,
            sink: Some(sink.clone()),
            ..Self::new(
                error.code(),
                then,
                format!("sink {sink}: {error}{}", last_lines(&error)),
            )
        }
    }

    /// Names the affected records in a `bad-data` error.
    pub(crate) fn about(mut self, records: &str) -> Self {
        if self.code == plugin_codes::PLUGIN_BAD_DATA {
            self.message = format!(
                "{}\n    the transaction held {records}; none of them is visible in the target",
                self.message
            );
            return self.without_dead_letters();
        }
        self
    }

    /// Adds the advice to configure a dead-letter sink, which could have taken the record that
    /// stopped the pipeline.
    pub(crate) fn without_dead_letters(mut self) -> Self {
        self.message.push_str(
            "\n    To send such records to a dead-letter queue and continue, add a `dead_letter` \
             sink to the pipeline",
        );
        self
    }

    /// The stop for an error while reading a split.
    pub(crate) fn from_source(split: &SplitId, error: SourceError) -> Self {
        let message = format!("{} (split {split})", error.message);
        Self::from_discovery(SourceError { message, ..error })
    }

    /// The stop for an error of the source as a whole, as when it lists its splits.
    pub fn from_discovery(error: SourceError) -> Self {
        let then = if error.retry {
            Then::Restart
        } else {
            Then::EndPipeline
        };
        Self {
            question: error.question,
            ..Self::new(error.code, then, error.message)
        }
    }

    /// The stop for a record that a sink rejects in a pipeline without a dead-letter sink.
    /// `idempotent` is a sink that already shows undecided records, if there is one.
    pub(crate) fn rejected(
        sink: &SinkId,
        record: &str,
        reason: &str,
        idempotent: Option<&SinkId>,
    ) -> Self {
        let advice = match idempotent {
            None => {
                "No record of its epoch was written; fix the record or the sink's config".to_owned()
            }
            Some(other) => format!(
                "Sink {other} may already hold other records of this epoch under their record \
                 numbers, so do not add or remove records. Fix the record in its place, or fix \
                 the sink's config"
            ),
        };
        let message = format!(
            "sink {sink} permanently rejects {record}: {reason}. {advice}, and \
             start Weir again"
        );
        Self::end_pipeline(codes::RECORD_REJECTED, message).of_sink(sink)
    }

    /// The stop for a target that keeps losing a transaction after repeated repairs.
    pub(crate) fn lost_again(lost: &PreparedHandle, repairs: u32) -> Self {
        let transaction = &lost.transaction;
        let cause = match lost.is_spooled() {
            true => {
                "something removes or damages the files in the spool folder before they are sent"
            }
            false => {
                "something at the target drops prepared transactions before they can be committed"
            }
        };
        Self::end_pipeline(
            codes::TRANSACTION_LOST,
            format!(
                "sink {} lost the records of epoch {} again, most recently in transaction {}, \
                 after they were rewritten {repairs} times: {cause}",
                transaction.sink, transaction.epoch, transaction.label
            ),
        )
    }

    /// The stop for records that must be read again, but that the source no longer has.
    pub(crate) fn range_gone(slice: &Slice, place: &str, error: &SourceError) -> Self {
        Self::end_pipeline(
            codes::RANGE_GONE,
            format!(
                "{} have to be read again, and the source no longer has them: {} [{}]. Restore \
                 the original contents of {}, or write those records to the target by hand",
                range(slice, place),
                error.message,
                error.code,
                slice.split
            ),
        )
    }

    /// The stop for records that must be read again, but that have changed in the source.
    pub(crate) fn range_changed(slice: &Slice, found: &Slice, place: &str) -> Self {
        let differ = if (found.first, found.records, found.gaps)
            != (slice.first, slice.records, slice.gaps)
        {
            format!(
                "the source now has {} records there, starting at record {}",
                found.records, found.first
            )
        } else if found.bytes != slice.bytes {
            format!(
                "they had {} bytes and have {} now",
                slice.bytes, found.bytes
            )
        } else {
            "their bytes differ".to_owned()
        };
        Self::end_pipeline(
            codes::RANGE_CHANGED,
            format!(
                "{} have to be read again, but they have changed: {differ} (EO-8). Restore the \
                 original contents of {}",
                range(slice, place),
                slice.split
            ),
        )
    }

    /// The stop for a sink that rejects a record in a repair, although it took the record before.
    pub(crate) fn rejected_again(
        sink: &SinkId,
        split: &SplitId,
        record: u64,
        reason: &str,
    ) -> Self {
        Self::end_pipeline(
            codes::RECORD_REJECTED,
            format!(
                "sink {sink} now rejects record {record} of split {split}, which it accepted \
                 before its transaction was lost: {reason}. The record belongs to a completed \
                 checkpoint, so Weir cannot skip it. Fix the target so that it accepts the \
                 record, and start Weir again"
            ),
        )
    }

    /// Adds to the message that the error happened during the repair of `lost`.
    pub(crate) fn in_repair_of(mut self, lost: &PreparedHandle) -> Self {
        let Transaction { label, epoch, .. } = &lost.transaction;
        let which = if lost.is_spooled() {
            "which needs a new spool file"
        } else {
            "which its target lost"
        };
        self.message = format!(
            "{}\n    while repairing transaction {label} of epoch {epoch}, {which}",
            self.message
        );
        self
    }

    /// The stop for a transaction about which an operator has answered while the generation
    /// worked on it. The next generation starts at once, and acts on the answer.
    pub(crate) fn answered_meanwhile(label: &Label) -> Self {
        Self::new(
            codes::TRANSACTION_NOT_OPEN,
            Then::Restart,
            format!("an operator has answered a question about transaction {label}"),
        )
    }

    /// The stop for a target that cannot say whether a decided transaction is visible.
    pub(crate) fn unknown(transaction: &Transaction) -> Self {
        Self::end_pipeline(
            codes::TRANSACTION_UNKNOWN,
            format!(
                "sink {} no longer remembers transaction {} of epoch {}, whose checkpoint has \
                 completed: check in the target whether its records are visible",
                transaction.sink, transaction.label, transaction.epoch
            ),
        )
    }

    /// The stop for an undecided transaction that its target has lost or forgotten, under
    /// at-least-once. `has` is the verb of the message, such as "has lost".
    pub(crate) fn read_again(transaction: &Transaction, has: &str) -> Self {
        Self::new(
            codes::TRANSACTION_READ_AGAIN,
            Then::Restart,
            format!(
                "sink {} {has} transaction {} of epoch {}, whose checkpoint has not completed, so \
                 Weir reads its records again",
                transaction.sink, transaction.label, transaction.epoch
            ),
        )
    }

    /// The stop for a target that shows a transaction which this ledger never decided.
    pub(crate) fn ledger_is_older(transaction: &Transaction) -> Self {
        Self::end_pipeline(
            ledger_codes::LEDGER_IS_OLDER,
            format!(
                "sink {} has committed transaction {} of epoch {}, for which this ledger has no \
                 completed checkpoint. The ledger is older than the target: it is a restored \
                 copy, or it lost its last writes. Restore the newest ledger, or start over under \
                 another pipeline name",
                transaction.sink, transaction.label, transaction.epoch
            ),
        )
    }

    /// The stop for a sink that opened late and writes to a different target than its obligations
    /// name. The next start compares all targets.
    pub(crate) fn writes_elsewhere(sink: &SinkId, owed: &str, found: &str) -> Self {
        Self::new(
            codes::UNSETTLED_OBLIGATIONS,
            Then::Restart,
            format!(
                "sink {sink} now writes to {found}, but still has pending commits or aborts at \
                 {owed}"
            ),
        )
    }

    /// The stop for a generation that turns out to be raised already. This host holds the lease, so
    /// most likely the answer to its own last attempt was lost.
    pub(crate) fn raised_unheard(generation: Generation) -> Self {
        let message = format!(
            "the ledger has already started generation {generation}: its response to an earlier \
             attempt was lost"
        );
        Self::new(ledger_codes::LEDGER_UNAVAILABLE, Then::Restart, message)
    }

    /// The stop for a decision that the ledger refused, because another generation was raised.
    pub(crate) fn fenced(epoch: Epoch, found: weir_protocol::Generation) -> Self {
        Self::new(
            ledger_codes::FENCED,
            Then::EndHost,
            format!(
                "the ledger rejected the checkpoint of epoch {epoch}, because generation {found} \
                 runs this pipeline now"
            ),
        )
    }

    /// The stop for a decision whose outcome is unknown when there is no time left to ask the
    /// ledger again.
    pub(crate) fn outcome_unknown(epoch: Epoch) -> Self {
        Self::new(
            ledger_codes::LEDGER_UNAVAILABLE,
            Then::EndHost,
            format!(
                "the ledger has not responded, so it is unknown whether the checkpoint of epoch \
                 {epoch} has completed; Weir checks this at the next start"
            ),
        )
    }

    /// The stop for a host that finds the lease held by another, and does not wait for it.
    pub fn lease_held(ledger: &str, other: &Holder) -> Self {
        Self::new(
            codes::LEASE_HELD,
            Then::EndHost,
            format!(
                "another host holds {ledger}: {other}. Only one host at a time can run a ledger's \
                 pipelines. To change one pipeline, run `weir pause PIPELINE` or stop that host, \
                 and then repeat this command. To start a standby host instead, use `weir run` \
                 without --no-wait"
            ),
        )
    }

    /// The stop for a lost lease.
    pub(crate) fn from_lease(lost: LeaseLost) -> Self {
        let code = match lost {
            LeaseLost::Taken(_) | LeaseLost::NotRenewed => ledger_codes::LEASE_LOST,
            LeaseLost::Ledger { code, .. } => code,
        };
        Self::new(code, Then::EndHost, lost.to_string())
    }

    /// The stop for a failed ledger call.
    pub fn from_ledger(error: LedgerError) -> Self {
        let then = match error {
            LedgerError::Unavailable { .. }
            | LedgerError::Paused { .. }
            | LedgerError::NotPaused { .. } => Then::Restart,
            LedgerError::Corrupt { .. } | LedgerError::Older { .. } => Then::EndPipeline,
            LedgerError::Fenced { .. }
            | LedgerError::LeaseLost { .. }
            | LedgerError::CannotOpen { .. }
            | LedgerError::MustRestart { .. } => Then::EndHost,
            LedgerError::Protocol(error) => return error.into(),
        };
        Self::new(error.code(), then, error.to_string())
    }
}

impl From<LedgerError> for Stop {
    fn from(error: LedgerError) -> Self {
        Self::from_ledger(error)
    }
}

impl From<LeaseLost> for Stop {
    fn from(lost: LeaseLost) -> Self {
        Self::from_lease(lost)
    }
}

impl From<ProtocolError> for Stop {
    fn from(error: ProtocolError) -> Self {
        let code = match &error {
            ProtocolError::WrongContents { .. } | ProtocolError::WrongRoutes { .. } => {
                codes::PREPARED_WRONG
            }
            ProtocolError::DecisionTooLarge { .. } => codes::DECISION_TOO_LARGE,
            _ => ledger_codes::INVARIANT_VIOLATED,
        };
        Self::end_pipeline(code, error.to_string())
    }
}

impl From<Violation> for Stop {
    fn from(violation: Violation) -> Self {
        Self::end_pipeline(ledger_codes::INVARIANT_VIOLATED, violation.to_string())
    }
}

/// Describes a slice for an error message.
fn range(slice: &Slice, place: &str) -> String {
    format!(
        "{} records of {place}, from record {} on",
        slice.records, slice.first
    )
}

/// The plugin's last log lines, indented for an error message.
fn last_lines(error: &PluginError) -> String {
    error
        .log()
        .iter()
        .map(|line| format!("\n    {line}"))
        .collect()
}
