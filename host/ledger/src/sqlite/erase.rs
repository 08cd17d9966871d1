//! Erases deleted rows, whose bytes SQLite leaves in its file and its log.
//!
//! `VACUUM` does that, but shortens the file, which every host takes for damage. So a table of
//! zeros keeps the length. That table also tells the next process that the work is not done yet.

use sqlx::{SqliteConnection, query, query_scalar};

use super::session::{Slot, before_commit, checkpoint};
use crate::LedgerError;

/// Call it in the transaction that deletes.
pub(super) async fn request(conn: &mut SqliteConnection) -> Result<(), LedgerError> {
    let create = "CREATE TABLE IF NOT EXISTS padding (zeros BLOB) STRICT";
    query(create)
        .execute(conn)
        .await
        .map(drop)
        .map_err(before_commit)
}

/// A failure, such as a full disk, must not keep a host from committing.
pub(super) async fn if_requested(writes: &Slot, reads: &Slot) {
    if let Err(error) = erase(writes, reads).await {
        tracing::warn!(%error, "cannot check the ledger's file for removed passwords; the next start tries again");
    }
}

async fn erase(writes: &Slot, reads: &Slot) -> Result<(), LedgerError> {
    let mut session = writes.connection().await?;
    if query("SELECT 1 FROM sqlite_schema WHERE name = 'padding'")
        .fetch_optional(session.conn())
        .await
        .map_err(before_commit)?
        .is_some()
    {
        // While this reader lasts, no checkpoint can show the shorter file.
        let mut reader = reads.begin().await?;
        let pages: i64 = query_scalar("SELECT page_count FROM pragma_page_count")
            .fetch_one(reader.conn())
            .await
            .map_err(before_commit)?;
        query("VACUUM")
            .execute(session.conn())
            .await
            .map_err(before_commit)?;
        let pad = "INSERT INTO padding SELECT zeroblob(($1 - page_count + 2) * page_size) FROM \
                   pragma_page_count, pragma_page_size";
        query(pad)
            .bind(pages)
            .execute(session.conn())
            .await
            .map_err(before_commit)?;
        query("DROP TABLE padding")
            .execute(session.conn())
            .await
            .map_err(before_commit)?;
        reader.rollback().await?;
        checkpoint(session.conn()).await?;
    }
    session.keep();
    Ok(())
}
