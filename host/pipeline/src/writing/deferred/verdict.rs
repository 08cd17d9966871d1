//! Decides what happens to a *piece*: a part, or a half of a piece. Design note 32 has the reasons.
//!
//! Halves have new keys. So a refused piece is split only if no request with its key can have
//! stored a record.

use weir_records::{Cause, PluginError, codes};

/// What the target may hold of the piece that comes next.
#[derive(Clone, Debug)]
pub(super) enum Stored {
    /// Nothing, and no host has sent a later piece.
    Nothing,
    /// Any of its records.
    Unknown(Later),
    /// Some records, as this answer says. A repeat could double them.
    Partly(Later, PluginError),
}

/// Whether any host has sent a later piece of the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Later {
    Unsent,
    MaybeSent,
}

/// What the ledger notes about a piece.
#[derive(Clone, Copy, Debug)]
pub(super) enum Noted {
    Nothing,
    Split,
    SetAside,
    Found,
}

/// The first step with a piece.
#[derive(Debug)]
pub(super) enum Begin {
    Send,
    /// An operator has found it at the target.
    Skip,
    /// Its halves take its place.
    Halve,
    /// Its file may be missing, so write that again.
    SetAside,
    /// Go on as if the target had given this answer again.
    Recall(PluginError),
}

/// The step after a failed request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum AfterError {
    /// Send it again later, with the same key.
    Retry,
    /// Note a split. Only a durable note allows a half to be sent.
    Split,
    /// Set it aside, or else let it wait.
    Refuse {
        /// Whether the target may hold some of its records.
        is_doubtful: bool,
        /// Whether the ledger may note that it waits. After a restart, later pieces can then still
        /// be split.
        may_note_wait: bool,
    },
}

impl Stored {
    /// The state of a piece that this commit has not yet tried.
    pub(super) fn untried(sent: Later) -> Self {
        match sent {
            Later::Unsent => Self::Nothing,
            Later::MaybeSent => Self::Unknown(Later::MaybeSent),
        }
    }

    pub(super) fn later(&self) -> Later {
        match self {
            Self::Nothing => Later::Unsent,
            Self::Unknown(later) | Self::Partly(later, _) => *later,
        }
    }

    /// The ledger notes that this piece has waited ever since its refusal, so no later one was
    /// sent.
    pub(super) fn having_waited(&self) -> Self {
        match self {
            Self::Nothing => Self::Nothing,
            Self::Unknown(_) => Self::Unknown(Later::Unsent),
            Self::Partly(_, answer) => Self::Partly(Later::Unsent, answer.clone()),
        }
    }

    pub(super) fn begin(&self, noted: Noted) -> Begin {
        match (noted, self) {
            (Noted::Split, _) => Begin::Halve,
            (Noted::Found, _) => Begin::Skip,
            (Noted::SetAside, _) => Begin::SetAside,
            (Noted::Nothing, Self::Partly(_, answer)) => Begin::Recall(answer.clone()),
            (Noted::Nothing, Self::Nothing | Self::Unknown(_)) => Begin::Send,
        }
    }

    /// An accepted piece is sent again if the ledger fails before the commit moves on.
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
                may_note_wait: stored_nothing && self.later() == Later::Unsent,
            }
        };
        (state, step)
    }
}
