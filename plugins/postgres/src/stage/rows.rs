//! Moves the rows of a staging table into the target.

use weir_sdk::Error;
use weir_sdk::error::refused;

use super::fit::{Fit, Pair};
use super::{MISSING, ORDER};
use crate::connection::Connection;
use crate::handle::Handle;
use crate::sql::{name, names, text};

pub(super) fn move_all(db: &mut Connection, stage: &str, target: &str, fit: &Fit, handle: &Handle) -> Result<(), Error> {
    let all_moved = if handle.key.is_empty() {
        db.run(&format!("{} from {stage}", insert(target, fit, |pair| name(&pair.from))))?.count()? == handle.rows
    } else {
        upsert(db, stage, target, fit, &handle.key)?
    };
    if all_moved { Ok(()) } else { Err(refused(format!("a trigger or a rule of {target} skips rows"))) }
}

/// The statement up to its `from`.
fn insert(target: &str, fit: &Fit, value: impl Fn(&Pair) -> String) -> String {
    let written = fit.pairs.iter().map(|pair| (name(&pair.to), format!("({}){}", value(pair), pair.cast)));
    let (columns, values): (Vec<_>, Vec<_>) = written.chain(fit.added.iter().map(|(column, value)| (name(column), value.clone()))).unzip();
    let columns = if columns.is_empty() { String::new() } else { format!("({})", columns.join(", ")) };
    format!("insert into {target} as stored {columns} overriding system value select {}", values.join(", "))
}

/// The last record of a key wins. A column that it lacks comes from the last record that has it, or
/// else keeps its stored value. The staging table holds the default, for a new row.
fn upsert(db: &mut Connection, stage: &str, target: &str, fit: &Fit, key: &[String]) -> Result<bool, Error> {
    let (keys, others): (Vec<_>, Vec<_>) = fit.pairs.iter().partition(|pair| key.contains(&pair.from));
    if keys.len() < key.len() && fit.dropped.iter().any(|column| key.contains(column)) {
        return Err(refused(format!("a column of `key` does not exist in {target}")));
    }
    let (key, conflict) = (names(key), names(keys.iter().map(|pair| &pair.to)));
    let partial = if fit.lists_missing { db.run(&format!("select distinct unnest({MISSING}) from {stage}"))?.values } else { Vec::new() };
    if !partial.is_empty() {
        db.run(&format!("create index on {stage} ({key})"))?;
    }
    let records_of = |key: &dyn Fn(&Pair) -> String| {
        let same: Vec<_> = keys.iter().map(|pair| format!("record.{} = {}", name(&pair.from), key(pair))).collect();
        format!("from {stage} record where {}", same.join(" and "))
    };
    let (of_latest, of_excluded) = (
        records_of(&|pair| format!("latest.{}", name(&pair.from))),
        records_of(&|pair| format!("excluded.{}{}", name(&pair.to), pair.cast_back)),
    );
    let lacks = |row: &str, pair: &Pair| format!("({} = any({row}.{MISSING}))", text(&pair.from));
    let insert = insert(target, fit, |pair| match name(&pair.from) {
        column if partial.contains(&pair.from) => format!(
            "case when {} then (select record.{column} {of_latest} order by {}, record.{ORDER} desc limit 1) else latest.{column} end",
            lacks("latest", pair),
            lacks("record", pair),
        ),
        column => column,
    });
    let set = others.iter().map(|pair| match name(&pair.to) {
        column if partial.contains(&pair.from) => format!(
            "{column} = case when exists (select {of_excluded} and not {}) then excluded.{column} else stored.{column} end",
            lacks("record", pair),
        ),
        column => format!("{column} = excluded.{column}"),
    });
    let action = if others.is_empty() { "nothing".into() } else { format!("update set {}", set.collect::<Vec<_>>().join(", ")) };
    let list = names(fit.pairs.iter().map(|pair| &pair.from)) + &if fit.lists_missing { format!(", {MISSING}") } else { String::new() };
    // All commits lock keys in the same order, so they cannot deadlock.
    let reply = db.run(&format!(
        "with latest as (select distinct on ({key}) {list} from {stage} order by {key}, {ORDER} desc),
              moved as ({insert} from latest on conflict ({conflict}) do {action} returning 1)
         select (select count(*) from moved) = (select count(*) from latest)"
    ))?;
    Ok(others.is_empty() || reply.values == ["t"])
}
