//! The table model that all sinks share. It compares the schema of the records with a table, plans
//! the DDL statements that make them fit, and checks each value against its column.
//! docs/internals/design/schema-evolution.md gives the reasons for the design.
//!
//! A sink describes its table from the database's catalog as a [`Table`], and implements [`Target`]
//! to write DDL in its own SQL dialect. [`compare()`] says how a schema fits that table, and a
//! [`Checker`] says whether a column can hold a value. A [`Keeper`], the schema manager of one
//! table, uses both for each batch.
//!
//! | module | task |
//! | --- | --- |
//! | `domain` | describes the values that a column can hold |
//! | `check` | checks one value against one column |
//! | `ordinary` | recognises the JSON records that need no such check |
//! | `compare` | compares a schema with a table, without I/O |
//! | `constant` | turns a field's default into a value for a DDL statement |
//! | `migration` | compares a schema with the previous one, and plans what the stored rows need |
//! | `keeper` | plans the DDL statements, and caches a validator for each schema |
//! | `field_rule` | checks the values of one field against its type and its column |
//! | `validator` | validates and rewrites each batch before the sink writes it |
//! | `options` | holds the configuration that the other modules need |

mod check;
mod compare;
mod constant;
mod domain;
mod field_rule;
mod keeper;
mod migration;
mod options;
mod ordinary;
#[cfg(test)]
mod tests;
mod validator;

use std::collections::BTreeMap;

pub use check::{Checker, Fault, NO_BOOLEAN, NO_UUID, Special, Spelling, boolean, uuid};
pub use compare::{Answer, Comparison, compare};
pub use constant::Constant;
pub use domain::{Domain, Scalar};
pub use keeper::{Keeper, Statement};
pub use options::{Keys, Options};
pub use ordinary::{OrdinaryRecords, OrdinaryValues};
pub use validator::BatchValidator;

use weir_contract::Error;
use weir_contract::schema::Type;
use weir_contract::stored::{StoredColumn, StoredTable};
use weir_formats::time::TimeZone;

/// The placeholder for a default value in a statement that Weir prints for the user to run. The
/// user replaces it with the value that the older rows have at the source.
pub const PLACEHOLDER: &str = "OLD_VALUE";

/// A table, as the database's catalog describes it. A table without columns does not exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// The table's columns, in their order.
    pub columns: Vec<Column>,
    /// The names of the key's columns, in the order of the key.
    pub key: Vec<String>,
    /// The name of the key's constraint, if a statement needs it.
    pub key_name: String,
    /// Maps each earlier name of a column to its current name, if the catalog remembers renames. A
    /// field inside a struct is named by its path, with dots.
    pub renamed: BTreeMap<String, String>,
}

/// A column of a table, or a part of a nested column: a struct's field, a list's element or a map's
/// value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Column {
    /// The column's name, without quotes.
    pub name: String,
    /// The column's type, as the target writes it in SQL.
    pub sql: String,
    /// The values that the column can hold.
    pub domain: Domain,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
    /// Whether the target fills the column when a record has no value for it.
    pub has_default: bool,
}

impl Column {
    /// Creates a nullable column without a default. `sql` is its type in the target's SQL.
    pub fn new(name: &str, sql: impl Into<String>, domain: impl Into<Domain>) -> Self {
        Self {
            name: name.to_owned(),
            sql: sql.into(),
            domain: domain.into(),
            not_null: false,
            has_default: false,
        }
    }

    /// Creates a nullable column that holds exactly the values of the type `kind`.
    pub fn of(name: &str, kind: &Type) -> Self {
        Self::new(name, kind.to_string(), Domain::of(kind, &Self::of))
    }
}

/// One change to a table: a new column, or a new definition of an existing column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The names of the nested columns that enclose the changed column, outermost first. Empty for
    /// a top-level column.
    pub outer: Vec<String>,
    /// The column's current definition, or `None` if the column is new.
    pub old: Option<Column>,
    /// The column's definition after the change.
    pub new: Column,
}

impl Change {
    /// Whether a plain SQL cast turns each value of the old column into the same value of the new
    /// one.
    pub fn is_exact(&self) -> bool {
        self.old.as_ref().is_none_or(|old| {
            old.sql == self.new.sql || old.domain.casts_exactly_to(&self.new.domain)
        })
    }
}

/// Returns `name` with `suffix` at its end. If that would exceed `max_bytes`, the name is shortened.
pub fn with_suffix(name: &str, suffix: &str, max_bytes: usize) -> String {
    let room = name.floor_char_boundary(max_bytes.saturating_sub(suffix.len()));
    format!("{}{suffix}", name.split_at(room).0)
}

impl Table {
    /// Whether a sink should take the version `field` that the host offers: the table has such a
    /// column, or the table is missing and the sink `creates` it.
    pub fn wants_version(&self, field: &str, creates: bool) -> bool {
        self.column(field).is_some() || (creates && self.columns.is_empty())
    }

    /// Describes the table for reading its rows back. `zone` is the sink's time zone, if it is known.
    pub fn stored(&self, name: String, zone: Option<&TimeZone>) -> StoredTable {
        let column = |column: &Column| StoredColumn {
            name: column.name.clone(),
            sql: column.sql.clone(),
            kind: column.domain.stored_type(),
            decimals: match column.domain.scalar() {
                Some(Scalar::Signed(_) | Scalar::Unsigned(_)) => Some(0),
                Some(Scalar::Decimal(_, scale)) => scale.try_into().ok(),
                Some(Scalar::Time(_, decimals)) => decimals.try_into().ok(),
                _ => None,
            },
            zone: zone.map(TimeZone::to_string),
        };
        StoredTable {
            name,
            columns: self.columns.iter().map(column).collect(),
            key: self.key.clone(),
            ..StoredTable::default()
        }
    }

    /// Returns the column with exactly this name.
    fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }

    /// Applies a change to this description, so that it shows the table after the statement.
    fn apply(&mut self, Change { outer, new, .. }: &Change) {
        let mut root = Domain::Struct(std::mem::take(&mut self.columns));
        let parent = outer.iter().try_fold(&mut root, |domain, name| {
            Some(&mut domain.part_mut(name)?.domain)
        });
        match parent {
            Some(Domain::Struct(all)) if all.iter().all(|old| old.name != new.name) => {
                all.push(new.clone())
            }
            parent => {
                if let Some(old) = parent.and_then(|domain| domain.part_mut(&new.name)) {
                    *old = new.clone();
                }
            }
        }
        if let Domain::Struct(columns) = root {
            self.columns = columns;
        }
    }
}

/// The DDL dialect of a target, for one table: it chooses column types and writes statements. An
/// implementation must quote each name in a statement.
pub trait Target {
    /// Returns the column that the target uses for a field of the type `kind`. If the column is
    /// part of the key, `key` has the types of all key columns. Otherwise `key` is empty.
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column;

    /// Returns the `CREATE TABLE` statement for `table`.
    fn create(&self, table: &Table) -> Result<String, Error>;

    /// Returns the `ALTER TABLE` statement that adds these columns.
    fn add(&self, columns: &[Change]) -> String;

    /// Returns the `ALTER TABLE` statement that gives a column a new type, a new nullability, or
    /// the default [`PLACEHOLDER`].
    fn alter(&self, table: &Table, column: &Change) -> String;

    /// Returns the `ALTER TABLE` statement that replaces the table's key, or `None` if the target
    /// has no such statement. A new key column gets the default [`PLACEHOLDER`].
    fn rekey(&self, _table: &Table, _key: &[Change]) -> Option<String> {
        None
    }

    /// Whether the statement from [`Target::alter`] runs for any stored values, and keeps each of
    /// them, whatever the session's time zone. If not, Weir prints no statement.
    fn keeps_values(&self, column: &Change) -> bool {
        column.is_exact()
    }

    /// Returns a query that changes nothing, and fails if a stored text cannot be cast to the
    /// column's new type. Without such a query, Weir prints no statement for that cast.
    fn try_cast(&self, _column: &Change) -> Option<String> {
        None
    }

    /// Returns the statement that adds a column with a default, so that the stored rows get that
    /// value. Returns `None` if the target cannot give the column this default.
    fn add_with_default(&self, _column: &Column, _default: &Constant) -> Option<String> {
        None
    }

    /// Returns the statement that renames a column, or `None` if the target cannot rename it.
    fn rename_column(&self, _table: &Table, _old: &str, _new: &str) -> Option<String> {
        None
    }

    /// Returns the statement that removes all rows, or `None` if the target has none. `relation` is
    /// the table's quoted name.
    fn truncate(&self, relation: &str) -> Option<String> {
        Some(format!("TRUNCATE TABLE {relation}"))
    }

    /// Whether the target can widen a column in this way without rewriting the table.
    fn widens(&self, _column: &Change) -> bool {
        false
    }

    /// Whether the sink itself rejects every value that is invalid for the type `kind`, when it
    /// writes the column that [`Target::column`] gives for that type. If not, the [`Keeper`] checks
    /// the values of fields that are declared with that type.
    fn enforces(&self, _kind: &Type) -> bool {
        true
    }

    /// Whether statements can address the parts of lists, maps and structs. A sink that returns
    /// true must itself convert JSON values for text columns.
    fn has_nested_columns(&self) -> bool {
        false
    }

    /// Whether the sink itself writes an object or a list as JSON text into a text column. The
    /// [`Keeper`] then need not rewrite each record that has one.
    fn writes_nested_as_text(&self) -> bool {
        false
    }

    /// The maximum length of a column's name, in bytes.
    fn max_name_bytes(&self) -> usize {
        usize::MAX
    }
}
