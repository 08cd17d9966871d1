//! A host's work for a paused pipeline: it releases the pipeline to the operator's commands,
//! finishes its pending commits and aborts, and shows those that remain.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{RwLock, watch};
use tokio::task::JoinSet;
use weir_ledger::{Ledger, LedgerError, Pause, Pauses, Times};
use weir_protocol::{Generation, PipelineFacts, PipelineId, PipelineState};

use super::queues;
use crate::base::ask;
use crate::base::clock::{self, Backoff};
use crate::base::lease::{Claim, Lease};
use crate::base::observed::Observed;
use crate::base::shutdown::Shutdown;
use crate::base::stop::{Stop, Then};
use crate::ports::endpoints::Pipeline;
use crate::recovery::sweep::QuietTimes;
use crate::running::driver::GenerationEnd;
use crate::running::pause::{HeldPipeline, PausedFacts, facts_of};
use crate::running::supervisor::Supervisor;
use crate::status::budget::{self, Prepared};
use crate::status::owed::Owed;
use crate::status::progress::{self, PipelineProgress, Progress, Publisher, Waiting};

/// How often a host reads the ledger's pauses.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The first and the longest wait between two attempts to finish the pending commits and aborts.
/// Commands get the pipeline's lease during that wait.
const FIRST_WAIT: Duration = Duration::from_secs(2);
const LONGEST_WAIT: Duration = Duration::from_secs(60);

/// Follows the ledger's pauses.
///
/// The default watcher never reports a pause.
#[derive(Default)]
pub(super) struct PauseWatcher {
    pub(super) pauses: Arc<Observed<Pauses>>,
    _task: JoinSet<()>,
}

impl PauseWatcher {
    /// Reads the pauses, and keeps reading them. Returns `None` if a shutdown is requested while the
    /// ledger does not respond.
    pub(super) async fn start(
        ledger: Arc<dyn Ledger>,
        lease: &Lease,
        shutdown: &Shutdown,
    ) -> Result<Option<Self>, Stop> {
        let what = "a pipeline is paused";
        let first = ask::until_answered_or(lease, what, shutdown.wait(), || ledger.pauses());
        let Some(first) = first.await?.transpose()? else {
            return Ok(None);
        };
        let pauses = Arc::new(Observed::new(first));
        let newest = pauses.clone();
        let mut task = JoinSet::new();
        task.spawn(async move {
            loop {
                clock::sleep(POLL_INTERVAL).await;
                match ledger.pauses().await {
                    Ok(read) if newest.see(|known| *known == read) => {}
                    Ok(read) => newest.change(|known| *known = read),
                    Err(error) => tracing::debug!(%error, "cannot look for paused pipelines"),
                }
            }
        });
        Ok(Some(Self {
            pauses,
            _task: task,
        }))
    }
}

/// One paused pipeline of a host.
pub(super) struct PausedPipeline {
    pub(super) id: PipelineId,
    /// `None` if this host does not run the pipeline, and so only releases it.
    pub(super) pipeline: Option<Pipeline>,
    /// This host, as a candidate for the pipeline's lease.
    pub(super) claim: Claim,
    /// The ledger's lease.
    pub(super) lease: Lease,
    pub(super) pauses: Arc<Observed<Pauses>>,
    /// The supervisors of the pipeline and of its replay queues share this lock while they run.
    pub(super) supervisors: Arc<RwLock<()>>,
    pub(super) shutdown: Shutdown,
    pub(super) progress: watch::Sender<Progress>,
    pub(super) quiet_times: QuietTimes,
    /// Whether the last attempt has ended with an error that only an operator can fix.
    pub(super) needs_operator: bool,
    /// The pipeline and its replay queues, as far as this pause has dealt with them.
    pub(super) members: BTreeMap<PipelineId, Member>,
}

/// What a host remembers of a paused pipeline or replay queue between two attempts.
pub(super) struct Member {
    /// The newest generation after the last attempt. A newer one belongs to another process.
    generation: Generation,
    quiet_times: QuietTimes,
}

impl PausedPipeline {
    /// Runs until the host shuts down or the pause ends. Returns like [`Supervisor::run`].
    pub(super) async fn run(mut self) -> (PipelineId, QuietTimes, Result<GenerationEnd, Stop>) {
        let lease = self.lease.clone();
        let result = tokio::select! {
            biased;
            lost = lease.lost() => Err(Stop::from_lease(lost)),
            ending = self.keep_paused() => Ok(ending),
        };
        self.forget_source_state();
        // The host starts a replay queue again only if it has waiting records.
        for queue in self.members.keys().filter(|member| **member != self.id) {
            Publisher::new(self.progress.clone(), queue.clone())
                .update(|progress| progress.state = progress::PipelineState::Done);
        }
        self.quiet_times.note_other_process();
        (self.id, self.quiet_times, result)
    }

    async fn keep_paused(&mut self) -> GenerationEnd {
        let supervisors = self.supervisors.clone();
        let _alone = supervisors.write().await;
        self.forget_source_state();
        if self.pipeline.is_some() {
            tracing::info!(pipeline = %self.id, "the pipeline is paused");
            self.publisher(&self.id).update(|_| {});
        }
        let mut backoff = Backoff::new(FIRST_WAIT, LONGEST_WAIT);
        let mut ending = GenerationEnd::ShutDown;
        while !self.shutdown.asked() {
            let before = self.pause().await.ok().flatten();
            let is_done = match self.attempt().await {
                Ok(is_done) => is_done,
                Err(stop) => {
                    tracing::warn!(
                        pipeline = %self.id,
                        code = stop.code.text,
                        "cannot complete the pause yet: {}",
                        stop.message
                    );
                    false
                }
            };
            if is_done && self.pipeline.is_none() {
                break;
            }
            if is_done {
                ending = GenerationEnd::ShutDown;
                backoff.reset();
            } else {
                ending = GenerationEnd::Outstanding;
            }
            // An attempt that has taken the lease has raised its counter itself.
            let known = match is_done {
                true => before,
                false => self.pause().await.ok().flatten(),
            };
            let wait = backoff.pause();
            tokio::select! {
                biased;
                () = self.shutdown.wait() => {}
                () = clock::sleep(wait), if !is_done && !self.needs_operator => {}
                () = self.next_command(known) => self.needs_operator = false,
            }
        }
        ending
    }

    /// An operator may replace files and reset the pipeline during the pause. A source that still
    /// had the old files open would then read both the old and the new ones.
    fn forget_source_state(&self) {
        if let Some(pipeline) = &self.pipeline {
            pipeline.endpoints.forget_source_state();
        }
    }

    /// Returns when another process has used the pipeline's lease since `known` was read, or has
    /// paused the pipeline anew.
    async fn next_command(&self, known: Option<Pause>) {
        // The watcher's pauses may be older than `known`.
        clock::sleep(POLL_INTERVAL).await;
        let is_newer = |pauses: &Pauses| {
            let pause = pauses.get(&self.id)?;
            let is_newer = known
                .as_ref()
                .is_none_or(|known| !pause.is_released || pause.counter > known.counter);
            is_newer.then_some(())
        };
        self.pauses.wait_for(is_newer).await;
    }

    async fn pause(&self) -> Result<Option<Pause>, LedgerError> {
        Ok(self.claim.ledger.pauses().await?.remove(&self.id))
    }

    /// Releases the pipeline if it is not released yet, and tries once to finish its transactions.
    /// Returns whether nothing is left to do.
    async fn attempt(&mut self) -> Result<bool, Stop> {
        let Some(pause) = self.pause().await? else {
            return Ok(true);
        };
        if pause.is_released && !pause.is_held_by_host && self.show_pending().await?.is_empty() {
            return Ok(true);
        }
        let may_be_alive = |facts: &PipelineFacts| match facts.pipeline == self.id {
            true => self.quiet_times.may_be_alive(facts),
            false => self.quiet_times.for_other_pipeline().may_be_alive(facts),
        };
        let held = HeldPipeline::take(&self.claim, &self.id, may_be_alive, &self.shutdown).await?;
        let Some(held) = held else {
            return Ok(!self.shutdown.asked());
        };
        let settled = self.settle(&held).await;
        held.release().await;
        settled?;
        Ok(self.show_pending().await?.is_empty())
    }

    /// Runs a generation that only commits and aborts, for the pipeline and for each replay queue
    /// that needs one.
    async fn settle(&mut self, held: &HeldPipeline) -> Result<(), Stop> {
        let pending = self.show_pending().await?;
        let Some(own) = self.pipeline.clone().filter(|_| !self.needs_operator) else {
            return Ok(());
        };
        for PausedFacts { facts, queue } in pending {
            let pipeline = match queue {
                Some(source) => queues::pipeline(&own, source),
                None => Some(own.clone()),
            };
            let Some(mut pipeline) = pipeline else {
                continue;
            };
            pipeline.settings.settles_only = true;
            let supervisor = Supervisor::new(
                pipeline,
                (held.ledger.clone(), held.lease.clone()),
                self.publisher(&facts.pipeline),
                self.quiet_times_for(&facts),
                self.shutdown.clone(),
            );
            let (id, quiet_times, result) = supervisor.run().await;
            if let Err(stop) = &result {
                stop.log(&id);
            }
            self.needs_operator |= result.is_err_and(|stop| stop.then == Then::EndPipeline);
            let after = held.ledger.peek(&id).await?;
            let generation = after.map_or(facts.generation, |after| after.generation);
            let member = Member {
                generation,
                quiet_times,
            };
            self.members.insert(id, member);
        }
        Ok(())
    }

    /// When the earlier generations of a pipeline or a replay queue stopped sending requests.
    fn quiet_times_for(&self, facts: &PipelineFacts) -> QuietTimes {
        let mut quiet_times = match self.members.get(&facts.pipeline) {
            Some(member) if member.generation == facts.generation => {
                return member.quiet_times.clone();
            }
            _ if facts.pipeline == self.id => self.quiet_times.clone(),
            _ => self.quiet_times.for_other_pipeline(),
        };
        quiet_times.note_other_process();
        quiet_times
    }

    /// Publishes the pending commits and aborts, and returns the facts of those pipelines and
    /// replay queues that have any. It returns none if this host does not run the pipeline.
    async fn show_pending(&mut self) -> Result<Vec<PausedFacts>, Stop> {
        let mut pending = Vec::new();
        if self.pipeline.is_none() {
            return Ok(pending);
        }
        let ledger = self.claim.ledger.clone();
        for member in facts_of(&ledger, &self.id).await? {
            let facts = &member.facts;
            let id = &facts.pipeline;
            let times = ledger.times(id).await?;
            let is_pending = !Owed::of(facts, &times)?.is_nothing();
            if is_pending || *id == self.id || self.members.contains_key(id) {
                let state = PipelineState::from_facts(facts)?;
                self.publisher(id)
                    .update(|progress| show(progress, facts, &state, &times));
            }
            if is_pending {
                pending.push(member);
            }
        }
        Ok(pending)
    }

    fn publisher(&self, id: &PipelineId) -> Publisher {
        Publisher::of_paused(self.progress.clone(), id.clone())
    }
}

/// Shows the facts of a pipeline that has no running generation. The ages of its transactions keep
/// growing, so that an alert fires before they expire.
fn show(
    progress: &mut PipelineProgress,
    facts: &PipelineFacts,
    state: &PipelineState,
    times: &Times,
) {
    let manifest = &facts.manifest;
    let age = |handle: &_| budget::age(times, handle);
    progress.set_manifest(manifest);
    if progress.source.is_empty() {
        progress.source.clone_from(&manifest.source);
    }
    progress.decided = facts.head.epoch.0;
    progress.open_since = None;
    progress.prepared = Prepared::look(state.unconfirmed(), manifest, age);
    progress.waiting = Vec::from_iter(state.unconfirmed().map(|handle| Waiting {
        transaction: handle.transaction.clone(),
        records: handle.records(),
        prepared: Prepared::look([handle], manifest, age),
    }));
    progress.unconfirmed = u32::try_from(progress.waiting.len()).unwrap_or(u32::MAX);
    progress.sweeps = u32::try_from(facts.debts.len()).unwrap_or(u32::MAX);
    if progress.waiting.is_empty() {
        progress.refusals.clear();
    }
    // A command may move the positions, and no timer is called during a pause.
    progress.partitions.clear();
    progress.failing_timers.clear();
}
