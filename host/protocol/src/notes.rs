//! Notes are the small durable facts that the ledger stores beside a pipeline's decisions. A wrong
//! or missing note can lose or duplicate records.
//!
//! The ledger stores a note as the text `KIND SUBJECT EPOCH`, and deletes it by that text. Only
//! [`Note::to_stored`] writes the text, and only [`Note::from_stored`] reads it. The text must
//! never change, because ledgers still hold the notes of earlier releases. [`Note::is_expired`]
//! says how long each kind is kept.

use crate::ids::{Epoch, Generation, Hash, Label, SinkId, SplitId};

/// The number of epochs for which a note is kept after its own epoch. At most two epochs are
/// unconfirmed, so no commit needs an older note.
pub const EPOCHS_KEPT: u64 = 16;

/// The number of epochs for which a [`Note::Refused`] is kept. `weir status` needs these notes for
/// every decision that the ledger still has.
const REFUSALS_KEPT: u64 = 256;

/// The epoch in the stored text of a note that never expires.
const FOR_EVER: Epoch = Epoch(u64::MAX);

/// A durable fact about a part, a transaction, a target, or the records in an idempotent sink.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Note {
    /// Something has happened to a part of a deferred sink.
    Part {
        /// What has happened to the part.
        fact: PartFact,
        /// The part's idempotency key.
        key: String,
        /// The part's epoch. In an operator's note, the newest decided epoch at that time.
        epoch: Epoch,
    },
    /// A target has refused records after their checkpoint. They have become dead letters in the
    /// same write as this note, or an operator has skipped them. They are never sent again.
    Refused {
        /// The idempotency key of the refused part, or the label of the transaction.
        key: String,
        /// The sink whose target lacks the records.
        sink: SinkId,
        /// The number of records.
        records: u64,
        /// The epoch of the records.
        epoch: Epoch,
    },
    /// The target of a deferred sink has responded at least once.
    Reached {
        /// A key that is derived from the target's name, as a part's key is from its records.
        target_key: String,
    },
    /// An operator has asked for a decided transaction to be rewritten in smaller ones.
    Rewrite {
        /// The label of the transaction.
        label: Label,
        /// The most records in each new transaction.
        max_records: u64,
        /// The epoch of the transaction.
        epoch: Epoch,
    },
    /// A host may have aborted a decided transaction, so the transaction must be rewritten.
    Withdrawn {
        /// The label of the transaction.
        label: Label,
        /// The most records in each new transaction.
        max_records: u64,
        /// The epoch of the transaction.
        epoch: Epoch,
    },
    /// A target has answered `unknown` to the commit of a transaction.
    Unknown {
        /// The label of the transaction.
        label: Label,
        /// The epoch of the transaction.
        epoch: Epoch,
    },
    /// A sink has delivered records to its table, so it must not create that table again.
    Filled {
        /// The sink that has delivered the records.
        sink: SinkId,
        /// The hash of the target's name.
        target: Hash,
    },
    /// A generation writes to an idempotent sink. If the generation ends cleanly, it replaces this
    /// note with [`Note::IdsSent`] notes.
    IdsOpen {
        /// A hash of the settings that give records their ids.
        numbering: String,
        /// The generation that writes.
        generation: Generation,
    },
    /// An idempotent sink may hold these undecided records.
    IdsSent {
        /// A hash of the settings that gave the records their ids.
        numbering: String,
        /// The split that the records come from.
        split: SplitId,
        /// The numbers and the checksum of the records.
        records: SentRecords,
        /// The newest decided epoch when the note was written.
        epoch: Epoch,
    },
    /// An idempotent sink may hold undecided records of any split, for example after a crash.
    IdsUnknown {
        /// A hash of the settings that gave the records their ids.
        numbering: String,
        /// The newest decided epoch when the note was written.
        epoch: Epoch,
    },
}

/// What a [`Note::Part`] says about a part of a deferred sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PartFact {
    /// The part is never sent again. Its two halves replace it.
    Split,
    /// The target has refused the part, and no later part of its transaction has been sent.
    Waits,
    /// The commit has continued after a part that waited, so later parts may have been sent.
    WentOn,
    /// The target has stored nothing of the part, and the part is never sent again. `weir replay`
    /// relies on that. Flink workers write this note, and hosts did so up to 0.6.0.
    SetAside,
    /// An operator has given the part a new key.
    Rekeyed,
    /// An operator has found the part at its target.
    Found,
    /// An operator has found that the target lacks the part and the later ones. The host removes
    /// this note before it sends the part again.
    Missing,
}

/// Consecutive records of one split that were sent to an idempotent sink. None of them was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SentRecords {
    /// The number of the first record.
    pub first: u64,
    /// The number after that of the last record.
    pub end: u64,
    /// The wrapping sum of the records' hashes. A sum does not depend on where batches end.
    pub sum: u64,
}

impl Note {
    /// Returns the text that the ledger stores for this note.
    pub fn to_stored(&self) -> String {
        let kind_and_subject = match self {
            Self::Part { fact, key, .. } => format!("{} {key}", fact.stored_name()),
            Self::Refused {
                key, sink, records, ..
            } => format!("refused {key}/{sink}/{records}"),
            Self::Reached { target_key } => format!("reached {target_key}"),
            Self::Rewrite {
                label, max_records, ..
            } => format!("rewrite {label}/{max_records}"),
            Self::Withdrawn {
                label, max_records, ..
            } => format!("withdrawn {label}/{max_records}"),
            Self::Unknown { label, .. } => format!("unknown {label}"),
            Self::Filled { sink, target } => format!("filled {sink}/{target}"),
            Self::IdsOpen {
                numbering,
                generation,
            } => format!("ids-open {numbering}/{generation}"),
            Self::IdsSent {
                numbering,
                split,
                records,
                ..
            } => {
                let SentRecords { first, end, sum } = records;
                format!("ids-sent {numbering}/{first}/{end}/{sum}/{split}")
            }
            Self::IdsUnknown { numbering, .. } => format!("ids-unknown {numbering}"),
        };
        format!(
            "{kind_and_subject} {}",
            self.expires_from().unwrap_or(FOR_EVER)
        )
    }

    /// Reads a note from its stored text. Returns `None` unless [`Note::to_stored`] gives exactly
    /// this text back, because any other note could not be deleted.
    ///
    /// The caller must treat `None` as an error. The text may be a split or a withdrawal, and to
    /// ignore one of those can duplicate or lose records.
    pub fn from_stored(text: &str) -> Option<Self> {
        let (kind, rest) = text.split_once(' ')?;
        // The subject may contain spaces, as the id of a split does.
        let (subject, epoch) = rest.rsplit_once(' ')?;
        let note = Self::from_fields(kind, subject, Epoch(epoch.parse().ok()?))?;
        (note.to_stored() == text).then_some(note)
    }

    fn from_fields(kind: &str, subject: &str, epoch: Epoch) -> Option<Self> {
        let label = |text: &str| Label::try_from(text.to_owned()).ok();
        let label_and_max_records = || {
            let (name, max_records) = subject.split_once('/')?;
            Some((label(name)?, max_records.parse().ok()?))
        };
        Some(match kind {
            "refused" => {
                let mut fields = subject.splitn(3, '/');
                Self::Refused {
                    key: fields.next()?.to_owned(),
                    sink: fields.next()?.parse().ok()?,
                    records: fields.next()?.parse().ok()?,
                    epoch,
                }
            }
            "reached" => Self::Reached {
                target_key: subject.to_owned(),
            },
            "rewrite" => {
                let (label, max_records) = label_and_max_records()?;
                Self::Rewrite {
                    label,
                    max_records,
                    epoch,
                }
            }
            "withdrawn" => {
                let (label, max_records) = label_and_max_records()?;
                Self::Withdrawn {
                    label,
                    max_records,
                    epoch,
                }
            }
            "unknown" => Self::Unknown {
                label: label(subject)?,
                epoch,
            },
            "filled" => {
                let (sink, target) = subject.split_once('/')?;
                Self::Filled {
                    sink: sink.parse().ok()?,
                    target: target.to_owned().try_into().ok()?,
                }
            }
            "ids-open" => {
                let (numbering, generation) = subject.split_once('/')?;
                Self::IdsOpen {
                    numbering: numbering.to_owned(),
                    generation: Generation(generation.parse().ok()?),
                }
            }
            "ids-sent" => {
                // The split comes last, because its id may contain slashes.
                let mut fields = subject.splitn(5, '/');
                let numbering = fields.next()?.to_owned();
                let first = fields.next()?.parse().ok()?;
                let end = fields.next()?.parse().ok()?;
                let sum = fields.next()?.parse().ok()?;
                let split = fields.next()?.to_owned().try_into().ok()?;
                Self::IdsSent {
                    numbering,
                    split,
                    records: SentRecords { first, end, sum },
                    epoch,
                }
            }
            "ids-unknown" => Self::IdsUnknown {
                numbering: subject.to_owned(),
                epoch,
            },
            _ => Self::Part {
                fact: PartFact::ALL
                    .into_iter()
                    .find(|fact| fact.stored_name() == kind)?,
                key: subject.to_owned(),
                epoch,
            },
        })
    }

    /// Whether this note may be deleted once the pipeline has reached the epoch `current`. That is
    /// the case [`EPOCHS_KEPT`] epochs after the note's own epoch, except for four kinds:
    ///
    /// * [`Note::Refused`] stays for 256 epochs.
    /// * [`Note::Reached`] stays for ever.
    /// * [`Note::Filled`] stays until a rewind to the beginning.
    /// * [`Note::IdsOpen`] stays until its generation ends, or until the next one starts.
    pub fn is_expired(&self, current: Epoch) -> bool {
        let kept = if self.refused_key().is_some() {
            REFUSALS_KEPT
        } else {
            EPOCHS_KEPT
        };
        self.expires_from()
            .is_some_and(|epoch| epoch.0.saturating_add(kept) < current.0)
    }

    /// The key of a [`Note::Refused`].
    pub fn refused_key(&self) -> Option<&str> {
        if let Self::Refused { key, .. } = self {
            Some(key)
        } else {
            None
        }
    }

    /// The epoch from which this note's age counts, or `None` if the note never expires.
    fn expires_from(&self) -> Option<Epoch> {
        match self {
            Self::Part { epoch, .. }
            | Self::Refused { epoch, .. }
            | Self::Rewrite { epoch, .. }
            | Self::Withdrawn { epoch, .. }
            | Self::Unknown { epoch, .. }
            | Self::IdsSent { epoch, .. }
            | Self::IdsUnknown { epoch, .. } => Some(*epoch),
            Self::Reached { .. } | Self::Filled { .. } | Self::IdsOpen { .. } => None,
        }
    }

    /// Whether [`RewriteNotes`](crate::rewrite::RewriteNotes) reads this kind of note.
    pub fn is_about_rewrite(&self) -> bool {
        matches!(
            self,
            Self::Rewrite { .. } | Self::Withdrawn { .. } | Self::Unknown { .. }
        )
    }

    /// Whether this note describes the undecided records in an idempotent sink.
    pub fn is_about_ids(&self) -> bool {
        matches!(
            self,
            Self::IdsOpen { .. } | Self::IdsSent { .. } | Self::IdsUnknown { .. }
        )
    }
}

impl PartFact {
    const ALL: [Self; 7] = [
        Self::Split,
        Self::Waits,
        Self::WentOn,
        Self::SetAside,
        Self::Rekeyed,
        Self::Found,
        Self::Missing,
    ];

    /// Returns the note that states this fact about the part with the idempotency key `key`.
    pub fn note(self, key: &str, epoch: Epoch) -> Note {
        Note::Part {
            fact: self,
            key: key.to_owned(),
            epoch,
        }
    }

    /// The word for this fact in a stored note. It never changes.
    pub fn stored_name(self) -> &'static str {
        match self {
            Self::Split => "split",
            Self::Waits => "waits",
            Self::WentOn => "went-on",
            Self::SetAside => "set-aside",
            Self::Rekeyed => "rekeyed",
            Self::Found => "found",
            Self::Missing => "missing",
        }
    }
}
