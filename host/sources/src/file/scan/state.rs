//! The scan state: what the ledger stores about files in addition to positions, so that it survives
//! a restart.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;
use weir_records::source::MAX_SCAN_STATE_BYTES;

use crate::common::position::FilePosition;

pub(super) const VERSION: u32 = 1;

/// What the scans have observed beyond the decided positions. The ledger stores it as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ScanState {
    pub(super) v: u32,
    /// The scans have seen all changes before this time, in nanoseconds since 1970.
    #[serde(rename = "looked")]
    pub(super) scanned_until: Option<u64>,
    /// The farthest positions, if they differ from the decided ones.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) files: BTreeMap<SplitId, FilePosition>,
    /// Splits whose files were not found.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) gone: BTreeSet<SplitId>,
    /// Files that have no whole line yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) partial: Vec<PartialFile>,
    /// The first row of a CSV source, for a later run that finds no file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) first_row: Vec<String>,
}

/// A file that has no whole line yet, and so no split.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PartialFile {
    pub(super) inode: u64,
    pub(super) size: u64,
    pub(super) path: String,
}

impl ScanState {
    /// Estimates the encoded size of an entry.
    pub(super) fn bytes(split: &SplitId, position: &FilePosition) -> usize {
        split.as_str().len() + position.path.len() + 400
    }

    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        serde_json::to_vec(self)
            .ok()
            .filter(|bytes| bytes.len() <= MAX_SCAN_STATE_BYTES)
    }

    /// Decodes a stored scan state. Returns `None` for another version or invalid data. The state
    /// is only evidence, so the source can continue without it.
    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes)
            .ok()
            .filter(|scan_state: &Self| scan_state.v == VERSION)
    }
}
