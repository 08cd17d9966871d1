//! Creates or recognises the ledger at a path. Any other file is refused and left unchanged.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use rustix::fs::{Access, access};
use rustix::io::Errno;
use sqlx::migrate::MigrateError;
use sqlx::sqlite::SqliteConnection;
use sqlx::{AssertSqlSafe, ConnectOptions, Connection, query, query_scalar};
use weir_protocol::LedgerId;

use super::session::{
    BUSY_TIMEOUT, SQLITE_BUSY, SQLITE_CANTOPEN, SQLITE_NOTADB, SQLITE_READONLY, checkpoint,
    options, result_code,
};
use crate::LedgerError;
use crate::contents::{Contents, schema_version};
use crate::migrations::SQLITE as MIGRATIONS;
use crate::sql::{Columns, Sql};
use crate::step::{self, Step};

/// SQLite's `application_id` of a ledger: "Weir".
const APPLICATION_ID: i64 = 0x5765_6972;
/// Pause between tries while another process migrates the ledger. SQLite does not wait for locks
/// when it changes the journal mode.
const MIGRATE_RETRY: Duration = Duration::from_millis(20);

pub(super) const NOT_A_DATABASE: &str = "it is not a SQLite database";

/// Checks a path before SQLite does, to give precise errors. Returns the absolute path, which
/// SQLite cannot mistake for a URI.
pub(super) fn check_path(path: &Path) -> Result<PathBuf, LedgerError> {
    let absolute =
        std::path::absolute(path).map_err(|error| cannot_open(path, error.to_string()))?;
    match fs::metadata(&absolute) {
        Ok(found) if found.is_dir() => Err(cannot_open(
            path,
            "it is a folder; specify a file in it".to_owned(),
        )),
        Ok(found) if !found.is_file() => Err(cannot_open(
            path,
            "it is neither a file nor a folder".to_owned(),
        )),
        Ok(_) => Ok(absolute),
        Err(error) if error.kind() == ErrorKind::NotFound => {
            Err(cannot_open(path, "there is no such file".to_owned()))
        }
        Err(error) => Err(cannot_open(path, error.to_string())),
    }
}

/// Like [`check_path`], for a file that will be written or created.
pub(super) fn check_path_to_write(path: &Path, create: bool) -> Result<PathBuf, LedgerError> {
    let absolute =
        std::path::absolute(path).map_err(|error| cannot_open(path, error.to_string()))?;
    let is_missing =
        fs::metadata(&absolute).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    if !(create && is_missing) {
        check_path(path)?;
        may_write(&absolute)
            .map_err(|error| cannot_open(path, format!("this user may not write it ({error})")))?;
    }
    check_folder(path, absolute)
}

/// The folder must be writable, for the file and its log.
fn check_folder(path: &Path, absolute: PathBuf) -> Result<PathBuf, LedgerError> {
    let Some(folder) = absolute.parent() else {
        return Ok(absolute);
    };
    if !folder.is_dir() {
        return Err(cannot_open(
            path,
            format!("the folder {} does not exist", folder.display()),
        ));
    }
    match may_write(folder) {
        Err(error) => Err(cannot_open(
            path,
            format!(
                "this user may not write its folder {} ({error})",
                folder.display()
            ),
        )),
        Ok(()) => Ok(absolute),
    }
}

/// Checked in advance, because SQLite opens a write-protected file for reading, and fails only at
/// the first write.
fn may_write(path: &Path) -> Result<(), Errno> {
    access(path, Access::READ_OK | Access::WRITE_OK)
}

/// Creates or migrates the ledger if needed. Returns whether it was created.
pub(super) async fn prepare(path: &Path, create: bool) -> Result<bool, LedgerError> {
    let created = match fs::metadata(path) {
        // SQLite would discard the log of an empty file.
        Ok(found) if found.len() == 0 => return Err(refusal(path, Contents::Nothing)),
        Err(error) if create && error.kind() == ErrorKind::NotFound => create_new(path).await?,
        Ok(_) | Err(_) => false,
    };
    let deadline = Instant::now() + BUSY_TIMEOUT;
    loop {
        match try_prepare(path).await {
            Err(error) if result_code(&error) == Some(SQLITE_BUSY) && Instant::now() < deadline => {
                tokio::time::sleep(MIGRATE_RETRY).await
            }
            Err(error) => return Err(explain(path, &error)),
            Ok(prepared) => return prepared.map(|()| created),
        }
    }
}

/// Builds a ledger under a temporary name, and links it to `path` when it is complete. So a
/// truncated ledger cannot be mistaken for one that is being created. Returns false if another
/// process created the ledger first.
async fn create_new(path: &Path) -> Result<bool, LedgerError> {
    let mut random = [0; 8];
    getrandom::fill(&mut random)
        .map_err(|error| cannot_open(path, format!("cannot generate its random id: {error}")))?;
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let made = path.with_file_name(format!(".{name}.{}.new", HEXLOWER.encode(&random)));
    let written = write_new(&made, LedgerId::from_random(random))
        .await
        .map_err(|error| explain(path, &error))
        .flatten();
    let named = written.and_then(|()| match fs::hard_link(&made, path) {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        Err(error) => Err(cannot_open(
            path,
            format!("the new file cannot be linked to this path: {error}"),
        )),
    });
    if let Err(error) = fs::remove_file(&made) {
        tracing::debug!(path = %made.display(), %error, "cannot remove the temporary name of a new ledger");
    }
    // The file's name must survive a crash as well as its content.
    let synced = path.parent().map_or(Ok(()), |folder| {
        File::open(folder).and_then(|folder| folder.sync_all())
    });
    synced.map_err(|error| cannot_open(path, format!("its folder cannot be synced: {error}")))?;
    named
}

/// Checkpoints and syncs the log before the file gets its name. Closing the connection also
/// checkpoints, but hides failures such as a full disk.
async fn write_new(path: &Path, id: LedgerId) -> Result<Result<(), LedgerError>, sqlx::Error> {
    // SQLite gives its log files the mode of the database file.
    crate::private_file()
        .create(true)
        .truncate(false)
        .open(path)
        .map_err(sqlx::Error::Io)?;
    let mut conn = options(path).connect().await?;
    let written = write_schema(&mut conn, path, Some(id)).await?;
    let written = match written {
        Ok(()) => checkpoint(&mut conn).await,
        refused => refused,
    };
    conn.close().await?;
    Ok(written)
}

/// Reports an error of SQLite with the ledger's path.
fn explain(path: &Path, error: &sqlx::Error) -> LedgerError {
    let words = match result_code(error) {
        Some(SQLITE_NOTADB) => NOT_A_DATABASE.to_owned(),
        Some(SQLITE_READONLY) => "this user may not write it".to_owned(),
        Some(SQLITE_CANTOPEN) => format!("this user may not open it or write its folder ({error})"),
        Some(SQLITE_BUSY) => "another process keeps it locked".to_owned(),
        _ => error.to_string(),
    };
    cannot_open(path, words)
}

async fn try_prepare(path: &Path) -> Result<Result<(), LedgerError>, sqlx::Error> {
    let mut conn = options(path).connect().await?;
    let prepared = match contents(&mut conn).await? {
        Contents::OlderLedger => write_schema(&mut conn, path, None).await?,
        Contents::Ledger => Ok(()),
        other @ (Contents::Nothing | Contents::NewerLedger { .. } | Contents::Other) => {
            Err(refusal(path, other))
        }
    };
    conn.close().await?;
    Ok(prepared)
}

/// The message for a file that cannot be used as it is.
pub(super) fn refusal(path: &Path, contents: Contents) -> LedgerError {
    let message = contents.explain(
        "the file is empty: restore the ledger from a backup; if there never was one, delete the \
         file",
        "it is a database, but not a ledger",
    );
    cannot_open(path, message)
}

pub(super) fn cannot_open(path: &Path, message: String) -> LedgerError {
    LedgerError::CannotOpen {
        url: format!("sqlite://{}", path.display()),
        message,
    }
}

/// Inspects a file without changing it.
pub(super) async fn contents(conn: &mut SqliteConnection) -> Result<Contents, sqlx::Error> {
    let application: i64 = query_scalar("PRAGMA application_id")
        .fetch_one(&mut *conn)
        .await?;
    let version: i64 = query_scalar("PRAGMA user_version")
        .fetch_one(&mut *conn)
        .await?;
    let tables: i64 = query_scalar("SELECT count(*) FROM sqlite_schema")
        .fetch_one(&mut *conn)
        .await?;
    Ok(match (application, version) {
        (APPLICATION_ID, version) => Contents::of_ledger(version, &MIGRATIONS),
        (0, 0) if tables == 0 => Contents::Nothing,
        (_, _) => Contents::Other,
    })
}

/// Creates a ledger with the id `new`, or migrates an old one. Runs in one transaction, so that a
/// kill changes nothing.
async fn write_schema(
    conn: &mut SqliteConnection,
    path: &Path,
    new: Option<LedgerId>,
) -> Result<Result<(), LedgerError>, sqlx::Error> {
    query("PRAGMA journal_mode = WAL")
        .execute(&mut *conn)
        .await?;
    query("PRAGMA synchronous = FULL")
        .execute(&mut *conn)
        .await?;
    let mut tx = conn.begin_with("BEGIN IMMEDIATE").await?;
    let before = contents(&mut tx).await?;
    match before {
        // Another process was faster.
        Contents::Ledger => return Ok(Ok(())),
        Contents::Nothing | Contents::OlderLedger => {}
        Contents::NewerLedger { .. } | Contents::Other => return Ok(Err(refusal(path, before))),
    }
    match MIGRATIONS.run_direct(None, &mut *tx, false).await {
        Ok(()) => {}
        Err(MigrateError::Execute(error) | MigrateError::ExecuteMigration(error, _)) => {
            return Err(error);
        }
        Err(error) => return Ok(Err(cannot_open(path, error.to_string()))),
    }
    if let Some(id) = new {
        query("INSERT INTO ledger (one, id) VALUES (1, ?)")
            .bind(id.to_string())
            .execute(&mut *tx)
            .await?;
        query("PRAGMA application_id = 0x57656972")
            .execute(&mut *tx)
            .await?;
    }
    // A pragma takes no bound values.
    query(AssertSqlSafe(format!(
        "PRAGMA user_version = {}",
        schema_version(&MIGRATIONS)
    )))
    .execute(&mut *tx)
    .await?;
    step::commit(Step::Create, tx.commit()).await?;
    Ok(Ok(()))
}

/// Logs the age of a backup when a host first uses it. Call this in the transaction that takes the
/// lease.
pub(super) async fn take_copy(conn: &mut SqliteConnection, path: &Path) -> Result<(), LedgerError> {
    let Some(row) = conn
        .row(
            "SELECT copied_at FROM ledger WHERE copied_at IS NOT NULL",
            &[],
        )
        .await?
    else {
        return Ok(());
    };
    let age = Duration::from_millis(
        u64::try_from(
            conn.now_ms()
                .await?
                .saturating_sub(row.signed("copied_at")?),
        )
        .unwrap_or_default(),
    );
    conn.run("UPDATE ledger SET copied_at = NULL", &[]).await?;
    tracing::info!(
        ledger = %path.display(),
        copied_s_ago = age.as_secs(),
        "this ledger is a copy that `weir backup` made"
    );
    Ok(())
}
