//! The configuration keys `create` and `add_columns`, which let a sink run DDL. A
//! [`Keeper`](super::model::Keeper) from the module [`model`](super::model) applies them.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::bytes::Spelling;
pub use super::model::Statement;
use super::{Missing, Unknown};

/// How long a DDL statement may wait for its table lock. The time is short because all other users
/// of the table queue up behind the statement.
pub const LOCK_WAIT: Duration = Duration::from_secs(1);
/// The most columns that Weir gives a table. InnoDB allows 1,017, and a staging table needs a few
/// more than its target.
pub const MAX_COLUMNS: usize = 1000;

/// Flatten it into a sink's config.
#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
pub struct Keys {
    /// Create the table from the records' types, if it does not exist. See docs/reference/types.md.
    #[serde(default)]
    pub create: bool,
    /// Add a column for each new field in the records' types. If the records' schema lacks a column
    /// of the table, that column is NULL in new rows.
    #[serde(default)]
    pub add_columns: bool,
    /// With `add_columns`, the configured `missing_fields`. It then applies only to the fields that
    /// the record's schema has.
    #[serde(skip)]
    pub(super) missing: Option<Missing>,
}

impl Keys {
    /// Creates the keys from their values, for a sink that declares `create` and `add_columns` in
    /// its own configuration type.
    pub fn new(create: bool, add_columns: bool) -> Self {
        Self {
            create,
            add_columns,
            missing: None,
        }
    }

    /// Whether `create` or `add_columns` is set.
    pub fn are_set(self) -> bool {
        self.create || self.add_columns
    }

    /// With `add_columns`, changes `keys` so that the sink keeps the stored values of columns that
    /// a record's schema lacks. Call this exactly once, after parsing the configuration.
    pub(crate) fn adapt(&mut self, keys: &mut super::Keys) {
        self.missing = self
            .add_columns
            .then(|| std::mem::replace(&mut keys.missing_fields, Missing::Default));
    }
}

/// The configuration keys that say how a sink maps fields to columns, in the form that the table
/// model needs.
#[derive(Default)]
pub struct Rules {
    /// The table's name, for messages.
    pub relation: String,
    /// Whether the table has one row for each key.
    pub is_keyed: bool,
    /// The key columns that the configuration names. Empty if it leaves the choice to the table.
    pub key: Vec<String>,
    /// The field that marks a record as a delete.
    pub deleted: Option<String>,
    /// The column whose value decides which of two changes is newer.
    pub version: Option<String>,
    /// Maps a column to the field that fills it, where their names differ.
    pub columns: BTreeMap<String, String>,
    /// The columns that the sink does not write.
    pub omit: Vec<String>,
    /// The columns, or paths of nested fields, whose values may be rounded.
    pub round: Vec<String>,
    /// What to do with a field that has no column.
    pub unknown_fields: Unknown,
    /// The encoding of binary values, if the target has columns for them.
    pub bytes: Option<Spelling>,
}
