//! Fetches the table's schema from Doris, and keeps the latest result. A table can change while a
//! pipeline runs, so the writer fetches it repeatedly.
//!
//! The HTTP endpoint `_schema` is queried first, because any number of lanes can call it at once.
//! SQL statements, of which a front end runs only two at a time, add what `_schema` lacks.

use serde_json::Value;
use weir_sdk::error::refused;
use weir_sdk::http::Transport;
use weir_sdk::{Error, ErrorKind};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::reply::DorisReply;
use crate::client::statement::{
    ResultRow, SYSTEM_DATABASE, failure, quote_literal, quote_name, rows_of,
};
use crate::client::statement_answer::{StatementAnswer, statement_answer};
use crate::client::verdict::refusal;
use crate::config::endpoint::encode_segment;
use crate::table::definition::{DorisTable, KeyModel};

/// Asks for the cluster's time zone. Unlike `SELECT @@time_zone`, it needs no back end.
const SHOW_ZONE: &str = "SHOW VARIABLES LIKE 'time_zone'";

/// What Doris has most recently reported about the target table.
#[derive(Default)]
pub(crate) struct TableCatalogue {
    pub(crate) table: DorisTable,
    /// Whether the table or its database does not exist yet. This is only set if the configuration
    /// lets the sink create it. Otherwise, a missing table is an error.
    pub(crate) missing: Option<MissingObject>,
    /// The cluster's time zone.
    pub(crate) zone: Option<String>,
    /// The error that Doris returned when the user last failed to describe the table with SQL.
    pub(crate) statement_error: Option<Error>,
    /// When the table was last fetched, on the transport's clock. `None` forces a new fetch.
    pub(crate) fetched_ms: Option<u64>,
    /// The reply of `_schema` at the time when SQL statements last described the table. It is only
    /// kept if it has a `schema_version`, because only then does an equal reply prove that the
    /// table has not changed.
    described_schema: Option<Value>,
}

/// The object that the sink has to create before it can load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MissingObject {
    Table,
    Database,
}

/// Why the `SHOW` statements did not return a description of the table.
enum DescribeError {
    NoAnswer(Error),
    Answer(DorisReply),
    Unreadable,
}

impl TableCatalogue {
    /// Updates the catalogue from a reply of `_schema`, and runs SQL statements for the details if
    /// the table may have changed.
    pub(crate) fn update_from_schema<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        reply: DorisReply,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let now_ms = client.transport.now_ms();
        self.missing = None;
        self.table = match reply {
            DorisReply::Entity { code: 0, data, .. }
                if self.described_schema.as_ref() == Some(&data) =>
            {
                std::mem::take(&mut self.table)
            }
            DorisReply::Entity { code: 0, data, .. }
                if let Some(outline) = DorisTable::from_schema(&data) =>
            {
                let table = self.complete(client, outline, deadline)?;
                let has_version = table.storage.is_some() && data.get("schema_version").is_some();
                self.described_schema = has_version.then_some(data);
                table
            }
            reply if statement_answer(&reply) == StatementAnswer::NoSelect => {
                self.complete(client, DorisTable::default(), deadline)?
            }
            reply => self.note_missing(client, &reply)?,
        };
        self.fetched_ms = Some(now_ms);
        Ok(())
    }

    /// Describes the table with SQL statements. Falls back to `outline`, the partial description
    /// from `_schema`, if the user cannot run them.
    fn complete<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        outline: DorisTable,
        deadline: CallDeadline,
    ) -> Result<DorisTable, Error> {
        let error = match self.describe(client, deadline) {
            Ok(table) => {
                self.statement_error = None;
                return Ok(DorisTable {
                    is_on_old_doris: outline.is_on_old_doris,
                    ..table
                });
            }
            Err(DescribeError::NoAnswer(error)) => return Err(error),
            Err(DescribeError::Answer(reply))
                if matches!(
                    statement_answer(&reply),
                    StatementAnswer::NoTable | StatementAnswer::NoDatabase
                ) =>
            {
                return self.note_missing(client, &reply);
            }
            Err(DescribeError::Answer(reply))
                if statement_answer(&reply) == StatementAnswer::Transient =>
            {
                return Err(failure(&reply));
            }
            Err(DescribeError::Answer(reply)) => failure(&reply),
            Err(DescribeError::Unreadable) => {
                refused("the sink cannot read this table's definition")
            }
        };
        // If statements have described the table before, a retry will succeed. Do not fall back to
        // the partial description.
        if error.kind == ErrorKind::Unavailable && self.table.storage.is_some() {
            return Err(error);
        }
        self.statement_error = Some(error);
        Ok(outline)
    }

    /// Reads the table's full definition with `SHOW` statements, and the cluster's time zone.
    fn describe<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<DorisTable, DescribeError> {
        let database = client.config.database.clone();
        let table = quote_name(&client.config.table);
        let mut rows = |sql: &str| match client
            .send_statement(&database, sql, deadline)
            .map_err(DescribeError::NoAnswer)?
        {
            DorisReply::Entity { code: 0, data, .. } => Ok(rows_of(&data)),
            reply => Err(DescribeError::Answer(reply)),
        };
        if self.zone.is_none() {
            self.zone = cell(rows(SHOW_ZONE)?, "Value");
        }
        let definition =
            cell(rows(&format!("SHOW CREATE TABLE {table}"))?, "Create Table").unwrap_or_default();
        DorisTable::from_shown(
            &rows(&format!("SHOW FULL COLUMNS FROM {table}"))?,
            &definition,
        )
        .ok_or(DescribeError::Unreadable)
    }

    /// Handles a reply that describes no table. Records what is missing if the sink may create it,
    /// and otherwise returns the reply as an error.
    fn note_missing<T: Transport>(
        &mut self,
        client: &DorisClient<T>,
        reply: &DorisReply,
    ) -> Result<DorisTable, Error> {
        self.described_schema = None;
        self.missing = Some(match statement_answer(reply) {
            StatementAnswer::NoTable if client.config.options.ddl.create => MissingObject::Table,
            StatementAnswer::NoDatabase if client.config.create_database => MissingObject::Database,
            StatementAnswer::NoDatabase => return Err(failure(reply)),
            _ => {
                let error = refusal(reply).while_doing("Doris does not return the table's schema");
                // A proxy may pass only loads. A wrong password would fail those too.
                let can_load = error.target_code() != "401" && !client.config.needs_definition();
                if client.config.unchecked && can_load {
                    return Ok(DorisTable::default());
                }
                return Err(error);
            }
        });
        Ok(DorisTable::default())
    }
}

impl<T: Transport> DorisClient<T> {
    pub(crate) fn schema_path(&self) -> String {
        format!(
            "/api/{}/{}/_schema",
            encode_segment(&self.config.database),
            encode_segment(&self.config.table)
        )
    }

    /// Runs a trivial statement, to check that the user is allowed to run SQL over HTTP.
    pub(crate) fn check_statements(&mut self, deadline: CallDeadline) -> Result<(), Error> {
        self.run_statement(SYSTEM_DATABASE, SHOW_ZONE, deadline)
            .map(drop)
    }

    /// Whether the table has a row. Returns `None` if Doris does not say, as for a missing table or
    /// a user who may only load.
    pub(crate) fn has_rows(&mut self, deadline: CallDeadline) -> Result<Option<bool>, Error> {
        let sql = format!("SELECT 1 FROM {} LIMIT 1", quote_name(&self.config.table));
        let reply = self.send_statement(&self.config.database.clone(), &sql, deadline)?;
        Ok(match reply {
            DorisReply::Entity { code: 0, data, .. } => data
                .get("data")
                .and_then(Value::as_array)
                .map(|rows| !rows.is_empty()),
            _ if statement_answer(&reply) == StatementAnswer::Transient => {
                return Err(failure(&reply));
            }
            _ => None,
        })
    }

    fn read_table(&mut self, deadline: CallDeadline) -> Result<TableCatalogue, Error> {
        let mut catalogue = TableCatalogue::default();
        let reply = self.get_any(&self.schema_path(), deadline)?;
        catalogue.update_from_schema(self, reply, deadline)?;
        Ok(catalogue)
    }

    /// Sets `version` to the field that the host offers, if the sink applies deletes, and the table
    /// has that column or is to be created.
    pub(crate) fn take_version(&mut self) -> Result<(), Error> {
        if self.config.deleted().is_none() || self.config.options.keys.version.is_some() {
            return Ok(());
        }
        self.config.options.keys.version = weir_sdk::schema::table::take_version(|field| {
            let deadline = self.start_call();
            let table = self.read_table(deadline)?.table.to_model();
            Ok::<_, Error>(table.wants_version(field, self.config.options.ddl.create))
        })?;
        Ok(())
    }

    /// If the host asks for signs of an earlier run, reports rows in a table that would keep a
    /// second copy of them.
    pub(crate) fn look_for_earlier_run(&mut self) -> Result<(), Error> {
        weir_sdk::schema::table::look_for_earlier_rows(|| {
            let deadline = self.start_call();
            if self.has_rows(deadline)? != Some(true) {
                return Ok(None);
            }
            let appends = self.read_table(deadline)?.table.model != KeyModel::Unique;
            let table = &self.config.table;
            Ok(appends.then(|| format!("the table {table} already has rows")))
        })
    }

    /// Whether Doris is running a schema change job on the table. Doris acknowledges
    /// `MODIFY COLUMN` at once, but shows the new type only when the job has finished.
    pub(crate) fn is_rewriting(&mut self, deadline: CallDeadline) -> bool {
        let sql = format!(
            "SHOW ALTER TABLE COLUMN WHERE TableName = {}",
            quote_literal(&self.config.table)
        );
        let jobs = self
            .run_statement(&self.config.database.clone(), &sql, deadline)
            .unwrap_or_default();
        jobs.iter()
            .filter_map(|job| job.get("State"))
            .any(|state| state != "FINISHED" && state != "CANCELLED")
    }
}

/// The value of `column` in the last row of a statement's result.
fn cell(mut rows: Vec<ResultRow>, column: &str) -> Option<String> {
    rows.pop()?.remove(column)
}
