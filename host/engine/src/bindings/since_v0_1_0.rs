//! Version 0.1.0 of the contract.

use std::time::Duration;

super::guest::guest!("../../wit/sink/since-v0.1.0");

impl From<wit::Profile> for Profile {
    fn from(from: wit::Profile) -> Self {
        let wish = |number: u32| (number != 0).then_some(number);
        Self {
            target: from.target,
            ends: from.ends,
            keys: from.keys,
            timestamps: from.timestamps,
            headers: from.headers,
            max_batch_bytes: wish(from.max_batch_bytes),
            long_records: false,
            null_columns: false,
            schemas: Default::default(),
            max_batch_records: wish(from.max_batch_records),
            prepared_lifetime: from.prepared_lifetime_s.map(|seconds| Duration::from_secs(u64::from(seconds))),
            settle_ms: from.settle_ms,
            also_known_as: Vec::new(),
            labels_kept: None,
        }
    }
}
