//! The definition of a Doris table, as far as the sink knows it. `shown` parses it from the results
//! of `SHOW` statements, and `schema` parses a part of it from the reply of `_schema`.

use weir_table::model;

use crate::table::kind::{DorisType, TypeShape};

/// The hidden column that marks a row of a unique-key table as deleted.
pub(crate) const DELETE_SIGN: &str = "__DORIS_DELETE_SIGN__";
/// Columns of a unique-key table that a load may name, and that Doris lists only under
/// `show_hidden_columns`.
pub(crate) const HIDDEN_COLUMNS: [&str; 2] = [DELETE_SIGN, "__DORIS_SEQUENCE_COL__"];
const HIDDEN_PREFIX: &str = "__DORIS_";

/// The definition of the target table. It has no columns if the table does not exist, or if the
/// user may not see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DorisTable {
    /// The table's columns. The key columns come first, in the key's order.
    pub(crate) columns: Vec<DorisColumn>,
    pub(crate) model: KeyModel,
    pub(crate) sequence: SequenceColumn,
    /// The table's partitioning, bucketing and properties. They are `None` if the definition comes
    /// only from `_schema`.
    pub(crate) storage: Option<StorageClauses>,
    /// Whether the reply of `_schema` had the format of Doris versions before 2025.
    pub(crate) is_on_old_doris: bool,
}

/// The table's data model, which decides what Doris does with rows that have equal keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum KeyModel {
    #[default]
    Unknown,
    Duplicate,
    Unique,
    Aggregate,
}

/// The table's sequence column, by which Doris orders the changes of one key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum SequenceColumn {
    #[default]
    Unknown,
    None,
    /// The sequence column is the column of this name (`function_column.sequence_col`).
    Column(String),
    /// The table has only a sequence type, and each load names the column that fills it.
    ByLoad,
    /// The table has a sequence column of this type. `_schema` does not show its name.
    OfKind(DorisType),
}

/// The clauses at the end of `SHOW CREATE TABLE`, which say how the table is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StorageClauses {
    /// The SQL text of the clauses for partitions, buckets and properties.
    pub(crate) clauses: String,
    /// The columns that choose a row's partition.
    pub(crate) partitioned_by: Vec<String>,
    /// The columns whose hash chooses a row's bucket.
    pub(crate) distributed_by: Vec<String>,
    /// Whether these clauses and the columns are enough to recreate the table. They are not if it
    /// has an index or a generated column, for example.
    pub(crate) is_complete: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DorisColumn {
    pub(crate) name: String,
    pub(crate) kind: DorisType,
    /// Whether the column accepts NULL, if that is known. `_schema` did not report it before 2025.
    pub(crate) is_nullable: Option<bool>,
    pub(crate) is_key: Option<bool>,
    pub(crate) default: Option<String>,
    /// Whether it is a generated or an auto-increment column.
    pub(crate) is_computed: bool,
    /// The column's aggregation in an aggregate table, such as `SUM`.
    pub(crate) aggregation: Option<String>,
    pub(crate) comment: String,
}

impl DorisColumn {
    /// Whether the column has a known type that is not text, such as a number or a time.
    pub(crate) fn is_non_text(&self) -> bool {
        !self.kind.sql.is_empty()
            && !matches!(self.kind.shape, TypeShape::Single(model::Scalar::Text(_)))
    }

    pub(crate) fn has_default(&self) -> bool {
        self.default.is_some() || self.is_computed
    }
}

impl DorisTable {
    /// Finds a column by its name, ignoring case as SQL does.
    pub(crate) fn column(&self, name: &str) -> Option<&DorisColumn> {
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

    /// Converts the table's definition into the SDK's table model.
    pub(crate) fn to_model(&self) -> model::Table {
        // No statement can make a partition column nullable. Report it as nullable to the SDK, so
        // that a record with a null there is rejected, and does not stop the pipeline.
        let has_partitions = |column: &DorisColumn| {
            self.storage
                .as_ref()
                .is_some_and(|storage| storage.partitioned_by.contains(&column.name))
        };
        let column = |column: &DorisColumn| model::Column {
            not_null: column.is_nullable == Some(false)
                && !column.is_computed
                && !has_partitions(column),
            has_default: column.has_default() || self.storage.is_none(),
            ..column.kind.to_model(&column.name)
        };
        let key = if self.model == KeyModel::Duplicate {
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

/// Whether `name` is that of a hidden column, which Doris maintains itself.
pub(crate) fn is_hidden(name: &str) -> bool {
    name.starts_with(HIDDEN_PREFIX)
}
