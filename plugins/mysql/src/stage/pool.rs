//! Reusable staging tables. DDL in each transaction would break dumps and wait for backups.
//!
//! Before a label writes to a table, it *claims* the table with a row in `weir_labels`. The table
//! is emptied and released only after that label is committed or aborted. So a table never holds
//! the rows of two labels.

use std::time::Duration;

use weir_sdk::Error;
use weir_sdk::error::{broken, unavailable};
use weir_sdk::table::labels::hash;

use super::layout::ORDER;
use super::{Layout, Names, create};
use crate::config::Config;
use crate::connection::Connection;
use crate::error::{
    self, DEADLOCK, DUPLICATE_KEY, LOCK_TIMEOUT, LOG_CACHE_FULL, NO_SUCH_COLUMN, NO_SUCH_TABLE,
};
use crate::session::Session;
use crate::sql::list;
use crate::table::Table;
use crate::table::catalogue::{self, Definition};

/// A lane can have two epochs in flight, and each needs its own table.
const TABLES_PER_LANE: u32 = 2;
/// How many names a writer tries. Far fewer labels of one target can be open at once.
const MAX_TRIES: usize = 10_000;

/// The staging tables of one target, as a writer sees them.
pub(super) struct Pool<'a> {
    pub(super) config: &'a Config,
    pub(super) target: &'a Table,
    pub(super) layout: &'a Layout,
    pub(super) label: &'a str,
    pub(super) lane: u32,
}

impl Pool<'_> {
    /// Claims empty tables. With `is_first`, it also prepares those for the lane's next epoch.
    pub(super) fn take(&self, db: &mut Session, is_first: bool) -> Result<Names, Error> {
        let of_table = format!("weir_stage_{:.8}_", hash(&self.config.sql.table));
        let of_definition = format!("{of_table}{:.12}_", hash(&self.target.definition.text));
        let family = format!(
            "{of_definition}{:.8}_",
            hash(&serde_json::to_string(self.layout).map_err(broken)?)
        );
        let names = self.claim_next(db, &family)?;
        if is_first {
            let spare = self.claim_next(db, &family)?;
            db.run(&release(&spare))?;
            let outdated = catalogue::tables(db, &of_table)?
                .into_iter()
                .filter(|table| !table.starts_with(&of_definition));
            outdated
                .filter_map(Names::lasting)
                .try_for_each(|outdated| self.drop_unused(db, &outdated))?;
        }
        Ok(names)
    }

    fn claim_next(&self, db: &mut Session, family: &str) -> Result<Names, Error> {
        // Skip the claimed tables, because an insert would wait for a claim that is being released.
        let taken = db
            .run(&format!(
                "select label from weir_labels where label like '({family}%'"
            ))?
            .rows
            .concat();
        for names in (self.lane * TABLES_PER_LANE..)
            .take(MAX_TRIES)
            .map(|number| Names::new(format!("{family}{number}")))
        {
            if taken.contains(&format!("({})", names.rows)) || !self.claim(db, &names)? {
                continue;
            }
            match self.has_rows(db, &names)? {
                // `weir_labels` has lost the label of these rows, so they may be the only copy.
                Some(true) => drop(db.run(&release(&names))?),
                Some(false) if !self.lacks_numbers(db, &names)? => return Ok(names),
                _ => return self.renew(db, &names).map(|()| names),
            }
        }
        Err(unavailable(format!("no staging table {family}… is free")))
    }

    fn claim(&self, db: &mut Connection, names: &Names) -> Result<bool, Error> {
        let insert = format!(
            "insert into weir_labels values ('({})', {}, utc_timestamp(6), '9999-01-01')",
            names.rows,
            owner(self.label)
        );
        Ok(db
            .run_unless(&[DUPLICATE_KEY, DEADLOCK], &insert)?
            .is_some())
    }

    /// Returns `None` if the tables are missing, or if a crash has left them incomplete.
    fn has_rows(&self, db: &mut Connection, names: &Names) -> Result<Option<bool>, Error> {
        let column = if self.layout.has_order() { ORDER } else { "1" };
        let queries = list(self.layout.tables(names), ";", |table| {
            format!("select {column} from {table} limit 1")
        });
        Ok(db
            .run_unless(&[NO_SUCH_TABLE, NO_SUCH_COLUMN], &queries)?
            .map(|reply| !reply.rows.is_empty()))
    }

    fn lacks_numbers(&self, db: &mut Connection, names: &Names) -> Result<bool, Error> {
        self.target.counter.as_ref().map_or(Ok(false), |counter| {
            Ok(counter.is_half_used(&Definition::read(db, &names.rows)?))
        })
    }

    fn renew(&self, db: &mut Session, names: &Names) -> Result<(), Error> {
        create(db, self.config, self.target, self.layout, names)?;
        // The name has the hash of the known definition, but `LIKE` may have copied a newer one.
        super::unchanged(db, self.config, self.target)
            .map(drop)
            .or_else(|error| db.run(&names.dropping()).and(Err(error)))
    }

    /// Drops unclaimed, empty tables. If a dump has locked them, a later writer drops them.
    fn drop_unused(&self, db: &mut Session, names: &Names) -> Result<(), Error> {
        if !self.claim(db, names)? {
            return Ok(());
        }
        let mut is_empty = true;
        for table in [&names.rows, &names.deletes] {
            is_empty &= db
                .run_unless(&[NO_SUCH_TABLE], &format!("select 1 from {table} limit 1"))?
                .is_none_or(|reply| reply.rows.is_empty());
        }
        match is_empty.then(|| db.run_within(Duration::ZERO, &names.dropping())) {
            Some(Err(error)) if !error::is(&error, &[LOCK_TIMEOUT]) => Err(error),
            _ => db.run(&release(names)).map(drop),
        }
    }
}

/// The tables that a label has claimed.
pub(super) fn claimed(db: &mut Connection, label: &str) -> Result<Vec<Names>, Error> {
    let rows = db.rows(&format!(
        "select label from weir_labels where label like '(weir%' and state = {}",
        owner(label)
    ))?;
    Ok(rows
        .into_iter()
        .filter_map(|[claim]| Names::lasting(claim.trim_matches(['(', ')']).to_owned()))
        .collect())
}

/// Empties and releases the label's tables. The label must be committed or aborted.
pub(super) fn give_back(db: &mut Connection, label: &str) -> Result<(), Error> {
    for names in claimed(db, label)? {
        match empty_and_release(db, &names) {
            Err(error) if error::is(&error, &[LOG_CACHE_FULL]) => {
                db.run("rollback")?;
                empty_in_steps(db, &names.rows)?;
                empty_in_steps(db, &names.deletes)?;
                empty_and_release(db, &names)?;
            }
            done => done?,
        }
    }
    Ok(())
}

fn empty_and_release(db: &mut Connection, names: &Names) -> Result<(), Error> {
    db.run("begin")?;
    for table in [&names.rows, &names.deletes] {
        db.run_unless(&[NO_SUCH_TABLE], &format!("delete from {table}"))?;
    }
    db.run(&format!("{}; commit", release(names))).map(drop)
}

/// Empties a table whose rows exceed `max_binlog_cache_size`. The claim stays meanwhile, so a later
/// call can continue.
fn empty_in_steps(db: &mut Connection, table: &str) -> Result<(), Error> {
    let mut rows = 1 << 16;
    while db
        .run_unless(&[NO_SUCH_TABLE], &format!("select 1 from {table} limit 1"))?
        .is_some_and(|reply| !reply.rows.is_empty())
    {
        match db.run(&format!("delete from {table} limit {rows}")) {
            Err(error) if rows > 1 && error::is(&error, &[LOG_CACHE_FULL]) => rows /= 4,
            done => drop(done?),
        }
    }
    Ok(())
}

/// The hash that identifies a label in the `state` column of a claim.
fn owner(label: &str) -> String {
    format!("'{:.16}'", hash(label))
}

fn release(names: &Names) -> String {
    format!("delete from weir_labels where label = '({})'", names.rows)
}
