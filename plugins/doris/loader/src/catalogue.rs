//! Fetches the table's schema from Doris, and keeps the latest result. A table can change while a
//! pipeline runs, so the writer fetches it repeatedly.
//!
//! The HTTP endpoint `_schema` is queried first, because any number of lanes can call it at once.
//! SQL statements, of which a front end runs only two at a time, add what `_schema` lacks.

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

/// The longest wait for the statements that describe the table, if the sink can work without them.
const SHORT_WAIT_MS: u64 = 2_000;

/// What Doris has most recently reported about the target table.
#[derive(Default)]
pub(crate) struct Catalogue {
    pub(crate) table: Table,
    /// Whether the table or its database does not exist yet. This is only set if the configuration
    /// lets the sink create it. Otherwise, a missing table is an error.
    pub(crate) missing: Option<Missing>,
    /// The cluster's time zone.
    pub(crate) zone: Option<String>,
    /// The error that Doris returned when the user last failed to describe the table with SQL. The
    /// sink warns only when this is first set.
    pub(crate) no_statements: Option<Error>,
    /// When the table was last fetched, on the transport's clock. `None` forces a new fetch.
    pub(crate) seen_ms: Option<u64>,
    /// The reply of `_schema` at the time when SQL statements last described the table. It is only
    /// kept if it has a `schema_version`, because only then does an equal reply prove that the
    /// table has not changed.
    described: Option<Value>,
}

/// The object that the sink has to create before it can load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Missing {
    Table,
    Database,
}

/// Why the `SHOW` statements did not return a description of the table.
enum Failed {
    NoAnswer(Error),
    Answer(Reply),
    Unreadable,
}

impl Catalogue {
    /// Updates the catalogue from a reply of `_schema`, and runs SQL statements for the details if
    /// the table may have changed. If `is_needed` is false, the sink can work without those
    /// details, and waits at most [`SHORT_WAIT_MS`] for them.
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
                let has_version = table.storage.is_some() && data.get("schema_version").is_some();
                self.described = has_version.then_some(data);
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

    /// Describes the table with SQL statements. Falls back to `outline`, the partial description
    /// from `_schema`, if the user cannot run them.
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
        // If statements have described the table before, a retry will succeed. Do not fall back to
        // the partial description.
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

    /// Reads the table's full definition with `SHOW` statements, and the cluster's time zone.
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

    /// Handles a reply that describes no table. Records what is missing if the sink may create it,
    /// and otherwise returns the reply as an error.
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

    /// Runs a trivial statement, to check that the user is allowed to run SQL over HTTP.
    pub(crate) fn try_a_statement(&mut self, deadline: Deadline) -> Result<(), Error> {
        self.run(SYSTEM_DATABASE, "SELECT @@time_zone", deadline)
            .map(drop)
    }

    /// Whether Doris is running a schema change job on the table. Doris acknowledges
    /// `MODIFY COLUMN` at once, but shows the new type only when the job has finished.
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

/// The value of `column` in the last row of a statement's result.
fn cell(mut rows: Vec<Row>, column: &str) -> Option<String> {
    rows.pop()?.remove(column)
}
