//! Holds back the records that a lane's sinks cannot take yet, and parks their split.
//!
//! A record must wait if its schema begins a migration of its table's copies. In a pipeline with
//! `route`, it must also wait if it names a new table. Any other pipeline has one table, whose
//! writers are asked about each new schema before they get its batch.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::{SinkId, SplitId};
use weir_records::Batch;
use weir_records::schema::Fit;
use weir_records::source::Read;
use weir_steps::route::TableReader;

use super::LaneSetup;
use super::write::{self, WriterState};
use crate::base::schema_history::NewSchema;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::copies::CopyTracker;
use crate::effects::parked::ParkedSplit;
use crate::effects::router::{Destination, Router};
use crate::effects::schemas::BatchShape;

/// The number of accepted schemas that a lane remembers. If an older one returns, the lane asks its
/// writers again.
const SHAPES_KEPT: usize = 256;

pub(super) struct Gate(Mutex<GateState>);

#[derive(Default)]
struct GateState {
    /// Reads the name of a record's table. Only a routed pipeline has it.
    table_reader: Option<TableReader>,
    /// The destinations of the records of each routed batch that has passed, until the lane takes it.
    destinations: VecDeque<Vec<Destination>>,
    /// The schemas that the writers of an unrouted pipeline have accepted, newest first.
    accepted: VecDeque<BatchShape>,
    /// Why a reader has just held its records back.
    held: Option<HeldRecords>,
    /// In a pipeline with copies, the timestamp of each split's last record that has passed.
    read_until: BTreeMap<SplitId, i64>,
}

#[derive(Default)]
struct HeldRecords {
    new_tables: BTreeSet<String>,
    /// The schemas to which the copies must first follow a migration.
    new_schemas: Vec<NewSchema>,
    /// The schema of the held batch in an unrouted pipeline.
    shape: Option<BatchShape>,
    /// The timestamp of the last routed record that was checked.
    checked_until: Option<i64>,
}

/// What a reader may do with the records that it has read.
pub(super) enum Admission {
    Take,
    /// It must keep them until [`Gate::park`] has had its effect.
    Hold,
    /// It must read only this many, because the next one begins a migration.
    Cut(u32),
}

impl Gate {
    pub(super) fn new(table_reader: Option<TableReader>) -> Self {
        Self(Mutex::new(GateState {
            table_reader,
            ..GateState::default()
        }))
    }

    /// Checks the records of `reads`. `may_cut` says whether the reader could read fewer of them.
    pub(super) fn check(
        &self,
        context: &GenerationContext,
        reads: &VecDeque<Read>,
        may_cut: bool,
    ) -> Admission {
        let state = &mut *self.lock();
        let mut batches = reads.iter().filter_map(|read| match read {
            Read::Batch(batch) => Some(batch),
            Read::Undecodable(_) | Read::Skipped | Read::Idle | Read::End => None,
        });
        let mut held = HeldRecords::default();
        let mut before = 0;
        state.destinations.clear();
        for batch in batches.clone() {
            let Some((router, reader)) = context.router.as_ref().zip(state.table_reader.as_mut())
            else {
                let shape = BatchShape::of(batch);
                let migration = tracker(context, "").and_then(|it| it.unknown_schema(batch, 0));
                if migration.is_none() && state.accepted.contains(&shape) {
                    continue;
                }
                held.new_schemas.extend(migration);
                held.shape = Some(shape);
                break;
            };
            let destinations = router.destinations(reader, batch);
            if let Some((index, new)) = held.add(context, router, batch, &destinations) {
                if may_cut && before + index > 0 {
                    return Admission::Cut(before + index);
                }
                held.new_schemas.push(new);
                break;
            }
            before += batch.count;
            state.destinations.push_back(destinations);
        }
        if held.new_tables.is_empty() && held.new_schemas.is_empty() && held.shape.is_none() {
            state.held = None;
            let has_copies = context.effects.schemas.copies.is_some();
            if let Some(last) = batches.rfind(|it| has_copies && it.count > 0) {
                let timestamp = last.timestamp(last.count - 1);
                state.read_until.insert(last.split.clone(), timestamp);
            }
            return Admission::Take;
        }
        state.held = Some(held);
        Admission::Hold
    }

    /// The timestamp up to which all these splits have passed.
    pub(super) fn read_until<'a>(&self, splits: impl Iterator<Item = &'a SplitId>) -> i64 {
        let passed = &self.lock().read_until;
        let times = splits.map(|split| passed.get(split).copied().unwrap_or(i64::MIN));
        times.min().unwrap_or(i64::MAX)
    }

    /// Removes and returns the destination of each record of the oldest routed batch that this gate
    /// has let through.
    pub(super) fn take_destinations(&self) -> Vec<Destination> {
        self.lock().destinations.pop_front().unwrap_or_default()
    }

    /// Parks a split if its reader has just held records back that cannot pass now. Returns whether
    /// it has.
    pub(super) async fn park(
        &self,
        setup: &LaneSetup,
        writers: Option<&mut BTreeMap<SinkId, WriterState>>,
        split: &SplitId,
    ) -> Result<bool, Stop> {
        let Some(mut held) = self.lock().held.take() else {
            return Ok(false);
        };
        let context = &setup.context;
        // New sinks can come at once. A migration waits for the older records of all other splits,
        // as a stop does.
        let mut fit = Fit::Fits;
        if let Some(router) = context
            .router
            .as_ref()
            .filter(|_| !held.new_tables.is_empty())
        {
            router.add_tables(held.new_tables)?;
            held.new_schemas.clear();
            fit = Fit::Changes;
        } else if !held.new_schemas.is_empty() {
            fit = Fit::Stops;
        } else if let Some((shape, writers)) = held.shape.as_ref().zip(writers) {
            for (id, writer) in writers {
                if let Some(schema) = context.effects.schemas.of(id, shape.clone()) {
                    fit = fit.max(write::look(setup, id, writer, schema).await?);
                }
            }
        }
        let is_mismatch = fit == Fit::Stops && held.new_schemas.is_empty();
        let passes = context.parked.pass(ParkedSplit {
            id: split.clone(),
            lane: setup.lane,
            shape: held.shape.clone(),
            fit,
            migrations: held.new_schemas,
            checked_until: held.checked_until.unwrap_or(i64::MIN),
        });
        if let Some(shape) = held.shape.filter(|_| passes) {
            let accepted = &mut self.lock().accepted;
            accepted.push_front(shape);
            accepted.truncate(SHAPES_KEPT);
        } else if is_mismatch && context.progress.is_new_warning(&format!("parked {split}")) {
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
        Ok(!passes)
    }

    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The schema history of a table that has copies. The table of an unrouted pipeline has no name.
fn tracker<'a>(context: &'a GenerationContext, table: &str) -> Option<&'a CopyTracker> {
    context.effects.schemas.copies.as_ref()?.of_table(table)
}

impl HeldRecords {
    /// Adds a routed batch's new tables, and the first schemas of its tables. Stops at a record whose
    /// schema follows another one of its table, and returns its index and that schema.
    fn add(
        &mut self,
        context: &GenerationContext,
        router: &Router,
        batch: &Batch,
        destinations: &[Destination],
    ) -> Option<(u32, NewSchema)> {
        let mut last_schemas = BTreeMap::new();
        for (index, destination) in (0..).zip(destinations) {
            self.checked_until = Some(batch.timestamp(index));
            let table = match destination {
                Destination::Table(table) => *table,
                Destination::NewTable(name) => {
                    self.new_tables.insert(name.clone());
                    continue;
                }
                Destination::Skipped | Destination::Bad(_) => continue,
            };
            let Some(schema) = batch.schema_at(index) else {
                continue;
            };
            if schema.details().is_key_only
                || last_schemas.insert(table, schema.id()) == Some(schema.id())
            {
                continue;
            }
            let name = router.tables.at(table).map(|(name, _)| name.as_str());
            let Some(tracker) = name.and_then(|name| tracker(context, name)) else {
                continue;
            };
            let Some(new) = tracker.unknown_schema(batch, index) else {
                continue;
            };
            match self.new_schemas.iter().find(|it| it.table == new.table) {
                Some(first) if first.schema == new.schema => {}
                None if tracker.has_no_rows() => self.new_schemas.push(new),
                Some(_) | None => return Some((index, new)),
            }
        }
        None
    }
}
