//! Asks Doris about the table, and says when to ask again. Tables change while a pipeline runs.
//!
//! `_schema` comes first, because any number of lanes can ask for it at once. Statements tell the
//! rest.

use serde_json::Value;
use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind};

use crate::client::{Client, Deadline};
use crate::endpoint::encode;
use crate::reply::Reply;
use crate::statement::{Row, SYSTEM_DATABASE, failure, literal, name, rows_of};
use crate::table::Table;
use crate::verdict::{StatementAnswer, refusal, statement_answer};

/// How long a sink that can do without statements waits for its turn.
const SHORT_WAIT_MS: u64 = 2_000;

#[derive(Default)]
pub(crate) struct Catalogue {
    pub(crate) table: Table,
    /// Only with `create`. Otherwise that is an error.
    pub(crate) missing: Option<Missing>,
    /// The cluster's time zone.
    pub(crate) zone: Option<String>,
    /// Why the login can run no statements.
    pub(crate) no_statements: Option<Error>,
    /// When Doris last showed the table.
    pub(crate) seen_ms: Option<u64>,
    /// The answer of `_schema` at the time of the last statements. If it has a version, it shows
    /// each change.
    described: Option<Value>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    Table,
    Database,
}

/// Why statements have not described the table.
enum Failed {
    NoAnswer(Error),
    Answer(Reply),
    Unreadable,
}

impl Catalogue {
    /// Takes an answer of `_schema`, and completes it. Without `is_needed`, it does not wait long
    /// for that.
    pub(crate) fn see<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        reply: Reply,
        is_needed: bool,
        deadline: Deadline,
    ) -> Result<(), Error> {
        let now_ms = client.transport.now_ms();
        let deadline = if is_needed {
            deadline
        } else {
            deadline.sooner(now_ms + SHORT_WAIT_MS)
        };
        self.missing = None;
        self.table = match reply {
            Reply::Entity { code: 0, data, .. } if self.described.as_ref() == Some(&data) => {
                std::mem::take(&mut self.table)
            }
            Reply::Entity { code: 0, data, .. }
                if let Some(outline) = Table::from_schema(&data) =>
            {
                let table = self.complete(client, outline, is_needed, deadline)?;
                self.described = Some(data)
                    .filter(|data| table.storage.is_some() && data.get("schema_version").is_some());
                table
            }
            reply if statement_answer(&reply) == StatementAnswer::NoSelect => {
                self.complete(client, Table::default(), is_needed, deadline)?
            }
            reply => self.absent(client, &reply)?,
        };
        self.seen_ms = Some(now_ms);
        Ok(())
    }

    fn complete<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        outline: Table,
        is_needed: bool,
        deadline: Deadline,
    ) -> Result<Table, Error> {
        let error = match self.describe(client, deadline) {
            Ok(table) => {
                self.no_statements = None;
                return Ok(Table {
                    is_on_old_doris: outline.is_on_old_doris,
                    ..table
                });
            }
            Err(Failed::NoAnswer(error)) => {
                return if is_needed { Err(error) } else { Ok(outline) };
            }
            Err(Failed::Answer(reply))
                if matches!(
                    statement_answer(&reply),
                    StatementAnswer::NoTable | StatementAnswer::NoDatabase
                ) =>
            {
                return self.absent(client, &reply);
            }
            Err(Failed::Answer(reply)) => failure(&reply),
            Err(Failed::Unreadable) => refused("the sink cannot read this table's definition"),
        };
        // Statements have worked before, so they will again.
        if error.kind == ErrorKind::Unavailable && self.table.storage.is_some() {
            return Err(error);
        }
        if self.no_statements.is_none() {
            let unchecked = match outline.columns.is_empty() {
                true => "names and values, unless the user gets SELECT",
                false => {
                    "lengths, the decimals of times, nested values, the sequence column and the \
                     time zone"
                }
            };
            weir_sdk::warn!(
                "without `SHOW CREATE TABLE {}`, the sink cannot check {unchecked}: {:.400}",
                client.config.table,
                error.message
            );
        }
        self.no_statements = Some(error);
        Ok(outline)
    }

    fn describe<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Result<Table, Failed> {
        let database = client.config.database.clone();
        let table = name(&client.config.table);
        let mut rows = |sql: &str| match client
            .ask(&database, sql, deadline)
            .map_err(Failed::NoAnswer)?
        {
            Reply::Entity { code: 0, data, .. } => Ok(rows_of(&data)),
            reply => Err(Failed::Answer(reply)),
        };
        if self.zone.is_none() {
            self.zone = cell(rows("SELECT @@time_zone")?, "@@time_zone");
        }
        let definition =
            cell(rows(&format!("SHOW CREATE TABLE {table}"))?, "Create Table").unwrap_or_default();
        Table::from_shown(
            &rows(&format!("SHOW FULL COLUMNS FROM {table}"))?,
            &definition,
        )
        .ok_or(Failed::Unreadable)
    }

    fn absent<T: Transport>(&mut self, client: &Client<T>, reply: &Reply) -> Result<Table, Error> {
        self.described = None;
        self.missing = Some(match statement_answer(reply) {
            StatementAnswer::NoTable if client.config.ddl.create => Missing::Table,
            StatementAnswer::NoDatabase if client.config.create_database => Missing::Database,
            StatementAnswer::NoDatabase => return Err(failure(reply)),
            _ => return Err(refusal(reply).while_doing("Doris does not show the table's schema")),
        });
        Ok(Table::default())
    }
}

impl<T: Transport> Client<T> {
    pub(crate) fn schema_path(&self) -> String {
        format!(
            "/api/{}/{}/_schema",
            encode(&self.config.database),
            encode(&self.config.table)
        )
    }

    /// Fails if the login can run no statement at all.
    pub(crate) fn try_a_statement(&mut self, deadline: Deadline) -> Result<(), Error> {
        self.run(SYSTEM_DATABASE, "SELECT @@time_zone", deadline)
            .map(drop)
    }

    /// Whether Doris is rewriting the table. It answers `MODIFY COLUMN` at once, and shows the new
    /// type only at the end.
    pub(crate) fn is_rewriting(&mut self, deadline: Deadline) -> bool {
        let sql = format!(
            "SHOW ALTER TABLE COLUMN WHERE TableName = {}",
            literal(&self.config.table)
        );
        let jobs = self
            .run(&self.config.database.clone(), &sql, deadline)
            .unwrap_or_default();
        jobs.iter()
            .filter_map(|job| job.get("State"))
            .any(|state| state != "FINISHED" && state != "CANCELLED")
    }
}

fn cell(mut rows: Vec<Row>, column: &str) -> Option<String> {
    rows.pop()?.remove(column)
}
