//! Staging tables. One holds a transaction's rows from precommit to commit.

use serde::Deserialize;
use weir_sdk::error::refused;
use weir_sdk::{Error, ErrorKind};

use crate::config::Config;
use crate::connection::{Connection, Reply};
use crate::error::advise;
use crate::handle::Handle;
use crate::sql::{hash, name, names, text};
use crate::table::{self, Mapping};

/// Numbers the rows of an upsert, so that the last one of a key wins.
const ORDER: &str = "weir_record_order";

/// The name in schema `weir`. It needs no quotes.
pub(crate) fn table(label: &str) -> String {
    format!("stage_{}", hash(label))
}

/// The staging table refuses every row that the target would refuse. For that it has the target's
/// checks, its generated columns, and the indexes in which an entry can fail.
pub(crate) fn create(db: &mut Connection, config: &Config, mapping: &Mapping, label: &str) -> Result<(), Error> {
    let stage = format!("weir.{}", table(label));
    let mut sql =
        vec![format!("create table {stage} (like {} including constraints including generated including storage)", config.relation())];
    sql.extend(table::fallible_indexes(db, config)?.iter().map(|index| format!("create index on {stage} {index}")));
    sql.extend(mapping.defaulted.iter().map(|column| format!("alter table {stage} drop {} cascade", name(column))));
    sql.extend(config.key.iter().map(|column| format!("alter table {stage} alter {} set not null", name(column))));
    if !config.key.is_empty() {
        sql.push(format!("alter table {stage} add {ORDER} bigint generated always as identity (cache 10000)"));
    }
    db.run(&sql.join(";")).map(drop)
}

/// Whether the table still has the rows of its precommit.
pub(crate) fn is_whole(db: &mut Connection, handle: &Handle) -> Result<bool, Error> {
    let stage = table(&handle.label);
    if db.value(&format!("to_regclass('weir.{stage}') is null"))? {
        return Ok(false);
    }
    Ok(db.run(&format!("lock weir.{stage}; select count(*) from weir.{stage}"))?.values == [handle.rows.to_string()])
}

/// Ends the transaction that has marked the label as committed.
pub(crate) fn move_and_commit(db: &mut Connection, config: &Config, handle: &Handle) -> Result<Reply, Error> {
    let stage = format!("weir.{}", table(&handle.label));
    move_rows(db, &stage, &config.relation(), handle).and_then(|()| db.run(&format!("drop table {stage}; commit"))).map_err(|error| {
        let advice = format!("the decided rows wait in {stage} until you change the table or its rights to take them");
        if error.kind == ErrorKind::Refused { advise(error, &advice) } else { error }
    })
}

fn move_rows(db: &mut Connection, stage: &str, target: &str, handle: &Handle) -> Result<(), Error> {
    db.run(&format!("lock {target} in row exclusive mode"))?;
    let columns = columns(db, stage, target)?;
    let (list, key) = (names(&columns), names(&handle.key));
    let insert = format!("insert into {target} ({list}) overriding system value select {list} from");
    let all_moved = if key.is_empty() {
        db.run(&format!("{insert} {stage}"))?.count()? == handle.rows
    } else {
        let set: Vec<_> =
            columns.iter().filter(|one| !handle.key.contains(one)).map(|one| format!("{0} = excluded.{0}", name(one))).collect();
        let action = if set.is_empty() { "nothing".into() } else { format!("update set {}", set.join(", ")) };
        // All commits lock keys in the same order, so they cannot deadlock.
        let reply = db.run(&format!(
            "with latest as (select distinct on ({key}) {list} from {stage} order by {key}, {ORDER} desc),
                  moved as ({insert} latest on conflict ({key}) do {action} returning 1)
             select (select count(*) from moved) = (select count(*) from latest)"
        ))?;
        set.is_empty() || reply.values == ["t"]
    };
    if all_moved { Ok(()) } else { Err(refused(format!("a trigger or a rule of {target} skips rows"))) }
}

/// The written columns. Fails if a column has a new type in the target that would change a value.
fn columns(db: &mut Connection, stage: &str, target: &str) -> Result<Vec<String>, Error> {
    #[derive(Deserialize)]
    struct Types {
        column: String,
        old: String,
        new: Option<String>,
    }
    let all: Vec<Types> = db.rows(&format!(
        "select s.attname as column, format_type(s.atttypid, s.atttypmod) as old, format_type(t.atttypid, t.atttypmod) as new
         from pg_attribute s left join pg_attribute t on t.attrelid = {}::regclass and t.attname = s.attname
         where s.attrelid = '{stage}'::regclass and s.attnum > 0 and not s.attisdropped and s.attgenerated = '' and s.attidentity = ''",
        text(target),
    ))?;
    for Types { column, old, new } in &all {
        let Some(new) = new.as_ref().filter(|new| *new != old) else { continue };
        let column = name(column);
        if db.value(&format!("exists (select from {stage} where {column}::{new}::{old}::text <> {column}::text)"))? {
            return Err(refused(format!("column {column} went from {old} to {new}, which would change values")));
        }
    }
    Ok(all.into_iter().map(|types| types.column).collect())
}
