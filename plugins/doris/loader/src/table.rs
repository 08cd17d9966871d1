//! What the sink knows of its table. `shown` reads that from the answers to statements, and
//! `schema` reads a part of it from `_schema`.

mod kind;
mod names;
mod schema;
mod shown;
#[cfg(test)]
mod tests;

use weir_sdk::table::model;

pub(crate) use kind::{Kind, Shape};

pub(crate) const DELETE_SIGN: &str = "__DORIS_DELETE_SIGN__";
/// Columns of a unique-key table that a load may name, and that Doris lists only under
/// `show_hidden_columns`.
const HIDDEN_COLUMNS: [&str; 2] = [DELETE_SIGN, "__DORIS_SEQUENCE_COL__"];
const HIDDEN_PREFIX: &str = "__DORIS_";

/// It has no columns if it does not exist, or if the user may not see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Table {
    /// Those of the key come first, in its order.
    pub(crate) columns: Vec<Column>,
    pub(crate) model: Model,
    pub(crate) sequence: Sequence,
    /// `None` if only `_schema` has answered.
    pub(crate) storage: Option<Storage>,
    /// Whether `_schema` has answered as it did before 2025.
    pub(crate) is_on_old_doris: bool,
}

/// What becomes of rows with equal keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Model {
    #[default]
    Unknown,
    Duplicate,
    Unique,
    Aggregate,
}

/// What orders the rows of one key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Sequence {
    #[default]
    Unknown,
    None,
    Column(String),
    /// Each load names a column.
    ByLoad,
    /// `_schema` shows only its type.
    OfKind(Kind),
}

/// The end of `SHOW CREATE TABLE`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Storage {
    /// The clauses for partitions, buckets and properties.
    pub(crate) clauses: String,
    /// The columns that choose a row's partition.
    pub(crate) partitioned_by: Vec<String>,
    /// Those that choose its bucket.
    pub(crate) distributed_by: Vec<String>,
    /// Whether these clauses and the columns tell everything. An index or a generated column is
    /// more.
    pub(crate) is_complete: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Column {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// `_schema` did not report it before 2025.
    pub(crate) is_nullable: Option<bool>,
    pub(crate) is_key: Option<bool>,
    pub(crate) default: Option<String>,
    /// Whether it is a generated or an auto-increment column.
    pub(crate) is_computed: bool,
    /// In an aggregate table, such as `SUM`.
    pub(crate) aggregation: Option<String>,
    pub(crate) comment: String,
}

impl Column {
    /// Whether the column has a type such as a number or a time.
    pub(crate) fn is_no_text(&self) -> bool {
        !self.kind.sql.is_empty()
            && !matches!(self.kind.shape, Shape::Single(model::Scalar::Text(_)))
    }

    pub(crate) fn has_default(&self) -> bool {
        self.default.is_some() || self.is_computed
    }
}

impl Table {
    /// The column that SQL means by this name.
    pub(crate) fn column(&self, name: &str) -> Option<&Column> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    pub(crate) fn key(&self) -> Vec<String> {
        self.columns
            .iter()
            .filter(|column| column.is_key == Some(true))
            .map(|column| column.name.clone())
            .collect()
    }

    /// The table in the SDK's terms.
    pub(crate) fn to_model(&self) -> model::Table {
        // No statement lets a partition take null, so such a record is rejected, and stops nothing.
        let has_partitions = |column: &Column| {
            self.storage
                .as_ref()
                .is_some_and(|storage| storage.partitioned_by.contains(&column.name))
        };
        let column = |column: &Column| model::Column {
            not_null: column.is_nullable == Some(false)
                && !column.is_computed
                && !has_partitions(column),
            has_default: column.has_default() || self.storage.is_none(),
            ..column.kind.to_model(&column.name)
        };
        let key = if self.model == Model::Duplicate {
            Vec::new()
        } else {
            self.key()
        };
        model::Table {
            columns: self.columns.iter().map(column).collect(),
            key,
            ..model::Table::default()
        }
    }
}

/// Whether it names a column that Doris keeps for itself.
pub(crate) fn is_hidden(name: &str) -> bool {
    name.starts_with(HIDDEN_PREFIX)
}
