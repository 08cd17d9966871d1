//! The target table, as a writer uses it.

pub(crate) mod catalogue;
pub(crate) mod hazards;

use weir_sdk::error::refused;
use weir_sdk::{Error, Input};
use weir_table::Fill;

use crate::config::Config;
use crate::error::{NO_PRIVILEGE, NO_SUCH_TABLE};
use crate::session::Session;
use crate::sql::{list, name, text};
use crate::stage::Layout;
use crate::value::Type;
use catalogue::{Column, Definition, Unique};

pub(crate) type Mapping = weir_table::Mapping<Type>;

pub(crate) struct Table {
    pub(crate) definition: Definition,
    pub(crate) columns: Vec<Column>,
    pub(crate) mapping: Mapping,
    /// The layout of the staging tables, or `None` in `mode: prepared`.
    pub(crate) layout: Option<Layout>,
    pub(crate) counter: Option<Counter>,
    pub(crate) uniques: Vec<Unique>,
    /// Whether transactions reuse staging tables from the pool.
    pub(crate) reuses_staging: bool,
    /// The session's UTC offset in minutes, for which `mapping` writes TIMESTAMP values.
    pub(crate) offset: i32,
    pub(crate) warnings: Vec<String>,
}

impl Table {
    /// Fails if the table is unsafe. `grant` is the GRANT statement that the user still needs for
    /// reusable staging tables, if any.
    pub(crate) fn inspect(
        db: &mut Session,
        config: &Config,
        input: &Input,
        definition: Definition,
        grant: Option<&str>,
    ) -> Result<Self, Error> {
        let table = &config.sql.table;
        let columns = catalogue::columns(db, table, &definition)?;
        let type_of = |column: &Column| Type::of(column, config, db);
        let mut mapping = Mapping::new(
            columns.clone(),
            type_of,
            &config.options,
            &config.relation(),
            input,
        )?;
        for (place, written) in mapping.written.iter_mut().enumerate() {
            written.kind.assign(place, written.part);
        }
        let counter = Counter::of(&columns, |column| mapping.defaulted.contains(column));
        let uniques = catalogue::uniques(db, table)?;
        let offset = db.offset;
        let mut found = Self {
            definition,
            columns,
            mapping,
            layout: None,
            counter,
            uniques,
            reuses_staging: false,
            offset,
            warnings: Vec::new(),
        };
        if config.stages() {
            found.plan_staging(db, config, grant)?;
        }
        Ok(found)
    }

    fn plan_staging(
        &mut self,
        db: &mut Session,
        config: &Config,
        grant: Option<&str>,
    ) -> Result<(), Error> {
        hazards::check(db, config, self)?;
        let constraints = hazards::constraints(db, config, self)?;
        // A staging copy of a system-versioned table would keep each deleted row.
        let keeps_history = self.definition.text.contains(" WITH SYSTEM VERSIONING");
        self.reuses_staging = grant.is_none() && !keeps_history;
        let layout = Layout::new(config, self, !constraints.is_empty());
        let remedy = grant.map(|grant| format!("have an administrator run: {grant}"));
        if let Some(remedy) = remedy.as_ref().filter(|remedy| {
            layout.guard.is_some() || layout.drops_marks() && remedy.contains("DELETE")
        }) {
            return Err(refused(format!(
                "the user lacks the privileges to use staging tables for this table; {remedy}"
            ))
            .with_code(NO_PRIVILEGE));
        }
        if !self.reuses_staging {
            let why = remedy.unwrap_or_else(|| "the cause is the table's system versioning".into());
            self.warnings.push(format!(
                "each transaction creates and drops a staging table, which breaks dumps and waits \
                 for backups; {why}"
            ));
        }
        self.warnings.extend(layout.guard.as_ref().map(|guard| {
            format!(
                "each commit moves the rows that {} rejects to {}: {}",
                config.relation(),
                guard.refused,
                constraints.join("; ")
            )
        }));
        self.layout = Some(layout);
        Ok(())
    }

    pub(crate) fn column(&self, name: &str) -> Option<&Column> {
        self.columns.iter().find(|column| column.name == name)
    }
}

/// An `AUTO_INCREMENT` column that the server fills. At the maximum, MySQL repeats the last value.
/// An insert then fails as a duplicate, and an upsert changes the wrong row.
pub(crate) struct Counter {
    column: String,
    last: u128,
}

impl Counter {
    pub(crate) fn of(columns: &[Column], is_omitted: impl Fn(&String) -> bool) -> Option<Self> {
        let Column { name, kind, .. } = columns
            .iter()
            .find(|column| column.fill == Fill::Sequence && is_omitted(&column.name))?;
        Some(Self {
            column: name.clone(),
            last: kind
                .scalar()
                .range()
                .map_or(i64::MAX.into(), |range| *range.end())
                .unsigned_abs(),
        })
    }

    pub(crate) fn is_half_used(&self, definition: &Definition) -> bool {
        definition.next_number > self.last / 2
    }

    /// Fails unless the column has unused values for `rows` more rows.
    pub(crate) fn check(&self, definition: &Definition, rows: u64) -> Result<(), Error> {
        if definition.next_number + u128::from(rows) < self.last {
            return Ok(());
        }
        Err(refused(format!(
            "the AUTO_INCREMENT column {} is near its maximum value, {}; make it a BIGINT",
            name(&self.column),
            self.last
        )))
    }
}

/// Fails if the configured table does not exist, and names the likely mistake.
pub(crate) fn check_name(db: &mut Session, config: &Config) -> Result<(), Error> {
    let table = &config.sql.table;
    if catalogue::exists(db, table)? {
        return Ok(());
    }
    let similar = db.rows(&format!(
        "select table_name from information_schema.tables where table_schema = database() and \
         lower(table_name) = lower({}) limit 3",
        text(table)
    ))?;
    let advice = match table.split_once('.') {
        Some((database, table)) => {
            format!(
                "`table` must not include the database, so write `database: {database}, table: \
                 {table}`"
            )
        }
        None if similar.is_empty() => {
            "create it or set `create: true`, or correct `database` and `table`".into()
        }
        None => format!(
            "table names must match exactly, so write {}",
            list(similar, " or ", |[table]| format!("`table: {table}`"))
        ),
    };
    Err(refused(format!(
        "the table {table:?} does not exist in database {:?}; {advice}",
        config.server.database
    ))
    .with_code(NO_SUCH_TABLE))
}
