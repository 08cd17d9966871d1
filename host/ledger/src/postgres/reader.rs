//! Read-only access to a ledger, with or without running hosts.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::notes::Note;
use weir_protocol::{LedgerId, PipelineFacts, PipelineId, Positions, SplitId};

use super::open::{contents, refusal};
use super::session::{Purpose, Slot, connect};
use super::url::PostgresUrl;
use crate::contents::Contents;
use crate::letters::stored::count_open;
use crate::questions::{Questions, stored as questions};
use crate::rows::{self, Extent};
use crate::times::{self, Times};
use crate::{Holder, LedgerError, LedgerReader, Pauses, PipelineSummary, pause, write};

/// A ledger opened for reading only. Its connection cannot write, and the server may be a standby.
#[derive(Debug)]
pub struct PostgresReader {
    id: LedgerId,
    pub(super) slot: Slot,
}

impl PostgresReader {
    pub(super) async fn open(url: &PostgresUrl) -> Result<Option<Self>, LedgerError> {
        let mut connection = connect(url, Purpose::Read).await?;
        match contents(&mut connection, url).await? {
            // The reader's queries work on every schema version.
            Contents::Ledger | Contents::OlderLedger => {}
            Contents::Nothing => return Ok(None),
            other => return Err(refusal(url, other)),
        }
        let id = rows::ledger_id(&mut connection).await?;
        Ok(Some(Self {
            id,
            slot: Slot::new(url, id, Purpose::Read, &Arc::default()),
        }))
    }

    async fn facts(
        &self,
        pipeline: &PipelineId,
        extent: Extent,
    ) -> Result<Option<PipelineFacts>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let facts = rows::facts(session.conn(), self.id, pipeline, extent).await?;
        session.rollback().await?;
        Ok(facts)
    }
}

#[async_trait]
impl LedgerReader for PostgresReader {
    fn id(&self) -> LedgerId {
        self.id
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        self.facts(pipeline, Extent::Needed).await
    }

    async fn history(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        self.facts(pipeline, Extent::Kept).await
    }

    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let times = times::read(session.conn(), pipeline).await?;
        session.rollback().await?;
        Ok(times)
    }

    async fn lease(&self) -> Result<Option<(Holder, i64)>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let lease = write::current_lease(session.conn()).await?;
        session.rollback().await?;
        Ok(lease)
    }

    async fn host_status(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let host_status = rows::host_status(session.conn()).await?;
        session.rollback().await?;
        Ok(host_status)
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let page = crate::finished::page(session.conn(), pipeline, after).await?;
        session.rollback().await?;
        Ok(page)
    }

    async fn open_letters(&self) -> Result<BTreeMap<PipelineId, u64>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let counts = count_open(session.conn()).await?;
        session.rollback().await?;
        Ok(counts)
    }

    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let history = crate::schema_history::read_if_migrated(session.conn(), pipeline).await;
        session.end_with(history).await
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let notes = rows::notes_if_migrated(session.conn(), pipeline).await;
        session.end_with(notes).await
    }

    async fn questions(&self) -> Result<Questions, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let questions = questions::read_if_migrated(session.conn()).await;
        session.end_with(questions).await
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let pauses = pause::stored::all_if_migrated(session.conn()).await;
        session.end_with(pauses).await
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        let mut session = self.slot.begin_reading().await?;
        let summaries = rows::summaries(session.conn()).await?;
        session.rollback().await?;
        Ok(summaries)
    }
}
