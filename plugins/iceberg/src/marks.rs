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
    marks: VecDeque<Mark>,
}

/// Its JSON is an array, in this order.
#[derive(Clone, Deserialize)]
struct Mark {
    label_hash: String,
    epoch: u64,
    sequence: i64,
    outcome: Outcome,
}

impl Serialize for Mark {
    fn serialize<S: serde::Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        (&self.label_hash, self.epoch, self.sequence, self.outcome).serialize(out)
    }
}

/// The table at a transaction's `begin`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Birth {
    /// Its UUID.
    pub(crate) table: String,
    /// Its last sequence number.
    pub(crate) born: i64,
    /// The id of its marks.
    pub(crate) marks: String,
    /// Tells two transactions with one label apart, and their files.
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

    pub(crate) fn reach_back_to(&self, birth: &Birth) -> bool {
        self.id == birth.marks && self.floor <= birth.born
    }

    /// Epochs only decide what is dropped. They need not rise.
    pub(crate) fn add(&mut self, label: &str, epoch: u64, sequence: i64, outcome: Outcome) {
        self.marks.push_back(Mark {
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
