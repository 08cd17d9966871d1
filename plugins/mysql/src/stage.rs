//! Staging tables. They hold a transaction's rows from precommit to commit.
//!
//! The commit runs after the checkpoint has completed, when a writer can no longer reject a record.
//! So a staging table copies the target's definition, and rejects the rows that the target would
//! reject. `table::hazards` finds the exceptions. `bisect` finds the rows that violate a constraint
//! at the commit, and `refused` reports them. `layout` and `moves` have the SQL, and `pool` manages
//! the reusable tables.

mod bisect;
mod fit;
mod layout;
mod moves;
mod pool;
pub(crate) mod refused;

use serde::{Deserialize, Serialize};
use weir_sdk::error::{refused, unavailable};
use weir_sdk::table::effects::Effects;
use weir_sdk::table::labels::hash;
use weir_sdk::{Error, ErrorKind, Rejection};

use crate::config::Config;
use crate::connection::Connection;
use crate::error::{self, LOCK_TIMEOUT, NO_SUCH_TABLE};
use crate::labels;
use crate::session::Session;
use crate::sql::list;
use crate::table::catalogue::{self, Definition};
use crate::table::{Counter, Table};
use bisect::Bisector;
pub(crate) use layout::{Insert, Layout};
use pool::Pool;

/// The names of a transaction's staging tables. They need no quotes.
#[derive(Clone)]
pub(crate) struct Names {
    rows: String,
    /// The table for the keys of hard deletes, which have no values for the other columns.
    deletes: String,
}

impl Names {
    fn new(rows: String) -> Self {
        Self {
            deletes: format!("{rows}_deletes"),
            rows,
        }
    }

    /// The names of tables that only this label uses, and that are dropped afterwards.
    fn of(label: &str) -> Self {
        Self::new(format!("weir_stage_{}", hash(label)))
    }

    /// The names of reusable tables, or `None` if `rows` is not a name from the pool.
    fn lasting(rows: String) -> Option<Self> {
        let parts: Vec<_> = rows.strip_prefix("weir_stage_")?.split('_').collect();
        (parts.len() == 4
            && parts
                .concat()
                .bytes()
                .all(|digit| digit.is_ascii_hexdigit()))
        .then(|| Self::new(rows))
    }

    fn dropping(&self) -> String {
        // A replica stops at a `DROP` of two tables if its filter matches only one of them.
        format!(
            "drop table if exists {}; drop table if exists {}",
            self.deletes, self.rows
        )
    }
}

/// The part of a handle that describes the staging tables.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Staged {
    layout: Layout,
    /// The row count of both staging tables together. An upsert can have fewer rows than records.
    rows: u64,
    /// The hash of the target's definition.
    definition: String,
    /// Whether the server fills an `AUTO_INCREMENT` column of the target.
    has_counter: bool,
    /// The name of the reusable staging table, or `None` if the label has its own tables.
    lasting: Option<String>,
}

/// Finds empty staging tables, and begins the transaction that fills them. With `is_first`, it runs
/// the commit's SQL on the empty tables, so that errors that need no row show before a checkpoint.
pub(crate) fn begin(
    db: &mut Session,
    config: &Config,
    target: &Table,
    label: &str,
    lane: u32,
    is_first: bool,
) -> Result<Option<Names>, Error> {
    let Some(layout) = &target.layout else {
        return Ok(None);
    };
    let names = match target.reuses_staging {
        true => Pool {
            config,
            target,
            layout,
            label,
            lane,
        }
        .take(db, is_first)?,
        false => {
            let names = Names::of(label);
            create(db, config, target, layout, &names)?;
            names
        }
    };
    if is_first {
        refused::create_if_missing(db, layout, &names)?;
        db.run(&layout.moves(&names, &config.relation(), None))?;
    }
    db.run("begin").map(|_| Some(names))
}

fn create(
    db: &mut Session,
    config: &Config,
    target: &Table,
    layout: &Layout,
    names: &Names,
) -> Result<(), Error> {
    let gains_key = db.server.is_on("sql_generate_invisible_primary_key")
        && !target.definition.text.contains("\n  PRIMARY KEY ");
    let copy = target
        .definition
        .copy(&names.rows, db.server.is_mariadb())
        .filter(|_| !gains_key);
    let copy =
        copy.unwrap_or_else(|| format!("create table {} like {}", names.rows, config.relation()));
    let advise = |error: Error| {
        if error::is(&error, &[LOCK_TIMEOUT]) {
            error.with_advice("a running backup may block the creation of a staging table")
        } else {
            error
        }
    };
    db.run(
        &[
            vec![names.dropping(), copy],
            layout.completion(names, target),
        ]
        .concat()
        .join(";"),
    )
    .map(drop)
    .map_err(advise)
}

/// Replaces the names of staging tables and their checks with the target's in rejection reasons.
pub(crate) fn rename(
    db: &mut Connection,
    config: &Config,
    target: &Table,
    names: &Names,
    rejections: &mut [Rejection],
) -> Result<(), Error> {
    name_checks(db, target, &names.rows, rejections)?;
    for Rejection { reason, .. } in rejections {
        *reason = reason
            .replace(&names.deletes, &names.rows)
            .replace(&names.rows, &config.sql.table);
    }
    Ok(())
}

/// Restores the names of CHECK constraints, which MySQL changes in a copy of a table.
fn name_checks(
    db: &mut Connection,
    target: &Table,
    stage: &str,
    rejections: &mut [Rejection],
) -> Result<(), Error> {
    if !rejections
        .iter()
        .any(|rejection| rejection.reason.contains(&format!("'{stage}_chk_")))
    {
        return Ok(());
    }
    for (copy, condition) in Definition::read(db, stage)?.checks() {
        let Some((own, _)) = target
            .definition
            .checks()
            .find(|(_, other)| *other == condition)
        else {
            continue;
        };
        for Rejection { reason, .. } in &mut *rejections {
            *reason = reason.replace(&format!("'{copy}'"), &format!("'{own}'"));
        }
    }
    Ok(())
}

/// Commits the rows to the staging tables, and marks the label as `prepared`. `coming` estimates
/// how many rows may reach the target until the label is committed.
pub(crate) fn precommit(
    db: &mut Connection,
    config: &Config,
    target: &Table,
    layout: &Layout,
    names: &Names,
    label: &str,
    coming: u64,
) -> Result<Staged, Error> {
    let now = unchanged(db, config, target)?;
    if let Some(counter) = &target.counter {
        counter.check(&now, coming)?;
        counter.check(&Definition::read(db, &names.rows)?, 0)?;
    }
    let rows = db.value(&layout.count(names))?;
    if !labels::advance(db, label, "open", "prepared")? {
        return Err(unavailable(format!(
            "{label} is no longer open in {}, so the epoch is written again",
            labels::TABLE
        )));
    }
    db.run(&format!("commit; {}", labels::release(label)))?;
    let lasting = target.reuses_staging.then(|| names.rows.clone());
    Ok(Staged {
        layout: layout.clone(),
        rows,
        definition: hash(&now.text),
        has_counter: target.counter.is_some(),
        lasting,
    })
}

fn unchanged(db: &mut Connection, config: &Config, target: &Table) -> Result<Definition, Error> {
    let now = Definition::read(db, &config.sql.table)?;
    if now.text == target.definition.text {
        Ok(now)
    } else {
        Err(unavailable(
            "the table has changed, so the epoch is written again",
        ))
    }
}

/// Moves the rows and marks the label as committed, in one transaction. Returns false if the label
/// is not `prepared`, or if staged rows are missing.
pub(crate) fn commit(
    db: &mut Session,
    config: &Config,
    label: &str,
    staged: &Staged,
) -> Result<bool, Error> {
    let names = staged
        .lasting
        .clone()
        .and_then(Names::lasting)
        .unwrap_or_else(|| Names::of(label));
    refused::create_if_missing(db, &staged.layout, &names)?;
    db.run("begin")?;
    if !labels::advance(db, label, "prepared", "committed")?
        || !is_whole(db, &names, staged, label)?
    {
        return db.run("rollback").map(|_| false);
    }
    let advice = format!(
        "the rows of the completed checkpoint wait in {} until you change the target table or its \
         privileges so that it accepts them. If you drop that staging table, Weir reads its \
         records again",
        names.rows
    );
    let effects = move_rows(db, config, &names, staged, label).map_err(|error| {
        if error.kind == ErrorKind::Refused {
            error.with_advice(&advice)
        } else {
            error
        }
    })?;
    db.run("commit")?;
    effects.report(&config.relation());
    Ok(true)
}

fn is_whole(
    db: &mut Connection,
    names: &Names,
    staged: &Staged,
    label: &str,
) -> Result<bool, Error> {
    if staged.lasting.is_some()
        && pool::claimed(db, label)?
            .iter()
            .all(|claimed| claimed.rows != names.rows)
    {
        return Ok(false);
    }
    let count = db.run_unless(&[NO_SUCH_TABLE], &staged.layout.count(names))?;
    Ok(count.is_some_and(|count| count.rows == [[staged.rows.to_string()]]))
}

fn move_rows(
    db: &mut Session,
    config: &Config,
    names: &Names,
    staged: &Staged,
    label: &str,
) -> Result<Effects, Error> {
    let table = &config.sql.table;
    let layout = &staged.layout;
    // Take the metadata lock, so that the target's definition cannot change until the commit.
    db.run(&format!("select 1 from {} limit 0", config.relation()))?;
    let now = Definition::read(db, table)?;
    let has_changed = hash(&now.text) != staged.definition;
    if has_changed || staged.has_counter {
        let columns = catalogue::columns(db, table, &now)?;
        if has_changed {
            fit::check(db, config, names, layout, &columns)?;
        }
        Counter::of(&columns, |column| !layout.writes(column))
            .map_or(Ok(()), |counter| counter.check(&now, staged.rows))?;
    }
    let counts = layout
        .effects(names, &config.relation())
        .map(|queries| db.run(&queries))
        .transpose()?;
    let effects = Effects::of(counts.unwrap_or_default().rows.concat());
    if let Some(guard) = &layout.guard {
        let has_marks =
            Bisector::new(db, layout, names, config.relation(), has_changed).run(guard)?;
        if has_marks {
            refused::keep(db, layout, guard, names, label)?;
        }
        return Ok(effects);
    }
    if db
        .run(&layout.moves(names, &config.relation(), None))?
        .warnings
        > 0
        && has_changed
    {
        let words = list(db.rows("show warnings limit 1")?, "", |[_, _, words]| words);
        return Err(refused(format!(
            "the table has changed, and would change a value: {words}"
        )));
    }
    Ok(effects)
}

/// Drops or returns the label's staging tables. The label must be committed or aborted, because DDL
/// commits implicitly. It checks that a table exists, because a user of `mode: prepared` may lack
/// the DROP privilege.
pub(crate) fn remove(db: &mut Connection, label: &str) -> Result<(), Error> {
    let Names { rows, deletes } = Names::of(label);
    for table in [deletes, rows] {
        if catalogue::exists(db, &table)? {
            db.run(&format!("drop table if exists {table}"))?;
        }
    }
    pool::give_back(db, label)
}
