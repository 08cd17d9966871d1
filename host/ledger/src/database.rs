//! The [`Ledger`] on a SQL database. A [`Database`] decides only about connections, locks and
//! syncs.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::notes::Note;
use weir_protocol::{
    AttemptRecord, Confirmation, Decision, Durable, Generation, Label, LedgerId, Manifest,
    PipelineFacts, PipelineId, Positions, Replacement, Resolution, SplitId,
};

use crate::durable::vouch;
use crate::lease::{self, Doubts};
use crate::letters::LateLetters;
use crate::letters::stored::store_late;
use crate::pause::stored::{self as pause, ForPaused};
use crate::pause::{PauseScope, Pauses};
use crate::questions::{QuestionChange, Questions, stored as questions};
use crate::reached::ProgressMark;
use crate::rows::{self, Extent};
use crate::schema_history;
use crate::session::{Session, Transactional};
use crate::step::Step;
use crate::{
    Decided, Holder, LeaseAnswer, Ledger, LedgerError, PipelineSummary, Times, check, times, write,
};

/// What a transaction is for. A write is synced, unless its variant says otherwise.
#[derive(Clone, Copy)]
pub(crate) enum Work<'a> {
    /// Reads one snapshot, beside a writer.
    Read,
    /// The same, for a pipeline's facts.
    Peek(&'a PipelineId),
    /// Reads on the connection that made the last synced commit.
    ReadBack,
    /// Must exclude other candidates, and the holder's heartbeat.
    TakeLease,
    /// A write to the lease that may be lost.
    Heartbeat,
    /// A synced write that changes no pipeline's facts.
    HostWrite,
    /// Its commit must also make all earlier commits durable.
    Raise(&'a PipelineId),
    /// An operator's write, outside of any generation.
    Resolve(&'a PipelineId),
    /// A write of a running generation.
    Write(&'a PipelineId),
    /// The same, if it may be lost.
    UnsyncedWrite(&'a PipelineId),
}

#[async_trait]
pub(crate) trait Database: std::fmt::Debug + Send + Sync + 'static {
    type Connection: Transactional;

    fn ledger_id(&self) -> LedgerId;

    fn doubts(&self) -> &Doubts;

    /// Present in the handle of a paused pipeline.
    fn pause_scope(&self) -> Option<&PauseScope> {
        None
    }

    /// Begins a transaction. It must refuse to write to a pipeline whose earlier writes it has
    /// lost.
    async fn begin<'a>(
        &'a self,
        work: Work<'_>,
    ) -> Result<Session<'a, Self::Connection>, LedgerError>;

    /// Remembers a durable write outside of the database, to detect an older copy later.
    async fn note(&self, pipeline: &PipelineId, mark: ProgressMark);

    /// Whether such a note outlives the process.
    fn has_witness(&self, _pipeline: &PipelineId) -> bool {
        false
    }

    /// See [`Ledger::lacks_witness`].
    fn misses_witness(&self, _pipeline: &PipelineId) -> bool {
        false
    }

    /// See [`Ledger::earlier_ledgers`].
    fn other_witnesses(&self, _pipeline: &PipelineId) -> Vec<String> {
        Vec::new()
    }

    /// Runs in the transaction that takes the lease.
    async fn with_new_lease(&self, _conn: &mut Self::Connection) -> Result<(), LedgerError> {
        Ok(())
    }

    /// Runs in a transaction that has removed passwords.
    async fn with_removed_secrets(&self, _conn: &mut Self::Connection) -> Result<(), LedgerError> {
        Ok(())
    }

    /// Runs after the host has released its lease.
    async fn after_last_write(&self) {}

    /// Only tests replace this.
    async fn commit_decision(
        &self,
        session: Session<'_, Self::Connection>,
    ) -> Result<(), LedgerError> {
        session.commit(Step::Decide).await
    }
}

#[async_trait]
impl<D: Database> Ledger for D {
    fn id(&self) -> LedgerId {
        self.ledger_id()
    }

    fn is_vouched_for(&self, pipeline: &PipelineId) -> bool {
        self.has_witness(pipeline)
    }

    fn lacks_witness(&self, pipeline: &PipelineId) -> bool {
        self.misses_witness(pipeline)
    }

    async fn take_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        let answer = ask_for_lease(self, holder, stale).await?;
        let Some(silence) = self.doubts().about(&answer, holder) else {
            return Ok(answer);
        };
        tokio::time::sleep(silence).await;
        let again = ask_for_lease(self, holder, Some(&answer)).await?;
        self.doubts().dispel(&again);
        Ok(again)
    }

    async fn heartbeat(&self, holder: &Holder) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Heartbeat).await?;
        let renewed = match self.pause_scope() {
            Some(scope) => pause::beat(session.conn(), scope).await?,
            None => write::beat(session.conn(), holder).await?,
        };
        match renewed {
            Ok(()) => session.commit(Step::Heartbeat).await,
            Err(lost) => session.end_with(Err(lost)).await,
        }
    }

    async fn write_configurations(
        &self,
        holder: &Holder,
        history: &[u8],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::HostWrite).await?;
        // The heartbeat locks the lease, so no other host takes it before this write is committed.
        if let Err(lost) = write::beat(session.conn(), holder).await? {
            return session.end_with(Err(lost)).await;
        }
        write::configurations(session.conn(), history).await?;
        session.commit(Step::WriteConfigurations).await
    }

    async fn configurations(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let history = rows::configurations(session.conn()).await?;
        session.end_with(Ok(history)).await
    }

    async fn write_status(&self, holder: &Holder, host_status: &[u8]) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Heartbeat).await?;
        let written = write::write_status(session.conn(), holder, host_status).await;
        session.finish(written, Step::WriteStatus).await
    }

    async fn release_lease(&self, holder: &Holder) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::HostWrite).await?;
        let written = match self.pause_scope() {
            Some(scope) => pause::release(session.conn(), scope, holder).await,
            None => write::release(session.conn(), holder).await,
        };
        session.finish(written, Step::ReleaseLease).await?;
        self.after_last_write().await;
        Ok(())
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let pauses = pause::all(session.conn()).await;
        session.end_with(pauses).await
    }

    async fn pause(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::HostWrite).await?;
        let written = pause::add(session.conn(), pipeline).await;
        session.finish(written, Step::WritePause).await
    }

    async fn resume(&self, pipeline: &PipelineId) -> Result<bool, LedgerError> {
        let mut session = self.begin(Work::HostWrite).await?;
        let written = pause::remove(session.conn(), pipeline, self.pause_scope()).await;
        session.finish(written, Step::WritePause).await
    }

    fn for_paused(self: Arc<Self>, pipeline: &PipelineId) -> Arc<dyn Ledger> {
        Arc::new(ForPaused::new(self, pipeline.clone()))
    }

    fn paused_pipeline(&self) -> Option<&PipelineId> {
        self.pause_scope().map(|scope| &scope.pipeline)
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        read_facts(self, Work::Peek(pipeline), pipeline).await
    }

    async fn times(&self, pipeline: &PipelineId) -> Result<Times, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let times = times::read(session.conn(), pipeline).await?;
        session.end_with(Ok(times)).await
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let summaries = rows::summaries(session.conn()).await?;
        session.end_with(Ok(summaries)).await
    }

    async fn raise_generation(
        &self,
        pipeline: &PipelineId,
        seen: Generation,
        manifest: &Manifest,
    ) -> Result<Durable<PipelineFacts>, LedgerError> {
        let mut session = self.begin(Work::Raise(pipeline)).await?;
        if self.pause_scope().is_none()
            && let Err(error) = pause::refuse_released(session.conn(), pipeline).await
        {
            return session.end_with(Err(error)).await;
        }
        let written = write::raise(session.conn(), pipeline, seen, manifest).await;
        let mark = session.finish(written, Step::RaiseGeneration).await?;
        self.note(pipeline, mark).await;
        // Read after the synced commit, which also makes all earlier commits durable.
        let facts = read_facts(self, Work::ReadBack, pipeline).await?;
        match facts {
            Some(facts) if facts.generation == seen.next() => Ok(vouch(facts)),
            Some(facts) => Err(LedgerError::Fenced {
                ours: seen.next(),
                found: facts.generation,
            }),
            None => Err(LedgerError::corrupt(format!(
                "the ledger no longer has pipeline {pipeline}"
            ))),
        }
    }

    async fn extend_manifest(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        manifest: &Manifest,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::extend_manifest(session.conn(), pipeline, generation, manifest).await;
        session.finish(written, Step::RaiseGeneration).await
    }

    async fn replace_names(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        names: &BTreeMap<String, String>,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Raise(pipeline)).await?;
        write::replace_names(session.conn(), pipeline, generation, names).await?;
        self.with_removed_secrets(session.conn()).await?;
        session.commit(Step::RaiseGeneration).await
    }

    async fn decide(
        &self,
        decision: &Decision,
        confirmations: &[Confirmation],
    ) -> Result<Decided, LedgerError> {
        let sealed = check::decision(decision)?;
        let mut session = self.begin(Work::Write(&decision.pipeline)).await?;
        match write::decide(session.conn(), decision, &sealed, confirmations).await {
            Ok(write::Outcome::Write(mark)) => {
                self.commit_decision(session).await?;
                self.note(&decision.pipeline, mark).await;
                Ok(Decided::Made(vouch(decision.clone())))
            }
            Ok(write::Outcome::Refused { generation, head }) => {
                session
                    .end_with(Ok(Decided::Refused { generation, head }))
                    .await
            }
            Err(error) => session.end_with(Err(error)).await,
        }
    }

    async fn confirm(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        confirmations: &[Confirmation],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::confirm(session.conn(), pipeline, generation, confirmations).await;
        session.finish(written, Step::Confirm).await
    }

    async fn replace(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        replacement: &Replacement,
    ) -> Result<Durable<Replacement>, LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::replace(session.conn(), pipeline, generation, replacement).await;
        let mark = session.finish(written, Step::Replace).await?;
        self.note(pipeline, mark).await;
        Ok(vouch(replacement.clone()))
    }

    async fn record_attempt(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        attempt: &AttemptRecord,
        aborted: &[Label],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::attempt(
            session.conn(),
            self.id(),
            pipeline,
            generation,
            attempt,
            aborted,
        )
        .await;
        session.finish(written, Step::RecordAttempt).await
    }

    async fn save_scan_state(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        scan_state: &[u8],
        durable: bool,
    ) -> Result<(), LedgerError> {
        let mut session = self
            .begin(if durable {
                Work::Write(pipeline)
            } else {
                Work::UnsyncedWrite(pipeline)
            })
            .await?;
        let written =
            write::save_scan_state(session.conn(), pipeline, generation, scan_state, durable).await;
        session.finish(written, Step::SaveScanState).await
    }

    async fn scan_state(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let scan_state = rows::scan_state(session.conn(), pipeline).await?;
        session.end_with(Ok(scan_state)).await
    }

    async fn save_schema_history(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        history: &[u8],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = schema_history::save(session.conn(), pipeline, generation, history).await;
        session.finish(written, Step::SaveSchemaHistory).await
    }

    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let history = schema_history::read(session.conn(), pipeline).await;
        session.end_with(history).await
    }

    async fn write_notes(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        added: &[Note],
        removed: &[Note],
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written =
            write::write_notes(session.conn(), pipeline, generation, added, removed).await;
        session.finish(written, Step::WriteNotes).await
    }

    async fn store_late_letters(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        late: &LateLetters,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = store_late(session.conn(), pipeline, generation, late).await;
        session.finish(written, Step::WriteNotes).await
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let notes = rows::notes(session.conn(), pipeline).await?;
        session.end_with(Ok(notes)).await
    }

    async fn questions(&self, only: Option<&PipelineId>) -> Result<Questions, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let questions = questions::read(session.conn(), only).await;
        session.end_with(questions).await
    }

    async fn write_question(
        &self,
        pipeline: &PipelineId,
        change: &QuestionChange,
    ) -> Result<bool, LedgerError> {
        let mut session = self.begin(Work::Resolve(pipeline)).await?;
        let written = questions::write(session.conn(), pipeline, change).await;
        session.finish(written, Step::WriteQuestion).await
    }

    fn earlier_ledgers(&self, pipeline: &PipelineId) -> Vec<String> {
        self.other_witnesses(pipeline)
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        let mut session = self.begin(Work::Read).await?;
        let page = crate::finished::page(session.conn(), pipeline, after).await;
        session.end_with(page).await
    }

    fn queues(self: Arc<Self>) -> Option<Arc<dyn crate::queues::Queues>> {
        Some(self)
    }

    async fn discharge(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        owed_by: Generation,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::discharge(session.conn(), pipeline, generation, owed_by).await;
        session.finish(written, Step::Discharge).await
    }

    async fn step_down(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Write(pipeline)).await?;
        let written = write::step_down(session.conn(), pipeline, generation).await;
        session.finish(written, Step::StepDown).await
    }

    async fn resolve(
        &self,
        pipeline: &PipelineId,
        resolution: &Resolution,
    ) -> Result<(), LedgerError> {
        let mut session = self.begin(Work::Resolve(pipeline)).await?;
        let written = write::resolve(session.conn(), pipeline, resolution).await;
        let mark = session.finish(written, Step::Resolve).await?;
        self.note(pipeline, mark).await;
        Ok(())
    }
}

async fn ask_for_lease(
    database: &impl Database,
    holder: &Holder,
    stale: Option<&LeaseAnswer>,
) -> Result<LeaseAnswer, LedgerError> {
    if let Some(scope) = database.pause_scope() {
        return pause::ask_for_lease(database, scope, holder, stale).await;
    }
    let mut session = database.begin(Work::TakeLease).await?;
    let current = write::current_lease(session.conn()).await?;
    let answer = lease::answer(
        current.as_ref().map(|(holder, counter)| (holder, *counter)),
        holder,
        stale,
    );
    if answer != LeaseAnswer::Taken {
        return session.end_with(Ok(answer)).await;
    }
    write::lease(
        session.conn(),
        holder,
        current.map_or(0, |(_, counter)| counter + 1),
    )
    .await?;
    database.with_new_lease(session.conn()).await?;
    session.commit(Step::TakeLease).await?;
    Ok(answer)
}

async fn read_facts(
    database: &impl Database,
    work: Work<'_>,
    pipeline: &PipelineId,
) -> Result<Option<PipelineFacts>, LedgerError> {
    let mut session = database.begin(work).await?;
    let facts = rows::facts(
        session.conn(),
        database.ledger_id(),
        pipeline,
        Extent::Needed,
    )
    .await?;
    session.end_with(Ok(facts)).await
}
