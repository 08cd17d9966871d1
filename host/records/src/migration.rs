//! The schema migrations of a source: what a sink says about them, and the names that they give to
//! the fields of older records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
pub use weir_contract::migration::{Answers, Applied, Outcome, Request, TableColumns};
use weir_formats::json::{self, MemberEdit};

use crate::{Batch, ColumnBuilder, Framing};

/// A source's report that its events do not show all that has happened to a table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CopyMark {
    /// The names among which a pipeline with `route` finds the tables. `None` stands for all tables.
    pub names: Option<Vec<String>>,
    /// Whether it also holds for those routed tables whose first record comes later.
    pub concerns_new_tables: bool,
    /// The reason, as a clause without a full stop.
    pub reason: String,
    /// The event of the question that the pipeline must ask, for a drop or a rename.
    pub event: Option<String>,
    /// Present for a statement from Debezium's schema change topic.
    pub logged: Option<LoggedStatement>,
}

/// The place of a statement in a schema change topic. Each generation reports the statement again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggedStatement {
    /// The topic's name and id.
    pub topic: String,
    /// The offset of the statement's record.
    pub offset: u64,
    /// The timestamp of that record.
    pub timestamp: i64,
    /// For a truncate, its time at the source, which its event in the table's topic has too.
    pub truncated_at: Option<i64>,
}

/// Each table that has copies, with the event of the last truncate that Weir has carried out there.
/// The table of a pipeline without `route` has the empty name.
pub type CopiedTables = BTreeMap<String, Option<String>>;

/// A truncate before which a source waits, until the pipeline has carried it out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitingTruncate {
    /// The table's name in [`CopiedTables`].
    pub table: String,
    /// The text that names the truncate in a question.
    pub event: String,
    /// The truncate's time at the source, in milliseconds since 1970.
    pub source_time: Option<i64>,
    /// Whether completed checkpoints have all records before it.
    pub is_reached: bool,
}

/// A sink's table, as `weir resync` finds it.
#[derive(Debug, PartialEq, Eq)]
pub enum CopyState {
    /// The sink keeps no copy, so a snapshot would not refill its target.
    NoCopy,
    /// The table does not exist.
    Missing,
    /// The table exists, and this statement moves it aside.
    Exists(String),
}

/// The new name of each field that a migration has renamed, or `None` for a field to remove.
pub type NewNames = BTreeMap<String, Option<String>>;

/// The names of the fields of a JSON record. Any other record has none.
pub fn field_names(record: &[u8]) -> Vec<String> {
    let members = json::members(record).into_iter().flatten();
    members.map(|(name, _)| name.into_owned()).collect()
}

/// Returns the batch with other names in its JSON records. `names_of` gives the changes for one
/// record, or `None` to keep it. Returns `None` if the batch does not say where its records end.
pub fn with_new_names<N: AsRef<NewNames>>(
    batch: &Batch,
    names_of: impl Fn(&[u8]) -> Option<N>,
) -> Option<Batch> {
    with_new_values(batch, |record, out| {
        record_with_new_names(record, names_of(record).as_ref().map(AsRef::as_ref), out);
    })
}

/// Copies a batch, and removes the top-level field `name` from each JSON record. Returns `None` if
/// the batch has no record ends.
///
/// `is_appended` says that the source has added this field to each record. Such a record is valid
/// and compact, and has the field only once, so the last field can be cut off without a scan.
pub fn without_field(batch: &Batch, name: &str, is_appended: bool) -> Option<Batch> {
    let names = NewNames::from([(name.to_owned(), None)]);
    with_new_values(batch, |record, out| {
        if is_appended && let Some((others, _)) = json::quick::last_member(record, name) {
            out.extend_from_slice(others);
            out.push(b'}');
        } else {
            record_with_new_names(record, Some(&names), out);
        }
    })
}

/// Copies a batch with new values. `write` gets the old value of a record, and appends the new one
/// to a buffer. A null value stays null. Returns `None` if the batch has no record ends.
fn with_new_values(batch: &Batch, write: impl Fn(&[u8], &mut Vec<u8>)) -> Option<Batch> {
    batch.ends.as_ref()?;
    let mut values = ColumnBuilder::with_room_for(batch);
    let mut out = Vec::new();
    for record in batch.values() {
        out.clear();
        record.inspect(|record| write(record, &mut out));
        out.extend((batch.framing == Framing::LineFeed).then_some(b'\n'));
        values.push(record.map(|_| out.as_slice()));
    }
    let values = values.finish();
    Some(Batch {
        bytes: values.bytes,
        ends: Some(values.ends),
        ..batch.clone()
    })
}

/// Appends one record as [`with_new_names`] writes it.
pub fn record_with_new_names(record: &[u8], names: Option<&NewNames>, out: &mut Vec<u8>) {
    let start = out.len();
    let write = |names: &NewNames| {
        json::write_open_object(record, out, |old| match names.get(old) {
            None => MemberEdit::Keep,
            Some(Some(new)) => MemberEdit::Rename(new),
            Some(None) => MemberEdit::Remove,
        })
    };
    if let Some(Ok(())) = names.map(write) {
        out.push(b'}');
    } else {
        out.truncate(start);
        out.extend_from_slice(record);
    }
}

/// The rows of Debezium's snapshots that a source has read from one topic. Times are those of the
/// Kafka records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SnapshotRows {
    /// When the newest snapshot began.
    pub first: Option<i64>,
    /// Whether a row was neither the first nor the last of its snapshot.
    pub has_others: bool,
    /// When the newest snapshot ended.
    pub last: Option<i64>,
}

impl SnapshotRows {
    /// Adds the rows that `other` knows.
    pub fn add(&mut self, other: Self) {
        self.first = self.first.max(other.first);
        self.has_others |= other.has_others;
        self.last = self.last.max(other.last);
    }

    /// Whether both ends of one snapshot were read. The only row of a table counts as its last.
    pub fn is_whole(&self) -> bool {
        match (self.first, self.last) {
            (Some(first), Some(last)) => first <= last,
            (None, Some(_)) => !self.has_others,
            (_, None) => false,
        }
    }
}
