//! Finds the table of each record that a lane of a routed pipeline has read. It holds back the
//! records of new tables, and those whose schema begins a migration of their table's copies.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::SplitId;
use weir_records::Batch;
use weir_records::schema::Fit;
use weir_records::source::Read;
use weir_steps::route::TableReader;

use super::LaneSetup;
use crate::base::schema_history::NewSchema;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::parked::ParkedSplit;
use crate::effects::router::{Destination, Router};

pub(super) struct RouteGate(Mutex<GateState>);

struct GateState {
    reader: TableReader,
    /// The destinations of the records of each batch that has passed, until the lane takes it.
    passed: VecDeque<Vec<Destination>>,
    /// Why a reader has just held its records back.
    held: Option<HeldRecords>,
}

#[derive(Default)]
struct HeldRecords {
    new_tables: BTreeSet<String>,
    new_schemas: Vec<NewSchema>,
    /// The timestamp of the last record that was checked.
    checked_until: i64,
}

/// What a reader may do with the records that it has read.
pub(super) enum Admission {
    Take,
    /// It must keep them until [`RouteGate::park`] has had its effect.
    Hold,
    /// It must read only this many, because the next one begins a migration.
    Cut(u32),
}

impl RouteGate {
    pub(super) fn new(reader: TableReader) -> Self {
        Self(Mutex::new(GateState {
            reader,
            passed: VecDeque::new(),
            held: None,
        }))
    }

    /// Routes the records of `reads`. `may_cut` says whether the reader could read fewer of them.
    pub(super) fn check(
        &self,
        context: &GenerationContext,
        router: &Router,
        reads: &VecDeque<Read>,
        may_cut: bool,
    ) -> Admission {
        let state = &mut *self.lock();
        let batches = reads.iter().filter_map(|read| match read {
            Read::Batch(batch) => Some(batch),
            Read::Undecodable(_) | Read::Skipped | Read::Idle | Read::End => None,
        });
        let mut held = HeldRecords::default();
        let mut before = 0;
        state.passed.clear();
        for batch in batches {
            let destination = |index| router.destination(&mut state.reader, batch, index);
            let destinations = Vec::from_iter((0..batch.count).map(destination));
            if let Some((index, new)) = held.add(context, router, batch, &destinations) {
                if may_cut && before + index > 0 {
                    return Admission::Cut(before + index);
                }
                held.new_schemas.push(new);
                break;
            }
            before += batch.count;
            state.passed.push_back(destinations);
        }
        if held.new_tables.is_empty() && held.new_schemas.is_empty() {
            return Admission::Take;
        }
        state.held = Some(held);
        Admission::Hold
    }

    /// Removes and returns the destination of each record of the oldest batch that this gate has
    /// let through.
    pub(super) fn take_destinations(&self) -> Vec<Destination> {
        self.lock().passed.pop_front().unwrap_or_default()
    }

    /// Parks a split if its reader has just held records back, and returns whether it has.
    pub(super) fn park(
        &self,
        setup: &LaneSetup,
        router: &Router,
        split: &SplitId,
    ) -> Result<bool, Stop> {
        let Some(held) = self.lock().held.take() else {
            return Ok(false);
        };
        // New sinks can come at once. A migration waits for the older records of all other splits.
        let (fit, migrations) = match held.new_tables.is_empty() {
            true => (Fit::Stops, held.new_schemas),
            false => (Fit::Changes, Vec::new()),
        };
        router.add_tables(held.new_tables)?;
        let parked = &setup.context.parked;
        parked.pass(ParkedSplit {
            id: split.clone(),
            lane: setup.lane,
            shape: None,
            fit,
            migrations,
            checked_until: held.checked_until,
        });
        if parked.is_due() {
            setup.counts.filled.notify_one();
        }
        Ok(true)
    }

    fn lock(&self) -> MutexGuard<'_, GateState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl HeldRecords {
    /// Adds a batch's new tables, and the first schemas of its tables. Stops at a record whose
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
            self.checked_until = batch.timestamp(index);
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
            let copies = context.effects.schemas.copies.as_ref();
            if schema.details().is_key_only
                || last_schemas.insert(table, schema.id()) == Some(schema.id())
            {
                continue;
            }
            let name = router.tables.get(table).map(|table| table.name.as_str());
            let Some(tracker) = copies.zip(name).and_then(|(all, name)| all.of_table(name)) else {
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
