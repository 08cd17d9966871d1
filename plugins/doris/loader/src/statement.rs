//! Runs SQL through `POST /api/query` (FE `StmtExecutionAction.java`). A front end runs two
//! statements at a time, and refuses a third.

use std::collections::BTreeMap;
use std::hash::{BuildHasher as _, RandomState};

use serde_json::{Value, json};
use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::http::Transport;

use crate::client::{Client, Deadline};
use crate::reply::Reply;
use crate::verdict::{StatementAnswer, refusal, statement_answer};

/// A database that exists in every cluster, for statements that cannot rely on the configured one.
pub(crate) const SYSTEM_DATABASE: &str = "information_schema";
const FIRST_PAUSE_MS: u64 = 40;
const LONGEST_PAUSE_MS: u64 = 1_000;

/// One row of a statement's result: its values that are not null, by column name.
pub(crate) type Row = BTreeMap<String, String>;

impl<T: Transport> Client<T> {
    /// Sends an SQL statement, and returns Doris's reply, even if it is an error. Retries while the
    /// front end is busy with other statements.
    pub(crate) fn ask(
        &mut self,
        database: &str,
        sql: &str,
        deadline: Deadline,
    ) -> Result<Reply, Error> {
        let path = format!("/api/query/default_cluster/{database}");
        let body = json!({ "stmt": sql }).to_string();
        let mut pause_ms = FIRST_PAUSE_MS;
        loop {
            let reply = self.post(
                &path,
                &[
                    ("Content-Type", "application/json"),
                    ("X-Doris-Stream", "false"),
                ],
                &body,
                deadline,
            )?;
            if statement_answer(&reply) != StatementAnswer::Busy {
                return Ok(reply);
            }
            if self.transport.now_ms() + pause_ms >= deadline.work_until_ms() {
                return Err(unavailable("the front end is busy with other statements"));
            }
            // Add random jitter. With equal pauses, all lanes would retry at the same time.
            self.transport
                .pause(RandomState::new().hash_one(pause_ms) % pause_ms);
            pause_ms = LONGEST_PAUSE_MS.min(2 * pause_ms);
        }
    }

    /// Runs an SQL statement, and returns the rows of its result. A failed statement is an error.
    pub(crate) fn run(
        &mut self,
        database: &str,
        sql: &str,
        deadline: Deadline,
    ) -> Result<Vec<Row>, Error> {
        let reply = self.ask(database, sql, deadline)?;
        if let Reply::Entity { code: 0, data, .. } = &reply {
            return Ok(rows_of(data));
        }
        Err(match statement_answer(&reply) {
            StatementAnswer::TooFewBackEnds if self.misses_back_ends(deadline) => {
                unavailable(reply.words())
            }
            _ => failure(&reply),
        })
    }

    /// Whether the cluster reports that some of its back ends are offline.
    fn misses_back_ends(&mut self, deadline: Deadline) -> bool {
        let Ok(Reply::Entity { data, .. }) = self.get_any("/api/health", deadline) else {
            return false;
        };
        let count = |key: &str| data.get(key).and_then(Value::as_u64);
        count("online_backend_num") < count("total_backend_num")
    }
}

/// Converts the reply to a failed statement into an error, with advice where the cause is known.
pub(crate) fn failure(reply: &Reply) -> Error {
    let advice = match statement_answer(reply) {
        StatementAnswer::Busy | StatementAnswer::Later => return unavailable(reply.words()),
        StatementAnswer::Other => return refusal(reply),
        StatementAnswer::Wrong | StatementAnswer::NoTable | StatementAnswer::NoSelect => {
            return refused(reply.words());
        }
        StatementAnswer::NoDatabase => {
            "correct `database`, or set `create` and `create_database: true`"
        }
        StatementAnswer::TooFewBackEnds => {
            "with fewer than three back ends, set `table_properties: { replication_num: \"1\" }`"
        }
        StatementAnswer::NoAdmin => {
            "with `enable_all_http_auth`, only a user with ADMIN may run statements"
        }
        StatementAnswer::NoLogin => {
            "for a statement, the front end logs in again from 127.0.0.1, so the user must exist \
             for that host"
        }
        StatementAnswer::BadName => {
            "rename the field, or set Doris's variable `enable_unicode_name_support`"
        }
    };
    refused(reply.words()).with_advice(advice)
}

/// Extracts the result rows from the field `data` of a statement's reply.
pub(crate) fn rows_of(data: &Value) -> Vec<Row> {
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
pub(crate) fn name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Quotes each SQL identifier, and joins them with commas.
pub(crate) fn names(all: &[String]) -> String {
    Vec::from_iter(all.iter().map(|one| name(one))).join(", ")
}

/// Quotes text as an SQL string literal.
pub(crate) fn literal(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}
