//! The tables `weir_refused_…`, which hold the rows that a target has rejected at a commit, until
//! the host has stored their dead letters.

use weir_sdk::Error;
use weir_sdk::table::labels::hash;
use weir_sdk::table::refused::{self, ID_COLUMN, MAX_REPORTED};

use super::layout::{Guard, ID_TYPE, Layout, MISSING, ORDER, REASON, REASON_TYPE};
use super::{Names, Staged};
use crate::config::Config;
use crate::connection::Connection;
use crate::error::NO_PRIVILEGE;
use crate::sql::{list, names, text};
use crate::table::catalogue::{self, Definition, declaration};

fn prefix(config: &Config) -> String {
    format!("weir_refused_{:.8}_", hash(&config.sql.table))
}

/// The table's name depends on `columns`. Hashing the id column too keeps it apart from the tables
/// of Weir 0.6.0, which lack that column.
pub(super) fn name(config: &Config, columns: &str) -> String {
    format!(
        "{}{:.8}",
        prefix(config),
        hash(&format!("{columns}, {ID_COLUMN}"))
    )
}

/// Call this outside a transaction, because DDL commits implicitly.
pub(super) fn create_if_missing(
    db: &mut Connection,
    layout: &Layout,
    stage: &Names,
) -> Result<(), Error> {
    let Some(Guard { refused, .. }) = &layout.guard else {
        return Ok(());
    };
    if catalogue::exists(db, refused)? || !catalogue::exists(db, &stage.rows)? {
        return Ok(());
    }
    let definition = Definition::read(db, &stage.rows)?;
    let columns = catalogue::columns(db, &stage.rows, &definition)?;
    db.run(&format!(
        "create table if not exists {refused} ({}, weir_is_delete boolean not null, {MISSING} \
         blob, {REASON} {REASON_TYPE},
         {ID_COLUMN} {ID_TYPE}, weir_label varchar(64) character set ascii, {ORDER} bigint, primary key (weir_label, \
         {ORDER})) engine = InnoDB",
        list(
            columns.iter().filter(|column| layout.writes(&column.name)),
            ", ",
            |column| declaration(column) + " null"
        )
    ))
    .map(drop)
}

/// Copies the rows with a [`REASON`], unless a later record has replaced all their values.
pub(super) fn keep(
    db: &mut Connection,
    layout: &Layout,
    Guard {
        refused, has_ids, ..
    }: &Guard,
    stage: &Names,
    label: &str,
) -> Result<(), Error> {
    let quoted = text(label);
    for table in layout.tables(stage) {
        let is_delete = *table == stage.deletes;
        let mut columns = if is_delete {
            names(layout.columns_of_delete())
        } else {
            names(&layout.columns)
        };
        columns.extend((layout.keeps_all && !is_delete).then(|| format!(", {MISSING}")));
        columns.extend(has_ids.then(|| format!(", {ID_COLUMN}")));
        db.run(&format!(
            "insert into {refused} ({columns}, {REASON}, {ORDER}, weir_is_delete, weir_label)
             select {columns}, {REASON}, {ORDER}, {is_delete}, {quoted} from {}",
            latest(layout, stage, table, true)
        ))?;
    }
    Ok(())
}

/// Reports the rejected rows of a committed transaction, if any are left, and deletes them once the
/// host has their dead letters.
pub(crate) fn report(db: &mut Connection, label: &str, staged: &Staged) -> Result<(), Error> {
    let Some(guard) = &staged.layout.guard else {
        return Ok(());
    };
    let table = &guard.refused;
    let own = format!("{table} where weir_label = {}", text(label));
    if !catalogue::exists(db, table)? || !db.exists(&own)? {
        return Ok(());
    }
    if !guard.has_ids {
        refused::warn_of_kept_rows(table);
        return Ok(());
    }
    let count = db.value(&format!("select count(*) from {own}"))?;
    let rows = db.rows(&format!(
        "select {ID_COLUMN}, left({REASON}, 1000) from {own} limit {MAX_REPORTED}"
    ))?;
    let rows = Vec::from_iter(rows.into_iter().map(|[id, reason]| (id, reason)));
    if refused::report(count, table, rows)? {
        db.run(&format!("delete from {own}"))?;
    }
    Ok(())
}

/// The SQL after `FROM` that selects the rejected records whose key has no later record that was
/// applied. With `needs_whole`, a later record counts only if it has all columns.
pub(super) fn latest(layout: &Layout, stage: &Names, table: &str, needs_whole: bool) -> String {
    let same_key = layout.same_key("weir_later", "weir_own");
    let later = layout.rank("weir_later.");
    let own = layout.rank("weir_own.");
    let conditions = list(
        layout.tables(stage).filter(|_| !layout.key.is_empty()),
        " ",
        |other| {
            let is_whole = if needs_whole && *other == stage.rows {
                format!("and weir_later.{MISSING} not like '%1%'")
            } else {
                String::new()
            };
            format!(
                "and not exists (select 1 from {other} weir_later where {same_key} and ({later}) \
                 > ({own}) and weir_later.{REASON} is null {is_whole})"
            )
        },
    );
    format!("{table} weir_own where {REASON} is not null {conditions}")
}

/// Warns about each table that still holds rejected rows of the target.
pub(crate) fn warn_of_kept_rows(db: &mut Connection, config: &Config) -> Result<(), Error> {
    for table in catalogue::tables(db, &prefix(config))? {
        let found = db.run_unless(
            &[NO_PRIVILEGE],
            &format!("select 1 from {} limit 1", crate::sql::name(&table)),
        )?;
        if found.is_some_and(|found| !found.rows.is_empty()) {
            refused::warn_of_kept_rows(&table);
        }
    }
    Ok(())
}
