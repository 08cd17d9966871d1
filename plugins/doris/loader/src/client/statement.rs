//! Runs SQL through `POST /api/query` (FE `StmtExecutionAction.java`). A front end runs two
//! statements at a time, and refuses a third.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};

use serde_json::{Value, json};
use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::http::{REPLY_LIMIT, Transport};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::reply::DorisReply;
use crate::client::statement_answer::{StatementAnswer, statement_answer};
use crate::client::verdict::refusal;

/// A database that exists in every cluster, for statements that cannot rely on the configured one.
pub(crate) const SYSTEM_DATABASE: &str = "information_schema";
/// The most rows that a front end returns for one statement.
pub(crate) const MAX_RESULT_ROWS: usize = 10_000;
const MAX_RESULT_BYTES: usize = 16 << 20;
const FIRST_PAUSE_MS: u64 = 40;
const LONGEST_PAUSE_MS: u64 = 1_000;

/// One row of a statement's result: its values that are not null, by column name.
pub(crate) type ResultRow = BTreeMap<String, String>;

impl<T: Transport> DorisClient<T> {
    /// Sends an SQL statement, and returns Doris's reply, even if it is an error. Retries while the
    /// front end is busy with other statements.
    pub(crate) fn send_statement(
        &mut self,
        database: &str,
        sql: &str,
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        self.send_request(database, &json!({ "stmt": sql }), REPLY_LIMIT, deadline)
    }

    /// Like [`DorisClient::send_statement`], for a query with a large result.
    pub(crate) fn send_query(
        &mut self,
        database: &str,
        sql: &str,
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        let request = json!({ "stmt": sql, "limit": MAX_RESULT_ROWS });
        self.send_request(database, &request, MAX_RESULT_BYTES, deadline)
    }

    fn send_request(
        &mut self,
        database: &str,
        request: &Value,
        reply_limit: usize,
        deadline: CallDeadline,
    ) -> Result<DorisReply, Error> {
        let path = format!("/api/query/default_cluster/{database}");
        let body = request.to_string();
        let mut pause_ms = FIRST_PAUSE_MS;
        loop {
            let reply = self.post(
                &path,
                &[
                    ("Content-Type", "application/json"),
                    ("X-Doris-Stream", "false"),
                ],
                (&body, reply_limit),
                deadline,
            )?;
            if statement_answer(&reply) != StatementAnswer::Busy {
                return Ok(reply);
            }
            if self.transport.now_ms() + pause_ms >= deadline.work_until_ms() {
                return Err(unavailable(
                    "the frontend (FE) is busy with other SQL statements",
                ));
            }
            // Add random jitter. With equal pauses, all lanes would retry at the same time.
            self.transport
                .pause(RandomState::new().hash_one(pause_ms) % pause_ms);
            pause_ms = LONGEST_PAUSE_MS.min(2 * pause_ms);
        }
    }

    /// Runs an SQL statement, and returns the rows of its result. A failed statement is an error.
    pub(crate) fn run_statement(
        &mut self,
        database: &str,
        sql: &str,
        deadline: CallDeadline,
    ) -> Result<Vec<ResultRow>, Error> {
        let reply = self.send_statement(database, sql, deadline)?;
        if let DorisReply::Entity { code: 0, data, .. } = &reply {
            return Ok(rows_of(data));
        }
        Err(match statement_answer(&reply) {
            StatementAnswer::TooFewBackEnds if self.has_offline_back_ends(deadline) => {
                unavailable(reply.summary())
            }
            _ => failure(&reply),
        })
    }

    /// Whether the cluster reports that some of its back ends are offline.
    fn has_offline_back_ends(&mut self, deadline: CallDeadline) -> bool {
        let Ok(DorisReply::Entity { data, .. }) = self.get_any("/api/health", deadline) else {
            return false;
        };
        let count = |key: &str| data.get(key).and_then(Value::as_u64);
        count("online_backend_num") < count("total_backend_num")
    }
}

/// Converts the reply to a failed statement into an error, with advice where the cause is known.
pub(crate) fn failure(reply: &DorisReply) -> Error {
    let advice = match statement_answer(reply) {
        StatementAnswer::Busy | StatementAnswer::Transient => return unavailable(reply.summary()),
        StatementAnswer::Other => return refusal(reply),
        StatementAnswer::Wrong | StatementAnswer::NoTable | StatementAnswer::NoSelect => {
            return refused(reply.summary());
        }
        StatementAnswer::NoDatabase => {
            "correct `database`, or set `create` and `create_database: true`"
        }
        StatementAnswer::TooFewBackEnds => {
            "if the cluster has fewer than three backends, set `table_properties: { \
             replication_num: \"1\" }`"
        }
        StatementAnswer::NoAdmin => {
            "with `enable_all_http_auth`, only a user with the ADMIN privilege may run SQL \
             statements"
        }
        StatementAnswer::LoginFailed => {
            "to run a SQL statement, the frontend authenticates the user again from 127.0.0.1, so \
             the user must also exist for that address"
        }
        StatementAnswer::BadTableName => {
            "choose a `table` that begins with an ASCII letter, and has only ASCII letters, digits, \
             `_` and `-`"
        }
        StatementAnswer::BadName => {
            "rename the field, or set Doris's variable `enable_unicode_name_support`"
        }
    };
    refused(reply.summary()).with_advice(advice)
}

/// Extracts the result rows from the field `data` of a statement's reply.
pub(crate) fn rows_of(data: &Value) -> Vec<ResultRow> {
    let list = |key: &str| {
        data.get(key)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
    };
    let cell = |(column, value): (&Value, &Value)| {
        Some((
            column.get("name")?.as_str()?.to_owned(),
            value.as_str()?.to_owned(),
        ))
    };
    list("data")
        .filter_map(Value::as_array)
        .map(|row| list("meta").zip(row).filter_map(cell).collect())
        .collect()
}

/// Quotes an SQL identifier with backticks.
pub(crate) fn quote_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Quotes each SQL identifier, and joins them with commas.
pub(crate) fn quote_names(all: &[String]) -> String {
    Vec::from_iter(all.iter().map(|one| quote_name(one))).join(", ")
}

/// Quotes text as an SQL string literal.
pub(crate) fn quote_literal(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
