//! Keeps track of the records that a case has handed to the plugin, and derives from them what the
//! target must show.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use weir_protocol::Label;
use weir_records::{Batch, Framing, Guarantee, PluginError, Rejection};

use crate::answer::{ErrorClass, kind};
use crate::table::{RowGenerator, TestRow};

/// The batches that a case has written, with their outcomes. All instances of a case share one
/// journal.
#[derive(Clone, Debug, Default)]
pub(crate) struct Journal(Arc<Mutex<Vec<JournalEntry>>>);

/// The batch of one `invoke` call, or one run of records of a deferred sink's part.
#[derive(Debug)]
struct JournalEntry {
    /// The transaction's label, or the part's key.
    name: String,
    batch: Batch,
    rejected: BTreeSet<u32>,
    state: EntryState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EntryState {
    Offered,
    /// The plugin has refused the entry's records, so a replay would fail, too.
    Refused,
    Committed,
}

/// The record values that a target should gain during a case. `None` is a null record.
#[derive(Debug, Default)]
pub(crate) struct ExpectedRecords {
    /// The committed records, which the target must show.
    pub(crate) must: Vec<Option<Bytes>>,
    /// The records that the target may show or not, such as uncommitted records of a sink without
    /// transactions.
    pub(crate) may: Vec<Option<Bytes>>,
    /// Whether the sink promises only at-least-once.
    pub(crate) may_repeat: bool,
    /// Whether the records are the rows of a copy of a table, that is, the last change of each key.
    pub(crate) are_rows: bool,
}

impl Journal {
    /// Records a call of `invoke`. A failed call is recorded too, because it may have written any
    /// of its records.
    pub(crate) fn offer(
        &self,
        label: &Label,
        batch: &Batch,
        answer: &Result<Vec<Rejection>, PluginError>,
    ) {
        let rejected = answer
            .iter()
            .flatten()
            .map(|rejection| rejection.index)
            .collect();
        let state = if answer
            .as_ref()
            .is_err_and(|error| kind(error) == ErrorClass::BadData)
        {
            EntryState::Refused
        } else {
            EntryState::Offered
        };
        self.entries().push(JournalEntry {
            name: label.to_string(),
            batch: batch.clone(),
            rejected,
            state,
        });
    }

    /// Records that a part is being sent, and returns whether its key is new. A key is recorded
    /// once, however often it is sent. Until a call succeeds, the part's records may show but need
    /// not.
    pub(crate) fn offer_part(&self, key: &str, runs: &[Batch]) -> bool {
        let mut entries = self.entries();
        let is_new = entries.iter().all(|entry| entry.name != key);
        if is_new {
            let entry = |run: &Batch| JournalEntry {
                name: key.to_owned(),
                batch: run.clone(),
                rejected: BTreeSet::new(),
                state: EntryState::Offered,
            };
            entries.extend(runs.iter().map(entry));
        }
        is_new
    }

    /// Forgets an uncommitted part, so that its records must not show. Called when the plugin says
    /// that it has stored nothing under this key.
    pub(crate) fn take_back(&self, key: &str) {
        self.entries()
            .retain(|entry| entry.name != key || entry.state == EntryState::Committed);
    }

    /// Forgets all uncommitted records, so that they must not show.
    pub(crate) fn forget_uncommitted(&self) {
        self.entries()
            .retain(|entry| entry.state == EntryState::Committed);
    }

    pub(crate) fn clear(&self) {
        self.entries().clear();
    }

    /// Marks the records of this label as refused, because a host would not replay them unchanged.
    pub(crate) fn give_up(&self, label: &str) {
        self.set_state(label, EntryState::Refused);
    }

    /// Marks the records of this label or key as committed, so that the target must show them.
    pub(crate) fn commit(&self, name: &str) {
        self.set_state(name, EntryState::Committed);
    }

    fn set_state(&self, name: &str, state: EntryState) {
        for entry in self.entries().iter_mut() {
            if entry.name == name {
                entry.state = state;
            }
        }
    }

    /// The uncommitted batches that a host would replay, ordered by split and record number.
    pub(crate) fn uncommitted(&self) -> Vec<Batch> {
        let mut batches = BTreeMap::new();
        for JournalEntry { batch, state, .. } in self.entries().iter() {
            batches.insert(
                (batch.split.clone(), batch.first),
                (*state == EntryState::Offered).then(|| batch.clone()),
            );
        }
        batches.into_values().flatten().collect()
    }

    /// The rows that a copy of a table should show. Each key shows its last committed change, or a
    /// later uncommitted one if the sink has no transactions.
    pub(crate) fn expected_rows(
        &self,
        guarantee: Guarantee,
        table: &RowGenerator,
    ) -> ExpectedRecords {
        let mut expected = ExpectedRecords {
            are_rows: true,
            ..ExpectedRecords::default()
        };
        let mut keys: BTreeMap<Option<String>, (Option<Bytes>, Vec<Bytes>)> = BTreeMap::new();
        for entry in self.entries().iter().filter(|entry| {
            entry.state == EntryState::Committed || guarantee != Guarantee::ExactlyOnce
        }) {
            for index in (0..entry.batch.count).filter(|index| !entry.rejected.contains(index)) {
                let Some(change) = value(&entry.batch, index) else {
                    expected.may.push(None);
                    continue;
                };
                let (committed, early) = keys.entry(table.key_of(&change)).or_default();
                if entry.state != EntryState::Committed {
                    early.push(change);
                } else if committed
                    .as_ref()
                    .is_none_or(|stored| table.version_of(stored) <= table.version_of(&change))
                {
                    *committed = Some(change);
                    early.clear();
                }
            }
        }
        for (committed, early) in keys.into_values() {
            let list = if early.is_empty() {
                &mut expected.must
            } else {
                &mut expected.may
            };
            list.extend(
                committed
                    .into_iter()
                    .chain(early)
                    .filter(|change| !TestRow::read(change).is_delete())
                    .map(Some),
            );
        }
        expected
    }

    /// The records that the target should show under `guarantee`, for a sink that is not a copy of
    /// a table.
    pub(crate) fn expected(&self, guarantee: Guarantee) -> ExpectedRecords {
        let entries = self.entries();
        let (committed, others): (Vec<_>, Vec<_>) = entries
            .iter()
            .partition(|entry| entry.state == EntryState::Committed);
        let ignores_ids = matches!(guarantee, Guarantee::ExactlyOnce | Guarantee::Deferred);
        let mut ids = BTreeSet::new();
        let mut values = |entries: Vec<&JournalEntry>| {
            let mut values = Vec::new();
            for entry in entries {
                let is_new = |index: &u32| {
                    ignores_ids
                        || ids.insert((entry.batch.number(*index), entry.batch.split.clone()))
                };
                let taken = (0..entry.batch.count).filter(|index| !entry.rejected.contains(index));
                values.extend(taken.filter(is_new).map(|index| value(&entry.batch, index)));
            }
            values
        };
        let mut must = values(committed);
        let mut may = if guarantee == Guarantee::ExactlyOnce {
            Vec::new()
        } else {
            values(others)
        };
        if guarantee == Guarantee::Deferred {
            // A deferred sink cannot reject a null record, so it may skip one.
            may.extend(must.extract_if(.., |value| value.is_none()));
        }
        ExpectedRecords {
            must,
            may,
            may_repeat: guarantee == Guarantee::AtLeastOnce,
            are_rows: false,
        }
    }

    fn entries(&self) -> MutexGuard<'_, Vec<JournalEntry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The value of a record without its line feed, or `None` if it is null. Relies on `ends`, which
/// all batches of the suite have.
fn value(batch: &Batch, index: u32) -> Option<Bytes> {
    if batch
        .absent
        .as_ref()
        .is_some_and(|absent| absent.contains(&index))
    {
        return None;
    }
    let end_of = |index: u32| {
        batch
            .ends
            .as_ref()?
            .get(index as usize)
            .map(|end| *end as usize)
    };
    let start = index.checked_sub(1).map_or(Some(0), end_of)?;
    Some(
        batch
            .bytes
            .slice(start..end_of(index)? - usize::from(batch.framing == Framing::LineFeed)),
    )
}

impl fmt::Display for ExpectedRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.must.len();
        let times = if self.may_repeat {
            "at least once"
        } else {
            "once"
        };
        if self.are_rows {
            write!(
                f,
                "the {count} rows that remain after the last change of each primary key"
            )?;
        } else {
            write!(
                f,
                "the {count} records that were committed since, each {times}"
            )?;
        }
        match self.may.len() {
            0 => Ok(()),
            early => write!(f, "; {early} more may be visible before their commit"),
        }
    }
}
