//! Creates a table from the records' types, and adds their new columns. Design note 35 has the protocol.
//!
//! A sink supplies its [`Syntax`]. In `begin`, it runs the statement of [`Follower::plan`] before it takes any lock. In
//! `invoke`, it calls [`Follower::check`]. `room` finds the values that an older column cannot hold.

mod check;
mod plan;
mod room;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::bytes::Spelling;
use super::{Missing, Mode, Unknown};
use crate::error::Cause;
use crate::schema::{self, Schema, Type};
use crate::{Error, ErrorKind, Input, Setup};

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
    /// Add a column for each new field in the records' types. A column that their schema lacks is NULL in a new row.
    #[serde(default)]
    pub add_columns: bool,
    /// With `add_columns`: the config's `missing_fields`, for the fields that the schema has.
    #[serde(skip)]
    pub(super) missing: Option<Missing>,
}

impl Keys {
    /// For a sink that has these keys among its own.
    pub fn new(create: bool, add_columns: bool) -> Self {
        Self { create, add_columns, missing: None }
    }

    /// Whether one of them is set.
    pub fn are_set(self) -> bool {
        self.create || self.add_columns
    }

    /// Lets the sink keep the stored values of columns that a schema lacks. Call it once.
    pub fn adapt(&mut self, keys: &mut super::Keys) {
        self.missing = self.add_columns.then(|| std::mem::replace(&mut keys.missing_fields, Missing::Default));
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
    pub fn of(keys: &super::Keys, relation: String, (key, spelling): (&'static str, Option<Spelling>)) -> Self {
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

    /// The schema's fields that can fill a column, each with that column's name.
    fn fields<'a>(&'a self, schema: &'a Schema) -> impl Iterator<Item = (&'a String, &'a schema::Column)> {
        let mapped = |field: &'a String| self.columns.iter().find(|(_, from)| *from == field).map(|(column, _)| column);
        let named = schema.columns().iter().filter_map(move |field| match mapped(&field.name) {
            // A column for the mark would make deletes soft.
            None if self.deleted.as_ref() == Some(&field.name) => None,
            column => Some((column.unwrap_or(&field.name), field)),
        });
        named.filter(|(column, _)| !self.omit.contains(column))
    }
}

/// A column as the table has it, or as a statement declares it.
#[derive(Clone, Debug)]
pub struct Definition {
    /// Without quotes.
    pub name: String,
    /// Its type in SQL.
    pub kind: String,
    /// Whether it refuses NULL.
    pub not_null: bool,
    /// Whether it is part of the key.
    pub is_key: bool,
}

/// The statements of one database, for one table. Each name in them must be quoted.
pub trait Syntax {
    /// The most bytes in a column's name.
    fn max_name_bytes(&self) -> usize;

    /// The column for a type. `key_columns` is 0 unless it is one of the key's.
    fn kind(&self, kind: &Type, key_columns: usize) -> String;

    /// `CREATE TABLE`.
    fn create(&self, columns: &[Definition]) -> Result<String, Error>;

    /// `ALTER TABLE`, with new columns.
    fn add(&self, columns: &[Definition]) -> String;

    /// `ALTER TABLE`, with a column's new type or nullability. Weir only prints it.
    fn change(&self, old: &Definition, new: &Definition) -> String;
}

/// A statement that is due.
pub struct Statement {
    /// Its text.
    pub sql: String,
    warnings: Vec<String>,
}

impl Statement {
    /// Logs a success. `outcome` is the server's answer.
    pub fn report(&self, outcome: Result<(), Error>) -> Result<(), Error> {
        let line = self.sql.replace("\n  ", " ").replace('\n', " ");
        outcome.map_err(|error| match error.kind {
            ErrorKind::Unavailable => error.while_doing(&format!("{line:.200} must wait")).with_cause(Cause::NewColumns),
            _ => error.with_advice(&format!("mend that, or have an administrator run: {line}")),
        })?;
        crate::info!("ran {line}");
        self.warn();
        Ok(())
    }

    fn warn(&self) {
        self.warnings.iter().for_each(|warning| crate::warn!("{warning}"));
    }
}

/// Keeps one table in step with the records' types.
pub struct Follower {
    keys: Keys,
    rules: Rules,
    syntax: Box<dyn Syntax>,
    input: Input,
    has_types: bool,
    /// Empty if it does not exist, or was not seen yet.
    table: Vec<Definition>,
    /// By the id of each schema that the table has the columns for.
    narrow: BTreeMap<u64, Vec<check::Narrow>>,
    /// The columns that a warning has named as lacking.
    lacked: BTreeSet<String>,
}

impl Follower {
    /// Call it in `open`, in every role. `None` unless one of the keys is set.
    pub fn new(keys: Keys, rules: Rules, syntax: impl Syntax + 'static, setup: &Setup) -> Option<Self> {
        keys.are_set().then(|| Self {
            has_types: schema::ask(rules.is_keyed && rules.key.is_empty()),
            keys,
            rules,
            syntax: Box::new(syntax),
            input: setup.input.clone(),
            table: Vec::new(),
            narrow: BTreeMap::new(),
            lacked: BTreeSet::new(),
        })
    }

    /// Takes the table's columns, or none if it does not exist. In `begin`, the last call has those of the transaction.
    pub fn see(&mut self, table: Vec<Definition>) {
        (self.table, self.narrow) = (table, BTreeMap::new());
    }
}
