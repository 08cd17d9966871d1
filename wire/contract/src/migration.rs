//! What the host and a sink exchange about a schema migration of the source. `wit/table` has
//! the meaning of each field. The ledger stores the types that can be serialized.

use serde::{Deserialize, Serialize};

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
    /// Whether the source has truncated the table, so that the sink must only remove all rows.
    pub truncates: bool,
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
