//! The tables of a pipeline with `route`: which of them a generation writes, and where each record
//! goes. docs/internals/design/routing.md has the protocol.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Semaphore;
use weir_protocol::question::{Question, SKIP};
use weir_protocol::{SinkId, SinkManifest, SplitId};
use weir_records::schema::Schema;
use weir_records::{Batch, Input, Profile};
use weir_steps::route::{Route, SinkTables, TableReader};

use crate::base::codes;
use crate::base::growing_map::GrowingMap;
use crate::base::questions::LEFT_OUT_TABLE;
use crate::base::stop::{Stop, Then};

/// The most new tables that a message names.
const TABLES_NAMED: usize = 3;
/// The most tables that a lane writes at one time.
pub(crate) const TABLES_AT_ONCE: usize = 8;
/// The most committers that a routed pipeline keeps open between their calls.
const IDLE_COMMITTERS: usize = 128;

/// Where one record goes.
#[derive(Clone, Debug)]
pub(crate) enum Destination {
    /// To the table with this index in [`Router::tables`].
    Table(usize),
    /// To a table that the pipeline must admit first.
    NewTable(String),
    /// Nowhere, because of `route.skip` or a resync.
    Skipped,
    /// To the dead letters, for this reason.
    Bad(String),
}

/// For each table that was resynced, the number of the first record of each split that it takes.
pub(crate) type ResyncStarts = BTreeMap<String, BTreeMap<SplitId, u64>>;

/// Routes the records of one generation.
#[derive(Debug)]
pub(crate) struct Router {
    pub(crate) route: Route,
    /// The sinks of each table that the pipeline writes.
    pub(crate) tables: GrowingMap<String, Vec<SinkId>>,
    starts: ResyncStarts,
    pub(crate) memory: Arc<RouteMemory>,
    /// The schemas of each table's records in the open epoch, from all lanes.
    schemas: Mutex<BTreeMap<usize, Vec<Arc<Schema>>>>,
}

/// What a routed pipeline keeps from one generation to the next, under one configuration.
#[derive(Debug)]
pub(crate) struct RouteMemory {
    remembered: Mutex<Remembered>,
    /// Has a permit for each further committer that may stay open between its calls.
    pub(crate) idle_committers: Arc<Semaphore>,
}

impl Default for RouteMemory {
    fn default() -> Self {
        Self {
            remembered: Mutex::default(),
            idle_committers: Semaphore::new(IDLE_COMMITTERS).into(),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Remembered {
    /// The tables that lanes have met, and that no manifest lists yet.
    pub(crate) new_tables: BTreeSet<String>,
    /// The table of each sink of the newest generation.
    pub(crate) tables: SinkTables,
    /// What each sink has said when it was first opened. A later generation need not open it again
    /// until its table has records.
    pub(crate) opened: BTreeMap<SinkId, OpenedSink>,
}

/// What the first committer of a sink has shown.
#[derive(Clone, Debug)]
pub(crate) struct OpenedSink {
    pub(crate) manifest: SinkManifest,
    pub(crate) profile: Profile,
    pub(crate) has_timer: bool,
}

impl RouteMemory {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Remembered> {
        let remembered = self.remembered.lock();
        remembered.unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds to the error of a routed sink how the other tables can continue.
    pub(crate) fn advise(&self, stop: &mut Stop, route: &Route) {
        let remembered = self.lock();
        let sink = stop
            .sink
            .as_ref()
            .filter(|_| stop.then == Then::EndPipeline);
        let Some(table) = sink.and_then(|sink| remembered.tables.get(sink)) else {
            return;
        };
        stop.message += &format!(". This concerns the table {table}");
        if stop.code == codes::MIGRATION_UNCLEAR {
            stop.message += &format!(", so add `--table={table}` to `weir resync`");
        }
        if !route.writes(table) {
            return;
        }
        stop.message += &format!(
            ". To let the other tables continue without its records, add `skip: [\"{table}\"]` to \
             `route`"
        );
        let effect = format!(
            "The other tables continue, and Weir does not deliver the records of {table}. To take \
             the table back later, answer this question again with `retry`."
        );
        let question = Question::about([format!("{LEFT_OUT_TABLE}{table}")]).choice(SKIP, effect);
        stop.question.get_or_insert_with(|| question.into());
    }
}

impl Router {
    pub(crate) fn new(
        route: Route,
        sinks: &SinkTables,
        starts: ResyncStarts,
        memory: Arc<RouteMemory>,
    ) -> Self {
        let router = Self {
            route,
            tables: GrowingMap::default(),
            starts,
            memory,
            schemas: Mutex::default(),
        };
        router.add_sinks(sinks);
        router
    }

    /// Routes records to these sinks from now on. The manifest in the ledger must list them.
    pub(crate) fn add_sinks(&self, sinks: &SinkTables) {
        let mut by_table = BTreeMap::<String, Vec<SinkId>>::new();
        for (sink, table) in sinks.iter().filter(|(_, table)| self.route.writes(table)) {
            by_table
                .entry(table.clone())
                .or_default()
                .push(sink.clone());
        }
        self.tables.add(by_table);
    }

    /// The destination of each record of a batch.
    pub(crate) fn destinations(&self, reader: &mut TableReader, batch: &Batch) -> Vec<Destination> {
        let indexes = self.tables.indexes();
        let destination = |index| {
            let of_table = |table: &str| match indexes.get(table) {
                Some(_) if self.is_before_resync(table, batch, index) => Destination::Skipped,
                Some(known) => Destination::Table(*known),
                None if self.route.skip.contains(table) => Destination::Skipped,
                None => self.route.check(table).map_or_else(Destination::Bad, |()| {
                    Destination::NewTable(table.to_owned())
                }),
            };
            let found = reader.read_at(batch, index, of_table);
            found.unwrap_or_else(Destination::Bad)
        };
        (0..batch.count).map(destination).collect()
    }

    /// Whether a record of `table` is older than that table's last resync.
    pub(crate) fn is_before_resync(&self, table: &str, batch: &Batch, index: u32) -> bool {
        let start = self.starts.get(table).and_then(|all| all.get(&batch.split));
        start
            .is_some_and(|start| batch.source_record(index).unwrap_or(batch.number(index)) < *start)
    }

    /// Remembers these tables, so that the pipeline admits them before its next epoch. Fails if they
    /// exceed `max_tables`.
    pub(crate) fn add_tables(&self, tables: BTreeSet<String>) -> Result<(), Stop> {
        let mut remembered = self.memory.lock();
        let all = &remembered.new_tables | &tables;
        let most = self.route.max_tables;
        if self.tables.len() + all.len() > most {
            let named = Vec::from_iter(all.into_iter().take(TABLES_NAMED)).join(", ");
            let message = format!(
                "the pipeline has {} tables, and its records name further ones, such as {named}. \
                 That exceeds `route.max_tables`, which is {most}. Raise that limit, or leave \
                 tables out with `route.skip` or `route.pattern`",
                self.tables.len()
            );
            return Err(Stop::new(codes::ROUTE_LIMIT, Then::EndPipeline, message));
        }
        remembered.new_tables = all;
        Ok(())
    }

    pub(crate) fn has_new_tables(&self) -> bool {
        !self.memory.lock().new_tables.is_empty()
    }

    /// Notes that a table has records with this schema in the open epoch.
    pub(crate) fn note_schema(&self, table: usize, schema: &Arc<Schema>) {
        let mut all = self.schemas();
        let known = all.entry(table).or_default();
        if known.iter().all(|other| other.id() != schema.id()) {
            known.push(schema.clone());
        }
    }

    /// The schemas that a table's sinks must see in `begin`. They include those of the other lanes,
    /// so that no lane needs DDL after another one has begun its transaction.
    pub(crate) fn schemas_of(&self, table: usize) -> Vec<Arc<Schema>> {
        self.schemas().get(&table).cloned().unwrap_or_default()
    }

    /// Forgets the schemas of the previous epoch.
    pub(crate) fn begin_epoch(&self) {
        self.schemas().clear();
    }

    fn schemas(&self) -> MutexGuard<'_, BTreeMap<usize, Vec<Arc<Schema>>>> {
        self.schemas.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Creates a reader for the `field` that names the table in records of the format `input`.
pub(crate) fn table_reader(field: &str, input: &Input) -> Result<TableReader, Stop> {
    TableReader::new(field, input).map_err(|why| {
        let message = format!("the records cannot be routed by `{field}`: {why}");
        Stop::new(codes::ROUTE_MISSING, Then::EndPipeline, message)
    })
}
