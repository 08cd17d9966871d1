//! Tracks the schemas of a pipeline whose sinks keep copies of a database table. It finds the
//! batches that begin a migration, and gives the fields of older records their current names.
//! docs/internals/design/migrations.md has the protocol.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use weir_protocol::SinkId;
use weir_records::Batch;
use weir_records::batch::UNKNOWN_TIMESTAMP;
use weir_records::migration::{NewNames, field_names, null_in_first_row, with_new_names};
use weir_records::schema::Schema;

use crate::base::schema_history::{NewSchema, SchemaHistory, StoredSchema};

/// The most entries in each cache. A full cache is cleared.
const CACHED_SCHEMAS: usize = 256;

/// The schema history of a running generation.
#[derive(Debug)]
pub(crate) struct CopyTracker {
    /// The sinks that keep a copy.
    pub(crate) sinks: Vec<SinkId>,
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
    /// `is_unsaved` says that the ledger does not have `history` yet.
    pub(crate) fn new(sinks: Vec<SinkId>, history: SchemaHistory, is_unsaved: bool) -> Self {
        let state = TrackerState {
            history,
            is_unsaved,
            ..TrackerState::default()
        };
        Self {
            sinks,
            state: Mutex::new(state),
        }
    }

    /// Notes the schema of a batch that a lane has read. Returns that schema if it is new, so that
    /// the batch must wait for a migration.
    pub(crate) fn unknown_schema(&self, batch: &Batch) -> Option<NewSchema> {
        let schema = batch
            .schema
            .as_deref()
            .filter(|it| !it.details().is_key_only)?;
        let state = &mut *self.lock();
        let Some(version) = state.version_of(schema) else {
            let timestamp = batch.timestamps.as_deref().and_then(<[i64]>::first);
            return Some(NewSchema {
                schema: StoredSchema::of(schema),
                defaults: schema.details().defaults.clone(),
                null_at_first: null_in_first_row(batch),
                split: batch.split.clone(),
                record: batch.first,
                timestamp: timestamp.copied().unwrap_or(UNKNOWN_TIMESTAMP),
            });
        };
        state.is_unsaved |=
            state
                .history
                .note_records(&self.sinks, &batch.split, batch.first, version);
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
        let history = &self.lock().history;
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
        let state = &mut *self.lock();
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
        read(&self.lock().history)
    }

    pub(crate) fn change(&self, change: impl FnOnce(&mut SchemaHistory)) {
        let state = &mut *self.lock();
        change(&mut state.history);
        state.is_unsaved = true;
        state.versions.clear();
        state.translations.clear();
    }

    /// Returns the history if it has changed since the last call. The caller must save it.
    pub(crate) fn take_unsaved(&self) -> Option<SchemaHistory> {
        let state = &mut *self.lock();
        std::mem::take(&mut state.is_unsaved).then(|| state.history.clone())
    }

    fn lock(&self) -> MutexGuard<'_, TrackerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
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
