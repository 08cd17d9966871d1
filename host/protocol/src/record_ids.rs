//! Decides what a starting generation does with the notes about idempotent sinks.
//!
//! An idempotent sink stores undecided records under their ids. An edit of a file or of a step can
//! give those ids to other records, so a start may have to read the records again and compare them.
//! docs/internals/design/file-sources.md has the sequences.

use crate::ids::{Epoch, SplitId};
use crate::notes::{Note, SentRecords};

/// The facts about a starting generation that decide whether earlier record ids still hold.
#[derive(Clone, Copy, Debug)]
pub struct IdCheck<'a> {
    /// A hash of the settings that give records their ids in this generation.
    pub numbering: &'a str,
    /// The newest decided epoch.
    pub head: Epoch,
    /// Whether a user can edit the source's records, as in a file.
    pub is_correctable: bool,
}

/// What a starting generation does with one note.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum IdAction<'a> {
    /// Delete the note, because it is no longer needed.
    Delete,
    /// Store this note in place of the examined one. The two may be equal.
    Keep(Note),
    /// Read the records again, and compare them with those that were sent.
    Compare(RecordsToCompare<'a>),
}

/// The contents of a [`Note::IdsSent`] whose records may have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordsToCompare<'a> {
    /// A hash of the settings that gave the records their ids when they were sent.
    pub numbering: &'a str,
    /// The split that the records come from.
    pub split: &'a SplitId,
    /// The numbers and the checksum of the records that were sent.
    pub records: SentRecords,
    /// The epoch of the note.
    pub epoch: Epoch,
}

impl IdCheck<'_> {
    /// Chooses the action for a note. `is_finished` says whether a split has ended for good, so
    /// that the decisions no longer list it and the generation will not read it.
    pub fn action<'n>(
        &self,
        note: &'n Note,
        is_finished: impl Fn(&SplitId) -> bool,
    ) -> IdAction<'n> {
        let is_expired = note.is_expired(self.head);
        match note {
            Note::IdsSent { split, .. } if is_finished(split) => IdAction::Delete,
            Note::IdsSent {
                numbering,
                split,
                records,
                epoch,
            } if self.is_correctable || (numbering != self.numbering && !is_expired) => {
                IdAction::Compare(RecordsToCompare {
                    numbering,
                    split,
                    records: *records,
                    epoch: *epoch,
                })
            }
            // The note's generation has not ended cleanly, so nobody knows what it has sent.
            Note::IdsOpen { numbering, .. } => IdAction::Keep(Note::IdsUnknown {
                numbering: numbering.clone(),
                epoch: self.head,
            }),
            Note::IdsSent { .. } | Note::IdsUnknown { .. } if is_expired => IdAction::Delete,
            Note::IdsSent { .. }
            | Note::IdsUnknown { .. }
            | Note::Part { .. }
            | Note::Reached { .. }
            | Note::Refused { .. }
            | Note::Rewrite { .. }
            | Note::Withdrawn { .. }
            | Note::Unknown { .. }
            | Note::Filled { .. } => IdAction::Keep(note.clone()),
        }
    }
}
