//! `ALTER TABLE`. A new column is there at once, and a new type only after a rewrite.

use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::parse::Change;
use super::{Outcome, Session, rules, show};
use crate::table::{KeyType, TableSpec};
use crate::transactions::{At, Manager};

const JOB_COLUMNS: &str = "JobId,TableName,CreateTime,FinishTime,IndexName,IndexId,OriginIndexId,\
                           SchemaVersion,TransactionId,State,Msg,Progress,Timeout";

/// What a front end is doing. A restart loses it.
pub(in crate::server) struct Statements {
    pub(super) turns: Semaphore,
    jobs: Mutex<Vec<Job>>,
}

struct Job {
    /// The table after it.
    spec: TableSpec,
    began_ms: u64,
    rewrites: bool,
    is_finished: bool,
}

impl Default for Statements {
    fn default() -> Self {
        Self {
            turns: Semaphore::new(2),
            jobs: Mutex::default(),
        }
    }
}

impl Job {
    fn is_for(&self, spec: &TableSpec) -> bool {
        (&self.spec.db, &self.spec.table) == (&spec.db, &spec.table)
    }
}

impl Statements {
    pub(in crate::server) fn finish_rewrites(&self, manager: &mut Manager, at: At<'_>) {
        for job in self.jobs().iter_mut().filter(|job| {
            !job.is_finished
                && (!job.rewrites || at.now_ms >= job.began_ms + at.settings.rewrite_ms)
        }) {
            job.is_finished = true;
            // The table may have been dropped.
            manager.alter_table(&job.spec.table, job.spec.clone()).ok();
        }
    }

    /// Its ids and times are 0.
    pub(super) fn show(&self, spec: &TableSpec, at: At<'_>) -> Value {
        let row = |job: &Job| {
            let has_waited = at.now_ms >= job.began_ms + at.settings.rewrite_ms / 2;
            let state = if job.is_finished {
                "FINISHED"
            } else if has_waited {
                "RUNNING"
            } else {
                "WAITING_TXN"
            };
            let (table, end, timeout) = (
                &spec.table,
                job.is_finished.then_some("0"),
                if job.rewrites { "2592000" } else { "1" },
            );
            json!([
                "0", table, "0", end, table, "0", "0", "0", "0", state, "", null, timeout
            ])
        };
        show::result(
            JOB_COLUMNS.split(','),
            "CHAR",
            self.jobs().iter().filter(|job| job.is_for(spec)).map(row),
        )
    }

    fn jobs(&self) -> MutexGuard<'_, Vec<Job>> {
        self.jobs.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Session<'_> {
    pub(super) fn alter(&mut self, old: &TableSpec, change: Change) -> Outcome<()> {
        let statements = &self.state.statements;
        if statements
            .jobs()
            .iter()
            .any(|job| job.is_for(old) && !job.is_finished)
        {
            return Err(format!(
                "Table[{}]'s state(SCHEMA_CHANGE) is not NORMAL. Do not allow doing ALTER ops",
                old.table
            ));
        }
        let mut spec = old.clone();
        spec.clauses.version += 1;
        let mut rewrites = false;
        match change {
            Change::Rename(table) => {
                self.check_free(&table)?;
                return self
                    .manager
                    .alter_table(&old.table, TableSpec { table, ..spec })
                    .map_err(|it| self.text(&it));
            }
            Change::RenameColumn(from, to) => {
                rules::check_name(&to, self.at.settings)?;
                if spec.find(&from).is_none() {
                    return Err(format!("Column[{from}] does not exists"));
                }
                if spec.find(&to).is_some() {
                    return Err(format!("Column name[{to}] is already used"));
                }
                return self
                    .manager
                    .rename_column(spec, from, to)
                    .map_err(|it| self.text(&it));
            }
            Change::Add(columns) => {
                for column in columns {
                    rules::check_name(&column.name, self.at.settings)?;
                    if spec.find(&column.name).is_some() {
                        return Err(format!(
                            "Can not add column which already exists in base table: {}",
                            column.name
                        ));
                    }
                    if spec.key_type == KeyType::Aggregate && column.aggregation.is_none() {
                        spec.keys.push(column.name.clone());
                    }
                    spec.columns.push(column);
                }
            }
            Change::Modify(new) => {
                let column = spec
                    .columns
                    .iter_mut()
                    .find(|column| column.name == new.name)
                    .ok_or(format!("Column[{}] does not exists", new.name))?;
                rules::check_change(old, column, &new)?;
                rewrites = column.length.is_none() || new.length.is_none();
                *column = *new;
            }
        }
        statements.jobs().push(Job {
            spec,
            began_ms: self.at.now_ms,
            rewrites,
            is_finished: false,
        });
        statements.finish_rewrites(self.manager, self.at);
        Ok(())
    }
}
