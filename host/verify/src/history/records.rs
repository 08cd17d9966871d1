//! Turns the changes of a history into records, and records into batches.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use weir_config::verify::Refused;
use weir_protocol::SplitId;
use weir_records::schema::Schema;
use weir_records::{Batch, Framing, Size};

use super::similar_keys::similar_keys;
use super::{Action, Change, Epoch, Event, VersionOrder};
use crate::answer::Checked;
use crate::bench::TestBench;
use crate::table::{RowGenerator, TestRow, values};
use crate::trial::Trial;

/// The distance between two new versions, which leaves room for older ones.
const VERSION_STEP: u64 = 10;

/// A record of a history that is being played.
#[derive(Clone, Debug)]
pub(super) struct TestRecord {
    pub(super) action: Action,
    pub(super) bytes: Bytes,
    /// The normalized primary key, if the sink keeps a copy of a table.
    pub(super) key: Option<String>,
    pub(super) number: u64,
    pub(super) place: Place,
}

/// What all records of one batch have in common.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Place {
    /// Differs between neighbouring batches.
    pub(super) batch: usize,
    split: SplitId,
    framing: Framing,
    /// The schema with the new column, if the record has it.
    pub(super) new_schema: Option<Arc<Schema>>,
}

/// Gives the changes of one history their keys, versions and record numbers. The keys and splits
/// are new, so they never meet those of an earlier history.
pub(super) struct RecordMaker {
    bench: Arc<TestBench>,
    /// Each split, and the number of its next record.
    splits: [(SplitId, u64); 2],
    new_schema: Option<Arc<Schema>>,
    /// The number that the table's generator has given each row of the history.
    rows: BTreeMap<u32, u64>,
    newest_version: u64,
    /// The version of each row that surely exists, by its primary key.
    stored_versions: BTreeMap<String, u64>,
    batches: usize,
}

impl RecordMaker {
    /// `play` is a number that no other history of the case has.
    pub(super) fn new(trial: &Trial, play: u32) -> Checked<Self> {
        let bench = trial.bench.clone();
        let first = trial.split(&format!("-{play}-a"))?;
        let second = trial.split(&format!("-{play}-b"))?;
        let table = bench.samples.table();
        Ok(Self {
            new_schema: table.map(|table| table.schema_with(&values::new_column())),
            bench,
            splits: [(first, 0), (second, 0)],
            rows: BTreeMap::new(),
            newest_version: 0,
            stored_versions: BTreeMap::new(),
            batches: 0,
        })
    }

    pub(super) fn records(&mut self, epoch: &Epoch) -> Vec<TestRecord> {
        let mut records = Vec::new();
        for batch in &epoch.batches {
            self.batches += 1;
            for change in &batch.changes {
                let (bytes, key) = self.content(change, epoch);
                let [first, second] = &mut self.splits;
                let (split, next) = if batch.split == 0 { first } else { second };
                let place = Place {
                    batch: self.batches,
                    split: split.clone(),
                    framing: match batch.is_bare {
                        true => Framing::Bare,
                        false => self.bench.samples.framing(),
                    },
                    new_schema: self.new_schema.clone().filter(|_| epoch.has_new_column),
                };
                records.push(TestRecord {
                    action: change.action,
                    bytes,
                    key,
                    number: *next,
                    place,
                });
                *next += 1;
            }
            // A provoked failure may reject any change, so the stored versions are unknown.
            if matches!(epoch.event, Some(Event::Failure(_))) {
                self.stored_versions.clear();
            }
        }
        records
    }

    /// The record for a change, and its normalized primary key.
    fn content(&mut self, change: &Change, epoch: &Epoch) -> (Bytes, Option<String>) {
        if change.action == Action::Null {
            return (Bytes::new(), None);
        }
        let bench = self.bench.clone();
        let mut bytes = match bench.samples.table() {
            Some(table) => self.row(table, change, epoch).bytes(),
            None => bench.samples.ordinary(change.values),
        };
        if !change.edits.is_empty() || change.is_reversed {
            let edits = change.edits.iter();
            let row = edits.fold(TestRow::read(&bytes), |row, edit| edit.apply(row));
            bytes = match change.is_reversed {
                true => row.reversed().bytes(),
                false => row.bytes(),
            };
        }
        if let (Action::Refused, Some(refused)) = (change.action, &bench.refused)
            && change.edits.is_empty()
        {
            bytes = refused_record(refused, &bytes);
        }
        let key = bench.samples.copy().and_then(|table| table.key_of(&bytes));
        (bytes, key)
    }

    fn row(&mut self, table: &RowGenerator, change: &Change, epoch: &Epoch) -> TestRow {
        let number = self.rows.entry(change.key.row);
        let number = *number.or_insert_with(|| table.new_numbers(2));
        let mut row = TestRow::default();
        if change.action != Action::Delete {
            row = table.values(change.values);
            if epoch.has_new_column {
                let column = values::new_column();
                row = row.with(&column.name, values::ordinary(&column, change.values));
            }
        }
        row = table.change(row, number, 0, change.action.is_delete());
        if let Some((pair, which)) = change.key.similar
            && let Some(pair) = similar_keys(table, number).get(pair)
            && let Some(key) = pair.keys.get(which)
        {
            row = row.with_all(key);
        }
        if !table.has_versions() {
            return row;
        }
        let key = table.key_of(&row.bytes()).unwrap_or_default();
        let version = self.version(key, change);
        table.with_version(row, version)
    }

    fn version(&mut self, key: String, change: &Change) -> u64 {
        let version = match (change.version, self.stored_versions.get(&key)) {
            (VersionOrder::Older, Some(stored)) => return stored - VERSION_STEP / 2,
            (VersionOrder::Equal, Some(stored)) => *stored,
            _ => {
                self.newest_version += VERSION_STEP;
                self.newest_version
            }
        };
        if change.action.is_delete() {
            self.stored_versions.remove(&key);
        } else if change.action == Action::Upsert {
            self.stored_versions.insert(key, version);
        }
        version
    }
}

/// Turns an ordinary record into one that the target refuses.
pub(super) fn refused_record(refused: &Refused, ordinary: &[u8]) -> Bytes {
    match refused {
        Refused::Record(record) => record.clone(),
        Refused::Fields(fields) => TestRow::read(ordinary)
            .with_all(&TestRow::read(fields))
            .bytes(),
    }
}

/// The same records in batches of `size`, as a source may cut them when it reads them again.
pub(super) fn recut(records: &[TestRecord], size: usize) -> Vec<TestRecord> {
    let mut records = records.to_vec();
    for (position, record) in records.iter_mut().enumerate() {
        record.place.batch = position / size;
    }
    records
}

/// Cuts records into the transactions that the profile allows. Each has only one schema.
pub(super) fn transactions<'r>(
    bench: &TestBench,
    records: &'r [TestRecord],
) -> Vec<&'r [TestRecord]> {
    cut(records, |last, next, size| {
        last.place.new_schema == next.place.new_schema && bench.profile.bounds.allow(size)
    })
}

/// Cuts records into the batches that their history has planned, and that the profile allows.
pub(super) fn runs<'r>(bench: &TestBench, records: &'r [TestRecord]) -> Vec<&'r [TestRecord]> {
    let capacity = bench.capacity;
    cut(records, |last, next, size| {
        let fits = size.records <= capacity.records.into() && size.bytes <= capacity.bytes as u64;
        fits && last.place == next.place && last.number + 1 == next.number
    })
}

pub(super) fn batches(bench: &TestBench, records: &[TestRecord]) -> Vec<Batch> {
    let mut batches = Vec::new();
    for run in runs(bench, records) {
        let Some(TestRecord { number, place, .. }) = run.first() else {
            continue;
        };
        let values = Vec::from_iter(run.iter().map(|record| record.bytes.clone()));
        let schema = place.new_schema.as_ref().or(bench.samples.schema());
        let nulls = (0..).zip(run).filter(|(_, it)| it.action == Action::Null);
        let absent: Arc<[u32]> = nulls.map(|(index, _)| index).collect();
        // Only a source without line feeds, such as Kafka, has null records.
        let (absent, framing) = match absent.is_empty() {
            true => (None, place.framing),
            false => (Some(absent), Framing::Bare),
        };
        batches.push(Batch {
            schema: schema.cloned(),
            absent,
            ..crate::samples::batch(&place.split, *number, &values, framing)
        });
    }
    batches
}

/// Cuts records into slices. `continues` gets the last record of a slice, the next record, and the
/// size that the slice would have with it.
fn cut(
    records: &[TestRecord],
    continues: impl Fn(&TestRecord, &TestRecord, Size) -> bool,
) -> Vec<&[TestRecord]> {
    let size_of = |record: &TestRecord| Size {
        records: 1,
        bytes: record.bytes.len() as u64 + 1,
    };
    let mut size = records.first().map(size_of).unwrap_or_default();
    let slices = records.chunk_by(|last, next| {
        size = size + size_of(next);
        let is_continued = continues(last, next, size);
        if !is_continued {
            size = size_of(next);
        }
        is_continued
    });
    slices.collect()
}
