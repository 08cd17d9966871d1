//! Decides what happens to a *piece*: a part, or a half of a piece.
//! docs/internals/design/deferred-sinks.md has the reasons.
//!
//! Halves have new keys. So a refused piece is split only if no request with its key can have
//! stored a record.

use weir_protocol::notes::PartFact;
use weir_records::{Cause, PluginError, codes};

/// What the target may already hold of the piece that is sent next.
#[derive(Clone, Debug)]
pub(super) enum PieceState {
    /// The target holds nothing of the piece, and no host has sent a later piece.
    Nothing,
    /// The target may hold any of the piece's records.
    Unknown(LaterPieces),
    /// The target holds some of the piece's records, as this answer says. A retry could duplicate
    /// them.
    Partly(LaterPieces, PluginError),
}

/// Whether any host has sent a later piece of the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LaterPieces {
    Unsent,
    MaybeSent,
}

/// What the ledger notes about a piece.
#[derive(Clone, Copy, Debug)]
pub(super) enum PieceNote {
    Nothing,
    Split,
    SetAside,
    Found,
}

impl PieceNote {
    /// What the notes say about the piece with this key. `sent_key` differs from `key` if an
    /// operator has given the piece a new key.
    pub(super) fn of(has: impl Fn(PartFact, &str) -> bool, key: &str, sent_key: &str) -> Self {
        if has(PartFact::Split, key) {
            Self::Split
        } else if has(PartFact::Found, sent_key) {
            Self::Found
        } else if has(PartFact::SetAside, sent_key) {
            Self::SetAside
        } else {
            Self::Nothing
        }
    }
}

/// The first action to take with a piece.
#[derive(Debug)]
pub(super) enum PieceAction {
    Send,
    /// Skip the piece, because an operator has found it at the target.
    Skip,
    /// Send the two halves of the piece in its place.
    Halve,
    /// The piece was set aside before. Its file may be missing, so make its dead letters again.
    SetAside,
    /// Do not send the piece, and continue as if the target had given this answer again.
    Recall(PluginError),
}

/// The action to take after a failed request for a piece.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AfterError {
    /// Send the piece again later, with the same key.
    Retry,
    /// Note that the piece is split. A half may be sent only once that note is durable.
    Split,
    /// Make dead letters of the piece if the pipeline allows that, and otherwise let it wait.
    Refuse {
        /// Whether the target may hold some of the piece's records.
        is_doubtful: bool,
        /// Whether the ledger may note that the piece waits. After a restart, later pieces can then
        /// still be split.
        may_note_wait: bool,
    },
}

impl PieceState {
    /// The state of a piece that this commit has not yet tried.
    pub(super) fn untried(sent: LaterPieces) -> Self {
        match sent {
            LaterPieces::Unsent => Self::Nothing,
            LaterPieces::MaybeSent => Self::Unknown(LaterPieces::MaybeSent),
        }
    }

    pub(super) fn later(&self) -> LaterPieces {
        match self {
            Self::Nothing => LaterPieces::Unsent,
            Self::Unknown(later) | Self::Partly(later, _) => *later,
        }
    }

    /// The state once the ledger's notes show that this piece has waited ever since its refusal, so
    /// that no later piece was sent.
    pub(super) fn having_waited(&self) -> Self {
        match self {
            Self::Nothing => Self::Nothing,
            Self::Unknown(_) => Self::Unknown(LaterPieces::Unsent),
            Self::Partly(_, answer) => Self::Partly(LaterPieces::Unsent, answer.clone()),
        }
    }

    pub(super) fn begin(&self, noted: PieceNote) -> PieceAction {
        match (noted, self) {
            (PieceNote::Split, _) => PieceAction::Halve,
            (PieceNote::Found, _) => PieceAction::Skip,
            (PieceNote::SetAside, _) => PieceAction::SetAside,
            (PieceNote::Nothing, Self::Partly(_, answer)) => PieceAction::Recall(answer.clone()),
            (PieceNote::Nothing, Self::Nothing | Self::Unknown(_)) => PieceAction::Send,
        }
    }

    /// The state after the target has accepted the piece. The piece is still sent again if the
    /// ledger fails before the commit moves on.
    pub(super) fn after_success(&self) -> Self {
        Self::Unknown(self.later())
    }

    pub(super) fn after_error(&self, error: &PluginError, has_halves: bool) -> (Self, AfterError) {
        let is_refusal = error.code() == codes::PLUGIN_BAD_DATA;
        let stored_nothing = error.known_cause() == Some(Cause::StoredNothing);
        let state = if stored_nothing {
            self.clone()
        } else if is_refusal && error.known_cause() == Some(Cause::PartlyStored) {
            Self::Partly(self.later(), error.clone())
        } else {
            Self::Unknown(self.later())
        };
        let is_doubtful = !matches!(state, Self::Nothing);
        let step = if !is_refusal {
            AfterError::Retry
        } else if has_halves && !is_doubtful {
            AfterError::Split
        } else {
            AfterError::Refuse {
                is_doubtful,
                may_note_wait: stored_nothing && self.later() == LaterPieces::Unsent,
            }
        };
        (state, step)
    }
}
