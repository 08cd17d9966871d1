//! One idea of a table, for all sinks. Design note 42 has the reasons.
//!
//! A sink maps its catalogue to a [`Table`], and spells its statements as a [`Target`]. [`compare`]
//! says how a schema fits that table, and a [`Checker`] whether a column holds a value. A
//! [`Keeper`] asks both for each batch.

mod check;
mod compare;
mod domain;
mod keeper;
mod options;
mod screen;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

pub use check::{Checker, Fault, Special, Spelling, boolean, uuid};
pub use compare::{Answer, Comparison, compare};
pub use domain::{Domain, Scalar};
pub use keeper::{Keeper, Statement};
pub use options::{Keys, Options};
#[cfg(feature = "parquet")]
pub(crate) use screen::Screen;

use crate::Error;
use crate::schema::Type;

/// In a printed statement, the user replaces this word with a value.
pub const PLACEHOLDER: &str = "OLD_VALUE";

/// A table, as its catalogue describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// In their order.
    pub columns: Vec<Column>,
    /// The names of the key's columns, in its order.
    pub key: Vec<String>,
    /// The name of the key's constraint, if a statement needs it.
    pub key_name: String,
    /// The present name for each earlier one, if the catalogue remembers them. Those inside structs
    /// have dots.
    pub renamed: BTreeMap<String, String>,
}

/// A column, or a part of a nested one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Column {
    /// Without quotes.
    pub name: String,
    /// Its type in the target's spelling.
    pub sql: String,
    /// The values that it holds.
    pub domain: Domain,
    /// Whether it refuses null.
    pub not_null: bool,
    /// Whether the target fills it if a record does not.
    pub has_default: bool,
}

impl Column {
    /// A nullable one without a default.
    pub fn new(name: &str, sql: impl Into<String>, domain: impl Into<Domain>) -> Self {
        Self {
            name: name.to_owned(),
            sql: sql.into(),
            domain: domain.into(),
            not_null: false,
            has_default: false,
        }
    }

    /// One that holds just the values of a type.
    pub fn of(name: &str, kind: &Type) -> Self {
        Self::new(name, kind.to_string(), Domain::of(kind, &Self::of))
    }
}

/// A new column, or a new definition of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The names of the columns around it, from the outermost.
    pub outer: Vec<String>,
    /// `None` if the table lacks it.
    pub old: Option<Column>,
    /// What it becomes.
    pub new: Column,
}

impl Table {
    /// The table as it will be after a statement.
    fn apply(&mut self, Change { outer, new, .. }: &Change) {
        let mut root = Domain::Struct(std::mem::take(&mut self.columns));
        match outer.iter().try_fold(&mut root, |domain, name| {
            Some(&mut domain.part_mut(name)?.domain)
        }) {
            Some(Domain::Struct(all)) if all.iter().all(|old| old.name != new.name) => {
                all.push(new.clone())
            }
            around => {
                if let Some(old) = around.and_then(|domain| domain.part_mut(&new.name)) {
                    *old = new.clone();
                }
            }
        }
        if let Domain::Struct(columns) = root {
            self.columns = columns;
        }
    }
}

/// The columns and statements of one kind of target, for one table. Each name in a statement must
/// be quoted.
pub trait Target {
    /// The column for a type. For a column of the key, `key` has the types of all of them.
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column;

    /// `CREATE TABLE`.
    fn create(&self, table: &Table) -> Result<String, Error>;

    /// `ALTER TABLE`, with new columns.
    fn add(&self, columns: &[Change]) -> String;

    /// `ALTER TABLE`, with a column's new type, its new nullability, or a [default](PLACEHOLDER).
    fn alter(&self, table: &Table, column: &Change) -> String;

    /// `ALTER TABLE`, with another key. A new column of it gets a [default](PLACEHOLDER).
    fn rekey(&self, _table: &Table, _key: &[Change]) -> Option<String> {
        None
    }

    /// Whether the target makes this widening without rewriting the table.
    fn widens(&self, _column: &Change) -> bool {
        false
    }

    /// Whether the sink itself rejects each value that violates a type, in the column for that
    /// type.
    fn enforces(&self, _kind: &Type) -> bool {
        true
    }

    /// Whether statements can name the parts of lists, maps and structs. Such a sink also turns
    /// JSON into text itself.
    fn has_nested_columns(&self) -> bool {
        false
    }

    /// The most bytes in a column's name.
    fn max_name_bytes(&self) -> usize {
        usize::MAX
    }
}
