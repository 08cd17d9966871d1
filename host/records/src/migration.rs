//! What the host and a sink exchange about a schema migration of the source. `wit/migration` has
//! the meaning of each field. The ledger stores the types that can be serialized.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use weir_formats::json;

use crate::{Batch, ColumnBuilder, Framing};

/// The name and the SQL type of each column of a table.
pub type TableColumns = Vec<(String, String)>;

/// A migration, as a sink is asked to follow it.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// A number that stays the same if the request is repeated.
    pub number: u32,
    /// The fields of the new schema that have a default, each with that default as JSON.
    pub defaults: Vec<(String, String)>,
    /// The fields that earlier migrations have removed.
    pub removed_earlier: Vec<String>,
    /// If false, the sink should continue where it would stop, and report a doubt instead.
    pub may_stop: bool,
    /// What the operator has said about the migration.
    pub answers: Answers,
    /// The table's columns when this migration first stopped.
    pub columns_at_stop: TableColumns,
}

/// The operator's explanation of a migration, from `weir migration`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Answers {
    /// The old and the new name of each renamed field.
    pub renamed: Vec<(String, String)>,
    /// The fields of the previous schema that the source has dropped.
    pub dropped: Vec<String>,
    /// The fields of the new schema whose stored values are right.
    pub kept: Vec<String>,
}

/// A sink's answer to a [`Request`].
#[derive(Debug)]
pub enum Outcome {
    /// The table has followed the migration.
    Applied(Applied),
    /// The sink needs the operator, and has changed nothing.
    Stop {
        /// What has changed, and the remedies.
        message: String,
        /// The table's columns now.
        columns: TableColumns,
    },
}

/// What a sink has done for a migration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Applied {
    /// Whether a statement has changed the table.
    pub has_changed_table: bool,
    /// The old and the new name of each renamed field.
    pub renamed: Vec<(String, String)>,
    /// The fields whose name now belongs to another column.
    pub replaced: Vec<String>,
    /// The fields whose stored values may have been converted.
    pub converted: Vec<String>,
    /// Each field whose stored values may differ from the source, with the reason.
    pub doubts: Vec<(String, String)>,
}

impl Applied {
    /// The name that an older record's field has after this migration, or `None` if the field must
    /// be removed from that record.
    pub fn new_name<'a>(&'a self, field: &'a str) -> Option<&'a str> {
        match self.renamed.iter().find(|(old, _)| old == field) {
            Some((_, new)) => Some(new),
            None => self
                .replaced
                .iter()
                .all(|name| name != field)
                .then_some(field),
        }
    }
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
    batch.ends.as_ref()?;
    let mut values = ColumnBuilder::default();
    let mut out = Vec::new();
    for record in batch.values() {
        out.clear();
        let names = record.and_then(&names_of);
        let names = names.as_ref().map(AsRef::as_ref);
        record_with_new_names(record.unwrap_or_default(), names, &mut out);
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
    let Some((names, members)) = names.and_then(|it| Some((it, json::members(record).ok()?)))
    else {
        out.extend_from_slice(record);
        return;
    };
    out.push(b'{');
    for (old, written) in members {
        if let Some(new) = names.get(&*old).map_or(Some(&*old), Option::as_deref) {
            json::write_name(new, out);
            out.extend_from_slice(written.as_bytes());
        }
    }
    out.push(b'}');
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
