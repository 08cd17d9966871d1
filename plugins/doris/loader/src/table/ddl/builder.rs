//! What all DDL statements share: the name of the table, and the SQL definitions of columns.

use std::cell::RefCell;
use std::rc::Rc;

use weir_table::model;

use crate::client::statement::{quote_literal, quote_name};
use crate::config::checked::DorisConfig;
use crate::table::definition::{DorisColumn, DorisTable};
use crate::table::kind::DorisType;

/// The type of a text column that belongs to a key, because Doris allows no STRING in a key.
pub(super) const KEY_TEXT: &str = "VARCHAR(65533)";

/// Writes the DDL statements for the configured table.
pub(super) struct DdlBuilder {
    pub(super) config: DorisConfig,
    /// The table's definition as the writer has last applied it. The writer updates it.
    pub(super) table: Rc<RefCell<DorisTable>>,
}

impl DdlBuilder {
    /// The quoted name of the configured table, with its database.
    pub(super) fn target(&self) -> String {
        self.relation(&self.config.table)
    }

    /// The quoted name of `table`, qualified with the configured database.
    pub(super) fn relation(&self, table: &str) -> String {
        format!(
            "{}.{}",
            quote_name(&self.config.database),
            quote_name(table)
        )
    }
}

pub(super) fn from_model(column: &model::Column) -> DorisColumn {
    DorisColumn {
        name: column.name.clone(),
        kind: DorisType::parse(&column.sql),
        is_nullable: Some(!column.not_null),
        ..DorisColumn::default()
    }
}

/// The SQL definition of a column. `role` is `KEY` or empty, and is ignored if the column has an
/// aggregation.
pub(super) fn declare(column: &DorisColumn, role: &str) -> String {
    let default = column.default.as_ref().map(|value| {
        if column.is_non_text() && value.starts_with("CURRENT_") {
            format!("DEFAULT {value}")
        } else {
            format!("DEFAULT {}", quote_literal(value))
        }
    });
    let comment =
        (!column.comment.is_empty()).then(|| format!("COMMENT {}", quote_literal(&column.comment)));
    let words: [&str; _] = [
        &quote_name(&column.name),
        &column.kind.sql,
        column.aggregation.as_deref().unwrap_or(role),
        if column.is_nullable == Some(false) {
            "NOT NULL"
        } else {
            "NULL"
        },
        &default.unwrap_or_default(),
        &comment.unwrap_or_default(),
    ];
    Vec::from_iter(words.into_iter().filter(|word| !word.is_empty())).join(" ")
}

/// The SQL definitions of all columns. Those in `key` come first and in its order, as Doris
/// requires.
pub(super) fn declare_all(mut columns: Vec<DorisColumn>, key: &[String]) -> Vec<String> {
    columns.sort_by_key(|column| {
        key.iter()
            .position(|name| *name == column.name)
            .unwrap_or(key.len())
    });
    columns.iter().map(|column| declare(column, "")).collect()
}
