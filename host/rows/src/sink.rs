//! What a table sink says and does. `wit/table` has the full rules of each call.

use serde::de::IgnoredAny;
use serde_json::Value;
use weir_contract::{Error, Rejection};
use weir_table::Fill;
use weir_table::model::{self, Scalar};

use crate::Rows;

/// A column of a sink's table.
pub type TableColumn = weir_table::Column<ColumnType>;

/// The type of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ColumnType {
    /// The type as the target writes it in a statement.
    pub sql: String,
    /// The values that it holds.
    pub scalar: Scalar,
}

/// A table, and what its sink can do with it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableDefinition {
    /// The table's name, as a statement writes it.
    pub name: String,
    /// The columns, in their order. A table without columns does not exist.
    pub columns: Vec<TableColumn>,
    /// The columns of the primary key, in its order.
    pub key: Vec<String>,
    /// The name of the target's own time zone.
    pub time_zone: Option<String>,
    /// The most bytes in a column's name.
    pub max_name_bytes: Option<usize>,
    /// Whether the sink applies rows by their key.
    pub upserts: bool,
    /// Whether the sink wants [`Rows::json`] in place of buffers.
    pub takes_json: bool,
}

/// A planned change of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TableChange {
    /// Creates the table with these columns and this key.
    Create(Vec<TableColumn>, Vec<String>),
    /// Adds a column. If it has a default, which is given as text, the stored rows get that value.
    AddColumn(TableColumn, Option<String>),
    /// Gives a column its new type.
    ChangeType(TableColumn),
    /// Lets a column hold NULL.
    AllowNull(TableColumn),
    /// Gives a column a new name.
    RenameColumn(TableColumn, String),
    /// Adds a suffix to the table's name.
    MoveAside(String),
    /// Removes all rows.
    Truncate,
}

/// The functions of an opened table sink.
pub trait TableSink {
    /// Reads the table's definition.
    fn read_table(&self) -> Result<TableDefinition, Error>;

    /// Chooses the type of a new column.
    fn choose_type(&self, wanted: Scalar, is_key: bool) -> ColumnType;

    /// Writes a change in the target's dialect, or returns `None` if the target cannot make it.
    fn statement(&self, change: TableChange, standard_sql: String) -> Option<String>;

    /// Runs a statement.
    fn execute(&self, statement: &str) -> Result<(), Error>;

    /// Writes rows into the open transaction. Each rejection names another one of these rows.
    fn write(&self, rows: Rows) -> Result<Vec<Rejection>, Error>;
}

impl TableDefinition {
    /// Writes a row that the sink has read back, with a value for each column, as a JSON object.
    /// Bytes get the prefix `\x`.
    pub fn json_of(&self, row: Vec<Option<String>>) -> String {
        let member = |(column, text): (&TableColumn, Option<String>)| {
            let text = text?;
            let json = match column.kind.scalar {
                Scalar::Bytes => format!("\"\\\\x{}\"", text.trim_start_matches("\\x")),
                Scalar::Text(_) | Scalar::Json | Scalar::Other => Value::from(text).to_string(),
                _ if serde_json::from_str::<IgnoredAny>(&text).is_ok() => text,
                _ => Value::from(text).to_string(),
            };
            Some(format!("{}:{json}", Value::from(&*column.name)))
        };
        let members: Vec<_> = self.columns.iter().zip(row).filter_map(member).collect();
        format!("{{{}}}", members.join(","))
    }

    /// The table, as the table model describes it.
    pub(crate) fn model(&self) -> model::Table {
        let column = |column: &TableColumn| model::Column {
            not_null: column.not_null,
            has_default: column.fill != Fill::Null,
            ..model::Column::new(&column.name, &column.kind.sql, column.kind.scalar)
        };
        model::Table {
            columns: self.columns.iter().map(column).collect(),
            key: self.key.clone(),
            ..model::Table::default()
        }
    }
}

/// Converts a column of the table model, which must not be nested.
pub(crate) fn from_model(column: &model::Column) -> TableColumn {
    TableColumn {
        name: column.name.clone(),
        fill: if column.has_default {
            Fill::Default
        } else {
            Fill::Null
        },
        not_null: column.not_null,
        is_primary: false,
        kind: ColumnType {
            sql: column.sql.clone(),
            scalar: column.domain.scalar().unwrap_or(Scalar::Other),
        },
    }
}
