//! A running case: its instances, its transactions, and the records that the target must show.

mod checking;
mod offering;
mod sending;

use std::sync::Arc;
use std::time::Duration;

use weir_ledger::{Claim, Rights};
use weir_pipeline::clock;
use weir_protocol::{Lane, LedgerId, PipelineId, SplitId, Verdict};
use weir_records::{Batch, Bounds, Framing, Guarantee, Role, Size};

use crate::answer::{CaseExit, Checked, ErrorClass, SuiteError, is_success};
use crate::bench::TestBench;
use crate::journal::Journal;
use crate::subject::TestInstance;
use crate::table::RowGenerator;
use crate::target::{PUBLISH_LIMIT, TargetView};

pub(crate) use offering::{OfferOutcome, WriteProgress, fill};
pub(crate) use sending::TestPart;

/// The number of batches in an ordinary epoch of a case.
pub(crate) const BATCHES: u32 = 3;
/// The number of records in an ordinary batch of a case.
pub(crate) const RECORDS: u32 = 5;
/// The number of records that are written to measure how often a plugin waits for its target.
const PROBE_RECORDS: u32 = 128;
/// The budget of disk syncs or network round trips for a case with large epochs. It applies to a
/// plugin that waits for its target after each record.
const MAX_WAITS: u32 = 4096;
/// The name of the test pipeline, unless a case renames it.
const PIPELINE: &str = "verify";

/// The state of one running case. A case opens its instances and gets its labels and records here.
#[derive(Debug)]
pub(crate) struct Trial {
    pub(crate) bench: Arc<TestBench>,
    pipeline: PipelineId,
    /// A private ledger in memory, which issues labels and permits.
    rights: Rights,
    /// The case's split. Its name is random, so that no record has the id of one from an earlier
    /// case or run.
    split: SplitId,
    /// What the target showed before the case.
    before: TargetView,
    /// How long the target may take to show committed records.
    patience: Duration,
    journal: Journal,
    next_record: u64,
    /// The number of instances that the case has opened.
    opened: u32,
    /// The transactions of the case that may be open, so that they can be aborted if it fails.
    claims: Vec<Claim>,
    pub(crate) notes: Vec<String>,
}

/// A prepared transaction.
#[derive(Clone, Debug)]
pub(crate) struct PreparedTransaction {
    pub(crate) claim: Claim,
    pub(crate) handle: Vec<u8>,
}

impl PreparedTransaction {
    pub(crate) fn new(claim: &Claim, handle: Vec<u8>) -> Self {
        Self {
            claim: claim.clone(),
            handle,
        }
    }
}

impl Trial {
    /// Starts a case, and records what the target shows before it.
    pub(crate) async fn new(bench: Arc<TestBench>) -> Result<Self, SuiteError> {
        let before = bench.target.at_start().await?;
        let (pipeline, rights) = rights(&bench, PIPELINE)?;
        let split = split(format!("verify-{:016x}", u64::from_be_bytes(random()?)))?;
        let journal = Journal::default();
        Ok(Self {
            bench,
            pipeline,
            rights,
            split,
            before,
            patience: PUBLISH_LIMIT,
            journal,
            next_record: 0,
            opened: 0,
            claims: Vec::new(),
            notes: Vec::new(),
        })
    }

    /// The case's split, or with a non-empty `suffix` a further split that no other case uses.
    pub(crate) fn split(&self, suffix: &str) -> Checked<SplitId> {
        Ok(split(format!("{}{suffix}", self.split.as_str()))?)
    }

    /// Continues under another pipeline name.
    pub(crate) fn rename(&mut self, pipeline: &str) -> Checked {
        (self.pipeline, self.rights) = rights(&self.bench, pipeline)?;
        Ok(())
    }

    /// Adds a remark, which the report shows if the case passes.
    pub(crate) fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    /// Skips the case if the sink has no transactions.
    pub(crate) fn needs_transactions(&self) -> Checked {
        match self.guarantee() {
            Guarantee::ExactlyOnce => Ok(()),
            Guarantee::Idempotent => CaseExit::not_applicable(
                "the plugin promises no transactions, only that a record that is sent again \
                 overwrites its earlier copy",
            ),
            Guarantee::AtLeastOnce => {
                CaseExit::not_applicable("the plugin promises no transactions, only at-least-once")
            }
            Guarantee::Deferred => CaseExit::not_applicable(
                "the plugin is a deferred sink, so Weir manages its transactions",
            ),
        }
    }

    /// Skips the case unless the sink is idempotent, and the suite can see the effect of a replay.
    pub(crate) fn needs_replays(&self) -> Checked {
        match self.guarantee() {
            Guarantee::Idempotent => self.needs_inspection(),
            Guarantee::ExactlyOnce | Guarantee::AtLeastOnce | Guarantee::Deferred => {
                CaseExit::not_applicable("only for idempotent plugins")
            }
        }
    }

    /// Returns the generator of typed rows. Skips the case if the config has no `types`, or if the
    /// suite cannot inspect the target.
    pub(crate) fn table(&self) -> Checked<Arc<RowGenerator>> {
        self.needs_inspection()?;
        self.bench.samples.table().cloned().map_or_else(
            || CaseExit::not_applicable("the config has no `types` for JSON records"),
            Ok,
        )
    }

    /// Skips the case if the config has no `types` with a key, or if the suite cannot inspect the
    /// target.
    pub(crate) fn needs_copy(&self) -> Checked {
        self.needs_inspection()?;
        if self.bench.samples.copy().is_none() {
            return CaseExit::not_applicable("the config has no `types` with a primary key");
        }
        Ok(())
    }

    /// Skips the case without a `count` or a `read` command.
    pub(crate) fn needs_inspection(&self) -> Checked {
        if self.counts() {
            Ok(())
        } else {
            CaseExit::not_applicable(
                "the suite cannot inspect the target; add a command under `read`",
            )
        }
    }

    pub(crate) fn guarantee(&self) -> Guarantee {
        self.bench.plugin.description().guarantee
    }

    pub(crate) async fn open(&mut self, role: Role, lane: Lane) -> Checked<TestInstance> {
        self.opened += 1;
        let name = format!("{} {}", role.as_str(), self.opened);
        let answer = self.bench.open(&self.pipeline, role, lane).await;
        let expected = "success: a probe was opened under the same config";
        let instance = answer
            .map_err(|error| CaseExit::failed(format!("open of {name}"), expected, &error))?;
        Ok(TestInstance::new(
            instance,
            self.bench.clone(),
            self.journal.clone(),
            name,
        ))
    }

    /// Opens a writer of lane 0.
    pub(crate) async fn writer(&mut self) -> Checked<TestInstance> {
        self.open(Role::Writer, Lane(0)).await
    }

    pub(crate) async fn committer(&mut self) -> Checked<TestInstance> {
        self.open(Role::Committer, Lane(0)).await
    }

    /// Starts the next epoch, and returns its transaction in lane 0.
    pub(crate) fn claim(&mut self) -> Checked<Claim> {
        self.claim_of(Lane(0))
    }

    pub(crate) fn claim_of(&mut self, lane: Lane) -> Checked<Claim> {
        self.claims_of_all_lanes()?
            .into_iter()
            .nth(lane.0 as usize)
            .ok_or_else(|| bug("an epoch without this lane"))
    }

    /// Starts the next epoch, and returns its transactions, one per lane.
    pub(crate) fn claims_of_all_lanes(&mut self) -> Checked<Vec<Claim>> {
        let claims = self.rights.claim(&self.bench.id)?;
        self.claims.extend(claims.iter().cloned());
        Ok(claims)
    }

    /// Declares that all transactions so far are committed or aborted.
    pub(crate) fn forget_claims(&mut self) {
        self.claims.clear();
    }

    /// Batches of the next records, framed as the format's source frames them.
    pub(crate) fn batches(&mut self, batches: u32, records: u32) -> Vec<Batch> {
        let framing = self.bench.samples.framing();
        (0..batches).map(|_| self.batch(records, framing)).collect()
    }

    /// Full batches of the next records, until they exceed the bounds.
    pub(crate) fn batches_beyond(&mut self, bounds: Bounds) -> Vec<Batch> {
        let mut batches = Vec::new();
        let mut size = Size::default();
        while bounds.allow(size) {
            let batch = self.batch(u32::MAX, self.bench.samples.framing());
            size = size + batch.size();
            batches.push(batch);
        }
        batches
    }

    /// A batch of the next `records` records, or of fewer if the profile's limits require that.
    pub(crate) fn batch(&mut self, records: u32, framing: Framing) -> Batch {
        let capacity = self.bench.capacity;
        let batch =
            self.bench
                .samples
                .batch(&self.split, self.next_record, records, capacity, framing);
        self.next_record += u64::from(batch.count);
        batch
    }

    /// The number of records per batch with which a case of `batches` batches stays quick. That is
    /// a full batch, unless the plugin waits for its target after each record. To find out, this
    /// function delivers `PROBE_RECORDS` records.
    pub(crate) async fn affordable_records(&mut self, batches: u32) -> Checked<u32> {
        let waits = if self.bench.plugin.is_deferred() {
            self.waits_of_a_part().await?
        } else {
            self.waits_of_an_epoch().await?
        };
        let full = self.bench.capacity.records;
        Ok(if waits < PROBE_RECORDS {
            full
        } else {
            (MAX_WAITS * PROBE_RECORDS / waits / batches)
                .max(1)
                .min(full)
        })
    }

    /// Commits `PROBE_RECORDS` records, and returns how often the writer waited for its target.
    async fn waits_of_an_epoch(&mut self) -> Checked<u32> {
        let mut writer = self.writer().await?;
        let mut committer = self.committer().await?;
        let probe = self.batches(1, PROBE_RECORDS);
        writer.plan(None);
        let ready = self.prepare_these(&mut writer, &probe).await?;
        let waits = writer.activity().answers;
        self.commit(&mut committer, &ready).await?;
        writer.end().await?;
        committer.end().await?;
        Ok(waits)
    }

    /// Reserves `records` record numbers, and returns the first.
    pub(crate) fn take_numbers(&mut self, records: u64) -> u64 {
        let first = self.next_record;
        self.next_record += records;
        first
    }

    /// Writes and prepares a transaction of the next epoch, with a few new records.
    pub(crate) async fn prepare(
        &mut self,
        writer: &mut TestInstance,
    ) -> Checked<PreparedTransaction> {
        let batches = self.batches(BATCHES, RECORDS);
        self.prepare_these(writer, &batches).await
    }

    /// Writes and prepares a transaction of the next epoch, with these batches.
    pub(crate) async fn prepare_these(
        &mut self,
        writer: &mut TestInstance,
        batches: &[Batch],
    ) -> Checked<PreparedTransaction> {
        writer.prepare(&self.claim()?, batches).await
    }

    /// Prepares a transaction with `records` new records in each batch, in a writer that then ends.
    pub(crate) async fn prepare_in_new_writer(
        &mut self,
        records: u32,
    ) -> Checked<PreparedTransaction> {
        let mut writer = self.writer().await?;
        let batches = self.batches(BATCHES, records);
        let ready = self.prepare_these(&mut writer, &batches).await?;
        writer.end().await?;
        Ok(ready)
    }

    /// Commits these transactions one by one, in a committer that then ends.
    pub(crate) async fn commit_in_new_committer(&mut self, all: &[PreparedTransaction]) -> Checked {
        let mut committer = self.committer().await?;
        for ready in all {
            self.commit(&mut committer, ready).await?;
        }
        committer.end().await
    }

    /// Commits a prepared transaction. Retries on `unavailable`, as a host does.
    pub(crate) async fn commit(
        &mut self,
        committer: &mut TestInstance,
        ready: &PreparedTransaction,
    ) -> Checked<Verdict> {
        let expected = "committed or already-committed: the transaction is prepared, and its \
                        checkpoint has completed";
        self.verdict(committer, ready, expected, is_success).await
    }

    /// Commits a prepared transaction with retries, and requires a verdict that satisfies `holds`.
    pub(crate) async fn verdict(
        &mut self,
        committer: &mut TestInstance,
        ready: &PreparedTransaction,
        expected: &str,
        holds: impl Fn(Verdict) -> bool,
    ) -> Checked<Verdict> {
        let reply = committer.commit_with_retries(ready).await?;
        let answer = reply.is(expected, |answer| answer.is_ok_and(holds))?;
        let verdict = answer.map_err(|_| SuiteError::bug("an error was taken for a verdict"))?;
        if is_success(verdict) {
            self.mark_committed(ready);
        }
        Ok(verdict)
    }

    /// Marks a transaction as committed in the journal, so that the target must show its records.
    pub(crate) fn mark_committed(&mut self, ready: &PreparedTransaction) {
        self.journal
            .commit(ready.claim.transaction().label.as_str());
    }

    /// Writes, prepares and commits an ordinary epoch.
    pub(crate) async fn prepare_and_commit(
        &mut self,
        writer: &mut TestInstance,
        committer: &mut TestInstance,
    ) -> Checked {
        let ready = self.prepare(writer).await?;
        self.commit(committer, &ready).await.map(drop)
    }

    /// Checks that new instances can still write and commit an epoch.
    pub(crate) async fn prepare_and_commit_in_new_instances(&mut self) -> Checked {
        let batches = self.batches(BATCHES, RECORDS);
        self.commit_in_new_instances(&batches).await
    }

    /// Writes and commits these batches as one epoch, in a writer and a committer that are open at
    /// the same time.
    async fn commit_in_new_instances(&mut self, batches: &[Batch]) -> Checked {
        let mut writer = self.writer().await?;
        let mut committer = self.committer().await?;
        let ready = self.prepare_these(&mut writer, batches).await?;
        self.commit(&mut committer, &ready).await?;
        writer.end().await?;
        committer.end().await
    }

    /// Aborts a transaction in a new instance.
    pub(crate) async fn discard(&mut self, claim: &Claim) -> Checked {
        let mut committer = self.committer().await?;
        committer
            .must_abort(claim, "it belongs to no completed checkpoint")
            .await?;
        committer.end().await
    }

    /// Waits until late requests of dead instances can no longer take effect.
    pub(crate) async fn wait_for_requests(&self) {
        clock::sleep(Duration::from_millis(u64::from(
            self.bench.profile.settle_ms,
        )))
        .await;
    }

    /// Whether there is a `count` or a `read` command.
    pub(crate) fn counts(&self) -> bool {
        self.bench.target.can_inspect()
    }

    /// Writes and commits the aborted records of an idempotent sink again, as a host does.
    /// Otherwise a slow target could show them in the middle of the next case.
    pub(crate) async fn replay(&mut self) -> Checked {
        let batches = self.journal.uncommitted();
        if self.guarantee() != Guarantee::Idempotent || batches.is_empty() {
            return Ok(());
        }
        self.commit_in_new_instances(&batches).await
    }

    /// Ends a case: replays aborted records if needed, and checks the target a last time. The next
    /// case starts from that view.
    pub(crate) async fn finish(&mut self) -> Checked {
        self.replay().await?;
        let view = if self.opened == 0 {
            std::mem::take(&mut self.before)
        } else {
            self.view("at the end of the case").await?
        };
        self.bench.target.keep(view);
        Ok(())
    }

    /// Tries to abort the transactions of a failed case.
    pub(crate) async fn clean_up(&mut self) {
        if self.claims.is_empty() {
            return;
        }
        let Ok(mut committer) = self.committer().await else {
            return;
        };
        for claim in std::mem::take(&mut self.claims) {
            if !committer.usable() {
                return;
            }
            let answer = committer.abort(&claim).await;
            tracing::debug!(label = %claim.transaction().label, ?answer, "aborted after a failed case");
        }
        let _ = committer.end().await;
    }
}

fn rights(bench: &TestBench, pipeline: &str) -> Result<(PipelineId, Rights), SuiteError> {
    let pipeline: PipelineId = pipeline.parse().map_err(SuiteError::internal)?;
    let rights = Rights::new(
        LedgerId::from_random(random()?),
        pipeline.clone(),
        bench.manifest(),
    )?;
    Ok((pipeline, rights))
}

fn split(name: String) -> Result<SplitId, SuiteError> {
    SplitId::try_from(name).map_err(SuiteError::internal)
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N], SuiteError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)
        .map_err(|error| SuiteError::internal(format!("no randomness: {error}")))?;
    Ok(bytes)
}

pub(crate) fn bug(what: &str) -> CaseExit {
    SuiteError::bug(what).into()
}

/// Whether an answer is the contract's error `conflict`.
pub(crate) fn is_conflict<T>(answer: &Result<T, ErrorClass>) -> bool {
    matches!(answer, Err(ErrorClass::Conflict))
}
