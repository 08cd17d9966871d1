//! Notes the rows of Debezium's snapshots, so that a resync can tell when its snapshot has arrived.

use std::collections::BTreeMap;
use std::sync::{Mutex, OnceLock};

use weir_records::migration::SnapshotRows;

use super::tables::EventSource;
use crate::tasks::lock;

/// The snapshot rows of each topic. The map exists only if the pipeline waits for a snapshot.
#[derive(Debug, Default)]
pub(crate) struct Snapshots(OnceLock<Mutex<BTreeMap<String, SnapshotRows>>>);

impl Snapshots {
    pub(crate) fn watch(&self) {
        self.0.get_or_init(Mutex::default);
    }

    pub(super) fn are_watched(&self) -> bool {
        self.0.get().is_some()
    }

    pub(crate) fn by_topic(&self) -> BTreeMap<String, SnapshotRows> {
        self.0
            .get()
            .map(|all| lock(all).clone())
            .unwrap_or_default()
    }

    /// Notes an event. An incremental snapshot marks neither of its ends, so its rows do not count.
    pub(super) fn note(&self, topic: &str, source: &EventSource<'_>, timestamp: i64) {
        let Some(all) = self.0.get() else { return };
        let mut row = SnapshotRows::default();
        match source.snapshot.unwrap_or_default().trim_matches('"') {
            "first" | "first_in_data_collection" => row.first = Some(timestamp),
            "true" => row.has_others = true,
            "last" | "last_in_data_collection" => row.last = Some(timestamp),
            _ => return,
        }
        lock(all).entry(topic.to_owned()).or_default().add(row);
    }
}
