//! The table property that says how the latest transactions ended. It outlives expiry, compaction
//! and rollback, and changes only together with a new snapshot. Its JSON is durable.

use std::collections::{BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use weir_sdk::table::labels::hash;

const EPOCHS_KEPT: usize = 8;
/// About 50 KB.
pub(crate) const MAX_MARKS: usize = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Committed,
    Lost,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Marks {
    pub(crate) id: String,
    /// The sequence number of the newest mark that was dropped.
    floor: i64,
    marks: VecDeque<TransactionMark>,
}

/// Records in the table how one transaction ended. The stored JSON is an array of these fields, in
/// this order.
#[derive(Clone, Deserialize)]
struct TransactionMark {
    label_hash: String,
    epoch: u64,
    sequence: i64,
    outcome: Outcome,
}

impl Serialize for TransactionMark {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (&self.label_hash, self.epoch, self.sequence, self.outcome).serialize(out)
    }
}

/// The state of the table when a transaction began. The transaction's handle and manifest store it
/// as JSON, so the field names must stay.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BaseSnapshot {
    /// The table's UUID.
    pub(crate) table: String,
    /// The table's last sequence number when the transaction began.
    pub(crate) born: i64,
    /// The id of the table's [`Marks`] when the transaction began.
    pub(crate) marks: String,
    /// Distinguishes two transactions that have the same label, and is part of the names of their
    /// files.
    pub(crate) nonce: String,
}

impl Marks {
    pub(crate) fn new(id: String) -> Self {
        Self {
            id,
            floor: 0,
            marks: VecDeque::new(),
        }
    }

    pub(crate) fn outcome(&self, label: &str) -> Option<Outcome> {
        let wanted = short(label);
        self.marks
            .iter()
            .find(|mark| mark.label_hash == wanted)
            .map(|mark| mark.outcome)
    }

    pub(crate) fn reach_back_to(&self, birth: &BaseSnapshot) -> bool {
        self.id == birth.marks && self.floor <= birth.born
    }

    /// Epochs only decide what is dropped. They need not rise.
    pub(crate) fn add(&mut self, label: &str, epoch: u64, sequence: i64, outcome: Outcome) {
        self.marks.push_back(TransactionMark {
            label_hash: short(label),
            epoch,
            sequence,
            outcome,
        });
        while self.marks.len() > MAX_MARKS
            || BTreeSet::from_iter(self.marks.iter().map(|mark| mark.epoch)).len() > EPOCHS_KEPT
        {
            self.floor = self
                .marks
                .pop_front()
                .map_or(0, |mark| mark.sequence)
                .max(self.floor);
        }
    }
}

fn short(label: &str) -> String {
    format!("{:.16}", hash(label))
}
