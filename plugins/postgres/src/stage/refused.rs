//! The tables `weir.refused_…`. Each holds the rows that the target has refused at one commit,
//! until the host has stored their dead letters.

use weir_sdk::Error;
use weir_sdk::table::refused::{self, ID_COLUMN, MAX_REPORTED};

use super::fit::Fit;
use super::{MISSING, ORDER, REASON, relation};
use crate::config::Config;
use crate::connection::Connection;
use crate::handle::Handle;
use crate::sql::{hash, list, name, text};

fn table(label: &str) -> String {
    format!("weir.refused_{}", hash(label))
}

/// Copies the refused rows out of the staging table, in the transaction of the commit. In an
/// upsert, a refused record is not kept if a later one has replaced all its values.
pub(super) fn keep(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    fit: &Fit,
) -> Result<(), Error> {
    let label = &handle.label;
    let stage = relation(label);
    let kept = table(label);
    let mut rows = format!("from {stage} refused where {REASON} is not null");
    if !handle.key.is_empty() {
        let same = list(&handle.key, "", |column| {
            format!(" and later.{0} = refused.{0}", name(column))
        });
        let is_full = if fit.lists_missing {
            format!(" and later.{MISSING} = '{{}}'")
        } else {
            String::new()
        };
        rows += &format!(
            " and not exists (select from {stage} later where later.{REASON} is null and \
             later.{ORDER} > refused.{ORDER}{same}{is_full})"
        );
    }
    if db.value(&format!("exists (select {rows})"))? {
        db.run(&format!(
            "create table {kept} as select * {rows} order by {ORDER};
             comment on table {kept} is {}; alter table {kept} replica identity full",
            text(&(caption(config) + label))
        ))?;
    }
    Ok(())
}

/// Reports the refused rows of a committed transaction, if any are left, and drops their table once
/// the host has their dead letters.
pub(crate) fn report(db: &mut Connection, label: &str) -> Result<(), Error> {
    let kept = table(label);
    let columns: Vec<String> = db.list(&format!(
        "attname from pg_attribute where attrelid = to_regclass('{kept}')"
    ))?;
    if columns.is_empty() {
        return Ok(());
    }
    if !columns.iter().any(|column| column == ID_COLUMN) {
        refused::warn_of_kept_rows(&kept);
        return Ok(());
    }
    let count = db.value(&format!("select count(*) from {kept}"))?;
    let rows = db.list(&format!(
        "json_build_array({ID_COLUMN}, left({REASON}, 1000)) from {kept} limit {MAX_REPORTED}"
    ))?;
    if refused::report(count, &kept, rows)? {
        db.run(&format!("drop table if exists {kept}"))?;
    }
    Ok(())
}

/// How the comment of a table with refused rows begins.
fn caption(config: &Config) -> String {
    format!("rows that {} refused in ", config.relation())
}

/// Warns of each table that holds refused rows of the target.
pub(crate) fn warn_of_kept_rows(db: &mut Connection, config: &Config) -> Result<(), Error> {
    let tables: Vec<String> = db.list(&format!(
        "'weir.' || relname from pg_class c join pg_namespace n on n.oid = relnamespace
         where nspname = 'weir' and relname like 'refused%' and starts_with(obj_description(c.oid, \
         'pg_class'), {}) order by c.oid",
        text(&caption(config))
    ))?;
    tables.iter().for_each(|it| refused::warn_of_kept_rows(it));
    Ok(())
}
