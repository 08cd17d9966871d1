//! Writes a ledger as a script for `psql`. This needs no `pg_dump`, which must be as new as the
//! server.

use std::io::{self, Write};
use std::path::Path;

use futures_util::TryStreamExt as _;
use tokio::time::timeout;
use weir_protocol::PipelineFacts;

use super::PostgresReader;
use super::session::{ANSWER_TIMEOUT, answered};
use crate::migrations::POSTGRES as MIGRATIONS;
use crate::rows::{self, Extent};
use crate::sql::{Columns, Sql};
use crate::{BackupError, LedgerReader as _};

/// The table in which sqlx 0.9 notes the migrations.
const MIGRATIONS_TABLE: &str = "CREATE TABLE _sqlx_migrations (version BIGINT PRIMARY KEY, \
                                description TEXT NOT NULL, installed_on TIMESTAMPTZ NOT NULL \
                                DEFAULT now(), success BOOLEAN NOT NULL, checksum BYTEA NOT NULL, \
                                execution_time BIGINT NOT NULL);";
/// Each table comes after those that it refers to. No host holds the lease of a copy.
const TABLES: [&str; 24] = [
    "_sqlx_migrations",
    "ledger",
    "pipeline",
    "generation",
    "attempt",
    "decision",
    "handle",
    "confirmation",
    "replacement",
    "resolution",
    "sighting",
    "state_file",
    "note",
    "replay_queue",
    "replay_record",
    "replay_letter",
    "dead_letter",
    "unlisted_letters",
    "finished_split",
    "configurations",
    "pause",
    "pruned_letters",
    "schema_history",
    "question",
];
const SEQUENCES: &str =
    "SELECT setval(pg_get_serial_sequence('replacement', 'number'), max(number)) FROM replacement;";

impl PostgresReader {
    /// Writes one snapshot of the ledger, and returns the facts in it. The script restores all of
    /// it or nothing, and fails if the schema has a ledger. `path` names `out` in errors.
    pub async fn dump(
        &self,
        path: &Path,
        out: &mut (impl Write + Send),
    ) -> Result<Vec<PipelineFacts>, BackupError> {
        let failed = |error: io::Error| BackupError::Copy {
            path: path.to_owned(),
            message: error.to_string(),
        };
        let url = self.slot.url();
        let mut session = self.slot.begin_reading().await?;
        let line = session.conn();
        // The server would otherwise write times in a style that the restoring one may read
        // differently.
        line.execute("SET LOCAL DateStyle = ISO").await?;
        let newest = line
            .row("SELECT max(version) AS version FROM _sqlx_migrations", &[])
            .await?;
        let version = newest.map_or(Ok(0), |row| row.signed("version"))?;
        let present = line
            .rows(
                "SELECT tablename::text AS name FROM pg_tables WHERE schemaname = current_schema()",
                &[],
            )
            .await?;
        out.write_all(head(url.schema(), version).as_bytes())
            .map_err(failed)?;
        for table in TABLES.into_iter().filter(|table| {
            present
                .iter()
                .any(|row| row.text("name").is_ok_and(|name| name == *table))
        }) {
            writeln!(out, "COPY {table} FROM stdin;").map_err(failed)?;
            let copy = format!("COPY {table} TO STDOUT");
            let mut rows = answered(
                url,
                ANSWER_TIMEOUT,
                timeout(ANSWER_TIMEOUT, line.conn().copy_out_raw(&copy)).await,
            )?;
            while let Some(row) = answered(
                url,
                ANSWER_TIMEOUT,
                timeout(ANSWER_TIMEOUT, rows.try_next()).await,
            )? {
                out.write_all(&row).map_err(failed)?;
            }
            writeln!(out, "\\.").map_err(failed)?;
        }
        writeln!(out, "{SEQUENCES}\nCOMMIT;").map_err(failed)?;
        let mut facts = Vec::new();
        for summary in rows::summaries(line).await? {
            facts.extend(rows::facts(line, self.id(), &summary.pipeline, Extent::Needed).await?);
        }
        session.rollback().await?;
        Ok(facts)
    }
}

/// Creates the empty tables. A user may own the schema without the right to create one.
fn head(schema: &str, version: i64) -> String {
    let migrations: String = MIGRATIONS
        .iter()
        .filter(|one| one.version <= version)
        .map(|one| one.sql.as_str())
        .collect();
    format!(
        "-- A ledger of Weir. Restore it with: psql --file=FILE URL\n\\set ON_ERROR_STOP on\nSET \
         client_encoding = 'UTF8';\nBEGIN;\nDO $$ BEGIN IF to_regnamespace('\"{schema}\"') IS \
         NULL THEN CREATE SCHEMA \"{schema}\"; END IF; END $$;\nSET LOCAL search_path = \
         \"{schema}\";\n{MIGRATIONS_TABLE}\n{migrations}"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_table_but_the_lease_is_copied() {
        let script = head("weir", i64::MAX);
        let created = script
            .split("CREATE TABLE ")
            .skip(1)
            .filter_map(|rest| rest.split(' ').next());
        assert_eq!(
            created
                .filter(|table| *table != "lease")
                .collect::<Vec<_>>(),
            TABLES
        );
    }
}
