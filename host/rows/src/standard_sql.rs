//! Writes a change of a table in standard SQL, which many targets understand as it is.

use crate::{TableChange, TableColumn};

impl TableChange {
    /// The statement for the table that a statement calls `table`.
    pub(crate) fn standard_sql(&self, table: &str) -> String {
        let action = match self {
            Self::Create(columns, key) => {
                let mut parts = Vec::from_iter(columns.iter().map(definition));
                if !key.is_empty() {
                    let names = Vec::from_iter(key.iter().map(|name| quoted(name)));
                    parts.push(format!("PRIMARY KEY ({})", names.join(", ")));
                }
                return format!("CREATE TABLE {table} ({})", parts.join(", "));
            }
            Self::Truncate => return format!("TRUNCATE TABLE {table}"),
            Self::AddColumn(new, None) => format!("ADD COLUMN {}", definition(new)),
            Self::AddColumn(new, Some(default)) => {
                format!(
                    "ADD COLUMN {} DEFAULT '{}'",
                    definition(new),
                    default.replace('\'', "''")
                )
            }
            Self::ChangeType(new) => format!(
                "ALTER COLUMN {} SET DATA TYPE {}",
                quoted(&new.name),
                new.kind.sql
            ),
            Self::AllowNull(new) => format!("ALTER COLUMN {} DROP NOT NULL", quoted(&new.name)),
            Self::RenameColumn(old, new) => {
                format!("RENAME COLUMN {} TO {}", quoted(&old.name), quoted(new))
            }
            Self::MoveAside(suffix) => format!("RENAME TO {}", with_suffix(table, suffix)),
        };
        format!("ALTER TABLE {table} {action}")
    }
}

fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn definition(column: &TableColumn) -> String {
    let constraint = if column.not_null { " NOT NULL" } else { "" };
    format!("{} {}{constraint}", quoted(&column.name), column.kind.sql)
}

/// Returns a table's name without its schema, and with `suffix` at its end.
fn with_suffix(table: &str, suffix: &str) -> String {
    let mut is_in_quotes = false;
    let parts = table.split(|letter| {
        is_in_quotes ^= letter == '"';
        letter == '.' && !is_in_quotes
    });
    let name = parts.fold("", |_, later| later);
    match name.strip_suffix('"') {
        Some(start) => format!("{start}{suffix}\""),
        None => format!("{name}{suffix}"),
    }
}
