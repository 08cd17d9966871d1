//! Creates the table, and adds its columns.

use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::ddl::{Definition, Follower, LOCK_WAIT, Syntax};
use weir_sdk::{Error, Setup};

use crate::config::Config;
use crate::connection::Connection;
use crate::sql::{MAX_NAME_BYTES, name, names, text};

/// With the table's quoted name.
struct Statements(String);

pub(crate) fn follower(config: &Config, setup: &Setup) -> Option<Follower> {
    Follower::new(config.ddl, config.rules(), Statements(config.relation()), setup)
}

/// The table's columns, if it exists. It takes no lock.
pub(crate) fn read(db: &mut Connection, config: &Config) -> Result<Vec<Definition>, Error> {
    let columns = db.list(&format!(
        "json_build_array(attname, format_type(atttypid, atttypmod), attnotnull,
           exists (select from pg_index where indrelid = attrelid and indisprimary and attnum = any(indkey)))
         from pg_attribute where attrelid = to_regclass({}) and attnum > 0 and not attisdropped order by attnum",
        text(&config.relation())
    ))?;
    Ok(columns.into_iter().map(|(name, kind, not_null, is_key)| Definition { name, kind, not_null, is_key }).collect())
}

/// Only one session at a time looks at the table and changes it. The end of this one frees that lock.
pub(crate) fn apply(mut db: Connection, config: &Config, follower: &mut Follower) -> Result<(), Error> {
    let lock = format!("hashtextextended({}, 0)", text(&format!("weir ddl {}", config.relation())));
    db.run(&format!("select pg_advisory_lock({lock}); set lock_timeout = {}", LOCK_WAIT.as_millis()))?;
    follower.see(read(&mut db, config)?);
    follower.plan()?.map_or(Ok(()), |statement| statement.report(db.run(&statement.sql).map(drop)))
}

fn declare(column: &Definition) -> String {
    format!("{} {}{}", name(&column.name), column.kind, if column.not_null { " NOT NULL" } else { "" })
}

fn sql_type(kind: &Type) -> String {
    String::from(match kind {
        Type::Boolean => "boolean",
        Type::Int => "integer",
        Type::Long => "bigint",
        Type::Float => "real",
        Type::Double => "double precision",
        Type::Decimal(digits, scale) => return format!("numeric({digits},{scale})"),
        Type::AnyDecimal => "numeric",
        Type::String => "text",
        Type::Bytes | Type::HexBytes => "bytea",
        Type::Uuid => "uuid",
        Type::Time(Clock::Date, _) => "date",
        Type::Time(Clock::TimeOfDay, _) => "time",
        Type::Time(Clock::Utc, _) => "timestamptz",
        Type::Time(Clock::Local, _) => "timestamp",
        Type::List(item) if !item.is_nested() => return sql_type(item) + "[]",
        Type::Json | Type::List(_) | Type::Map(_) | Type::Struct(_) => "jsonb",
    })
}

impl Syntax for Statements {
    fn max_name_bytes(&self) -> usize {
        MAX_NAME_BYTES
    }

    fn kind(&self, kind: &Type, _: usize) -> String {
        sql_type(kind)
    }

    fn create(&self, columns: &[Definition]) -> Result<String, Error> {
        let key = names(columns.iter().filter(|column| column.is_key).map(|column| &column.name));
        let lines = columns.iter().map(declare).chain((!key.is_empty()).then(|| format!("PRIMARY KEY ({key})")));
        Ok(format!("CREATE TABLE {} (\n  {}\n)", self.0, Vec::from_iter(lines).join(",\n  ")))
    }

    fn add(&self, columns: &[Definition]) -> String {
        format!("ALTER TABLE {} ADD COLUMN {}", self.0, Vec::from_iter(columns.iter().map(declare)).join(", ADD COLUMN "))
    }

    fn change(&self, old: &Definition, Definition { kind, .. }: &Definition) -> String {
        let column = name(&old.name);
        let value = if kind == "jsonb" { format!("to_jsonb({column})") } else { format!("{column}::{kind}") };
        let change = if old.kind == *kind { "DROP NOT NULL".into() } else { format!("TYPE {kind} USING {value}") };
        format!("ALTER TABLE {} ALTER COLUMN {column} {change}", self.0)
    }
}
