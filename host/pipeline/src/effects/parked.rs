//! The splits that are paused because their next batch has a schema for which a table must change.
//! docs/internals/design/schema-evolution.md has the protocol.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Lane, SplitId};
use weir_records::schema::Fit;

use crate::base::clock;
use crate::base::mutex::Mutex;
use crate::base::schema_history::NewSchema;
use crate::effects::schemas::BatchShape;

/// A split counts as blocked when it has waited this long for a migration.
const BLOCKED_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct ParkedSplits {
    state: Mutex<ParkedState>,
    /// Whether reading must pause until the next [`ParkedSplits::admit`].
    is_due: AtomicBool,
}

#[derive(Debug, Default)]
struct ParkedState {
    splits: Vec<ParkedSplit>,
    /// The schema that the tables may change for. Each `begin` call announces it to the sink.
    admitted: Option<BatchShape>,
    /// Whether no lane has taken a batch with the admitted schema yet.
    is_unused: bool,
    /// The lanes that have read past the oldest waiting migration, each with the timestamp that all
    /// its splits have reached.
    passed: BTreeMap<Lane, i64>,
    /// When the first of the splits was parked.
    since: Option<Instant>,
}

#[derive(Debug)]
pub(crate) struct ParkedSplit {
    pub(crate) id: SplitId,
    pub(crate) lane: Lane,
    /// The batch's schema. It is `None` in a routed pipeline, whose sinks are not asked about it.
    pub(crate) shape: Option<BatchShape>,
    pub(crate) fit: Fit,
    /// The batch's schemas to which the pipeline's copies must follow a migration first.
    pub(crate) migrations: Vec<NewSchema>,
    /// The timestamp up to which `migrations` has all new schemas of the split.
    pub(crate) checked_until: i64,
}

impl ParkedSplits {
    /// Records how a split's next batch fits the sinks' tables. Returns true if the sinks may get
    /// the batch now, and parks the split otherwise.
    pub(crate) fn pass(&self, split: ParkedSplit) -> bool {
        let state = &mut *self.state.lock();
        let is_admitted =
            split.migrations.is_empty() && split.shape.is_some() && state.admitted == split.shape;
        let passes = is_admitted || split.fit == Fit::Fits;
        state.is_unused &= !is_admitted;
        state.splits.retain(|other| other.id != split.id);
        if !passes {
            state.splits.push(split);
            state.since.get_or_insert_with(clock::now);
        }
        if !state.is_unused && state.splits.iter().any(|split| split.fit == Fit::Changes) {
            self.make_due();
        }
        passes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.state.lock().splits.is_empty()
    }

    pub(crate) fn is_due(&self) -> bool {
        self.is_due.load(Relaxed)
    }

    pub(crate) fn make_due(&self) {
        self.is_due.store(true, Relaxed);
    }

    /// The new schemas for which the splits wait. The list is empty if any split waits for
    /// something else, because that split's records may be older.
    pub(crate) fn migrations(&self) -> Vec<NewSchema> {
        let splits = &self.state.lock().splits;
        if splits.iter().any(|split| split.migrations.is_empty()) {
            return Vec::new();
        }
        splits.iter().flat_map(|it| it.migrations.clone()).collect()
    }

    /// The timestamp up to which [`ParkedSplits::migrations`] has the new schemas of all splits.
    pub(crate) fn checked_until(&self) -> i64 {
        let state = self.state.lock();
        let of_splits = state.splits.iter().map(|it| it.checked_until);
        let all = of_splits.chain(state.passed.values().copied());
        all.min().unwrap_or(i64::MAX)
    }

    /// Notes that each split of a lane has reached `timestamp`, is parked, or has no more records.
    /// Returns true when the lane thereby passes the oldest migration, which then need not wait for
    /// the lane's newer records.
    pub(crate) fn note_read_until(&self, lane: Lane, timestamp: i64) -> bool {
        let state = &mut *self.state.lock();
        let migrations = state.splits.iter().flat_map(|it| &it.migrations);
        let oldest = migrations.map(|new| new.timestamp).min();
        oldest.is_some_and(|oldest| timestamp > oldest)
            && state.passed.insert(lane, timestamp).is_none()
    }

    /// Whether the splits wait only for migrations, and a lane has passed the oldest one.
    pub(crate) fn is_passed_by(&self, lane: Lane) -> bool {
        let state = self.state.lock();
        state.passed.contains_key(&lane) && state.splits.iter().all(|it| !it.migrations.is_empty())
    }

    /// The splits that have waited for a migration so long that they count as blocked.
    pub(crate) fn blocked(&self) -> Vec<SplitId> {
        let state = self.state.lock();
        let is_long = state
            .since
            .is_some_and(|since| clock::now() >= since + BLOCKED_AFTER);
        let waiting = state.splits.iter().filter(|it| !it.migrations.is_empty());
        let blocked = waiting.filter(|_| is_long);
        blocked.map(|split| split.id.clone()).collect()
    }

    /// Admits the schema of one parked split, and returns all parked splits so that they can try
    /// again. A schema that would stop the pipeline is chosen last. Call this only when all
    /// transactions are confirmed.
    pub(crate) fn admit(&self) -> Vec<ParkedSplit> {
        let state = &mut *self.state.lock();
        state.admitted = state
            .splits
            .iter()
            .filter(|split| split.migrations.is_empty())
            .min_by_key(|split| split.fit)
            .and_then(|split| split.shape.clone());
        state.is_unused = state.admitted.is_some();
        state.passed.clear();
        state.since = None;
        self.is_due.store(false, Relaxed);
        std::mem::take(&mut state.splits)
    }

    pub(crate) fn admitted(&self) -> Option<BatchShape> {
        self.state.lock().admitted.clone()
    }

    /// Forgets the admitted schema if a lane has used it. Call this when an epoch is decided,
    /// because a `begin` call has then dealt with that schema.
    pub(crate) fn forget_used(&self) {
        let state = &mut *self.state.lock();
        state.admitted.take_if(|_| !state.is_unused);
    }
}
