//! Staging tables. Each holds the rows of one transaction from its precommit to its commit.
//!
//! A writer cannot reject a record after its checkpoint has completed. So a staging table refuses
//! every row that the target would refuse, and `precommit` checks what else could stop the commit.
//! If the target still refuses rows, `bisect` finds them, and `refused` reports them to the host.

mod bisect;
mod changes;
mod fit;
pub(crate) mod refused;
mod rows;
pub(crate) mod sequences;

use std::time::{Duration, Instant};

use weir_sdk::error::{broken, unavailable};
use weir_sdk::table::refused::ID_COLUMN;
use weir_sdk::{Error, ErrorKind, warn};
use weir_table::changes::Part;
use weir_table::{Missing, Unknown};

use crate::config::Config;
use crate::connection::{Connection, Reply};
use crate::handle::Handle;
use crate::locks;
use crate::sql::{hash, list, name, text};
use crate::table::{self, Table};
use fit::{Fit, Note};
use rows::Mover;

/// The column that numbers the rows of an upsert, so that the last row of a key wins.
const ORDER: &str = "weir_record_order";
/// In an upsert with `missing_fields: default`, the column that lists what the record lacked.
pub(crate) const MISSING: &str = "weir_missing_columns";
/// With the option `deleted`, the column that says whether the record is a delete.
pub(crate) const MARK: &str = "weir_is_delete";
/// The column that says why the target refuses the row. Only a commit with such rows adds it.
const REASON: &str = "weir_refusal";

/// The name of a label's staging table in the schema `weir`. It needs no quotes.
pub(crate) fn table(label: &str) -> String {
    format!("stage_{}", hash(label))
}

fn relation(label: &str) -> String {
    format!("weir.{}", table(label))
}

/// Creates a staging table with the target's checks, its generated columns, and the indexes that
/// can refuse a row. Until the precommit it also has the omitted columns, because a default can
/// fail, too.
pub(crate) fn create(
    db: &mut Connection,
    config: &Config,
    target: &Table,
    label: &str,
) -> Result<(), Error> {
    let stage = relation(label);
    let key = &target.mapping.key;
    let has_deletes = target.mapping.deletes.is_some();
    let checks = if has_deletes {
        ""
    } else {
        "including constraints"
    };
    let mut sql = vec![format!(
        "create table {stage} (like {} {checks} including generated including storage, \
         {ID_COLUMN} text)",
        config.relation()
    )];
    if has_deletes {
        sql.push(format!(
            "alter table {stage} {}",
            sparing_deletes(db, config, target)?.join(", ")
        ));
    }
    sql.extend(
        table::fallible_indexes(db, config)?
            .iter()
            .map(|index| format!("create index on {stage} {index}")),
    );
    for (column, kind) in target.defaulted() {
        match &kind.default {
            Some(_) if kind.default_has_effects => {
                sql.push(format!("alter table {stage} drop {} cascade", name(column)))
            }
            Some(default) => sql.push(format!(
                "alter table {stage} alter {} set default {default}",
                name(column)
            )),
            None => {}
        }
    }
    sql.extend(
        key.iter()
            .chain(&config.options.keys.version)
            .map(|column| format!("alter table {stage} alter {} set not null", name(column))),
    );
    if !key.is_empty() {
        sql.push(format!(
            "alter table {stage} add {ORDER} bigint generated always as identity (cache 10000)"
        ));
        sql.extend(
            (config.options.keys.missing_fields == Missing::Default)
                .then(|| format!("alter table {stage} add {MISSING} text[]")),
        );
    }
    let numbers = target
        .kinds
        .iter()
        .map(|(column, kind)| (column.clone(), kind.number))
        .collect();
    let note = serde_json::to_string(&Note {
        table: fit::id(db, &config.relation())?,
        numbers,
    })
    .map_err(broken)?;
    sql.push(format!("comment on table {stage} is {}", text(&note)));
    db.run(&sql.join(";")).map(drop)
}

/// Returns the `alter table` actions that apply the target's CHECK and NOT NULL constraints to all
/// staged rows except deletes, because a delete has only its key.
fn sparing_deletes(
    db: &mut Connection,
    config: &Config,
    target: &Table,
) -> Result<Vec<String>, Error> {
    let mut checks: Vec<(String, String)> = db.list(&format!(
        "json_build_array(conname, pg_get_expr(conbin, conrelid)) from pg_constraint c
         where conrelid = {}::regclass and contype = 'c' and to_json(c) ->> 'conenforced' is \
         distinct from 'false'",
        text(&config.relation())
    ))?;
    let mut changes = vec![format!("add {MARK} boolean not null")];
    let is_given = |column: &String| {
        target
            .mapping
            .written
            .iter()
            .any(|one| one.column == *column && one.part != Part::Value)
    };
    for column in target
        .not_null
        .iter()
        .filter(|column| !is_given(column) && !target.mapping.defaulted.contains(column))
    {
        changes.push(format!("alter {} drop not null", name(column)));
        checks.push((
            format!("{column} is not null"),
            format!("{} is not null", name(column)),
        ));
    }
    changes.extend(checks.iter().map(|(check, holds)| {
        format!("add constraint {} check ({MARK} or ({holds}))", name(check))
    }));
    Ok(changes)
}

/// The statements that drop the omitted columns and commit the writer's transaction.
pub(crate) fn closing(target: &Table, label: &str) -> String {
    let drop = |column: &String| {
        format!(
            "alter table {} drop if exists {} cascade;",
            relation(label),
            name(column)
        )
    };
    list(&target.mapping.defaulted, "", drop) + "commit"
}

/// Tries the commit and rolls it back, because a migration that waited for the writer runs between
/// precommit and commit. It waits for that migration first. After an error, the records are read
/// again for the changed table.
pub(crate) fn rehearse(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    patience: Duration,
) -> Result<(), Error> {
    let stage = relation(&handle.label);
    let target = config.relation();
    db.run("begin")?;
    locks::hold(db, config, patience)?;
    let tried = Fit::find(db, &stage, &target).and_then(|fit| match fit.dropped.first() {
        Some(column) if config.options.keys.unknown_fields == Unknown::Reject => {
            Err(unavailable(format!("column {column:?} was dropped")))
        }
        _ => Mover::new(db, config, handle, &fit)?.run(db, None)?,
    });
    tried.map_err(|error| Error {
        kind: ErrorKind::Unavailable,
        ..error.while_doing("the table has changed, so the epoch is written again")
    })?;
    db.run("rollback").map(drop)
}

/// Whether the staging table still exists, with as many rows as at its precommit.
pub(crate) fn is_whole(db: &mut Connection, handle: &Handle) -> Result<bool, Error> {
    let stage = relation(&handle.label);
    if db.value(&format!("to_regclass('{stage}') is null"))? {
        return Ok(false);
    }
    Ok(db
        .run(&format!("lock {stage}; select count(*) from {stage}"))?
        .values
        == [handle.rows.to_string()])
}

/// Moves the staged rows into the target, and commits the transaction that has marked the label as
/// committed.
pub(crate) fn move_and_commit(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    deadline: Instant,
) -> Result<Reply, Error> {
    let stage = relation(&handle.label);
    let target = config.relation();
    let mut commit = || {
        db.run(&format!("lock only {target} in row exclusive mode"))?;
        let fit = Fit::find(db, &stage, &target)?;
        let takes_changes = handle.deletes.is_some() || handle.version.is_some();
        let effects = takes_changes
            .then(|| changes::Changes::new(db, config, handle, &fit)?.effects(db, &stage))
            .transpose()?;
        if bisect::move_fitting(db, config, handle, &fit, deadline)? {
            refused::keep(db, config, handle, &fit)?;
        }
        let reply = db.run(&format!("drop table {stage}; commit"))?;
        if let Some(effects) = effects {
            effects.report(&target);
        }
        for column in fit.dropped {
            warn!(
                "column {column:?} of {target} was dropped, so the rows of {} are committed \
                 without it",
                handle.label
            );
        }
        Ok(reply)
    };
    commit().map_err(|error: Error| {
        let advice = format!(
            "the rows of the completed checkpoint wait in {stage} until you correct them, or \
             change the target table or its privileges so that it accepts them"
        );
        if error.kind == ErrorKind::Refused {
            error.with_advice(&advice)
        } else {
            error
        }
    })
}
