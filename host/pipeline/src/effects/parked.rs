//! The splits that are paused because their next batch has a schema for which a table must change.
//! docs/internals/design/schema-evolution.md has the protocol.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::{Lane, SplitId};
use weir_records::schema::Fit;

use crate::base::schema_history::NewSchema;
use crate::effects::schemas::BatchShape;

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
        let state = &mut *self.lock();
        let is_admitted =
            split.migrations.is_empty() && split.shape.is_some() && state.admitted == split.shape;
        let passes = is_admitted || split.fit == Fit::Fits;
        state.is_unused &= !is_admitted;
        state.splits.retain(|other| other.id != split.id);
        if !passes {
            state.splits.push(split);
        }
        if !state.is_unused && state.splits.iter().any(|split| split.fit == Fit::Changes) {
            self.make_due();
        }
        passes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().splits.is_empty()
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
        let splits = &self.lock().splits;
        if splits.iter().any(|split| split.migrations.is_empty()) {
            return Vec::new();
        }
        splits.iter().flat_map(|it| it.migrations.clone()).collect()
    }

    /// The timestamp up to which [`ParkedSplits::migrations`] has the new schemas of all splits.
    pub(crate) fn checked_until(&self) -> i64 {
        let all = self.lock().splits.iter().map(|it| it.checked_until).min();
        all.unwrap_or(i64::MAX)
    }

    /// Admits the schema of one parked split, and returns all parked splits so that they can try
    /// again. A schema that would stop the pipeline is chosen last. Call this only when all
    /// transactions are confirmed.
    pub(crate) fn admit(&self) -> Vec<ParkedSplit> {
        let state = &mut *self.lock();
        state.admitted = state
            .splits
            .iter()
            .filter(|split| split.migrations.is_empty())
            .min_by_key(|split| split.fit)
            .and_then(|split| split.shape.clone());
        state.is_unused = state.admitted.is_some();
        self.is_due.store(false, Relaxed);
        std::mem::take(&mut state.splits)
    }

    pub(crate) fn admitted(&self) -> Option<BatchShape> {
        self.lock().admitted.clone()
    }

    /// Forgets the admitted schema if a lane has used it. Call this when an epoch is decided,
    /// because a `begin` call has then dealt with that schema.
    pub(crate) fn forget_used(&self) {
        let state = &mut *self.lock();
        state.admitted.take_if(|_| !state.is_unused);
    }

    fn lock(&self) -> MutexGuard<'_, ParkedState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
