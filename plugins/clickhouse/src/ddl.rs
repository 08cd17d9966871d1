//! The statements that create and change the table. Senders may run them at the same time.

use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::ddl::Rules;
use weir_sdk::table::model::{Change, Column, Domain, Keeper, Keys, Options, Table, Target};
use weir_sdk::{Error, Setup};

use crate::catalogue::name;
use crate::config::Config;
use crate::kind;
use crate::repeats::GOOD_WINDOW;

/// With the table's quoted name.
struct Statements(String);

pub(crate) fn keeper(config: &Config, setup: &Setup) -> Keeper {
    let relation = Vec::from_iter(
        config
            .database
            .iter()
            .chain([&config.table])
            .map(|part| name(part)),
    )
    .join(".");
    let rules = Rules {
        relation: relation.clone(),
        key: config.order_by.clone(),
        round: config.round.clone(),
        unknown_fields: config.unknown_fields,
        ..Rules::default()
    };
    let mut options = Options::new(config.ddl, Keys::default(), rules, setup);
    options.keys.renamed = config.renamed.clone();
    options.sorts_by_key = true;
    options.is_deferred = true;
    options.sends_records = true;
    Keeper::new(options, Statements(relation), setup)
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
    fn column(&self, name: &str, kind: &Type, _: &[&Type]) -> Column {
        let column = kind::column(name, &sql_type(kind));
        Column {
            has_default: column.not_null,
            ..column
        }
    }

    fn create(&self, Table { columns, key, .. }: &Table) -> Result<String, Error> {
        Ok(format!(
            "CREATE TABLE IF NOT EXISTS {} (\n  {}\n) ENGINE = MergeTree ORDER BY \
             tuple({})\nSETTINGS non_replicated_deduplication_window = {GOOD_WINDOW}",
            self.0,
            Vec::from_iter(columns.iter().map(declare)).join(",\n  "),
            Vec::from_iter(key.iter().map(|column| name(column))).join(", ")
        ))
    }

    fn add(&self, columns: &[Change]) -> String {
        let actions = columns
            .iter()
            .map(|change| format!("ADD COLUMN IF NOT EXISTS {}", declare(&change.new)));
        format!(
            "ALTER TABLE {} {}",
            self.0,
            Vec::from_iter(actions).join(", ")
        )
    }

    fn alter(&self, _: &Table, change: &Change) -> String {
        format!(
            "ALTER TABLE {} MODIFY COLUMN {}",
            self.0,
            declare(&change.new)
        )
    }

    /// The server converts much, such as an object into text.
    fn enforces(&self, _: &Type) -> bool {
        false
    }
}
