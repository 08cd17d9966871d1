//! Creates the table, and adds its columns.

use weir_sdk::error::{refused, unavailable};
use weir_sdk::schema::{Clock, Type};
use weir_sdk::table::ddl::{Definition, Follower, LOCK_WAIT, Syntax};
use weir_sdk::table::labels::hash;
use weir_sdk::{Error, Setup};

use crate::config::Config;
use crate::error;
use crate::session::Session;
use crate::sql::{list, name, names};
use crate::table::catalogue::{self, Column};

/// An index takes 3,072 bytes, and a character up to four. That of a staging table needs a few more.
const KEY_CHARACTERS: usize = 750;
/// The server cannot make the change without a copy of the table.
const NEEDS_COPY: [u16; 4] = [1845, 1846, 4080, 4092];

struct Statements {
    relation: String,
    collation: &'static str,
}

pub(crate) fn follower(config: &Config, is_mariadb: bool, setup: &Setup) -> Option<Follower> {
    Follower::new(config.ddl, config.rules(), Statements { relation: config.relation(), collation: exact_collation(is_mariadb) }, setup)
}

/// It tells `a` from `A`, and from `a` with a space.
pub(crate) fn exact_collation(is_mariadb: bool) -> &'static str {
    if is_mariadb { "utf8mb4_nopad_bin" } else { "utf8mb4_0900_bin" }
}

/// The table's columns, if it exists.
pub(crate) fn read(db: &mut Session, config: &Config) -> Result<Vec<Definition>, Error> {
    let any = catalogue::Definition { text: String::new(), next_number: 0 };
    Ok(definitions(&catalogue::columns(db, &config.keys.table, &any)?))
}

pub(crate) fn definitions(columns: &[Column]) -> Vec<Definition> {
    let definition = |Column { name, kind, not_null, is_primary, .. }: &Column| {
        let decimals = if ["datetime", "timestamp"].contains(&&*kind.full) { "(0)" } else { "" };
        Definition { name: name.clone(), kind: format!("{}{decimals}", kind.full), not_null: *not_null, is_key: *is_primary }
    };
    columns.iter().map(definition).collect()
}

/// Only one session at a time looks at the table and changes it. The end of this one frees that lock.
pub(crate) fn apply(mut db: Session, config: &Config, follower: &mut Follower) -> Result<(), Error> {
    let lock = format!("select get_lock('weir ddl {:.32}', {})", hash(&config.relation()), db.patience.as_secs());
    if db.value::<String>(&lock)? != "1" {
        return Err(unavailable(format!("another session is changing {}", config.relation())));
    }
    follower.see(read(&mut db, config)?);
    let Some(statement) = follower.plan()? else { return Ok(()) };
    // A copy would hold a large table for hours. MariaDB's JSON has a check, which NULL always passes.
    let unchecked = if db.server.is_mariadb() { "set check_constraint_checks = 0; " } else { "" };
    let instant = if statement.sql.starts_with("ALTER") { ", ALGORITHM = INSTANT" } else { "" };
    statement.report(db.run_within(LOCK_WAIT, &format!("{unchecked}{}{instant}", statement.sql)).map_err(|error| {
        if error::is(&error, &NEEDS_COPY) {
            refused(format!("a new column would need a copy of the table: {}", error.message))
        } else {
            error
        }
    }))
}

fn declare(column: &Definition) -> String {
    format!("{} {}{}", name(&column.name), column.kind, if column.not_null { " NOT NULL" } else { "" })
}

impl Syntax for Statements {
    fn max_name_bytes(&self) -> usize {
        crate::config::PRODUCT.max_name_bytes
    }

    fn kind(&self, kind: &Type, key_columns: usize) -> String {
        String::from(match (kind, KEY_CHARACTERS.checked_div(key_columns)) {
            (Type::Boolean, _) => "tinyint(1)",
            (Type::Int, _) => "int",
            (Type::Long, _) => "bigint",
            (Type::Float, _) => "float",
            (Type::Double, _) => "double",
            (Type::Decimal(digits @ ..=65, scale @ ..=30), _) => return format!("decimal({digits},{scale})"),
            (Type::AnyDecimal, _) => "decimal(65,30)",
            (Type::String | Type::Decimal(..), Some(length)) => return format!("varchar({length}) COLLATE {}", self.collation),
            (Type::String | Type::Decimal(..), None) => "longtext CHARACTER SET utf8mb4",
            (Type::Bytes | Type::HexBytes, Some(length)) => return format!("varbinary({length})"),
            (Type::Bytes | Type::HexBytes, None) => "longblob",
            (Type::Uuid, _) => "char(36) COLLATE ascii_bin",
            (Type::Time(Clock::Date, _), _) => "date",
            (Type::Time(Clock::TimeOfDay, _), _) => "time(6)",
            // A TIMESTAMP ends in 2038.
            (Type::Time(Clock::Utc | Clock::Local, _), _) => "datetime(6)",
            (Type::Json | Type::List(_) | Type::Map(_) | Type::Struct(_), _) => "json",
        })
    }

    fn create(&self, columns: &[Definition]) -> Result<String, Error> {
        let key = names(columns.iter().filter(|column| column.is_key).map(|column| &column.name));
        let key = if key.is_empty() { key } else { format!(",\n  PRIMARY KEY ({key})") };
        Ok(format!("CREATE TABLE {} (\n  {}{key}\n) ENGINE = InnoDB ROW_FORMAT = DYNAMIC", self.relation, list(columns, ",\n  ", declare)))
    }

    fn add(&self, columns: &[Definition]) -> String {
        format!("ALTER TABLE {} ADD COLUMN {}", self.relation, list(columns, ", ADD COLUMN ", declare))
    }

    fn change(&self, _: &Definition, new: &Definition) -> String {
        format!("ALTER TABLE {} MODIFY COLUMN {}", self.relation, declare(new))
    }
}
