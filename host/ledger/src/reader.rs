//! Read-only access to a ledger.

#[cfg(feature = "sql")]
pub(crate) mod stored;

use std::collections::BTreeMap;

use async_trait::async_trait;
use weir_protocol::notes::Note;
use weir_protocol::{LedgerId, PipelineFacts, PipelineId, Positions, SplitId};

use crate::{Holder, LedgerError, Pauses, PipelineSummary, Questions, Times};

/// A ledger opened for reading, with or without a running host. It never takes the lease or writes.
#[async_trait]
pub trait LedgerReader: Send + Sync + std::fmt::Debug {
    /// The ledger's random id.
    fn id(&self) -> LedgerId;

    /// See [`Ledger::peek`](crate::Ledger::peek).
    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError>;

    /// Like `peek`, but with every kept decision, including those that a start does not need. At
    /// least the newest [`DECISIONS_KEPT`](crate::DECISIONS_KEPT) are kept.
    async fn history(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError>;

    /// See [`Ledger::times`](crate::Ledger::times).
    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError>;

    /// The holder of the lease, if any. It may be dead: see [`Holder::is_gone`].
    async fn holder(&self) -> Result<Option<Holder>, LedgerError> {
        Ok(self.lease().await?.map(|(holder, _)| holder))
    }

    /// The holder, and the counter of its heartbeats.
    async fn lease(&self) -> Result<Option<(Holder, i64)>, LedgerError>;

    /// The pipeline status that the holder stored with
    /// [`Ledger::write_status`](crate::Ledger::write_status).
    async fn host_status(&self) -> Result<Option<Vec<u8>>, LedgerError>;

    /// See [`Ledger::finished`](crate::Ledger::finished).
    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError>;

    /// See [`Letters::open_letters`](crate::letters::Letters::open_letters).
    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError>;

    /// See [`Ledger::schema_history`](crate::Ledger::schema_history).
    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError>;

    /// See [`Ledger::notes`](crate::Ledger::notes).
    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError>;

    /// The [questions](crate::Ledger::questions) of all pipelines.
    async fn questions(&self) -> Result<Questions, LedgerError>;

    /// See [`Ledger::pauses`](crate::Ledger::pauses).
    async fn pauses(&self) -> Result<Pauses, LedgerError>;

    /// See [`Ledger::pipelines`](crate::Ledger::pipelines).
    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError>;
}
