//! The schemas that a pipeline's change events have had, and the reasons why its copies may differ
//! from their source. The ledger stores this history as one JSON document for each pipeline.
//! docs/internals/design/migrations.md has the rules and the sequences.
//!
//! This file orders the versions. `schema` compares two of them, `doubts` keeps the reasons, and
//! `answers` checks what the operator says about a migration. `statements` takes the source's marks
//! and truncates, and `repairs` remembers from where a resync or a fix has replaced rows.

mod answers;
mod doubts;
mod repairs;
mod schema;
mod statements;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use weir_ledger::{Ledger, LedgerError, LedgerReader};
use weir_protocol::{Epoch, PipelineFacts, PipelineId, SinkId, SplitId};
use weir_records::migration::{Answers, Applied, NewNames, SnapshotRows, TableColumns};

pub use doubts::{Comparison, Doubt, DoubtOrigin};
pub use repairs::Repair;
pub(crate) use schema::StoredSchema;
use statements::{AppliedTruncate, ReadStatements};

/// The most schemas that a history keeps. An older one counts as unknown if it returns.
const VERSIONS_KEPT: usize = 100;

/// Everything that a pipeline remembers about the schemas of its change events.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SchemaHistory {
    /// The distinct schemas, oldest first.
    versions: Vec<SchemaVersion>,
    /// The number of the version that the source has now, as far as its records show.
    current: u32,
    /// The number of versions so far, including those that are no longer kept.
    count: u32,
    partitions: BTreeMap<SplitId, PartitionVersion>,
    /// The fields that a migration has removed, and whose columns may still have their values.
    pub(crate) removed: BTreeSet<String>,
    /// When a pipeline that already had rows began this history, in milliseconds since 1970. It
    /// may have passed the migrations before that time.
    pub(crate) adopted_at: Option<i64>,
    /// The migration that the sinks have not all followed yet.
    pub(crate) pending: Option<PendingMigration>,
    doubts: Vec<Doubt>,
    /// When a comparison has last found each sink's copy equal, in milliseconds since 1970.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    equal_at: BTreeMap<SinkId, i64>,
    /// The resync whose snapshot has not arrived yet.
    pub(crate) resync: Option<Resync>,
    /// The last epoch before the newest resync. Its records and all earlier ones went to another
    /// table.
    resynced_after: Option<Epoch>,
    /// The last epoch before the newest migration that may have converted values.
    converted_after: Option<Epoch>,
    /// The newest resync or fix that a rewind could undo.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) repair: Option<Repair>,
    /// The last truncate that the sinks have carried out.
    #[serde(skip_serializing_if = "Option::is_none")]
    truncate: Option<AppliedTruncate>,
    statements: ReadStatements,
    /// The reason for a doubt about each routed table that has no sinks yet. The empty name stands
    /// for all such tables.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) later_doubts: BTreeMap<String, String>,
    /// After the resync of a routed table, the source's number of the first record that the table
    /// takes from each split.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) starts: BTreeMap<SplitId, u64>,
    /// In a pipeline with `route`, the history of each table. The other fields are empty then.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    tables: BTreeMap<String, SchemaHistory>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SchemaVersion {
    number: u32,
    schema: StoredSchema,
    /// The Kafka timestamp of the first record that had this schema.
    since: i64,
    /// What each sink has done to follow the migration to this version.
    applied: BTreeMap<SinkId, Applied>,
}

/// The schema of a partition's newest records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PartitionVersion {
    version: u32,
    /// The number of the first of these records.
    first: u64,
    /// The newest version that the partition has had.
    newest: u32,
}

/// The first record of a partition with a schema that the history lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewSchema {
    /// The routed table, or nothing.
    pub(crate) table: String,
    pub(crate) schema: StoredSchema,
    pub(crate) defaults: Vec<(String, String)>,
    pub(crate) split: SplitId,
    pub(crate) record: u64,
    pub(crate) timestamp: i64,
}

/// A migration between its first call of a sink and its last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingMigration {
    pub(crate) new: NewSchema,
    pub(crate) answers: Answers,
    /// The message of the sink that has stopped. Without it, a sink may have changed a part of its
    /// table.
    pub(crate) stop: Option<String>,
    pub(crate) columns_at_stop: BTreeMap<SinkId, TableColumns>,
    /// The sinks that have followed the migration.
    pub(crate) applied: BTreeMap<SinkId, Applied>,
}

/// A resync between its command and the end of its snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Resync {
    /// Whether the command has finished. Until then, the pipeline must not read.
    pub(crate) has_offsets: bool,
    pub(crate) sinks: Vec<SinkId>,
    /// For a routed table, the time of the command in milliseconds since 1970. The source still
    /// reads the older snapshots, whose rows must not count.
    pub(crate) since: Option<i64>,
    /// The rows of the snapshot that were read from each topic, or for a routed table.
    pub(crate) topics: BTreeMap<String, SnapshotRows>,
}

impl PendingMigration {
    /// Whether a table may already differ from the previous schema, so that no record may be
    /// written until the migration is finished.
    pub(crate) fn has_begun(&self) -> bool {
        self.stop.is_none()
            || self
                .applied
                .values()
                .any(|applied| applied.has_changed_table)
    }
}

impl SchemaHistory {
    /// Begins an empty history for the new tables of a resync. `epoch` is the last one before it.
    pub(crate) fn of_resync(resync: Resync, epoch: Epoch, now_ms: i64) -> Self {
        Self {
            resync: Some(resync),
            resynced_after: Some(epoch),
            statements: ReadStatements::since(now_ms),
            ..Self::default()
        }
    }

    /// Reads a history as the ledger stores it. A pipeline without one has an empty history.
    pub(crate) fn from_stored(
        pipeline: &PipelineId,
        stored: Option<&[u8]>,
    ) -> Result<Self, LedgerError> {
        let history = stored.map(serde_json::from_slice).transpose();
        history
            .map(Option::unwrap_or_default)
            .map_err(|error| LedgerError::Corrupt {
                message: format!(
                    "the schema history of pipeline {pipeline} is unreadable: {error}"
                ),
            })
    }

    /// Reads a pipeline's history from the ledger.
    pub async fn load(ledger: &dyn Ledger, pipeline: &PipelineId) -> Result<Self, LedgerError> {
        Self::from_stored(pipeline, ledger.schema_history(pipeline).await?.as_deref())
    }

    /// Like [`SchemaHistory::load`], from a ledger that is open only for reading.
    pub async fn read(
        reader: &dyn LedgerReader,
        pipeline: &PipelineId,
    ) -> Result<Self, LedgerError> {
        Self::from_stored(pipeline, reader.schema_history(pipeline).await?.as_deref())
    }

    /// Writes the history for a command that holds the pipeline's lease.
    pub async fn save(
        &self,
        ledger: &dyn Ledger,
        facts: &PipelineFacts,
    ) -> Result<(), LedgerError> {
        ledger
            .save_schema_history(&facts.pipeline, facts.generation, &self.to_stored())
            .await
    }

    pub(crate) fn to_stored(&self) -> Vec<u8> {
        // All keys of the maps are strings, so this cannot fail.
        serde_json::to_vec(self).unwrap_or_default()
    }

    /// The history of a routed table. The empty name gives that of a pipeline without `route`.
    pub fn of_table(&self, table: &str) -> Option<&Self> {
        if table.is_empty() {
            Some(self)
        } else {
            self.tables.get(table)
        }
    }

    /// Like [`SchemaHistory::of_table`], but begins an empty history for an unknown table.
    pub fn of_table_mut(&mut self, table: &str) -> &mut Self {
        if table.is_empty() {
            self
        } else {
            self.tables.entry(table.to_owned()).or_default()
        }
    }

    /// Each name for [`SchemaHistory::of_table`], with its history.
    pub fn all_tables(&self) -> impl Iterator<Item = (&str, &Self)> {
        let routed = self.tables.iter().map(|(name, it)| (name.as_str(), it));
        std::iter::once(("", self)).chain(routed)
    }

    /// The table at whose migration the pipeline has stopped, and the message. Of several routed
    /// tables, it is the one whose migration is the newest.
    pub fn stop(&self) -> Option<(&str, &str)> {
        let stops = self.all_tables().filter_map(|(table, history)| {
            let pending = history.pending.as_ref()?;
            Some((pending.new.timestamp, table, pending.stop.as_deref()?))
        });
        stops.max().map(|(_, table, message)| (table, message))
    }

    /// The last epoch whose records went to a table that a resync has replaced.
    pub fn resynced_after(&self) -> Option<Epoch> {
        self.resynced_after
    }

    /// The last epoch whose dead letters must not be replayed, because their rows have been
    /// replaced, converted or truncated since.
    pub fn last_outdated_epoch(&self) -> Option<Epoch> {
        let truncated_after = self.truncate.as_ref().map(|it| it.after);
        self.resynced_after
            .max(self.converted_after)
            .max(truncated_after)
    }

    /// The names of the fields that the events have now, if they have a schema.
    pub fn event_fields(&self, sink: &SinkId) -> Option<Vec<String>> {
        let schema = self.current_schema(sink)?;
        Some(schema.fields().map(|it| it.name.clone()).collect())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.versions.is_empty()
    }

    /// The number of the version that has these columns.
    pub(crate) fn find(&self, schema: &StoredSchema) -> Option<u32> {
        let found = self
            .versions
            .iter()
            .find(|version| version.schema.is_like(schema));
        found.map(|version| version.number)
    }

    /// The number of the newest version for which `fits` is true.
    pub(crate) fn find_newest(&self, fits: impl Fn(&StoredSchema) -> bool) -> Option<u32> {
        let found = self.versions.iter().rfind(|version| fits(&version.schema));
        found.map(|version| version.number)
    }

    /// Like [`Self::find_newest`], but prefers the versions with the most fields.
    pub(crate) fn find_largest(&self, fits: impl Fn(&StoredSchema) -> bool) -> Option<u32> {
        let found = self.versions.iter().filter(|version| fits(&version.schema));
        found
            .max_by_key(|version| version.schema.fields().count())
            .map(|version| version.number)
    }

    /// The number that the next version gets.
    pub(crate) fn next_number(&self) -> u32 {
        self.count + 1
    }

    /// The schema that the source has now, as `sink` gets it.
    pub(crate) fn current_schema(&self, sink: &SinkId) -> Option<StoredSchema> {
        let schema = &self.version(self.current)?.schema;
        Some(schema.renamed(&self.new_names(sink, self.current)))
    }

    /// The key of the newest schema.
    pub(crate) fn newest_key(&self) -> &[String] {
        self.versions
            .last()
            .map_or(&[], |version| &version.schema.key)
    }

    /// How the fields of a record with the schema `version` must be renamed for `sink`.
    pub(crate) fn new_names(&self, sink: &SinkId, version: u32) -> NewNames {
        let fields = self
            .version(version)
            .into_iter()
            .flat_map(|own| own.schema.fields());
        let changed = fields.filter_map(|field| {
            let new = self
                .later(sink, version)
                .try_fold(&*field.name, |name, it| it.new_name(name));
            (new != Some(&field.name)).then(|| (field.name.clone(), new.map(str::to_owned)))
        });
        changed.collect()
    }

    /// Whether a migration has renamed or replaced a field.
    pub(crate) fn has_new_names(&self) -> bool {
        let mut all = self
            .versions
            .iter()
            .flat_map(|version| version.applied.values());
        all.any(|applied| !applied.replaced.is_empty() || !applied.renamed.is_empty())
    }

    /// Notes that the records of a partition have the schema `version`, from `record` on. Returns
    /// whether that has changed the history.
    pub(crate) fn note_records(
        &mut self,
        sinks: &[SinkId],
        split: &SplitId,
        record: u64,
        version: u32,
    ) -> bool {
        let doubts = self.doubts.len();
        if self
            .versions
            .last()
            .is_some_and(|newest| newest.number != version)
        {
            self.doubt_unconverted(sinks, version);
        }
        let before = self.partitions.get(split).copied();
        // An earlier record is being read again.
        if before.is_some_and(|before| before.version == version || record <= before.first) {
            return self.doubts.len() != doubts;
        }
        let returned = before.filter(|before| self.index(version) <= self.index(before.newest));
        if let Some(before) = returned {
            self.doubt_return(sinks, before.version, version);
            self.current = version;
        }
        let partition = PartitionVersion {
            version,
            first: record,
            newest: returned.map_or(version, |before| before.newest),
        };
        self.partitions.insert(split.clone(), partition);
        true
    }

    /// Returns the pending migration with its answers if it leads to `new`, or else a fresh one.
    pub(crate) fn resume_or_begin(&self, new: NewSchema) -> PendingMigration {
        let known = self
            .pending
            .clone()
            .filter(|it| it.new.schema.is_like(&new.schema));
        known.unwrap_or_else(|| PendingMigration {
            new,
            answers: Answers::default(),
            stop: None,
            columns_at_stop: BTreeMap::new(),
            applied: BTreeMap::new(),
        })
    }

    /// Whether a migration must be finished before the pipeline writes any record.
    pub(crate) fn has_begun_migration(&self) -> bool {
        self.pending
            .as_ref()
            .is_some_and(PendingMigration::has_begun)
    }

    /// Whether an unknown schema is older than one that the sinks have already followed.
    pub(crate) fn is_late(&self, new: &NewSchema) -> bool {
        self.versions.last().is_some_and(|newest| {
            // The order within a partition is certain, while the clock of a producer is not.
            let follows_newest = self.partitions.get(&new.split).is_some_and(|partition| {
                partition.newest == newest.number && new.record > partition.first
            });
            new.timestamp < newest.since && !follows_newest
        })
    }

    /// Inserts a [late](Self::is_late) schema at its place. No sink has compared it with its
    /// neighbours, so each field that differs from both gets a doubt.
    pub(crate) fn add_late(&mut self, sinks: &[SinkId], new: &NewSchema) {
        let place = self
            .versions
            .iter()
            .position(|it| it.since > new.timestamp)
            .unwrap_or(0);
        let differing =
            |index: usize| Some(self.versions.get(index)?.schema.differences(&new.schema));
        let mut fields = differing(place).unwrap_or_default();
        if let Some(earlier) = place.checked_sub(1).and_then(differing) {
            fields.retain(|field| earlier.contains(field));
        }
        for field in fields {
            let reason =
                "records with an older schema, in which it differs, have arrived after newer ones";
            self.doubt(sinks, &field, reason);
        }
        self.insert(place, new, BTreeMap::new());
    }

    /// Appends the schema of a migration that all sinks have followed. `epoch` is the last epoch
    /// before it.
    pub(crate) fn add_newest(
        &mut self,
        new: &NewSchema,
        mut applied: BTreeMap<SinkId, Applied>,
        epoch: Epoch,
    ) {
        let is_renamed = |name: &str| {
            applied
                .values()
                .flat_map(|it| &it.renamed)
                .any(|(old, _)| old == name)
        };
        let newest = self
            .versions
            .last()
            .into_iter()
            .flat_map(|newest| newest.schema.fields());
        self.removed.extend(
            newest
                .map(|field| field.name.clone())
                .filter(|name| !is_renamed(name)),
        );
        self.removed.retain(|name| !new.schema.has(name));
        // A doubt follows its column through a rename, and ends with it.
        self.doubts.retain_mut(|doubt| {
            let Some(name) = doubt.column.as_deref() else {
                return true;
            };
            let name = applied
                .get(&doubt.sink)
                .map_or(Some(name), |it| it.new_name(name));
            doubt.column = name.filter(|name| new.schema.has(name)).map(str::to_owned);
            doubt.column.is_some()
        });
        for (sink, applied) in &mut applied {
            for (field, reason) in std::mem::take(&mut applied.doubts) {
                self.doubt(std::slice::from_ref(sink), &field, &reason);
            }
            if !applied.converted.is_empty() {
                self.converted_after = Some(epoch);
            }
        }
        self.insert(self.versions.len(), new, applied);
        self.current = self.count;
        self.pending = None;
    }

    /// Chooses the next migration: the schema with the oldest record. Among records of the same
    /// millisecond, it is the schema that differs least from the current one.
    pub(crate) fn oldest(&self, all: Vec<NewSchema>) -> Option<NewSchema> {
        let current = self.version(self.current).map(|version| &version.schema);
        all.into_iter().min_by_key(|new| {
            let distance = match current {
                Some(current) => current.differences(&new.schema).len(),
                None => new.schema.fields().count(),
            };
            (new.timestamp, distance)
        })
    }

    fn insert(&mut self, place: usize, new: &NewSchema, applied: BTreeMap<SinkId, Applied>) {
        self.count += 1;
        let version = SchemaVersion {
            number: self.count,
            schema: new.schema.clone(),
            since: new.timestamp,
            applied,
        };
        self.versions.insert(place, version);
        if self.versions.len() > VERSIONS_KEPT {
            // The version that was just inserted must stay, or its records would never pass.
            self.versions.remove(usize::from(place == 0));
        }
    }

    fn index(&self, version: u32) -> Option<usize> {
        self.versions.iter().position(|own| own.number == version)
    }

    fn version(&self, number: u32) -> Option<&SchemaVersion> {
        self.versions.get(self.index(number)?)
    }

    /// What `sink` has done for each migration after `version`, oldest first.
    fn later<'a>(&'a self, sink: &'a SinkId, version: u32) -> impl Iterator<Item = &'a Applied> {
        let later = self
            .versions
            .iter()
            .skip_while(move |own| own.number != version)
            .skip(1);
        later.filter_map(move |own| own.applied.get(sink))
    }
}
