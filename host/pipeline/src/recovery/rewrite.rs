//! Decides whether a transaction that cannot commit may be aborted, and written again in pieces.
//! `settling` carries that out, and docs/design/0041-rewrite.md has the reasons.

use std::time::Duration;

use weir_ledger::LedgerError;
use weir_protocol::pieces::MAX_PIECES;
use weir_protocol::{Label, PipelineId, Retry, SinkManifest, Transaction};
use weir_records::{Bounds, Cause, PluginError};

use crate::base::note::{Note, StoredNote, unreadable};
use crate::base::spooled::is_deferred;

/// What the ledger notes about one transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Noted {
    /// The smallest pieces that were asked for.
    pub(crate) bounds: Bounds,
    /// Whether a host may have aborted it. A sink may call an aborted transaction
    /// `already-committed`, so no commit may follow.
    pub(crate) is_withdrawn: bool,
    /// Whether a commit has answered `unknown`.
    pub was_unknown: bool,
}

impl Noted {
    /// From all notes of a pipeline.
    pub fn read(
        pipeline: &PipelineId,
        notes: &[String],
        label: &Label,
    ) -> Result<Self, LedgerError> {
        let mut noted = Self::default();
        for text in notes {
            let StoredNote { kind, subject, .. } = StoredNote::read(pipeline, text)?;
            match (kind, subject.split_once('/')) {
                (Note::Unknown, _) => noted.was_unknown |= subject == label.as_str(),
                (Note::Rewrite | Note::Withdrawn, Some((named, records)))
                    if named == label.as_str() =>
                {
                    let records = records.parse().map_err(|_| unreadable(pipeline, text))?;
                    noted.bounds = noted.bounds.and(Bounds {
                        records: Some(records),
                        bytes: None,
                    });
                    noted.is_withdrawn |= matches!(kind, Note::Withdrawn);
                }
                _ => {}
            }
        }
        Ok(noted)
    }
}

/// The note of an operator's command.
pub fn request(transaction: &Transaction, records: u64) -> String {
    note(Note::Rewrite, transaction, records)
}

pub(super) fn note(
    kind: Note,
    Transaction { label, epoch, .. }: &Transaction,
    records: u64,
) -> String {
    kind.text(&format!("{label}/{records}"), *epoch)
}

/// The bounds that call for pieces after this error, without a command. An outage calls for none.
pub(super) fn bounds_after(error: &PluginError, of_sink: Bounds, of_epochs: Option<u64>) -> Bounds {
    match (error.known_cause(), error.retry()) {
        (Some(Cause::EpochTooLarge), _) => of_sink.and(Bounds {
            records: of_epochs,
            bytes: None,
        }),
        (_, Retry::Never) => of_sink,
        (_, Retry::Later) => Bounds::default(),
    }
}

/// Why a transaction is not rewritten.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Sent parts cannot be taken back.
    #[error(
        "its sink is deferred, so the target may hold some of its parts. See `weir explain \
         part-refused`"
    )]
    Deferred,
    /// The abort of a forgotten label succeeds, even if it was committed.
    #[error(
        "its target has answered `unknown`. Look for its records there, record the result with \
         `weir resolve`, and restart the host"
    )]
    WasUnknown,
    /// The same.
    #[error(
        "its target may have forgotten the label. Look for its records there, record the result \
         with `weir resolve`, and restart the host"
    )]
    TooOld,
    /// See [`MAX_PIECES`].
    #[error("it would need more than {MAX_PIECES} pieces. Allow larger ones")]
    TooManyPieces,
}

/// What is known about a transaction before its abort.
#[derive(Clone, Copy, Debug, Default)]
pub struct Candidate {
    /// The time since its decision.
    pub age: Duration,
    /// See [`Noted::was_unknown`].
    pub was_unknown: bool,
    /// Whether an operator has found that the target does not show it.
    pub found_lost: bool,
    /// How many transactions would replace it.
    pub pieces: u64,
}

impl Candidate {
    /// Succeeds if an abort that begins now would surely find an earlier commit.
    pub fn check(self, sink: &SinkManifest) -> Result<(), Refusal> {
        // The abort may arrive after an `open`, its own call, and the settle time.
        let way = Duration::from_millis(
            sink.call_ms
                .saturating_mul(2)
                .saturating_add(sink.settle_ms.into()),
        );
        if is_deferred(sink) {
            Err(Refusal::Deferred)
        } else if self.pieces > MAX_PIECES {
            Err(Refusal::TooManyPieces)
        } else if self.found_lost {
            Ok(())
        } else if self.was_unknown {
            Err(Refusal::WasUnknown)
        } else if sink
            .labels_kept_s
            .is_some_and(|kept| self.age.saturating_add(way) >= Duration::from_secs(kept))
        {
            Err(Refusal::TooOld)
        } else {
            Ok(())
        }
    }
}
