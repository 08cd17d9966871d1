//! Reads the target table from the catalogue, and refuses an unsafe one.

use serde::Deserialize;
use weir_sdk::error::refused;
use weir_sdk::{Error, Input};

use crate::config::{Config, Mode};
use crate::connection::Connection;
use crate::sql::{name_array, text};
use crate::value::Type;

/// A row of `table/columns.sql`.
pub(crate) type Column = weir_sdk::table::Column<Kind>;
pub(crate) type Mapping = weir_sdk::table::Mapping<Type>;

#[derive(Default, Deserialize)]
pub(crate) struct Kind {
    /// The innermost type, below domains, arrays and ranges.
    pub(crate) base: String,
    /// That type's `atttypmod`, or -1.
    pub(crate) modifier: i32,
    /// An array or a range.
    pub(crate) is_list: bool,
}

/// Runs at `open` and in each transaction, because the table may change at any time.
pub(crate) fn inspect(db: &mut Connection, config: &Config, input: &Input) -> Result<Mapping, Error> {
    let columns = db.rows(&format!("{}, {}", scope(config), include_str!("table/columns.sql")))?;
    let mapping = Mapping::new(columns, Type::of, &config.options(), input)?;
    let scope = format!(
        "{}, sink as (select {} as written, {} as key, {} as stages, {} as trusts_triggers)",
        scope(config),
        name_array(mapping.columns()),
        name_array(&config.key),
        config.mode != Mode::Prepared,
        config.trust_triggers,
    );
    let mut refuse = |query: &str, why: &str| match db.run(&format!("{scope}\n{query} limit 5"))?.values.join("; ") {
        found if found.is_empty() => Ok(()),
        found => Err(refused(format!("{why} {}: {found}", config.relation()))),
    };
    refuse(include_str!("table/hazards.sql"), "the sink cannot write to")?;
    if config.mode != Mode::Prepared {
        refuse(
            include_str!("table/staged_hazards.sql"),
            "change the table or use `mode: prepared`; a staged commit could fail for ever in",
        )?;
    }
    Ok(mapping)
}

/// The definition of each index that can refuse a single row, from `USING` on.
pub(crate) fn fallible_indexes(db: &mut Connection, config: &Config) -> Result<Vec<String>, Error> {
    Ok(db.run(&format!("{}\n{}", scope(config), include_str!("table/fallible_indexes.sql")))?.values)
}

/// Defines `root`, the table, and `tree`, the table with all its partitions.
fn scope(config: &Config) -> String {
    let table = format!("{}::regclass", text(&config.relation()));
    format!(
        "with recursive root as (select * from pg_class where oid = {table}),
         tree as (select * from pg_class where oid = any((array(select relid from pg_partition_tree({table})) || {table})::oid[]))"
    )
}
