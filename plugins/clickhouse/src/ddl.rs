//! The statements that create and change the table. Senders may run them at the same time.

use std::cell::RefCell;
use std::rc::Rc;

use weir_sdk::formats::Value;
use weir_sdk::schema::{Clock, Type};
use weir_sdk::{Error, Setup};
use weir_table::model::{Change, Column, Constant, Domain, Keeper, PLACEHOLDER, Table, Target};

use crate::catalogue::{name, text};
use crate::config::Config;
use crate::ranges::TimeRanges;
use crate::repeats::GOOD_WINDOW;
use crate::{changes, kind};

/// The sink fills this before each migration, and its keeper's statements read it.
pub(crate) type SharedRanges = Rc<RefCell<Option<TimeRanges>>>;

struct Statements {
    /// The table's quoted name.
    relation: String,
    /// The engine of a new table, with its arguments.
    engine: String,
    /// The column that marks deletes, which the SDK does not list among those of a new table.
    marker: Option<String>,
    ranges: SharedRanges,
}

pub(crate) fn keeper(config: &Config, setup: &Setup, ranges: SharedRanges) -> Keeper {
    let relation = relation(config, "");
    let marker = config.deleted().map(str::to_owned);
    let mut options = config.options.for_keeper(relation.clone(), None, setup);
    options.rules.key.extend(config.sort_by.clone());
    options.sorts_by_key = true;
    options.is_deferred = true;
    options.keeps_numeric_times = true;
    let statements = Statements {
        relation,
        engine: changes::engine(config),
        marker,
        ranges,
    };
    Keeper::new(options, statements, setup)
}

/// The statement that renames the table by adding `suffix` to its name.
pub(crate) fn move_aside(config: &Config, suffix: &str) -> String {
    format!(
        "RENAME TABLE {} TO {}",
        relation(config, ""),
        relation(config, suffix)
    )
}

/// The quoted name of the configured table, with `suffix` at its end.
fn relation(config: &Config, suffix: &str) -> String {
    let table = name(&format!("{}{suffix}", config.table));
    match &config.database {
        Some(database) => format!("{}.{table}", name(database)),
        None => table,
    }
}

/// Arrays, maps and tuples cannot be null. So a struct is JSON in a string, and so is a list of
/// lists.
fn sql_type(kind: &Type) -> String {
    let is_single = |inner: &Type| !inner.is_nested() && *inner != Type::Json;
    let single = match kind {
        Type::List(item) if is_single(item) => return format!("Array({})", sql_type(item)),
        Type::Map(value) if is_single(value) => return format!("Map(String, {})", sql_type(value)),
        Type::Boolean => "Bool",
        Type::Int => "Int32",
        Type::Long => "Int64",
        Type::Float => "Float32",
        Type::Double => "Float64",
        Type::Decimal(digits @ ..=76, scale) => &format!("Decimal({digits}, {scale})"),
        Type::Uuid => "UUID",
        Type::Time(Clock::Date, _) => "Date32",
        Type::Time(Clock::Utc | Clock::Local, _) => "DateTime64(6, 'UTC')",
        _ => "String",
    };
    format!("Nullable({single})")
}

/// The default lets an older schema lack the column.
fn declare(column: &Column) -> String {
    let bare = column
        .sql
        .strip_prefix("Nullable(")
        .and_then(|rest| rest.strip_suffix(')'))
        .unwrap_or(&column.sql);
    let kind = match column.domain {
        Domain::List(_) => format!("{bare} DEFAULT []"),
        Domain::Map(_) => format!("{bare} DEFAULT map()"),
        _ if column.not_null => bare.to_owned(),
        _ => match bare.strip_prefix("LowCardinality(") {
            Some(inner) => format!("LowCardinality(Nullable({inner})"),
            None => format!("Nullable({bare})"),
        },
    };
    format!("{} {kind}", name(&column.name))
}

impl Target for Statements {
    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column {
        // ClickHouse can never widen a column of the sorting key.
        let kind = if *kind == Type::Int && !key.is_empty() {
            &Type::Long
        } else {
            kind
        };
        let column = kind::column(name, &sql_type(kind));
        Column {
            has_default: column.not_null,
            ..column
        }
    }

    fn writes_nested_as_text(&self) -> bool {
        true
    }

    fn create(&self, Table { columns, key, .. }: &Table) -> Result<String, Error> {
        let marker = self
            .marker
            .iter()
            .map(|marker| format!("{} UInt8", name(marker)));
        Ok(format!(
            "CREATE TABLE IF NOT EXISTS {} (\n  {}\n) ENGINE = {} ORDER BY \
             tuple({})\nSETTINGS non_replicated_deduplication_window = {GOOD_WINDOW}",
            self.relation,
            Vec::from_iter(columns.iter().map(declare).chain(marker)).join(",\n  "),
            self.engine,
            Vec::from_iter(key.iter().map(|column| name(column))).join(", ")
        ))
    }

    fn add(&self, columns: &[Change]) -> String {
        let actions = columns
            .iter()
            .map(|change| format!("ADD COLUMN IF NOT EXISTS {}", declare(&change.new)));
        format!(
            "ALTER TABLE {} {}",
            self.relation,
            Vec::from_iter(actions).join(", ")
        )
    }

    fn alter(&self, table: &Table, Change { old, new, .. }: &Change) -> String {
        let relation = &self.relation;
        let old = old.as_ref().unwrap_or(new);
        if new.has_default && !old.has_default {
            let column = name(&new.name);
            return format!("ALTER TABLE {relation} MODIFY COLUMN {column} DEFAULT {PLACEHOLDER}");
        }
        if table.key.contains(&new.name) {
            return format!(
                "SHOW CREATE TABLE {relation}. ClickHouse cannot change a column of the sorting \
                 key, so create a new table from that text, with {}. Copy the rows with INSERT \
                 INTO … SELECT, and swap the names with RENAME TABLE",
                declare(new)
            );
        }
        format!("ALTER TABLE {relation} MODIFY COLUMN {}", declare(new))
    }

    /// The server cannot convert a null to an array or a map.
    fn keeps_values(&self, change: &Change) -> bool {
        let is_single = |column: &Column| column.domain.scalar().is_some();
        change.is_exact()
            && change
                .old
                .as_ref()
                .is_none_or(|old| is_single(old) == is_single(&change.new))
    }

    /// Older parts compute the default when they are read, so the column must keep it.
    fn add_with_default(&self, column: &Column, default: &Constant) -> Option<String> {
        let value = Value::Text(default.text().into());
        self.ranges.borrow().as_ref()?.check(column, &value).ok()?;
        Some(format!(
            "ALTER TABLE {} ADD COLUMN IF NOT EXISTS {} DEFAULT {}",
            self.relation,
            declare(column),
            text(default.text())
        ))
    }

    fn rename_column(&self, table: &Table, old: &str, new: &str) -> Option<String> {
        let statement = format!(
            "ALTER TABLE {} RENAME COLUMN {} TO {}",
            self.relation,
            name(old),
            name(new)
        );
        table.key.iter().all(|key| key != old).then_some(statement)
    }

    /// The server converts much, such as an object into text. But the sink parses each fraction.
    fn enforces(&self, kind: &Type) -> bool {
        matches!(kind, Type::Float | Type::Double | Type::Decimal(..))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_is_set_only_if_the_server_can_hold_its_year() {
        let column = kind::column("valid_to", "Date32");
        let default = Constant::Time("9999-12-31".into());
        for (year, is_set) in [(2299, false), (9999, true)] {
            let row = serde_json::json!({
                "server_zone": "UTC", "last_date32_year": year, "last_date_time64_year": 9999,
            });
            let statements = Statements {
                relation: "t".into(),
                engine: String::new(),
                marker: None,
                ranges: Rc::new(serde_json::from_value(row).ok().into()),
            };
            let statement = statements.add_with_default(&column, &default);
            assert_eq!(statement.is_some(), is_set);
        }
    }
}
