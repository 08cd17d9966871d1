//! Connections, each with one purpose, and the transactions on them.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use sqlx::sqlite::{SqliteConnectOptions, SqliteConnection, SqliteRow, SqliteSynchronous};
use sqlx::{ConnectOptions, Row, query, query_scalar};
use tokio::sync::{Mutex, watch};
use tokio::time::sleep;
use weir_protocol::PipelineId;

use super::write_queue::WriteQueue;
use crate::LedgerError;
use crate::session::{Session, Transactional};
use crate::sql::{OverLabels, Sql, Value, bound};
use crate::step::{self, Step};

/// How long a call waits for a lock that another connection holds.
pub(super) const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
/// Pause between tries while another connection checkpoints. SQLite does not wait for that itself.
const CHECKPOINT_RETRY: Duration = Duration::from_millis(20);
/// Size limit of the write-ahead log after a checkpoint.
const WAL_KEPT_BYTES: &str = "16777216";
/// `PRAGMA synchronous` of a connection whose commits are synced.
const SYNCHRONOUS_FULL: i64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Writes that must be durable. Every commit is synced.
    Decide,
    /// Writes that may be lost. Commits are not synced. Checkpoints are off, because they would
    /// sync.
    Beat,
    /// Reads concurrently with a writer.
    Read,
}

/// Identifies the opened file, to detect replacement and truncation.
#[derive(Clone, Debug)]
pub(super) struct FileIdentity {
    device: u64,
    inode: u64,
    /// The largest size that any connection has seen. A ledger never shrinks.
    longest: Arc<AtomicU64>,
}

impl FileIdentity {
    pub(super) fn of(path: &Path) -> std::io::Result<Self> {
        let file = std::fs::metadata(path)?;
        Ok(Self {
            device: file.dev(),
            inode: file.ino(),
            longest: Arc::new(AtomicU64::new(file.len())),
        })
    }

    /// Fails if the file was replaced or truncated. SQLite checks the name and the length only when
    /// it opens a file.
    pub(super) fn check(&self, path: &Path) -> Result<(), LedgerError> {
        // Read first: another connection may make the file longer meanwhile.
        let longest = self.longest.load(Ordering::Acquire);
        let length = match std::fs::metadata(path) {
            Ok(file) if (file.dev(), file.ino()) == (self.device, self.inode) => file.len(),
            // Other hosts cannot see writes to an unlinked file, so fencing would fail.
            Ok(_) | Err(_) => {
                return Err(LedgerError::corrupt(format!(
                    "{} was moved, deleted or replaced while it was in use",
                    path.display()
                )));
            }
        };
        if length < longest {
            return Err(LedgerError::corrupt(format!(
                "{} was truncated from {longest} to {length} bytes while it was in use",
                path.display()
            )));
        }
        self.longest.fetch_max(length, Ordering::AcqRel);
        Ok(())
    }
}

/// A place for one connection.
#[derive(Debug)]
pub(super) struct Slot {
    path: PathBuf,
    file: FileIdentity,
    purpose: Purpose,
    idle: Mutex<Option<SqliteConnection>>,
    /// Shared by all slots of the ledger.
    write_queue: WriteQueue,
    /// Signals every commit.
    commits: watch::Sender<()>,
}

impl Slot {
    pub(super) fn new(
        path: &Path,
        file: &FileIdentity,
        purpose: Purpose,
        write_queue: &WriteQueue,
    ) -> Self {
        Self {
            path: path.to_owned(),
            file: file.clone(),
            purpose,
            idle: Mutex::new(None),
            write_queue: write_queue.clone(),
            commits: watch::Sender::new(()),
        }
    }

    /// Returns the file, and a channel that signals each commit until the slot is dropped.
    pub(super) fn watch(&self) -> (PathBuf, FileIdentity, watch::Receiver<()>) {
        (
            self.path.clone(),
            self.file.clone(),
            self.commits.subscribe(),
        )
    }

    /// The connection, without a transaction.
    pub(super) async fn connection(&self) -> Result<Session<'_, SqliteConnection>, LedgerError> {
        let mut slot = self.idle.lock().await;
        self.file.check(&self.path)?;
        let conn = match slot.take() {
            Some(conn) => conn,
            None => connect(&self.path, self.purpose).await?,
        };
        Ok(Session::new(slot, conn, Some(&self.commits)))
    }

    /// Begins a transaction. Except for [`Purpose::Read`], it takes the write lock at once, so that
    /// its reads stay valid.
    pub(super) async fn begin(&self) -> Result<Session<'_, SqliteConnection>, LedgerError> {
        let mut session = self.connection().await?;
        let begun = match self.purpose {
            Purpose::Read => query("BEGIN").execute(session.conn()).await,
            Purpose::Decide | Purpose::Beat => {
                let take_lock = query("BEGIN IMMEDIATE").execute(session.conn());
                self.write_queue.in_turn(take_lock).await
            }
        };
        begun.map_err(before_commit)?;
        Ok(session)
    }
}

#[async_trait]
impl Transactional for SqliteConnection {
    /// After [`LedgerError::MustRestart`], this process cannot find out whether the commit
    /// succeeded.
    async fn commit_step(&mut self, step: Step) -> Result<(), LedgerError> {
        step::commit(step, query("COMMIT").execute(self))
            .await
            .map(drop)
            .map_err(|error| at_commit(&error))
    }

    async fn roll_back(&mut self) -> Result<bool, LedgerError> {
        query("ROLLBACK")
            .execute(self)
            .await
            .map(|_| true)
            .map_err(before_commit)
    }
}

/// The options that every connection has.
pub(super) fn options(path: &Path) -> SqliteConnectOptions {
    SqliteConnectOptions::new()
        .filename(path)
        .busy_timeout(BUSY_TIMEOUT)
        .foreign_keys(true)
        // On macOS a plain fsync does not reach the disk. Other systems ignore these two pragmas.
        .pragma("fullfsync", "ON")
        .pragma("checkpoint_fullfsync", "ON")
        .pragma("journal_size_limit", WAL_KEPT_BYTES)
        .disable_statement_logging()
}

/// Opens a connection to an existing ledger and checks that it syncs as its purpose needs.
async fn connect(path: &Path, purpose: Purpose) -> Result<SqliteConnection, LedgerError> {
    let options = match purpose {
        Purpose::Decide => options(path).synchronous(SqliteSynchronous::Full),
        Purpose::Beat => options(path)
            .synchronous(SqliteSynchronous::Normal)
            .pragma("wal_autocheckpoint", "0"),
        Purpose::Read => options(path).pragma("query_only", "ON"),
    };
    let mut conn = options.connect().await.map_err(before_commit)?;
    if purpose == Purpose::Decide {
        let wrong = |what: String| LedgerError::CannotOpen {
            url: path.display().to_string(),
            message: what,
        };
        let mode: String = query_scalar("PRAGMA journal_mode")
            .fetch_one(&mut conn)
            .await
            .map_err(before_commit)?;
        if mode != "wal" {
            return Err(wrong(format!(
                "its journal mode is {mode} and not wal; another program has changed it"
            )));
        }
        let synchronous: i64 = query_scalar("PRAGMA synchronous")
            .fetch_one(&mut conn)
            .await
            .map_err(before_commit)?;
        if synchronous != SYNCHRONOUS_FULL {
            return Err(wrong(format!(
                "SQLite does not sync commits: PRAGMA synchronous is {synchronous}"
            )));
        }
    }
    Ok(conn)
}

/// Moves the whole write-ahead log into the database, and syncs both. The log writes of a killed
/// process may be only in the page cache. Syncing the log is not enough, because the kernel reports
/// a failed page once and then treats it as written. So any reader that blocks the checkpoint of
/// the newest writes has to finish first.
pub(super) async fn checkpoint(conn: &mut SqliteConnection) -> Result<(), LedgerError> {
    // After a failed sync the kernel may have dropped the unwritten pages.
    let failed = |error: sqlx::Error| LedgerError::MustRestart {
        message: error.to_string(),
    };
    let deadline = Instant::now() + BUSY_TIMEOUT;
    loop {
        let row = query("PRAGMA wal_checkpoint(TRUNCATE)")
            .fetch_one(&mut *conn)
            .await
            .map_err(failed)?;
        let number = |at: usize| row.try_get::<i64, _>(at).map_err(before_commit);
        let busy = number(0)?;
        let logged = number(1)?;
        let moved = number(2)?;
        // Readers of the newest state are harmless. They only prevent truncation of the log.
        if busy == 0 || (logged >= 0 && moved == logged) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            let message = "another process has been reading the ledger since before its newest \
                           writes, so Weir cannot move them from the write-ahead log into the \
                           main file; kill that process, which may be a frozen host";
            return Err(LedgerError::Unavailable {
                message: message.to_owned(),
            });
        }
        sleep(CHECKPOINT_RETRY).await;
    }
}

/// SQLite's primary result code (<https://sqlite.org/rescode.html>), if the error is SQLite's.
pub(super) fn result_code(error: &sqlx::Error) -> Option<i32> {
    let code: i32 = error.as_database_error()?.code()?.parse().ok()?;
    Some(code & 0xff)
}

const SQLITE_ERROR: i32 = 1;
pub(super) const SQLITE_BUSY: i32 = 5;
pub(super) const SQLITE_READONLY: i32 = 8;
const SQLITE_CORRUPT: i32 = 11;
pub(super) const SQLITE_CANTOPEN: i32 = 14;
const SQLITE_CONSTRAINT: i32 = 19;
pub(super) const SQLITE_NOTADB: i32 = 26;

/// Classifies an error before the commit. Nothing was written, so the caller may retry unless the
/// file is damaged.
pub(super) fn before_commit(error: sqlx::Error) -> LedgerError {
    let message = error.to_string();
    match result_code(&error) {
        // The file was writable when it was opened. Either that has changed, or its header is
        // damaged.
        Some(SQLITE_READONLY) => LedgerError::corrupt(format!(
            "it is no longer writable: its header is damaged, or its disk is read-only now \
             ({message})"
        )),
        // The statements are fixed, so an invalid one means that the schema has changed.
        Some(SQLITE_ERROR) => LedgerError::corrupt(message),
        // The caller's input was already checked, so a constraint violation means inconsistent
        // facts.
        Some(SQLITE_CORRUPT | SQLITE_NOTADB | SQLITE_CONSTRAINT) => {
            LedgerError::Corrupt { message }
        }
        _ => LedgerError::Unavailable { message },
    }
}

/// Classifies a failed commit. After `SQLITE_BUSY` nothing was written. After any other error the
/// log may hold an unsynced commit.
fn at_commit(error: &sqlx::Error) -> LedgerError {
    let message = error.to_string();
    match result_code(error) {
        Some(SQLITE_BUSY) => LedgerError::Unavailable { message },
        _ => LedgerError::MustRestart { message },
    }
}

impl Sql for SqliteConnection {
    type Row = SqliteRow;
    const NOW_MS: &str = "SELECT CAST(unixepoch('subsec') * 1000 AS INTEGER) AS now";

    async fn run(&mut self, sql: &'static str, values: &[Value<'_>]) -> Result<u64, LedgerError> {
        Ok(bound(sql, values)
            .execute(self)
            .await
            .map_err(before_commit)?
            .rows_affected())
    }

    async fn rows(
        &mut self,
        sql: &'static str,
        values: &[Value<'_>],
    ) -> Result<Vec<SqliteRow>, LedgerError> {
        bound(sql, values)
            .fetch_all(self)
            .await
            .map_err(before_commit)
    }

    fn dialect(sql: OverLabels) -> &'static str {
        sql.sqlite
    }

    async fn lock(&mut self, _: &PipelineId) -> Result<(), LedgerError> {
        // A write transaction already holds the lock on the whole file.
        Ok(())
    }
}
