//! Copies a ledger to a separate file.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use data_encoding::HEXLOWER;
use sqlx::sqlite::SqliteConnection;
use sqlx::{ConnectOptions, Connection, query};

use super::open::{check_path, contents};
use super::reader::{Begin, read};
use super::session::options;
use crate::LedgerError;
use crate::contents::Contents;

/// Why a backup failed. No partial copy remains.
#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// The ledger cannot be read.
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    /// The destination cannot be written.
    #[error("cannot write the copy {path}: {message}")]
    Copy {
        /// The destination.
        path: PathBuf,
        /// The cause.
        message: String,
    },
}

/// Copies the ledger at `from` to `to`, which must not exist. The copy gets its final name when it
/// is complete and synced.
pub(super) async fn copy(from: &Path, to: &Path) -> Result<(), BackupError> {
    let failed = |message: String| BackupError::Copy {
        path: to.to_owned(),
        message,
    };
    let from = check_path(from)?;
    let absolute = std::path::absolute(to).map_err(|error| failed(error.to_string()))?;
    if fs::symlink_metadata(&absolute).is_ok() {
        return Err(failed(
            "the path already exists; choose a new name, because a backup never overwrites \
             anything"
                .to_owned(),
        ));
    }
    let (Some(folder), Some(name)) = (absolute.parent(), absolute.file_name()) else {
        return Err(failed("the path has no file name".to_owned()));
    };
    if !folder.is_dir() {
        return Err(failed(format!(
            "the folder {} does not exist",
            folder.display()
        )));
    }
    let mut random = [0; 8];
    getrandom::fill(&mut random).map_err(|error| failed(error.to_string()))?;
    let made = folder.join(format!(
        ".{}.{}.new",
        name.to_string_lossy(),
        HEXLOWER.encode(&random)
    ));
    let copied = async {
        read(&from, Begin::Nothing, &made, |conn, to| {
            Box::pin(async { Ok(snapshot(conn, to).await) })
        })
        .await?
        .map_err(failed)?;
        prepare(&made)
            .await
            .map_err(|error| failed(error.to_string()))?;
        publish(&made, &absolute).map_err(|error| failed(error.to_string()))
    };
    let copied = copied.await;
    if copied.is_err() {
        for end in ["", "-wal", "-shm", "-journal"] {
            let _gone = fs::remove_file(with_end(&made, end));
        }
    }
    copied
}

fn with_end(path: &Path, end: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(end);
    name.into()
}

/// Writes a snapshot with `VACUUM INTO`.
async fn snapshot(conn: &mut SqliteConnection, to: &Path) -> Result<(), String> {
    // A host that started or stopped may have interrupted an earlier try.
    let emptied = crate::private_file().create(true).truncate(true).open(to);
    drop(emptied.map_err(|error| error.to_string())?);
    let to = to.to_str().ok_or("its name is not UTF-8")?;
    query("VACUUM INTO ?")
        .bind(to.to_owned())
        .execute(conn)
        .await
        .map(drop)
        .map_err(|error| error.to_string())
}

/// Clears the copy's lease, and stores the time of the backup for the first host that uses it.
async fn prepare(copy: &Path) -> Result<(), sqlx::Error> {
    let mut conn = options(copy).connect().await?;
    query("PRAGMA journal_mode = WAL")
        .execute(&mut conn)
        .await?;
    query("DELETE FROM lease").execute(&mut conn).await?;
    // An older ledger keeps its schema, so that the older program can still use the copy.
    if contents(&mut conn).await? == Contents::Ledger {
        query("UPDATE ledger SET copied_at = CAST(unixepoch('subsec') * 1000 AS INTEGER)")
            .execute(&mut conn)
            .await?;
    }
    query("PRAGMA wal_checkpoint(TRUNCATE)")
        .execute(&mut conn)
        .await?;
    conn.close().await
}

/// Reserves the final name exclusively, and then renames the copy. Avoids hard links, which many
/// backup file systems lack.
fn publish(made: &Path, to: &Path) -> io::Result<()> {
    File::options().write(true).open(made)?.sync_all()?;
    File::options().write(true).create_new(true).open(to)?;
    if let Err(error) = fs::rename(made, to) {
        fs::remove_file(to)?;
        return Err(error);
    }
    match to.parent() {
        Some(folder) => File::open(folder)?.sync_all(),
        None => Ok(()),
    }
}
