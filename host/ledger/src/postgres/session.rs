//! Connections, each with one purpose, and the transactions on them.
//!
//! These limits bound every wait:
//! * The client enforces [`CONNECT_TIMEOUT`] and [`ANSWER_TIMEOUT`]. If the server or the network
//!   is silent for longer, the call fails and the connection is closed.
//! * The server enforces `idle_in_transaction_session_timeout`. A host that is frozen or cut off
//!   loses its transaction and its locks, even if the server never sees the connection close.
//! * The server enforces `lock_timeout`. It is longer than the idle limit, so that a host that
//!   waits for a frozen host's lock gets it.
//! * `statement_timeout` is off on purpose. It would also interrupt a COMMIT that waits for a
//!   synchronous standby. PostgreSQL then reports success although the standby may lack the commit.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::TryStreamExt;
use sqlx::postgres::{PgConnectOptions, PgConnection, PgRow};
use sqlx::{ConnectOptions, raw_sql};
use tokio::sync::Mutex;
use tokio::time::error::Elapsed;
use tokio::time::timeout;
use weir_protocol::{LedgerId, PipelineId};

use super::credentials::is_tls_failure;
use super::open::cannot_open;
use super::url::PostgresUrl;
use crate::LedgerError;
use crate::reached::Memory;
use crate::rows;
use crate::session::{Session, Transactional};
use crate::sql::{Columns, OverLabels, Sql, Value, bound};
use crate::step::{self, Step};

/// Time limit for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time limit for a statement's answer, or for its next row. The largest decision needs about 1.1
/// MiB/s to meet it.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(15);
/// The answer limit for heartbeats. It fits twice into a lease period, so that a silently dropped
/// connection does not cost the lease.
const BEAT_TIMEOUT: Duration = Duration::from_secs(4);
/// How long the server lets a transaction wait for its host's next statement.
const IDLE_IN_TRANSACTION: &str = "4s";
/// How long a statement waits for a lock.
const LOCK_TIMEOUT: &str = "6s";
/// The oldest major version that still gets upstream fixes.
const OLDEST_SERVER: u32 = 14;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Writes that must be durable. Every commit is synced.
    Decide,
    /// Heartbeats: commits are written, not synced.
    Beat,
    /// Reads concurrently with a writer, perhaps on a standby server.
    Read,
}

/// A place for one connection to one ledger.
#[derive(Debug)]
pub(super) struct Slot {
    url: PostgresUrl,
    ledger: LedgerId,
    purpose: Purpose,
    idle: Mutex<Option<Connection>>,
    memory: Arc<Memory>,
}

impl Slot {
    pub(super) fn new(
        url: &PostgresUrl,
        ledger: LedgerId,
        purpose: Purpose,
        memory: &Arc<Memory>,
    ) -> Self {
        Self {
            url: url.clone(),
            ledger,
            purpose,
            idle: Mutex::new(None),
            memory: memory.clone(),
        }
    }

    pub(super) fn url(&self) -> &PostgresUrl {
        &self.url
    }

    /// Runs one statement that commits by itself. In a transaction, the server would count the
    /// upload of a large value as idle time.
    pub(super) async fn run_alone(
        &self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin_with("SELECT id FROM ledger").await?;
        session.conn().run(sql, values).await?;
        session.keep();
        Ok(())
    }

    /// Begins a write transaction. Each statement sees all commits made before it.
    pub(super) async fn begin(&self) -> Result<Session<'_, Connection>, LedgerError> {
        self.begin_with("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; SELECT id FROM ledger")
            .await
    }

    /// Begins a transaction that reads one snapshot of the database.
    pub(super) async fn begin_reading(&self) -> Result<Session<'_, Connection>, LedgerError> {
        self.begin_with("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SELECT id FROM ledger")
            .await
    }

    /// Every transaction first checks the ledger's id, because the schema can be replaced at any
    /// time.
    async fn begin_with(
        &self,
        begin: &'static str,
    ) -> Result<Session<'_, Connection>, LedgerError> {
        let mut slot = self.idle.lock().await;
        // The server may have closed the idle connection. Nothing was written yet, so it is safe to
        // reconnect.
        if let Some(mut connection) = slot.take()
            && let Ok(found) = connection.begin(begin).await
        {
            self.check(found)?;
            return Ok(Session::new(slot, connection, None));
        }
        let mut connection = connect(&self.url, self.purpose).await?;
        if self.purpose != Purpose::Read {
            connection.check_server(self.purpose).await?;
        }
        let found = connection.begin(begin).await?;
        self.check(found)?;
        if self.purpose == Purpose::Decide {
            self.memory.compare(&mut connection).await?;
        }
        Ok(Session::new(slot, connection, None))
    }

    fn check(&self, found: LedgerId) -> Result<(), LedgerError> {
        if found != self.ledger {
            return Err(LedgerError::corrupt(format!(
                "another ledger has replaced ledger {} at {}",
                self.ledger, self.url
            )));
        }
        Ok(())
    }
}

#[async_trait]
impl Transactional for Connection {
    /// After an error the outcome is unknown. A retry of the ledger call finds it out.
    async fn commit_step(&mut self, step: Step) -> Result<(), LedgerError> {
        step::commit(step, self.execute("COMMIT"))
            .await
            .map_err(|error| LedgerError::Unavailable {
                message: error.to_string(),
            })
    }

    /// If it fails, the server rolls back when the connection closes.
    async fn roll_back(&mut self) -> Result<bool, LedgerError> {
        Ok(self.execute("ROLLBACK").await.is_ok())
    }
}

/// A connection with a time limit on every answer.
#[derive(Debug)]
pub(crate) struct Connection {
    conn: PgConnection,
    /// For messages.
    url: PostgresUrl,
    answer: Duration,
}

/// Connects with the settings for `purpose`, which go into the startup message. Most poolers refuse
/// such a message. Some silently drop the settings, so they are checked afterwards.
pub(super) async fn connect(
    url: &PostgresUrl,
    purpose: Purpose,
) -> Result<Connection, LedgerError> {
    let connecting = url
        .credentials
        .connect(&url.url, |options| settings(options, url, purpose));
    let conn = match timeout(CONNECT_TIMEOUT, connecting).await {
        Ok(Err(error)) if url.credentials.may_be_rotating(&error) => {
            let reason = match error.as_database_error() {
                Some(database) => database.message().to_owned(),
                None => error.to_string(),
            };
            let message = format!("{url}: {reason}; waiting for new credentials");
            return Err(LedgerError::Unavailable { message });
        }
        connected => answered(url, CONNECT_TIMEOUT, connected)?,
    };
    let version = conn.server_version_num().unwrap_or_default() / 10_000;
    if version < OLDEST_SERVER {
        let message = format!(
            "it is served by PostgreSQL {version}, or by something else that speaks its protocol; \
             PostgreSQL {OLDEST_SERVER} or newer is needed"
        );
        return Err(cannot_open(url, message));
    }
    let answer = if purpose == Purpose::Beat {
        BEAT_TIMEOUT
    } else {
        ANSWER_TIMEOUT
    };
    let mut connection = Connection {
        conn,
        url: url.clone(),
        answer,
    };
    connection.check_settings().await?;
    Ok(connection)
}

fn settings(options: PgConnectOptions, url: &PostgresUrl, purpose: Purpose) -> PgConnectOptions {
    let (synced, read_only) = match purpose {
        Purpose::Decide => ("on", "off"),
        Purpose::Beat => ("off", "off"),
        Purpose::Read => ("on", "on"),
    };
    options
        .application_name(&format!("weir {}", url.schema()))
        .disable_statement_logging()
        .options([
            ("search_path", url.schema()),
            ("synchronous_commit", synced),
            ("default_transaction_read_only", read_only),
            ("lock_timeout", LOCK_TIMEOUT),
            ("idle_in_transaction_session_timeout", IDLE_IN_TRANSACTION),
            ("statement_timeout", "0"),
            ("client_min_messages", "warning"),
        ])
}

impl Connection {
    /// Begins a transaction and returns the ledger's id, in one round trip.
    async fn begin(&mut self, begin: &'static str) -> Result<LedgerId, LedgerError> {
        let rows = answered(
            &self.url,
            self.answer,
            timeout(self.answer, raw_sql(begin).fetch_all(&mut self.conn)).await,
        )?;
        let row = rows
            .first()
            .ok_or_else(|| LedgerError::corrupt("it has no id"))?;
        rows::name(row.text("id")?)
    }

    /// Checks that the startup settings took effect. Without the time-outs a frozen host would keep
    /// its locks. With the wrong schema, Weir would create a second ledger.
    async fn check_settings(&mut self) -> Result<(), LedgerError> {
        let select = "SELECT current_setting('search_path') AS search_path, \
                      current_setting('lock_timeout') AS lock_timeout,
             current_setting('idle_in_transaction_session_timeout') AS \
                      idle_in_transaction_session_timeout,
             current_setting('statement_timeout') AS statement_timeout";
        let row = self
            .row(select, &[])
            .await?
            .ok_or_else(|| LedgerError::corrupt("the server does not report its settings"))?;
        let wanted = [
            ("search_path", self.url.schema()),
            ("lock_timeout", LOCK_TIMEOUT),
            ("idle_in_transaction_session_timeout", IDLE_IN_TRANSACTION),
            ("statement_timeout", "0"),
        ];
        for (name, wanted) in wanted {
            let found = row.text(name)?;
            if found != wanted {
                let message = format!(
                    "{name} is {found} on this connection, but Weir set it to {wanted}: a \
                     connection pooler drops settings. Connect directly to the server"
                );
                return Err(cannot_open(&self.url, message));
            }
        }
        Ok(())
    }

    /// Checks that the server accepts writes and syncs commits.
    pub(super) async fn check_server(&mut self, purpose: Purpose) -> Result<(), LedgerError> {
        let select = "SELECT pg_is_in_recovery() AS standby, current_setting('fsync') AS fsync, \
                      current_setting('synchronous_commit') AS synced";
        let row = self
            .row(select, &[])
            .await?
            .ok_or_else(|| LedgerError::corrupt("the server does not report its settings"))?;
        if row.flag("standby")? {
            let message = format!("{} is a standby server, which is read-only", self.url);
            return Err(LedgerError::Unavailable { message });
        }
        let fsync = row.text("fsync")?;
        let synced = row.text("synced")?;
        if purpose == Purpose::Decide && (fsync != "on" || synced != "on") {
            let message = format!(
                "the server does not sync commits: fsync is {fsync}, synchronous_commit is \
                 {synced}"
            );
            return Err(cannot_open(&self.url, message));
        }
        Ok(())
    }

    /// Runs a statement that has no parameters.
    pub(super) async fn execute(&mut self, sql: &'static str) -> Result<(), LedgerError> {
        answered(
            &self.url,
            self.answer,
            timeout(self.answer, raw_sql(sql).execute(&mut self.conn)).await,
        )
        .map(drop)
    }

    pub(super) fn conn(&mut self) -> &mut PgConnection {
        &mut self.conn
    }
}

impl Sql for Connection {
    type Row = PgRow;
    const NOW_MS: &str = "SELECT (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS now";

    async fn run(&mut self, sql: &'static str, values: &[Value<'_>]) -> Result<u64, LedgerError> {
        let done = timeout(self.answer, bound(sql, values).execute(&mut self.conn)).await;
        Ok(answered(&self.url, self.answer, done)?.rows_affected())
    }

    async fn rows(
        &mut self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<PgRow>, LedgerError> {
        let mut found = bound(sql, values).fetch(&mut self.conn);
        let mut rows = Vec::new();
        while let Some(row) = answered(
            &self.url,
            self.answer,
            timeout(self.answer, found.try_next()).await,
        )? {
            rows.push(row);
        }
        Ok(rows)
    }

    fn dialect(sql: OverLabels) -> &'static str {
        sql.postgres
    }

    async fn lock(&mut self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        self.rows(
            "SELECT 1 FROM pipeline WHERE pipeline = $1 FOR UPDATE",
            &[pipeline.into()],
        )
        .await?;
        Ok(())
    }
}

/// Converts a time-out or a database error into a ledger error.
pub(super) fn answered<T>(
    url: &PostgresUrl,
    limit: Duration,
    answer: Result<Result<T, sqlx::Error>, Elapsed>,
) -> Result<T, LedgerError> {
    match answer {
        Ok(answer) => answer.map_err(|error| explain(url, &error)),
        Err(_) => Err(LedgerError::Unavailable {
            message: format!("{url} has not responded for {} seconds", limit.as_secs()),
        }),
    }
}

/// Classifies an error before the commit by its SQLSTATE
/// (<https://www.postgresql.org/docs/current/errcodes-appendix.html>). Nothing was written, so the
/// caller may retry unless an operator has to act first.
pub(super) fn explain(url: &PostgresUrl, error: &sqlx::Error) -> LedgerError {
    let cannot_open = |message| cannot_open(url, message);
    let Some(database) = error.as_database_error() else {
        return match error {
            sqlx::Error::Configuration(_) => cannot_open(error.to_string()),
            _ if is_tls_failure(error) => cannot_open(error.to_string()),
            _ => LedgerError::Unavailable {
                message: format!("{url}: {error}"),
            },
        };
    };
    let code = database.code().unwrap_or_default().into_owned();
    let message = database.message().to_owned();
    match (code.get(..2).unwrap_or_default(), code.as_str()) {
        // Wrong password, user or database, or missing permissions.
        ("28" | "3D", _) | (_, "42501") => cannot_open(message),
        // A setting that the server does not have or that a pooler does not pass on.
        (_, "42704" | "22023" | "0A000") => cannot_open(message),
        ("08", _) if message.contains("startup parameter") => cannot_open(format!(
            "{message}: a connection pooler rejects the settings that a ledger needs. Connect \
             directly to the server"
        )),
        // The caller's input was already checked, so a constraint violation means inconsistent
        // facts. The other codes mean missing or damaged tables.
        ("23" | "XX" | "3F", _) | (_, "42P01" | "42703") => {
            LedgerError::corrupt(format!("{url}: {message}"))
        }
        _ => LedgerError::Unavailable {
            message: format!("{url}: {message}"),
        },
    }
}
