//! Read-only access to a ledger, with or without a running host.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use async_trait::async_trait;
use sqlx::sqlite::SqliteConnection;
use sqlx::{ConnectOptions, Connection, query};
use weir_protocol::LedgerId;

use super::open::{NOT_A_DATABASE, cannot_open, check_path, contents, refusal};
use super::session::{SQLITE_CANTOPEN, SQLITE_NOTADB, before_commit, options, result_code};
use crate::LedgerError;
use crate::contents::Contents;
use crate::reader::stored::{Query, ReadOnlyDatabase};
use crate::rows;

/// Most tries of a read that is interrupted by hosts starting or stopping.
const READ_TRIES: u32 = 10;

/// A ledger opened for reading only.
///
/// Every call reopens the file. If a write-ahead log exists, SQLite reads both. Otherwise no host
/// has the ledger open, and the file is complete. The reader then opens it as immutable, because
/// SQLite would create a log even for reading. It repeats the read if the file or the log changed
/// meanwhile. The only file that a read can create is the log's index (`-shm`), if the log was
/// copied without it.
#[derive(Debug)]
pub struct SqliteReader {
    path: PathBuf,
    id: LedgerId,
}

/// File properties that must be equal before and after a read without locks.
#[derive(Debug, PartialEq, Eq)]
struct Stamp {
    log: bool,
    size: u64,
    modified: Option<SystemTime>,
}

impl SqliteReader {
    pub(super) async fn open(path: &Path) -> Result<Self, LedgerError> {
        let path = check_path(path)?;
        let id = read(&path, Begin::Transaction, &(), |sql, _| {
            Box::pin(rows::ledger_id(sql))
        })
        .await?;
        Ok(Self { path, id })
    }
}

#[async_trait]
impl ReadOnlyDatabase for SqliteReader {
    type Connection = SqliteConnection;

    fn ledger_id(&self) -> LedgerId {
        self.id
    }

    async fn read<I: Sync, T: Send>(
        &self,
        input: &I,
        query: Query<SqliteConnection, I, T>,
    ) -> Result<T, LedgerError> {
        read(&self.path, Begin::Transaction, input, query).await
    }
}

/// Whether [`read`] begins a transaction before it runs a query.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Begin {
    Transaction,
    /// For `VACUUM INTO`, which opens a transaction itself.
    Nothing,
}

fn stamp(path: &Path) -> Result<Stamp, LedgerError> {
    let file = std::fs::metadata(path).map_err(|error| cannot_open(path, error.to_string()))?;
    let mut log = path.as_os_str().to_owned();
    log.push("-wal");
    Ok(Stamp {
        log: Path::new(&log).exists(),
        size: file.len(),
        modified: file.modified().ok(),
    })
}

/// Runs one query on a new connection.
pub(super) async fn read<I, T>(
    path: &Path,
    begin: Begin,
    input: &I,
    read_query: Query<SqliteConnection, I, T>,
) -> Result<T, LedgerError> {
    let mut last = None;
    for _ in 0..READ_TRIES {
        let before = stamp(path)?;
        let result = read_once(path, !before.log, begin, input, read_query).await;
        if before.log {
            match result {
                // The last host stopped between the check and the open, and removed the log.
                Err(LedgerError::CannotOpen { .. }) if !stamp(path)?.log => last = result.err(),
                result => return result,
            }
        } else if stamp(path)? == before {
            return result;
        } else {
            last = result.err();
        }
    }
    Err(last.unwrap_or_else(|| LedgerError::Unavailable {
        message: "it changed during every read, because hosts keep starting and stopping"
            .to_owned(),
    }))
}

async fn read_once<I, T>(
    path: &Path,
    immutable: bool,
    begin: Begin,
    input: &I,
    read_query: Query<SqliteConnection, I, T>,
) -> Result<T, LedgerError> {
    let told = |error: sqlx::Error| match result_code(&error) {
        Some(SQLITE_NOTADB) => cannot_open(path, NOT_A_DATABASE.to_owned()),
        Some(SQLITE_CANTOPEN) => cannot_open(path, error.to_string()),
        _ => before_commit(error),
    };
    let mut conn = options(path)
        .read_only(true)
        .immutable(immutable)
        .connect()
        .await
        .map_err(told)?;
    if begin == Begin::Transaction {
        query("BEGIN").execute(&mut conn).await.map_err(told)?;
    }
    let found = contents(&mut conn).await.map_err(told)?;
    // The reader's queries work on every schema version.
    if !matches!(found, Contents::Ledger | Contents::OlderLedger) {
        return Err(refusal(path, found));
    }
    let answer = read_query(&mut conn, input).await?;
    conn.close().await.map_err(told)?;
    Ok(answer)
}
