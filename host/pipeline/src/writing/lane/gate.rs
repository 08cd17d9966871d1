//! Asks a lane's writers about each new schema, before any of them gets its batch. It also holds
//! back a batch whose schema begins a migration of the pipeline's copies.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::{SinkId, SplitId};
use weir_records::schema::Fit;
use weir_records::source::Read;

use super::LaneSetup;
use super::write::{self, WriterState};
use crate::base::schema_history::NewSchema;
use crate::base::stop::Stop;
use crate::effects::copies::CopyTrackers;
use crate::effects::parked::ParkedSplit;
use crate::effects::schemas::BatchShape;

/// The number of accepted schemas that a lane remembers. If an older one returns, the lane asks its
/// writers again.
const SHAPES_KEPT: usize = 256;

#[derive(Default)]
pub(super) struct SchemaGate(Mutex<KnownShapes>);

#[derive(Default)]
struct KnownShapes {
    /// The schemas that the writers have accepted, newest first.
    passed: VecDeque<BatchShape>,
    /// The unknown schema of the batch that a reader has just held back.
    new: Option<HeldShape>,
}

/// The schema of a batch that a reader has held back.
pub(super) struct HeldShape {
    shape: BatchShape,
    /// Present if the pipeline's copies have not followed the migration to this schema yet.
    migration: Option<NewSchema>,
}

impl SchemaGate {
    /// Whether the writers have accepted the schemas of all these reads. If not, the first unknown
    /// schema is kept for [`SchemaGate::take_new`].
    pub(super) fn is_open_for(
        &self,
        reads: &VecDeque<Read>,
        copies: Option<&CopyTrackers>,
    ) -> bool {
        let KnownShapes { passed, new } = &mut *self.lock();
        *new = reads.iter().find_map(|read| {
            let Read::Batch(batch) = read else {
                return None;
            };
            let shape = BatchShape::of(batch);
            let tracker = copies.and_then(|all| all.of_table(""));
            let migration = tracker.and_then(|it| it.unknown_schema(batch, 0));
            (migration.is_some() || !passed.contains(&shape))
                .then_some(HeldShape { shape, migration })
        });
        new.is_none()
    }

    pub(super) fn take_new(&self) -> Option<HeldShape> {
        self.lock().new.take()
    }

    /// Asks every writer whether its table fits a new schema. Returns true if the split may
    /// continue, and parks the split otherwise.
    pub(super) async fn ask(
        &self,
        setup: &LaneSetup,
        writers: &mut BTreeMap<SinkId, WriterState>,
        split: &SplitId,
        HeldShape { shape, migration }: HeldShape,
    ) -> Result<bool, Stop> {
        let context = &setup.context;
        // A migration waits for the older records of all other splits, as a stop does.
        let is_migration = migration.is_some();
        let mut fit = if is_migration { Fit::Stops } else { Fit::Fits };
        for (id, writing) in writers.iter_mut().filter(|_| !is_migration) {
            if let Some(schema) = context.effects.schemas.of(id, shape.clone()) {
                fit = fit.max(write::look(setup, id, writing, schema).await?);
            }
        }
        let passes = context.parked.pass(ParkedSplit {
            id: split.clone(),
            lane: setup.lane,
            shape: Some(shape.clone()),
            fit,
            migrations: migration.into_iter().collect(),
            checked_until: i64::MIN,
        });
        if passes {
            let passed = &mut self.lock().passed;
            passed.push_front(shape);
            passed.truncate(SHAPES_KEPT);
        } else if fit == Fit::Stops
            && !is_migration
            && context.progress.is_new_warning(&format!("parked {split}"))
        {
            let place = setup.replay.source.read().await.describe(split, None);
            tracing::warn!(
                pipeline = %context.pipeline,
                "the next records of {place} do not match the schema of a target table, so they \
                 wait until all other records are delivered"
            );
        }
        if context.parked.is_due() {
            setup.counts.filled.notify_one();
        }
        Ok(passes)
    }

    fn lock(&self) -> MutexGuard<'_, KnownShapes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
