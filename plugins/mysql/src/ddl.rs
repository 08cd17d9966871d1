//! The table in the SDK's model, and the statements that change it.

use weir_sdk::error::{refused, unavailable};
use weir_sdk::migration::{Outcome, Request};
use weir_sdk::schema::{self, Clock, Type};
use weir_sdk::table::labels::hash;
use weir_sdk::{Error, Setup};
use weir_table::Fill;
use weir_table::ddl::LOCK_WAIT;
use weir_table::model::{
    Answer, Change, Column, Constant, Domain, Keeper, PLACEHOLDER, Scalar, Table, Target,
    with_suffix,
};
use weir_table::zone::TableZone;

use crate::config::Config;
use crate::error;
use crate::session::Session;
use crate::sql::{list, name, names, text};
use crate::table::catalogue::{self, Definition, Kind, Unique};

/// The longest name of a table in MySQL.
const MAX_NAME_CHARACTERS: usize = 64;
/// The column type for a UUID. Its collation ignores case.
pub(crate) const UUID: &str = "char(36) COLLATE ascii_general_ci";
/// The characters that a key may have in total. An index holds 3,072 bytes, and a character takes
/// up to four. The rest is for the columns that a staging table adds to the index.
const KEY_CHARACTERS: usize = 750;
/// A key column of fixed size takes at most as many bytes as this many characters.
const FIXED_CHARACTERS: usize = 9;
/// The errors that say that the server must copy the table to make a change.
const NEEDS_COPY: [u16; 4] = [1845, 1846, 4080, 4092];
const ROW_TOO_LARGE: u16 = 1118;
const FEWER_TEXTS: &str = "InnoDB guarantees room for only about 190 text columns. List some \
                           fields in `omit`, or combine them in one field of the type json. An \
                           administrator can lift that limit with SET innodb_strict_mode = OFF \
                           before the statement";

struct Statements {
    relation: String,
    collation: &'static str,
    zone: TableZone,
}

pub(crate) fn keeper(config: &Config, is_mariadb: bool, setup: &Setup) -> Keeper {
    Keeper::new(
        config.for_keeper(setup),
        Statements {
            relation: config.relation(),
            collation: exact_collation(is_mariadb),
            zone: config.zone.clone(),
        },
        setup,
    )
}

/// A collation that distinguishes case and trailing spaces.
pub(crate) fn exact_collation(is_mariadb: bool) -> &'static str {
    if is_mariadb {
        "utf8mb4_nopad_bin"
    } else {
        "utf8mb4_0900_bin"
    }
}

pub(crate) fn read(db: &mut Session, config: &Config) -> Result<Table, Error> {
    let table = &config.sql.table;
    if !catalogue::exists(db, table)? {
        return Ok(Table::default());
    }
    let definition = Definition::read(db, table)?;
    Ok(model(
        &catalogue::columns(db, table, &definition)?,
        &catalogue::uniques(db, table)?,
    ))
}

pub(crate) fn model(columns: &[catalogue::Column], uniques: &[Unique]) -> Table {
    let column = |column: &catalogue::Column| Column {
        not_null: column.not_null,
        has_default: column.fill != Fill::Null,
        ..Column::new(&column.name, column.kind.sql(), column.kind.scalar())
    };
    // Without a primary key, the server reports the columns of a unique index as primary.
    let primary: Vec<_> = columns
        .iter()
        .filter(|column| column.is_primary)
        .map(|column| &column.name)
        .collect();
    let is_key = |index: &&Unique| {
        index.columns.len() == primary.len()
            && primary.iter().all(|name| index.columns.contains(name))
    };
    let key = uniques
        .iter()
        .filter(is_key)
        .max_by_key(|index| index.name == "PRIMARY");
    let (key_name, key) = key
        .map(|index| (index.name.clone(), index.columns.clone()))
        .unwrap_or_default();
    Table {
        columns: columns.iter().map(column).collect(),
        key,
        key_name,
        ..Table::default()
    }
}

impl Kind {
    pub(crate) fn scalar(&self) -> Scalar {
        let integer = if self.full.contains("unsigned") {
            Scalar::Unsigned
        } else {
            Scalar::Signed
        };
        let size = self
            .full
            .split(['(', ',', ')'])
            .nth(1)
            .and_then(|size| size.parse::<usize>().ok());
        let scale = self.scale.unwrap_or_default();
        match self.base.as_str() {
            "tinyint" => integer(8),
            "smallint" => integer(16),
            "mediumint" => integer(24),
            "int" => integer(32),
            "bigint" => integer(64),
            "decimal" => Scalar::Decimal(size.unwrap_or_default() as i64, scale as i64),
            "float" if self.scale.is_none() => Scalar::Float,
            "double" if self.scale.is_none() => Scalar::Double,
            "char" | "varchar" => Scalar::Text(size),
            "tinytext" | "text" | "mediumtext" => Scalar::Text(self.max_bytes),
            "longtext" => Scalar::Text(None),
            "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob" => {
                Scalar::Bytes
            }
            "uuid" => Scalar::Uuid,
            "json" => Scalar::Json,
            "date" => Scalar::Time(Clock::Date, 0),
            "time" => Scalar::Time(Clock::TimeOfDay, scale),
            "datetime" | "timestamp" => Scalar::Time(Clock::Utc, scale),
            _ => Scalar::Other,
        }
    }

    /// The column's type, as a DDL statement declares it.
    pub(crate) fn sql(&self) -> String {
        match self.collation.as_str() {
            _ if self.base == "json" => self.base.clone(),
            "" => self.full.clone(),
            collation => format!("{} COLLATE {collation}", self.full),
        }
    }
}

/// Creates or changes the table for the schemas of the current call.
pub(crate) fn apply(mut db: Session, config: &Config, keeper: &mut Keeper) -> Result<(), Error> {
    keeper.see(lock_and_read(&mut db, config)?);
    let Some(statement) = keeper.plan(&schema::all_in_hand())? else {
        return Ok(());
    };
    // Forbid a table copy, which could lock a large table for hours.
    let instant = if matches!(statement.answer, Answer::Create(_)) {
        ""
    } else {
        ", ALGORITHM = INSTANT"
    };
    statement.run(|| run(&mut db, &format!("{}{instant}", statement.sql)))
}

/// Follows a migration of the source. The server may copy the table for that, because it has no
/// other way to give a text or JSON column a default.
pub(crate) fn migrate(
    mut db: Session,
    config: &Config,
    keeper: &mut Keeper,
    request: &Request,
) -> Result<Outcome, Error> {
    keeper.see(lock_and_read(&mut db, config)?);
    keeper.migrate(request, |sql| run(&mut db, sql))
}

/// Returns the statement that renames the table, or `None` if the table does not exist.
pub(crate) fn move_aside(
    db: &mut Session,
    config: &Config,
    suffix: &str,
) -> Result<Option<String>, Error> {
    let table = &config.sql.table;
    let aside = with_suffix(table, suffix, MAX_NAME_CHARACTERS);
    let statement = format!(
        "RENAME TABLE {} TO {}.{}",
        config.relation(),
        name(&db.value::<String>("select database()")?),
        name(&aside)
    );
    Ok(catalogue::exists(db, table)?.then_some(statement))
}

/// Reads the table under a lock, so that only one session at a time changes it. The end of the
/// session frees that lock.
fn lock_and_read(db: &mut Session, config: &Config) -> Result<Table, Error> {
    let lock = format!(
        "select get_lock('weir ddl {:.32}', {})",
        hash(&config.relation()),
        db.patience.as_secs()
    );
    if db.value::<String>(&lock)? != "1" {
        return Err(unavailable(format!(
            "another session is changing {}",
            config.relation()
        )));
    }
    read(db, config)
}

fn run(db: &mut Session, sql: &str) -> Result<(), Error> {
    // Skip the CHECK of MariaDB's JSON columns, which NULL and valid defaults always pass.
    let unchecked = if db.server.is_mariadb() {
        "set check_constraint_checks = 0; "
    } else {
        ""
    };
    db.run_within(LOCK_WAIT, &format!("{unchecked}{sql}"))
        .map_err(explain)
}

fn explain(error: Error) -> Error {
    if error::is(&error, &NEEDS_COPY) {
        refused(format!(
            "adding a column would require a copy of the table: {}",
            error.message
        ))
    } else if error::is(&error, &[ROW_TOO_LARGE]) {
        refused(FEWER_TEXTS).with_code(ROW_TOO_LARGE)
    } else {
        error
    }
}

fn declare(column: &Column) -> String {
    format!(
        "{} {}{}",
        name(&column.name),
        column.sql,
        if column.not_null { " NOT NULL" } else { "" }
    )
}

/// The length that each text or binary column of the key may have, or `None` without a key.
fn key_length(key: &[&Type]) -> Option<usize> {
    let varies = |kind: &&&Type| {
        matches!(
            kind,
            Type::String
                | Type::Bytes
                | Type::HexBytes
                | Type::Decimal(66.., _)
                | Type::Decimal(_, 31..)
        )
    };
    let texts = key.iter().filter(varies).count();
    // Count at least one text, because the column may be about to change to a text type.
    (!key.is_empty()).then(|| {
        KEY_CHARACTERS.saturating_sub((key.len() - texts) * FIXED_CHARACTERS) / texts.max(1)
    })
}

impl Target for Statements {
    fn max_name_bytes(&self) -> usize {
        crate::config::PRODUCT.max_name_bytes
    }

    fn column(&self, name: &str, kind: &Type, key: &[&Type]) -> Column {
        let exact = |sql: &str| Column::new(name, sql, Domain::of(kind, &Column::of));
        match (kind, key_length(key)) {
            (Type::Boolean, _) => Column::new(name, "tinyint(1)", Scalar::Signed(8)),
            (Type::Int, _) => exact("int"),
            (Type::Long, _) => exact("bigint"),
            (Type::Float, _) => exact("float"),
            (Type::Double, _) => exact("double"),
            (Type::Decimal(digits @ ..=65, scale @ ..=30), _) => {
                exact(&format!("decimal({digits},{scale})"))
            }
            (Type::AnyDecimal, _) => Column::new(name, "decimal(65,30)", Scalar::Decimal(65, 30)),
            (Type::String | Type::Decimal(..), Some(length)) => Column::new(
                name,
                format!("varchar({length}) COLLATE {}", self.collation),
                Scalar::Text(Some(length)),
            ),
            (Type::String | Type::Decimal(..), None) => {
                Column::new(name, "longtext CHARACTER SET utf8mb4", Scalar::Text(None))
            }
            (Type::Bytes | Type::HexBytes, Some(length)) => exact(&format!("varbinary({length})")),
            (Type::Bytes | Type::HexBytes, None) => exact("longblob"),
            (Type::Uuid, _) => Column::new(name, UUID, Scalar::UuidText),
            (Type::Time(Clock::Date, _), _) => exact("date"),
            (Type::Time(Clock::TimeOfDay, _), _) => exact("time(6)"),
            // Use DATETIME, because the range of TIMESTAMP ends in 2038.
            (Type::Time(Clock::Utc | Clock::Local, _), _) => {
                Column::new(name, "datetime(6)", Scalar::Time(Clock::Utc, 6))
            }
            (Type::Json | Type::List(_) | Type::Map(_) | Type::Struct(_), _) => {
                Column::new(name, "json", Scalar::Json)
            }
        }
    }

    fn create(&self, Table { columns, key, .. }: &Table) -> Result<String, Error> {
        let key = if key.is_empty() {
            String::new()
        } else {
            format!(",\n  PRIMARY KEY ({})", names(key))
        };
        Ok(format!(
            "CREATE TABLE {} (\n  {}{key}\n) ENGINE = InnoDB ROW_FORMAT = DYNAMIC",
            self.relation,
            list(columns, ",\n  ", declare)
        ))
    }

    fn add(&self, columns: &[Change]) -> String {
        format!(
            "ALTER TABLE {} ADD COLUMN {}",
            self.relation,
            list(columns, ", ADD COLUMN ", |change| declare(&change.new))
        )
    }

    /// `MODIFY COLUMN` drops each attribute that it does not repeat, such as the default.
    fn alter(&self, _: &Table, Change { old, new, .. }: &Change) -> String {
        let action = match (
            old.as_ref().is_some_and(|old| old.has_default),
            new.has_default,
        ) {
            (false, true) => format!("ALTER COLUMN {} SET DEFAULT {PLACEHOLDER}", name(&new.name)),
            (true, _) => format!(
                "MODIFY COLUMN {} /* repeat its DEFAULT here */",
                declare(new)
            ),
            (false, false) => format!("MODIFY COLUMN {}", declare(new)),
        };
        // The server converts a TIMESTAMP in the session's zone, and a DATETIME is in the sink's.
        let is_timestamp = old
            .as_ref()
            .is_some_and(|old| old.sql.starts_with("timestamp"));
        let zone = match self.zone.known() {
            Some(_) if is_timestamp && self.zone.is_utc() => {
                "SET time_zone = '+00:00'; ".to_owned()
            }
            Some(zone) if is_timestamp => format!("SET time_zone = '{zone}'; "),
            _ => String::new(),
        };
        format!("{zone}ALTER TABLE {} {action}", self.relation)
    }

    fn add_with_default(&self, column: &Column, default: &Constant) -> Option<String> {
        let value = match column.domain.scalar()? {
            // A TEXT or JSON column can have only an expression as its default.
            Scalar::Text(None) | Scalar::Json => format!("(_utf8mb4{})", text(default.text())),
            _ => text(default.text()),
        };
        Some(format!(
            "ALTER TABLE {} ADD COLUMN {} DEFAULT {value}",
            self.relation,
            declare(column)
        ))
    }

    fn rename_column(&self, _: &Table, old: &str, new: &str) -> Option<String> {
        Some(format!(
            "ALTER TABLE {} RENAME COLUMN {} TO {}",
            self.relation,
            name(old),
            name(new)
        ))
    }

    fn rekey(&self, table: &Table, key: &[Change]) -> Option<String> {
        let prepare = |Change { old, new, .. }: &Change| match old {
            None => format!("ADD COLUMN {} DEFAULT {PLACEHOLDER}, ", declare(new)),
            // The column needs a type that is short enough for the index.
            Some(old)
                if new.domain.scalar() == Some(Scalar::Bytes)
                    || matches!(old.domain.scalar(), Some(Scalar::Text(_)))
                        && !new.domain.covers(&old.domain) =>
            {
                format!("MODIFY COLUMN {}, ", declare(new))
            }
            Some(_) => String::new(),
        };
        let columns = names(key.iter().map(|change| &change.new.name));
        Some(format!(
            "ALTER TABLE {} {}DROP INDEX {}, ADD PRIMARY KEY ({columns})",
            self.relation,
            list(key, "", prepare),
            name(&table.key_name)
        ))
    }

    /// The sink's integer columns also accept booleans, and its TIME columns also accept durations.
    fn enforces(&self, kind: &Type) -> bool {
        !matches!(
            kind,
            Type::Int | Type::Long | Type::Time(Clock::TimeOfDay, _)
        )
    }
}
