//! The size of a deferred sink's parts.

use serde::{Deserialize, Serialize};
use weir_records::Profile;
use weir_records::source::MAX_BATCH_RECORDS;

use crate::base::settings::CheckpointConfig;

/// An epoch ends at this many times either limit of a part. That bounds what a repair repeats.
const PARTS_PER_EPOCH: u64 = 1_000;
/// It also ends at this many bytes, which bounds the spools.
const BYTES_PER_EPOCH: u64 = 256 * 1024 * 1024;

/// The most that a part holds. A longer record goes alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartLimits {
    /// At least 1.
    pub records: u32,
    /// The bytes of values, keys and headers, without line feeds.
    pub bytes: usize,
}

impl PartLimits {
    /// The plugin's wishes, within the host's limits for a batch.
    pub fn of(profile: &Profile) -> Self {
        let records = profile.max_batch_records.map_or(MAX_BATCH_RECORDS, |wish| wish.min(MAX_BATCH_RECORDS));
        Self { records, bytes: profile.batch_bytes() }
    }

    /// Adds the limits that such parts put on an epoch.
    pub(crate) fn shorten(self, checkpoint: CheckpointConfig) -> CheckpointConfig {
        let at_most = |limit: Option<u64>, most: u64| Some(limit.map_or(most, |limit| limit.min(most)));
        CheckpointConfig {
            records: at_most(checkpoint.records, PARTS_PER_EPOCH * u64::from(self.records)),
            bytes: at_most(checkpoint.bytes, BYTES_PER_EPOCH.min(PARTS_PER_EPOCH * self.bytes as u64)),
            ..checkpoint
        }
    }
}
