//! The keys `create` and `add_columns`. [`model`](super::model) has their rules. A [`Follower`]
//! applies those for a sink that knows its columns only by their types in SQL.

mod follower;

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::bytes::Spelling;
pub use super::model::Statement;
use super::{Missing, Mode, Unknown};
pub use follower::{Definition, Follower, Syntax};

/// How long a statement may wait for its lock. All other users of the table wait behind it.
pub const LOCK_WAIT: Duration = Duration::from_secs(1);
/// The most columns that Weir gives a table. InnoDB takes 1,017, and staging needs a few more.
pub const MAX_COLUMNS: usize = 1000;

/// Flatten it into a sink's config.
#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
pub struct Keys {
    /// Create the table from the records' types, if it does not exist. See docs/types.md.
    #[serde(default)]
    pub create: bool,
    /// Add a column for each new field in the records' types. A column that their schema lacks is
    /// NULL in a new row.
    #[serde(default)]
    pub add_columns: bool,
    /// With `add_columns`: the config's `missing_fields`, for the fields that the schema has.
    #[serde(skip)]
    pub(super) missing: Option<Missing>,
}

impl Keys {
    /// For a sink that has these keys among its own.
    pub fn new(create: bool, add_columns: bool) -> Self {
        Self {
            create,
            add_columns,
            missing: None,
        }
    }

    /// Whether one of them is set.
    pub fn are_set(self) -> bool {
        self.create || self.add_columns
    }

    /// Lets the sink keep the stored values of columns that a schema lacks. Call it once.
    pub fn adapt(&mut self, keys: &mut super::Keys) {
        self.missing = self
            .add_columns
            .then(|| std::mem::replace(&mut keys.missing_fields, Missing::Default));
    }
}

/// What the sink's other keys say about its columns.
#[derive(Default)]
#[expect(missing_docs, reason = "they are the keys of these names")]
pub struct Rules {
    /// The table's name, for messages.
    pub relation: String,
    /// Whether the table has one row for each key.
    pub is_keyed: bool,
    pub key: Vec<String>,
    pub deleted: Option<String>,
    pub version: Option<String>,
    pub columns: BTreeMap<String, String>,
    pub omit: Vec<String>,
    pub round: Vec<String>,
    pub unknown_fields: Unknown,
    /// The sink's key for the spelling of bytes, and its value.
    pub bytes: Option<(&'static str, Spelling)>,
}

impl Rules {
    /// Those of a SQL sink.
    pub fn of(
        keys: &super::Keys,
        relation: String,
        (key, spelling): (&'static str, Option<Spelling>),
    ) -> Self {
        Self {
            relation,
            is_keyed: keys.mode == Mode::Upsert,
            key: keys.key.clone(),
            deleted: keys.deleted.field().map(String::from),
            version: keys.version.clone(),
            columns: keys.columns.clone(),
            omit: keys.omit.clone(),
            round: keys.round.clone(),
            unknown_fields: keys.unknown_fields,
            bytes: Some((key, spelling.unwrap_or(Spelling::Base64))),
        }
    }
}
