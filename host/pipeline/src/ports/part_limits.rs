//! The size of a deferred sink's parts.

use serde::{Deserialize, Serialize};
use weir_records::source::MAX_BATCH_RECORDS;
use weir_records::{Profile, Size};

use crate::base::settings::CheckpointConfig;

const MAX_PART_BYTES: u32 = 64 * 1024 * 1024;
const MAX_PART_RECORDS: u32 = 1_000_000;
/// An epoch ends at this multiple of a part's limit on records or bytes. That bounds how many parts
/// a repair sends again.
const PARTS_PER_EPOCH: u64 = 1_000;
/// An epoch of a deferred sink ends at this many bytes, which bounds the size of the spools.
const BYTES_PER_EPOCH: u64 = 256 * 1024 * 1024;

/// The maximum size of a part. A record that exceeds `bytes` gets a part of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartLimits {
    /// The most records in a part. At least 1.
    pub records: u32,
    /// The most bytes of values, keys and headers in a part, without line feeds.
    pub bytes: usize,
}

impl PartLimits {
    /// The limits that a plugin asks for, capped by the host's limits. The host's limits are those
    /// of a batch, unless the plugin asks for large parts.
    pub fn of(profile: &Profile) -> Self {
        let (most_records, bytes) = match profile.max_part_bytes {
            Some(wish) => (MAX_PART_RECORDS, wish.min(MAX_PART_BYTES) as usize),
            None => (MAX_BATCH_RECORDS, profile.batch_bytes()),
        };
        Self {
            records: profile
                .max_batch_records
                .map_or(most_records, |wish| wish.min(most_records)),
            bytes,
        }
    }

    /// The size at which an epoch with parts of this size should end.
    pub fn full_epoch(self) -> Size {
        Size {
            records: PARTS_PER_EPOCH * u64::from(self.records),
            bytes: BYTES_PER_EPOCH.min(PARTS_PER_EPOCH * self.bytes as u64),
        }
    }

    /// Returns the limits of an epoch, lowered to what parts of this size allow.
    pub(crate) fn shorten(self, checkpoint: CheckpointConfig) -> CheckpointConfig {
        let at_most =
            |limit: Option<u64>, most: u64| Some(limit.map_or(most, |limit| limit.min(most)));
        let full = self.full_epoch();
        CheckpointConfig {
            records: at_most(checkpoint.records, full.records),
            bytes: at_most(checkpoint.bytes, full.bytes),
            ..checkpoint
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sink_that_asks_gets_large_parts() {
        let ordinary = Profile {
            max_batch_bytes: Some(u32::MAX),
            max_batch_records: Some(u32::MAX),
            ..Profile::default()
        };
        assert_eq!(
            PartLimits::of(&ordinary),
            PartLimits {
                records: 65_536,
                bytes: 4 << 20
            }
        );
        let large = Profile {
            max_part_bytes: Some(u32::MAX),
            ..ordinary
        };
        assert_eq!(
            PartLimits::of(&large),
            PartLimits {
                records: 1_000_000,
                bytes: 64 << 20
            }
        );
    }
}
