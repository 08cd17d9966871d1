//! The table in the SDK's model, and the statements that change it.

use weir_sdk::migration::{Outcome, Request};
use weir_sdk::schema::{self, Clock, Type};
use weir_sdk::{Error, Setup};
use weir_table::Fill;
use weir_table::ddl::LOCK_WAIT;
use weir_table::model::{
    Change, Column, Constant, Domain, Keeper, PLACEHOLDER, Scalar, Table, Target, with_suffix,
};

use crate::config::Config;
use crate::connection::Connection;
use crate::sql::{MAX_NAME_BYTES, list, name, names, text};
use crate::table::{self, Kind};

/// The type modifiers of `varchar`, `char` and `numeric` include the four bytes of a value's
/// header.
pub(crate) const HEADER: i32 = 4;
const MAX_DECIMALS: usize = 6;

struct Statements {
    /// The table's quoted name.
    relation: String,
    /// The sink's time zone in SQL, if it is known.
    zone: Option<String>,
}

pub(crate) fn keeper(config: &Config, setup: &Setup) -> Keeper {
    let zone = config.zone.known().map(|zone| match zone.to_string() {
        _ if config.zone.is_utc() => "'UTC'".to_owned(),
        // As a string, an offset would have the opposite sign.
        offset if offset.starts_with(['+', '-']) => format!("INTERVAL '{offset}'"),
        name => format!("'{name}'"),
    });
    let relation = config.relation();
    Keeper::new(
        config.for_keeper(setup),
        Statements { relation, zone },
        setup,
    )
}

pub(crate) fn read(db: &mut Connection, config: &Config) -> Result<Table, Error> {
    Ok(if table::exists(db, config)? {
        model(&table::columns(db, config)?)
    } else {
        Table::default()
    })
}

pub(crate) fn model(columns: &[table::Column]) -> Table {
    let column = |column: &table::Column| {
        let kind = &column.kind;
        let single = if kind.is_range {
            Scalar::Other
        } else {
            kind.scalar()
        };
        let domain = if kind.is_array {
            Domain::List(Column::new("element", "", single).into())
        } else {
            single.into()
        };
        Column {
            not_null: column.not_null,
            has_default: column.fill != Fill::Null,
            ..Column::new(&column.name, &kind.declared, domain)
        }
    };
    let mut key: Vec<_> = columns
        .iter()
        .filter_map(|column| Some((column.kind.key.as_ref()?, &column.name)))
        .collect();
    key.sort();
    Table {
        columns: columns.iter().map(column).collect(),
        key_name: key
            .first()
            .map(|((_, name), _)| name.clone())
            .unwrap_or_default(),
        key: key.into_iter().map(|(_, column)| column.clone()).collect(),
        ..Table::default()
    }
}

impl Kind {
    /// The column's innermost type in the SDK's model.
    pub(crate) fn scalar(&self) -> Scalar {
        let size = Some(self.modifier - HEADER).filter(|size| *size >= 0);
        match self.base.as_str() {
            "bool" => Scalar::Boolean,
            "int2" => Scalar::Signed(16),
            "int4" => Scalar::Signed(32),
            "int8" => Scalar::Signed(64),
            // The scale is a signed number in the lowest 11 bits.
            "numeric" => size.map_or(Scalar::AnyDecimal, |size| {
                Scalar::Decimal((size >> 16).into(), (size << 21 >> 21).into())
            }),
            "float4" => Scalar::Float,
            "float8" => Scalar::Double,
            "text" | "varchar" | "bpchar" => Scalar::Text(size.map(|size| size as usize)),
            "bytea" => Scalar::Bytes,
            "uuid" => Scalar::Uuid,
            "json" | "jsonb" => Scalar::Json,
            "date" => Scalar::Time(Clock::Date, 0),
            "time" => Scalar::Time(Clock::TimeOfDay, self.decimals()),
            "timestamp" => Scalar::Time(Clock::Local, self.decimals()),
            "timestamptz" => Scalar::Time(Clock::Utc, self.decimals()),
            _ => Scalar::Other,
        }
    }

    /// The number of fractional digits in the seconds of a time or an interval.
    pub(crate) fn decimals(&self) -> usize {
        usize::from(self.modifier as u16).min(MAX_DECIMALS)
    }
}

/// Creates or changes the table for the schemas of the current call.
pub(crate) fn apply(mut db: Connection, config: &Config, keeper: &mut Keeper) -> Result<(), Error> {
    keeper.see(lock_and_read(&mut db, config)?);
    keeper
        .plan(&schema::all_in_hand())?
        .map_or(Ok(()), |statement| {
            statement.run(|| db.run(&statement.sql).map(drop))
        })
}

/// Applies a migration of the source's table to the target.
pub(crate) fn migrate(
    mut db: Connection,
    config: &Config,
    keeper: &mut Keeper,
    request: &Request,
) -> Result<Outcome, Error> {
    keeper.see(lock_and_read(&mut db, config)?);
    keeper.migrate(request, |sql| db.run(sql).map(drop))
}

/// Returns the statement that renames the table, or `None` if the table does not exist.
pub(crate) fn move_aside(
    db: &mut Connection,
    config: &Config,
    suffix: &str,
) -> Result<Option<String>, Error> {
    let aside = name(&with_suffix(&config.sql.table, suffix, MAX_NAME_BYTES));
    let statement = format!("ALTER TABLE {} RENAME TO {aside}", config.relation());
    Ok(table::exists(db, config)?.then_some(statement))
}

/// Reads the table under an advisory lock, so that only one session at a time changes it. The end
/// of the session releases that lock.
fn lock_and_read(db: &mut Connection, config: &Config) -> Result<Table, Error> {
    let lock = format!(
        "hashtextextended({}, 0)",
        text(&format!("weir ddl {}", config.relation()))
    );
    db.run(&format!(
        "select pg_advisory_lock({lock}); set lock_timeout = {}",
        LOCK_WAIT.as_millis()
    ))?;
    read(db, config)
}

fn declare(column: &Column) -> String {
    format!(
        "{} {}{}",
        name(&column.name),
        column.sql,
        if column.not_null { " NOT NULL" } else { "" }
    )
}

/// Whether a change needs a cast through text, because a direct cast keeps only 6 or 15 digits.
fn is_float_to_decimal(Change { old, new, .. }: &Change) -> bool {
    let old = old.as_ref().and_then(|old| old.domain.scalar());
    matches!(old, Some(Scalar::Float | Scalar::Double))
        && new.domain.scalar() == Some(Scalar::AnyDecimal)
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

impl Target for Statements {
    fn max_name_bytes(&self) -> usize {
        MAX_NAME_BYTES
    }

    fn column(&self, name: &str, kind: &Type, _: &[&Type]) -> Column {
        let sql = sql_type(kind);
        let domain = if sql == "jsonb" {
            Scalar::Json.into()
        } else {
            Column::of(name, kind).domain
        };
        Column::new(name, sql, domain)
    }

    fn create(&self, Table { columns, key, .. }: &Table) -> Result<String, Error> {
        let key = if key.is_empty() {
            String::new()
        } else {
            format!(",\n  PRIMARY KEY ({})", names(key))
        };
        Ok(format!(
            "CREATE TABLE {} (\n  {}{key}\n)",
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

    fn alter(&self, _: &Table, change @ Change { old, new, .. }: &Change) -> String {
        let old = old.as_ref().unwrap_or(new);
        let column = name(&new.name);
        let kind = &new.sql;
        let action = match (old.domain.scalar(), &new.domain) {
            _ if new.has_default != old.has_default => format!("SET DEFAULT {PLACEHOLDER}"),
            _ if old.sql == *kind => "DROP NOT NULL".into(),
            _ if self.widens(change) => format!("TYPE {kind}"),
            // A plain cast would use the session's zone, and not the sink's.
            (
                Some(Scalar::Time(Clock::Date | Clock::Local, _)),
                Domain::Single(Scalar::Time(Clock::Utc, _)),
            ) if let Some(zone) = &self.zone => {
                format!("TYPE {kind} USING {column}::timestamp AT TIME ZONE {zone}")
            }
            (Some(Scalar::Time(Clock::Utc, _)), Domain::Single(Scalar::Time(Clock::Local, _)))
                if let Some(zone) = &self.zone =>
            {
                format!("TYPE {kind} USING {column} AT TIME ZONE {zone}")
            }
            _ if is_float_to_decimal(change) => format!("TYPE {kind} USING {column}::text::{kind}"),
            (Some(Scalar::Text(_)), _) => format!("TYPE {kind} USING {column}::{kind}"),
            (_, Domain::Single(Scalar::Json)) => format!("TYPE {kind} USING to_jsonb({column})"),
            (Some(_), Domain::List(_)) => format!(
                "TYPE {kind} USING CASE WHEN {column} IS NOT NULL THEN ARRAY[{column}]::{kind} END"
            ),
            (Some(Scalar::Boolean), Domain::Single(Scalar::Signed(_))) => {
                format!("TYPE {kind} USING {column}::integer")
            }
            _ => format!("TYPE {kind} USING {column}::{kind}"),
        };
        format!(
            "ALTER TABLE {} ALTER COLUMN {column} {action}",
            self.relation
        )
    }

    fn keeps_values(&self, change @ Change { old, new, .. }: &Change) -> bool {
        let old = &old.as_ref().unwrap_or(new).domain;
        let is_instant = |scalar| matches!(scalar, Scalar::Time(Clock::Utc, _));
        let needs_zone = old.contains(&is_instant) != new.domain.contains(&is_instant);
        match (old, &new.domain) {
            (Domain::Single(Scalar::Text(_)), _) => change.is_exact(),
            (_, Domain::Single(Scalar::Json)) => !old.contains(&is_instant),
            (Domain::Single(_), Domain::List(item)) => item.domain.covers(old),
            // The statement for an array has no time zone.
            (Domain::List(_), _) if needs_zone => false,
            _ if needs_zone && self.zone.is_none() => false,
            _ => change.is_exact() || is_float_to_decimal(change),
        }
    }

    /// The query gives up on a table that is too large to read within the time limit of a call.
    fn try_cast(&self, Change { new, .. }: &Change) -> Option<String> {
        Some(format!(
            "set statement_timeout = '10s'; select count({}::{}) from {}",
            name(&new.name),
            new.sql,
            self.relation
        ))
    }

    fn add_with_default(&self, column: &Column, default: &Constant) -> Option<String> {
        let value = default.text();
        Some(format!(
            "ALTER TABLE {} ADD COLUMN {} DEFAULT {}",
            self.relation,
            declare(column),
            text(value).trim_start()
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
        let new = key
            .iter()
            .filter(|change| change.old.is_none())
            .map(|change| {
                format!(
                    "ADD COLUMN {} DEFAULT {PLACEHOLDER}, ",
                    declare(&change.new)
                )
            });
        let columns = names(key.iter().map(|change| &change.new.name));
        Some(format!(
            "ALTER TABLE {} {}DROP CONSTRAINT {}, ADD PRIMARY KEY ({columns})",
            self.relation,
            String::from_iter(new),
            name(&table.key_name)
        ))
    }

    /// Only built-in types are widened. A domain has another type name, and would lose its checks.
    fn widens(&self, Change { old, new, .. }: &Change) -> bool {
        let old = old.as_ref().unwrap_or(new);
        let is_plain = ["character varying(", "numeric(", "time(", "timestamp("]
            .iter()
            .any(|start| old.sql.starts_with(start));
        match old
            .domain
            .scalar()
            .zip(new.domain.scalar())
            .filter(|_| is_plain && new.domain.covers(&old.domain))
        {
            _ if old.sql == new.sql => true,
            Some((Scalar::Decimal(_, before), Scalar::Decimal(_, after))) => before == after,
            others => others.is_some(),
        }
    }
}
