//! The files of windows, in the ledger's table `state_file`.
//!
//! They are no facts: a file counts only once a decision names it. So they need no fence, and their
//! fault points are those of the pipeline that writes them.

use std::sync::Arc;

use weir_protocol::{LedgerId, PipelineId};

use super::session::{Purpose, Slot};
use super::url::PostgresUrl;
use crate::LedgerError;
use crate::sql::{Columns, Sql, Value};

/// The most bytes in one row. It must pass within the time limit of a statement.
const PART_BYTES: usize = 8 * 1024 * 1024;

/// The files of all pipelines of a ledger, on one connection. The first call opens it.
#[derive(Debug)]
pub struct PostgresFiles {
    slot: Slot,
}

impl PostgresFiles {
    /// Every call fails unless the URL leads to this ledger.
    pub fn new(url: &PostgresUrl, ledger: LedgerId) -> Self {
        Self {
            slot: Slot::new(url, ledger, Purpose::Decide, &Arc::default()),
        }
    }

    /// Writes a file durably. After an error a part of it may exist, and the same call completes
    /// it.
    pub async fn create(
        &self,
        pipeline: &PipelineId,
        name: &str,
        contents: &[u8],
    ) -> Result<(), LedgerError> {
        for (part, body) in (0..).zip(contents.chunks(PART_BYTES)) {
            let insert = "INSERT INTO state_file (pipeline, name, part, body) VALUES ($1, $2, $3, \
                          $4) ON CONFLICT DO NOTHING";
            self.slot
                .run_alone(
                    insert,
                    &[
                        pipeline.into(),
                        Value::Text(name),
                        Value::Number(part),
                        Value::Bytes(body),
                    ],
                )
                .await?;
        }
        Ok(())
    }

    /// `None` if the file does not exist.
    pub async fn read(
        &self,
        pipeline: &PipelineId,
        name: &str,
    ) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let select = "SELECT body FROM state_file WHERE pipeline = $1 AND name = $2 ORDER BY part";
        let rows = session
            .conn()
            .rows(select, &[pipeline.into(), Value::Text(name)])
            .await?;
        session.rollback().await?;
        let parts = rows
            .iter()
            .map(|row| row.bytes("body"))
            .collect::<Result<Vec<_>, _>>()?;
        Ok((!parts.is_empty()).then(|| parts.concat()))
    }

    /// The names of a pipeline's files. A ledger that is not migrated yet has none.
    pub async fn list(&self, pipeline: &PipelineId) -> Result<Vec<String>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let rows = match session
            .conn()
            .row("SELECT 1 WHERE to_regclass('state_file') IS NOT NULL", &[])
            .await?
        {
            Some(_) => {
                session
                    .conn()
                    .rows(
                        "SELECT DISTINCT name FROM state_file WHERE pipeline = $1",
                        &[pipeline.into()],
                    )
                    .await?
            }
            None => Vec::new(),
        };
        session.rollback().await?;
        rows.iter()
            .map(|row| row.text("name").map(str::to_owned))
            .collect()
    }

    /// Removes a file, if it exists.
    pub async fn remove(&self, pipeline: &PipelineId, name: &str) -> Result<(), LedgerError> {
        self.slot
            .run_alone(
                "DELETE FROM state_file WHERE pipeline = $1 AND name = $2",
                &[pipeline.into(), Value::Text(name)],
            )
            .await
    }
}
