//! [`LedgerReader`] in both databases.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use weir_protocol::notes::Note;
use weir_protocol::{LedgerId, PipelineFacts, PipelineId, Positions, SplitId};

use super::LedgerReader;
use crate::letters::stored::count_open;
use crate::questions::{Questions, stored as questions};
use crate::rows::{self, Extent};
use crate::sql::{Sql, Value};
use crate::times::{self, Times};
use crate::{Holder, LedgerError, Pauses, PipelineSummary, finished, pause, schema_history, write};

/// Reads a `T` on a connection. It may run more than once. It gets its input `I` as a parameter,
/// so that its future can borrow both.
pub(crate) type Query<C, I, T> =
    for<'a> fn(&'a mut C, &'a I) -> BoxFuture<'a, Result<T, LedgerError>>;

/// A database that is opened for reading only.
#[async_trait]
pub(crate) trait ReadOnlyDatabase: std::fmt::Debug + Send + Sync {
    type Connection: Sql + 'static;

    fn ledger_id(&self) -> LedgerId;

    /// Runs a query on one snapshot of the database.
    async fn read<I: Sync, T: Send>(
        &self,
        input: &I,
        query: Query<Self::Connection, I, T>,
    ) -> Result<T, LedgerError>;

    /// Like `read`, for a table that an older ledger lacks. The result is empty unless the ledger has
    /// the `migration` with this description.
    async fn read_if_migrated<I: Sync, T: Send + Default>(
        &self,
        migration: &str,
        input: &I,
        query: Query<Self::Connection, I, T>,
    ) -> Result<T, LedgerError> {
        self.read(
            &(migration, input, query),
            |sql, &(migration, input, query)| {
                Box::pin(async move {
                    let find = "SELECT 1 FROM _sqlx_migrations WHERE description = $1";
                    if sql.row(find, &[Value::Text(migration)]).await?.is_none() {
                        return Ok(T::default());
                    }
                    query(sql, input).await
                })
            },
        )
        .await
    }
}

#[async_trait]
impl<D: ReadOnlyDatabase> LedgerReader for D {
    fn id(&self) -> LedgerId {
        self.ledger_id()
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        self.read(&(self.id(), pipeline), |sql, &(id, pipeline)| {
            Box::pin(rows::facts(sql, id, pipeline, Extent::Needed))
        })
        .await
    }

    async fn history(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        self.read(&(self.id(), pipeline), |sql, &(id, pipeline)| {
            Box::pin(rows::facts(sql, id, pipeline, Extent::Kept))
        })
        .await
    }

    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError> {
        self.read(pipeline, |sql, pipeline| {
            Box::pin(times::read(sql, pipeline))
        })
        .await
    }

    async fn lease(&self) -> Result<Option<(Holder, i64)>, LedgerError> {
        self.read(&(), |sql, _| Box::pin(write::current_lease(sql)))
            .await
    }

    async fn host_status(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        self.read(&(), |sql, _| Box::pin(rows::host_status(sql)))
            .await
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        self.read_if_migrated(
            "finished splits",
            &(pipeline, after),
            |sql, &(pipeline, after)| Box::pin(finished::page(sql, pipeline, after)),
        )
        .await
    }

    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError> {
        self.read_if_migrated("letters", &(), |sql, _| Box::pin(count_open(sql)))
            .await
    }

    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        self.read_if_migrated("schema history", pipeline, |sql, pipeline| {
            Box::pin(schema_history::read(sql, pipeline))
        })
        .await
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        self.read_if_migrated("note", pipeline, |sql, pipeline| {
            Box::pin(rows::notes(sql, pipeline))
        })
        .await
    }

    async fn questions(&self) -> Result<Questions, LedgerError> {
        self.read_if_migrated("questions", &(), |sql, _| {
            Box::pin(questions::read(sql, None))
        })
        .await
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        self.read_if_migrated("pauses", &(), |sql, _| Box::pin(pause::stored::all(sql)))
            .await
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        self.read(&(), |sql, _| Box::pin(rows::summaries(sql)))
            .await
    }
}
