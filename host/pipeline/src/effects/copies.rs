//! Tracks the schemas of a pipeline whose sinks keep copies of a database table. It finds the
//! batches that begin a migration, and gives the fields of older records their current names.
//! docs/internals/design/migrations.md has the protocol.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::SinkId;
use weir_protocol::question::AnsweredEvents;
use weir_records::Batch;
use weir_records::migration::{CopiedTables, CopyMark};
use weir_records::migration::{NewNames, field_names, with_new_names};
use weir_records::schema::Schema;
use weir_steps::route::SinkTables;

use crate::base::growing_map::GrowingMap;
use crate::base::mutex::Mutex;
use crate::base::schema_history::{DoubtOrigin, NewSchema, SchemaHistory, StoredSchema};

/// The most entries in each cache. A full cache is cleared.
const CACHED_SCHEMAS: usize = 256;

/// The schema histories of a running generation. The only table of a pipeline without `route` has
/// the empty name.
#[derive(Debug)]
pub(crate) struct CopyTrackers {
    /// The history that the generation has begun with. It also has the tables without a tracker.
    pub(crate) stored: SchemaHistory,
    by_table: GrowingMap<String, CopyTracker>,
    tables: GrowingMap<SinkId, String>,
    /// The current [`SchemaHistory::later_doubts`], and whether the ledger has older ones.
    later_doubts: Mutex<(BTreeMap<String, String>, bool)>,
    /// The marks of this generation that came from a schema change topic.
    logged_marks: boxcar::Vec<CopyMark>,
}

impl CopyTrackers {
    /// Tracks the tables of `sinks`, which all keep a copy. `is_unsaved` says that the ledger does
    /// not have `stored` yet.
    pub(crate) fn new(
        sinks: Vec<SinkId>,
        tables: &SinkTables,
        stored: SchemaHistory,
        is_unsaved: bool,
    ) -> Self {
        let trackers = Self {
            later_doubts: Mutex::new((stored.later_doubts.clone(), is_unsaved)),
            stored,
            by_table: GrowingMap::default(),
            tables: GrowingMap::default(),
            logged_marks: boxcar::Vec::new(),
        };
        trackers.add(sinks, tables, None);
        trackers
    }

    /// Tracks further tables. `admitted_at` is the current time if the generation is running.
    pub(crate) fn add(&self, sinks: Vec<SinkId>, tables: &SinkTables, admitted_at: Option<i64>) {
        self.tables.add(tables.clone());
        let mut by_table = BTreeMap::<String, Vec<SinkId>>::new();
        for sink in sinks {
            let table = tables.get(&sink).cloned().unwrap_or_default();
            by_table.entry(table).or_default().push(sink);
        }
        for (table, sinks) in by_table {
            let stored = self.stored.of_table(&table);
            let tracker = CopyTracker {
                table: table.clone(),
                sinks,
                admitted_at,
                state: Mutex::new(TrackerState {
                    history: stored.cloned().unwrap_or_default(),
                    ..TrackerState::default()
                }),
            };
            let later_doubts = &mut self.later_doubts.lock().0;
            let of_all = later_doubts.get("").filter(|_| stored.is_none()).cloned();
            if let Some(reason) = later_doubts.remove(&table).or(of_all) {
                tracker.change(|it| it.doubt_table(&tracker.sinks, DoubtOrigin::Events, &reason));
            }
            // The source reports a logged statement only once in each generation.
            if admitted_at.is_some() {
                for (_, mark) in &self.logged_marks {
                    tracker.take_mark(mark, &AnsweredEvents::default());
                }
                tracker.change(SchemaHistory::note_older_statements);
            }
            self.by_table.add([(table, tracker)]);
        }
    }

    pub(crate) fn copied_tables(&self) -> CopiedTables {
        let truncate =
            |it: &CopyTracker| (it.table.clone(), it.read(SchemaHistory::applied_truncate));
        self.all().map(truncate).collect()
    }

    pub(crate) fn of_table(&self, table: &str) -> Option<&CopyTracker> {
        self.by_table.get(table)
    }

    pub(crate) fn of_sink(&self, sink: &SinkId) -> Option<&CopyTracker> {
        self.of_table(self.tables.get(sink).map_or("", String::as_str))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &CopyTracker> {
        self.by_table.values()
    }

    /// The table whose migration must be finished before the pipeline writes any record.
    pub(crate) fn with_begun_migration(&self) -> Option<&CopyTracker> {
        self.all()
            .find(|it| it.read(SchemaHistory::has_begun_migration))
    }

    /// Doubts the copies that a source's mark names. Returns true if the pipeline must ask about it.
    pub(crate) fn mark(&self, mark: &CopyMark, answers: &AnsweredEvents) -> bool {
        let mut asks = false;
        for tracker in self.all() {
            asks |= tracker.take_mark(mark, answers);
        }
        if mark.logged.is_some() {
            self.logged_marks.push(mark.clone());
        }
        self.note_for_later(mark);
        asks
    }

    /// Keeps a mark for those routed tables that get their sinks later.
    pub(crate) fn note_for_later(&self, mark: &CopyMark) {
        if mark.concerns_new_tables && self.of_table("").is_none() {
            let names = mark.names.clone().unwrap_or_else(|| vec![String::new()]);
            for name in names
                .into_iter()
                .filter(|name| self.of_table(name).is_none())
            {
                let (doubts, is_unsaved) = &mut *self.later_doubts.lock();
                *is_unsaved |= doubts.insert(name, mark.reason.clone()).is_none();
            }
        }
    }

    /// Returns the pipeline's history if it has changed since the last call. The caller must save
    /// it.
    pub(crate) fn take_unsaved(&self) -> Option<SchemaHistory> {
        let mut has_changed = std::mem::take(&mut self.later_doubts.lock().1);
        for tracker in self.all() {
            has_changed |= std::mem::take(&mut tracker.state.lock().is_unsaved);
        }
        has_changed.then(|| {
            let mut whole = self.stored.clone();
            whole.later_doubts.clone_from(&self.later_doubts.lock().0);
            for tracker in self.all() {
                *whole.of_table_mut(&tracker.table) = tracker.read(SchemaHistory::clone);
            }
            whole
        })
    }
}

/// The schema history of one table.
#[derive(Debug)]
pub(crate) struct CopyTracker {
    pub(crate) table: String,
    /// The sinks that keep a copy.
    pub(crate) sinks: Vec<SinkId>,
    /// When the running generation has admitted the table, in milliseconds since 1970.
    admitted_at: Option<i64>,
    state: Mutex<TrackerState>,
}

#[derive(Debug, Default)]
struct TrackerState {
    history: SchemaHistory,
    /// Whether the ledger has an older history.
    is_unsaved: bool,
    /// The version of each known schema, by the schema's id.
    versions: BTreeMap<u64, u32>,
    /// How the records of a schema reach a sink, by the schema's id. `None` means unchanged.
    translations: BTreeMap<u64, BTreeMap<SinkId, Option<Translation>>>,
}

/// How the records of an older schema are rewritten.
#[derive(Clone, Debug)]
struct Translation {
    names: Arc<NewNames>,
    schema: Arc<Schema>,
}

impl CopyTracker {
    /// Doubts the copies if a source's mark names their table. Returns true if the pipeline must ask
    /// about it. A statement from before the table's admission needs no question.
    fn take_mark(&self, mark: &CopyMark, answers: &AnsweredEvents) -> bool {
        let is_named = |names: &Vec<String>| names.contains(&self.table);
        let logged = mark.logged.as_ref();
        if !(self.table.is_empty() || mark.names.as_ref().is_none_or(is_named))
            || logged.is_some_and(|logged| self.read(|history| history.has_passed(logged)))
        {
            return false;
        }
        let mut mark = mark.clone();
        let is_older = logged.is_some_and(|logged| Some(logged.timestamp) <= self.admitted_at);
        mark.event.take_if(|_| is_older);
        let mut asks = false;
        self.change(|history| asks = history.take_mark(&self.sinks, &mark, answers));
        asks
    }

    /// Whether the copies cannot have rows yet, so that a schema needs no migration.
    pub(crate) fn has_no_rows(&self) -> bool {
        self.read(|history| history.is_empty() && history.adopted_at.is_none())
    }

    /// Notes the schema of a record that a lane has read. Returns that schema if it is new, so that
    /// the record must wait for a migration.
    pub(crate) fn unknown_schema(&self, batch: &Batch, index: u32) -> Option<NewSchema> {
        let schema = batch
            .schema_at(index)
            .filter(|it| !it.details().is_key_only)?;
        let record = batch.number(index);
        let state = &mut *self.state.lock();
        let Some(version) = state.version_of(schema) else {
            return Some(NewSchema {
                table: self.table.clone(),
                schema: StoredSchema::of(schema),
                defaults: schema.details().defaults.clone(),
                split: batch.split.clone(),
                record,
                timestamp: batch.timestamp(index),
            });
        };
        state.is_unsaved |= state
            .history
            .note_records(&self.sinks, &batch.split, record, version);
        None
    }

    /// Returns the schema with which `sink` gets the records of `schema`, if that is another one.
    pub(crate) fn current_schema(&self, sink: &SinkId, schema: &Schema) -> Option<Arc<Schema>> {
        Some(self.translation(sink, schema)?.schema)
    }

    /// Returns the batch with the current names of its fields, if any has changed.
    pub(crate) fn with_current_names(&self, sink: &SinkId, batch: &Batch) -> Option<Batch> {
        let Some(schema) = &batch.schema else {
            return self.replayed_with_current_names(sink, batch);
        };
        let Translation { names, schema } = self.translation(sink, schema)?;
        let renamed = with_new_names(batch, |_| Some(names.clone()))?;
        Some(Batch {
            schema: Some(schema),
            ..renamed
        })
    }

    /// A replayed dead letter has no schema, but it has all the fields of one.
    fn replayed_with_current_names(&self, sink: &SinkId, batch: &Batch) -> Option<Batch> {
        let history = &self.state.lock().history;
        if !history.has_new_names() {
            return None;
        }
        with_new_names(batch, |record| {
            let names = field_names(record);
            let has = |name: &String| names.contains(name);
            // A record can also have metadata, and a tombstone has only its key.
            let version = history
                .find_largest(|schema| schema.fields().all(|field| has(&field.name)))
                .or_else(|| history.find_newest(|schema| schema.key.iter().all(has)))?;
            Some(Box::new(history.new_names(sink, version)))
        })
    }

    fn translation(&self, sink: &SinkId, schema: &Schema) -> Option<Translation> {
        if !self.sinks.contains(sink) {
            return None;
        }
        let state = &mut *self.state.lock();
        if let Some(known) = state
            .translations
            .get(&schema.id())
            .and_then(|all| all.get(sink))
        {
            return known.clone();
        }
        let translation = state.translate(sink, schema);
        if state.translations.len() >= CACHED_SCHEMAS {
            state.translations.clear();
        }
        let of_schema = state.translations.entry(schema.id()).or_default();
        of_schema.insert(sink.clone(), translation.clone());
        translation
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&SchemaHistory) -> T) -> T {
        read(&self.state.lock().history)
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut SchemaHistory)) {
        let state = &mut *self.state.lock();
        change(&mut state.history);
        state.is_unsaved = true;
        state.versions.clear();
        state.translations.clear();
    }
}

impl TrackerState {
    fn version_of(&mut self, schema: &Schema) -> Option<u32> {
        if let Some(version) = self.versions.get(&schema.id()) {
            return Some(*version);
        }
        let version = self.history.find(&StoredSchema::of(schema))?;
        if self.versions.len() >= CACHED_SCHEMAS {
            self.versions.clear();
        }
        self.versions.insert(schema.id(), version);
        Some(version)
    }

    fn translate(&mut self, sink: &SinkId, schema: &Schema) -> Option<Translation> {
        let own = StoredSchema::of(schema);
        let version = if schema.details().is_key_only {
            self.history.find_newest(|known| known.key == own.key)?
        } else {
            self.version_of(schema)?
        };
        let names = self.history.new_names(sink, version);
        let mut current = own.renamed(&names);
        if !own.key.is_empty() {
            current.set_key(self.history.newest_key());
        }
        if current == own {
            return None;
        }
        let mut details = schema.details().with_key(current.key.clone());
        for name in &mut details.bits {
            if let Some(Some(new)) = names.get(name) {
                name.clone_from(new);
            }
        }
        Some(Translation {
            schema: current.to_schema().with_details(&details).into(),
            names: names.into(),
        })
    }
}
