//! Decides whether a decided transaction that cannot commit may be aborted, and written again in
//! smaller [pieces](crate::pieces). docs/internals/design/checkpoints.md has the reasons.

use std::time::Duration;

use crate::facts::SinkManifest;
use crate::ids::{Label, Transaction};
use crate::notes::Note;
use crate::pieces::MAX_PIECES;

/// Returns the note with which an operator asks for a transaction to be rewritten, in pieces of at
/// most `max_records` records.
pub fn request(transaction: &Transaction, max_records: u64) -> Note {
    Note::Rewrite {
        label: transaction.label.clone(),
        max_records,
        epoch: transaction.epoch,
    }
}

/// What the ledger's notes say about the rewrite of one transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RewriteNotes {
    /// The smallest limit on the records of a piece that any note asks for.
    pub max_records: Option<u64>,
    /// Whether a host may have aborted the transaction. A sink may answer `already-committed` for
    /// an aborted transaction, so a commit can no longer tell whether the records are visible.
    pub is_withdrawn: bool,
    /// Whether the target has answered `unknown` to a commit of the transaction.
    pub was_unknown: bool,
}

impl RewriteNotes {
    /// Collects what a pipeline's notes say about the transaction with this label.
    pub fn of(notes: &[Note], transaction: &Label) -> Self {
        let mut found = Self::default();
        for note in notes {
            if let Note::Unknown { label, .. } = note {
                found.was_unknown |= label == transaction;
            }
            if let Note::Rewrite {
                label, max_records, ..
            }
            | Note::Withdrawn {
                label, max_records, ..
            } = note
                && label == transaction
            {
                found.max_records = Some(found.max_records.unwrap_or(u64::MAX).min(*max_records));
                found.is_withdrawn |= matches!(note, Note::Withdrawn { .. });
            }
        }
        found
    }
}

/// What is known about a decided transaction before it is aborted for a rewrite.
#[derive(Clone, Copy, Debug, Default)]
pub struct RewriteCandidate {
    /// The time since the transaction was decided.
    pub age: Duration,
    /// Whether the target has answered `unknown` to a commit of the transaction.
    pub was_unknown: bool,
    /// Whether an operator has found that the target does not show the transaction's records.
    pub found_lost: bool,
    /// The number of new transactions that would replace this one.
    pub pieces: u64,
}

impl RewriteCandidate {
    /// Succeeds if the transaction may be aborted now. That requires that the abort would surely
    /// detect an earlier commit, or that an operator has ruled one out.
    pub fn check(self, sink: &SinkManifest) -> Result<(), RewriteRefusal> {
        // The abort may take effect only after an `open` call, its own call, and the settle time.
        let abort_delay = Duration::from_millis(
            sink.call_ms
                .saturating_mul(2)
                .saturating_add(sink.settle_ms.into()),
        );
        let age_at_abort = self.age.saturating_add(abort_delay);
        let may_be_forgotten = sink
            .labels_kept_s
            .is_some_and(|kept| age_at_abort >= Duration::from_secs(kept));
        if sink.is_deferred() {
            Err(RewriteRefusal::Deferred)
        } else if self.pieces > MAX_PIECES {
            Err(RewriteRefusal::TooManyPieces)
        } else if self.found_lost {
            Ok(())
        } else if self.was_unknown {
            Err(RewriteRefusal::WasUnknown)
        } else if may_be_forgotten {
            Err(RewriteRefusal::TooOld)
        } else {
            Ok(())
        }
    }
}

/// Why a transaction must not be rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RewriteRefusal {
    /// The sink is deferred, and the parts that it has sent cannot be taken back.
    #[error(
        "its sink is deferred, so the target may hold some of its parts. See `weir explain \
         part-refused`"
    )]
    Deferred,
    /// The target has forgotten the label. An abort would succeed even if the transaction was
    /// committed.
    #[error(
        "its target has responded with `unknown`, so it no longer remembers the transaction. Look \
         for the records there, and record the result with `weir resolve`"
    )]
    WasUnknown,
    /// The target may have forgotten the label when the abort arrives. The abort would then succeed
    /// even if the transaction was committed.
    #[error(
        "its target may have forgotten the label. Look for its records there, and record the \
         result with `weir resolve`"
    )]
    TooOld,
    /// The rewrite would need more than [`MAX_PIECES`] transactions.
    #[error(
        "it would need more than {MAX_PIECES} smaller transactions. Allow more records in each"
    )]
    TooManyPieces,
}
