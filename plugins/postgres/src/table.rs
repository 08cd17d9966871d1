//! Reads the target table from the catalogue, and refuses an unsafe one.

pub(crate) mod tombstone;

use std::collections::BTreeMap;

use serde::Deserialize;
use weir_sdk::error::refused;
use weir_sdk::table::Mode;
use weir_sdk::{Error, Format, Input};
use weir_table::changes::{Deletes, Part};

use crate::config::Config;
use crate::connection::Connection;
use crate::sql::{self, name, name_array, names, text};
use crate::value::{NUMBERS, Type};

/// A row of `table/columns.sql`.
pub(crate) type Column = weir_table::Column<Kind>;
pub(crate) type Mapping = weir_table::Mapping<Type>;

pub(crate) struct Table {
    pub(crate) mapping: Mapping,
    /// All columns, by name.
    pub(crate) kinds: BTreeMap<String, Kind>,
    /// The columns that refuse NULL.
    pub(crate) not_null: Vec<String>,
    pub(crate) model: weir_table::model::Table,
}

impl Table {
    /// The columns that the sink leaves to their defaults.
    pub(crate) fn defaulted(&self) -> impl Iterator<Item = (&String, &Kind)> {
        self.kinds
            .iter()
            .filter(|(column, _)| self.mapping.defaulted.contains(column))
    }
}

#[derive(Clone, Default, Deserialize)]
pub(crate) struct Kind {
    /// The column's `attnum`, which stays when it is renamed.
    pub(crate) number: i32,
    /// The column's type in SQL.
    pub(crate) declared: String,
    /// The innermost type, below domains, arrays and ranges.
    pub(crate) base: String,
    /// The innermost type's `atttypmod`, or -1. For money, the scale.
    pub(crate) modifier: i32,
    /// For money, the decimal separator of the database's `lc_monetary`.
    pub(crate) point: Option<char>,
    pub(crate) is_array: bool,
    pub(crate) is_range: bool,
    /// Whether the empty string is a value of the innermost type.
    pub(crate) has_empty: bool,
    /// The innermost type's first value, if it is an enum.
    pub(crate) first_label: Option<String>,
    /// The innermost type's name in SQL, if it comes from an extension.
    pub(crate) extension: Option<String>,
    /// The column's default, as SQL.
    pub(crate) default: Option<String>,
    /// Whether computing the default can advance a sequence, or have another side effect.
    pub(crate) default_has_effects: bool,
    /// The name in SQL of the sequence that the default uses.
    pub(crate) sequence: Option<String>,
    /// The column's position in the primary key, and that key's name.
    pub(crate) key: Option<(usize, String)>,
}

/// Reads and checks the table. It runs at `open` and in each transaction, because the table may
/// change at any time. Call it in a transaction block. It leaves no lock behind.
pub(crate) fn inspect(db: &mut Connection, config: &Config, input: &Input) -> Result<Table, Error> {
    db.run("savepoint inspect")?;
    let mut columns = columns(db, config)?;
    for Column { kind, .. } in columns
        .iter_mut()
        .filter(|column| input.format == Format::Csv && !column.kind.has_empty)
    {
        kind.has_empty = kind
            .extension
            .as_ref()
            .map_or(Ok(false), |name| takes_empty(db, name))?;
    }
    let kinds = columns
        .iter()
        .map(|column| (column.name.clone(), column.kind.clone()))
        .collect();
    let not_null = columns
        .iter()
        .filter(|column| column.not_null)
        .map(|column| column.name.clone())
        .collect();
    let mapping = Mapping::new(
        columns.clone(),
        |column| Type::of(column, config),
        &config.options,
        &config.relation(),
        input,
    )?;
    check_changes(db, config, &columns, &mapping)?;
    let is_soft = matches!(mapping.deletes, Some(Deletes::Soft(_)));
    let marked = mapping
        .written
        .iter()
        .filter(|one| is_soft && matches!(one.part, Part::Mark | Part::Version));
    let scope = format!(
        "{}, sink as (select {} as written, {} as key, {} as deletes_rows, {} as marked, {} as \
         stages, {} as trusts_triggers, {} as keeps_missing)",
        scope(config),
        name_array(mapping.columns()),
        name_array(&mapping.key),
        mapping.deletes == Some(Deletes::Hard),
        name_array(marked.map(|one| &one.column)),
        config.stages(),
        config.sql.trust_triggers,
        config.keeps_missing(),
    );
    let mut refuse = |query: &str, why: &str| match db
        .run(&format!("{scope}\n{query} limit 5"))?
        .values
        .join("; ")
    {
        found if found.is_empty() => Ok(()),
        found => Err(refused(format!("{why} {}: {found}", config.relation()))),
    };
    refuse(
        include_str!("table/hazards.sql"),
        "the sink cannot write to",
    )?;
    if config.stages() {
        refuse(
            include_str!("table/staged_hazards.sql"),
            &staged_hazard(config),
        )?;
        plan_commit(db, config, &mapping)?;
    }
    db.run("rollback to inspect; release inspect")?;
    Ok(Table {
        mapping,
        kinds,
        not_null,
        model: crate::ddl::model(&columns),
    })
}

/// The start of the error for a table that is unsafe for a staged commit. It does not suggest
/// `mode: prepared` for an upsert, because that mode has no key.
fn staged_hazard(config: &Config) -> String {
    format!(
        "change the table{}; a staged commit could fail for ever in",
        if config.sql.mode == Mode::Upsert {
            ""
        } else {
            " or use `mode: prepared`"
        }
    )
}

pub(crate) fn columns(db: &mut Connection, config: &Config) -> Result<Vec<Column>, Error> {
    db.rows(&format!(
        "{}, {}",
        scope(config),
        include_str!("table/columns.sql")
    ))
}

/// Checks the columns of `version` and `deleted`.
fn check_changes(
    db: &mut Connection,
    config: &Config,
    columns: &[Column],
    mapping: &Mapping,
) -> Result<(), Error> {
    let part = |name: &str| {
        mapping
            .written
            .iter()
            .find(|one| one.column == name)
            .map_or(Part::Value, |one| one.part)
    };
    for Column { name, kind, .. } in columns {
        let is_one_of = |others: &[&str]| {
            !kind.is_array
                && !kind.is_range
                && NUMBERS.iter().chain(others).any(|base| *base == kind.base)
        };
        let why = match part(name) {
            Part::Version if !is_one_of(&["date", "timestamp", "timestamptz"]) => {
                "is the `version`, so it must be a number or a timestamp"
            }
            Part::Mark if !is_one_of(&["bool", "bit", "text", "varchar", "bpchar"]) => {
                "marks deleted rows, so it must be a boolean or a number"
            }
            _ => continue,
        };
        return Err(refused(format!(
            "column {name:?} {why}, and not {}",
            kind.declared
        )));
    }
    if matches!(mapping.deletes, Some(Deletes::Soft(_))) && config.options.keys.version.is_some() {
        tombstone::check(
            db,
            config,
            &tombstone::zeros(columns, |name| part(name) != Part::Value)?,
        )?;
    }
    Ok(())
}

/// Whether an extension's type accepts the empty string. The catalogue does not say, so this tries
/// the cast.
fn takes_empty(db: &mut Connection, name: &str) -> Result<bool, Error> {
    let block = format!(
        "begin perform set_config('weir.empty', 'yes', true); perform ''::{name};
         exception when insufficient_privilege then perform set_config('weir.empty', 'yes', true);
                   when others then perform set_config('weir.empty', 'no', true); end"
    );
    Ok(db
        .run(&format!("do {}; show weir.empty", text(&block)))?
        .values
        == ["yes"])
}

/// Has the server plan the statements of a staged commit, without running them. The server then
/// makes all checks that need no row, such as those of privileges and of the replica identity.
fn plan_commit(db: &mut Connection, config: &Config, mapping: &Mapping) -> Result<(), Error> {
    let table = config.relation();
    let list = names(mapping.columns());
    let mut sql = format!(
        "explain insert into {table} ({list}) overriding system value select {list} from {table} \
         where false"
    );
    let values = mapping.columns().filter(|one| !mapping.key.contains(one));
    let set = sql::list(values, ", ", |one| format!("{0} = t.{0}", name(one)));
    if !mapping.key.is_empty() {
        sql += &format!(" on conflict ({}) do nothing", names(&mapping.key));
    }
    if !mapping.key.is_empty() && !set.is_empty() {
        sql += &format!("; explain update {table} t set {set}");
    }
    if mapping.deletes == Some(Deletes::Hard) {
        sql += &format!("; explain delete from {table}");
    }
    db.attempt(&sql)?
        .map(drop)
        .map_err(|error| match error.is_about_the_statement() {
            true => refused(format!(
                "{} {table}: {}",
                staged_hazard(config),
                error.words
            ))
            .with_code(error.code),
            false => error.into(),
        })
}

pub(crate) fn exists(db: &mut Connection, config: &Config) -> Result<bool, Error> {
    db.value(&format!(
        "to_regclass({}) is not null",
        text(&config.relation())
    ))
}

/// Fails if the table does not exist. The error names the likely cause.
pub(crate) fn check_name(db: &mut Connection, config: &Config) -> Result<(), Error> {
    let schema = config.schema();
    let table = &config.sql.table;
    if exists(db, config)? {
        return Ok(());
    }
    let similar = format!(
        "select relnamespace::regnamespace::text, relname from pg_class where lower(relname) = \
         lower({})",
        text(table)
    );
    let similar: Vec<String> = db.list(&format!(
        "format('`schema: %s, table: %s`', a, b) from ({similar} limit 3) similar_names(a, b)"
    ))?;
    let advice = match table.split_once('.') {
        Some((schema, table)) => {
            format!(
                "`table` must not include the schema, so write `schema: {schema}, table: {table}`"
            )
        }
        None if similar.is_empty() => {
            "create it or set `create: true`, or correct `database`, `schema` and `table`".into()
        }
        None => format!(
            "table names must match exactly, so write {}",
            similar.join(" or ")
        ),
    };
    Err(refused(format!(
        "the table {table:?} does not exist in schema {schema:?}"
    ))
    .with_code("42P01")
    .with_advice(&advice))
}

/// The definition of each index that can refuse a single row, from `USING` or the columns on.
pub(crate) fn fallible_indexes(db: &mut Connection, config: &Config) -> Result<Vec<String>, Error> {
    Ok(db
        .run(&format!(
            "{}\n{}",
            scope(config),
            include_str!("table/fallible_indexes.sql")
        ))?
        .values)
}

/// Defines the CTEs `root`, the table, and `tree`, the table with all its partitions. It avoids
/// `pg_partition_tree`, which would lock each partition until the commit.
fn scope(config: &Config) -> String {
    format!(
        "with recursive root as (select * from pg_class where oid = {}::regclass),
         parts(id) as (select oid from root union all select inhrelid from parts join pg_inherits \
         on inhparent = id
                       where (select relkind = 'p' from root)),
         tree as (select * from pg_class where oid = any(array(select id from parts)))",
        text(&config.relation())
    )
}
