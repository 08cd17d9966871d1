//! Tells whether a rewind would read events again whose rows a resync or a fix has replaced. Those
//! events could bring back rows that the source no longer has.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_protocol::{Decision, Epoch, Seek, SplitId};

use super::SchemaHistory;

/// Where the pipeline stood at a resync or a fix.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repair {
    /// The last epoch before it.
    pub after: Epoch,
    /// The source's number of the first record after it, in each split.
    pub next_records: BTreeMap<SplitId, u64>,
}

impl SchemaHistory {
    /// The tables into which this rewind could bring old rows.
    pub fn repairs_undone_by(&self, rewind: &Decision) -> Vec<&str> {
        let tables = self.all_tables().filter(|(_, it)| it.is_undone_by(rewind));
        tables.map(|(table, _)| table).collect()
    }

    fn is_undone_by(&self, rewind: &Decision) -> bool {
        // A resynced routed table skips its older records, unless the rewind empties this history.
        let skips_older = !self.starts.is_empty() && rewind.rewound_to != Some(Epoch::GENESIS);
        let resynced_after = self.resynced_after.filter(|_| !skips_older);
        let Some(after) = self.repair.as_ref().map(|it| it.after).or(resynced_after) else {
            return false;
        };
        let is_too_early = |(split, seek): (&SplitId, &Seek)| {
            // Weir 0.6.0 has not stored the records of a resync.
            let next = self.repair.as_ref().map(|it| it.next_records.get(split));
            seek.goes_back() && next.is_none_or(|next| next.is_some_and(|next| seek.to < *next))
        };
        match rewind.rewound_to {
            Some(epoch) => epoch <= after,
            None => rewind.seeks.iter().any(is_too_early),
        }
    }
}
