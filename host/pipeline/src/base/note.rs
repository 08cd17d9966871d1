//! A note in the ledger is the text `KIND SUBJECT EPOCH`.

use weir_ledger::LedgerError;
use weir_protocol::{Epoch, PipelineId};

/// At most two epochs are unconfirmed, so no commit needs a note of this age.
pub(crate) const EPOCHS_KEPT: u64 = 16;
/// The epoch of a note that stays.
pub(crate) const FOR_EVER: Epoch = Epoch(u64::MAX);

/// The kinds of notes. The subject of most is a part's key.
#[derive(Clone, Copy, Debug)]
pub enum Note {
    /// The part is never sent again. Its halves take its place.
    Split,
    /// The part was refused, and no later part of its transaction has been sent.
    Waits,
    /// The commit has gone on behind a part that waited.
    WentOn,
    /// The part has stored nothing, and is never sent again. `weir replay` relies on that.
    SetAside,
    /// An operator has given the part a new key.
    Rekeyed,
    /// The subject is a target that has answered once.
    Reached,
    /// An operator has found the part at its target.
    Found,
    /// An operator has found that the target lacks the part and the later ones. It is removed
    /// before the next `send`.
    Missing,
    /// An operator wants a transaction rewritten in pieces. The subject is `LABEL/RECORDS`.
    Rewrite,
    /// A host may have aborted this decided transaction. The subject is the same.
    Withdrawn,
    /// The commit of this label has answered `unknown`.
    Unknown,
    /// A sink has delivered records to its table. The subject is `SINK/HASH`, with the hash of the
    /// target's name.
    Filled,
    /// A generation writes to an idempotent sink. The subject is `NUMBERING/GENERATION`.
    IdsOpen,
    /// Such a sink may hold these undecided records. The subject is
    /// `NUMBERING/FIRST/END/SUM/SPLIT`.
    IdsSent,
    /// It may hold undecided records of any split. The subject is `NUMBERING`.
    IdsUnknown,
}

impl Note {
    const ALL: [Self; 15] = [
        Self::Split,
        Self::Waits,
        Self::WentOn,
        Self::SetAside,
        Self::Rekeyed,
        Self::Reached,
        Self::Found,
        Self::Missing,
        Self::Rewrite,
        Self::Withdrawn,
        Self::Unknown,
        Self::Filled,
        Self::IdsOpen,
        Self::IdsSent,
        Self::IdsUnknown,
    ];

    /// The note as the ledger keeps it.
    pub fn text(self, subject: &str, epoch: Epoch) -> String {
        format!("{} {}", self.name(subject), epoch.0)
    }

    pub(crate) fn name(self, subject: &str) -> String {
        let kind = match self {
            Self::Split => "split",
            Self::Waits => "waits",
            Self::WentOn => "went-on",
            Self::SetAside => "set-aside",
            Self::Rekeyed => "rekeyed",
            Self::Reached => "reached",
            Self::Found => "found",
            Self::Missing => "missing",
            Self::Rewrite => "rewrite",
            Self::Withdrawn => "withdrawn",
            Self::Unknown => "unknown",
            Self::Filled => "filled",
            Self::IdsOpen => "ids-open",
            Self::IdsSent => "ids-sent",
            Self::IdsUnknown => "ids-unknown",
        };
        format!("{kind} {subject}")
    }
}

/// A stored note.
pub(crate) struct StoredNote<'a> {
    pub(crate) kind: Note,
    pub(crate) subject: &'a str,
    pub(crate) epoch: u64,
}

impl<'a> StoredNote<'a> {
    /// An unreadable note is an error: it may be a split or a withdrawal, and to ignore one can
    /// double or lose records.
    pub(crate) fn read(pipeline: &PipelineId, text: &'a str) -> Result<Self, LedgerError> {
        let parse = |kind: Note| {
            let (subject, epoch) = text.strip_prefix(&kind.name(""))?.rsplit_once(' ')?;
            Some(Self {
                kind,
                subject,
                epoch: epoch.parse().ok()?,
            })
        };
        Note::ALL
            .into_iter()
            .find_map(parse)
            .ok_or_else(|| unreadable(pipeline, text))
    }
}

pub(crate) fn unreadable(pipeline: &PipelineId, text: &str) -> LedgerError {
    LedgerError::Corrupt {
        message: format!("pipeline {pipeline} has the unreadable note {text:?}"),
    }
}
