//! Keeps the running pipelines equal to the configured ones.
//!
//! A changed pipeline finishes its epoch, ends, and starts again from the ledger, as it does in a
//! restart of the host. Two rules keep that safe. The new supervisor starts only after the old one
//! has ended. And it inherits the old one's [`QuietTimes`], so that its sweep still waits for late
//! requests.
//!
//! A pause works like such a change. It replaces the supervisor with a [`PausedPipeline`], and the
//! end of the pause replaces that with a new supervisor.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{RwLock, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_ledger::{Ledger, Pauses};
use weir_protocol::PipelineId;

use super::paused::{PauseWatcher, PausedPipeline};
use super::queues::QueueWatcher;
use super::{Host, Outcome, Pipeline, Pipelines};
use crate::base::lease::Lease;
use crate::base::shutdown::{self, Shutdown, Stopper};
use crate::base::stop::{Stop, Then};
use crate::base::{clock, codes, questions};
use crate::ports::queue::QueueSource;
use crate::recovery::sweep::QuietTimes;
use crate::running::driver::GenerationEnd;
use crate::running::supervisor::Supervisor;
use crate::running::supervisor::rotation::{RotationRetries, START_PHASE};
use crate::status::progress::{Contact, Progress, Publisher};

pub(super) struct RunningPipelines<'a> {
    host: &'a Host,
    lease: Lease,
    /// The initial [`QuietTimes`] of a pipeline that has not run in this process yet.
    first_quiet_times: QuietTimes,
    /// The [`QuietTimes`] of each pipeline that has run in this process, for its next supervisor.
    quiet_times: BTreeMap<PipelineId, QuietTimes>,
    unused_for: Option<Duration>,
    /// The end of the [`START_PHASE`].
    started: Instant,
    configured: Pipelines,
    states: BTreeMap<PipelineId, SupervisorState>,
    tasks: JoinSet<TaskEnd>,
    pause_watcher: PauseWatcher,
    /// The pauses that this host follows now.
    pauses: Pauses,
    /// The pipelines whose task is a [`PausedPipeline`].
    paused_tasks: BTreeSet<PipelineId>,
    /// The tasks that release paused pipelines which this host does not run. They end with the host.
    releases: JoinSet<TaskEnd>,
    /// See [`PausedPipeline::supervisors`].
    supervisors: BTreeMap<PipelineId, Arc<RwLock<()>>>,
}

type TaskEnd = (PipelineId, QuietTimes, Result<GenerationEnd, Stop>);

/// A pipeline that has stopped with a question.
struct WaitingPipeline {
    id: PipelineId,
    /// The pipeline under whose name the ledger stores the question.
    owner: PipelineId,
    /// The id of the question.
    question: String,
    /// Whether the pipeline follows its source, so that the host stays up for the answer.
    is_followed: bool,
}

enum SupervisorState {
    Running(Stopper),
    /// The pipeline was changed, removed, paused or resumed, and its task finishes its work.
    Draining(Stopper),
    Ended(Result<GenerationEnd, Stop>),
}

impl<'a> RunningPipelines<'a> {
    pub(super) fn new(
        host: &'a Host,
        lease: Lease,
        first_quiet_times: QuietTimes,
        unused_for: Option<Duration>,
        stopped: Vec<(PipelineId, Stop)>,
    ) -> Self {
        let states = stopped
            .into_iter()
            .map(|(id, stop)| (id, SupervisorState::Ended(Err(stop))))
            .collect();
        Self {
            host,
            lease,
            first_quiet_times,
            quiet_times: BTreeMap::new(),
            unused_for,
            started: clock::now() + START_PHASE,
            configured: Pipelines::new(),
            states,
            tasks: JoinSet::new(),
            pause_watcher: PauseWatcher::default(),
            pauses: Pauses::new(),
            paused_tasks: BTreeSet::new(),
            releases: JoinSet::new(),
            supervisors: BTreeMap::new(),
        }
    }

    /// Returns when every pipeline has ended. If one loses the right to decide, all have lost it,
    /// so the host ends at once.
    pub(super) async fn run(
        mut self,
        shutdown: &Shutdown,
        has_stood_by: bool,
    ) -> Result<Outcome, Stop> {
        if has_stood_by {
            // No operator watches a takeover, and the credentials may have changed since the start.
            self.started = clock::now();
        }
        let heartbeats = publish_heartbeats(self.lease.clone(), &self.host.progress);
        let supervised = tokio::select! {
            biased;
            never = heartbeats => match never {},
            supervised = self.supervise(shutdown, has_stood_by) => supervised,
        };
        if let Err(stop) = supervised {
            self.tasks.shutdown().await;
            return Err(stop);
        }
        let mut stopped = Vec::new();
        let mut outstanding = Vec::new();
        for (id, state) in self.states {
            match state {
                SupervisorState::Ended(Err(stop)) => stopped.push((id, stop)),
                SupervisorState::Ended(Ok(GenerationEnd::Outstanding)) => outstanding.push(id),
                _ => {}
            }
        }
        Ok(match (stopped.is_empty(), outstanding.is_empty()) {
            (false, _) => Outcome::Stopped { pipelines: stopped },
            (true, false) => Outcome::Outstanding {
                pipelines: outstanding,
            },
            (true, true) => Outcome::Done,
        })
    }

    async fn supervise(&mut self, shutdown: &Shutdown, has_stood_by: bool) -> Result<(), Stop> {
        let mut pipelines = self.host.pipelines.clone();
        let mut queues = QueueWatcher::start(self.host.ledger.clone().queues()).await;
        if self.host.is_active_host() {
            let ledger = self.host.ledger.clone();
            let Some(watcher) = PauseWatcher::start(ledger, &self.lease, shutdown).await? else {
                return Ok(());
            };
            self.pauses = watcher.pauses.see(Pauses::clone);
            self.pause_watcher = watcher;
        }
        self.adopt(&mut pipelines, shutdown).await?;
        let newest_pauses = self.pause_watcher.pauses.clone();
        for id in self.unreleased(&Pauses::new()) {
            self.release(id);
        }
        // A reload during standby may have removed pipelines.
        for id in self
            .host
            .checkpoints
            .pipelines()
            .iter()
            .filter(|id| !self.configured.contains_key(*id))
        {
            self.host.checkpoints.remove(id);
        }
        let mut finishing = false;
        let mut ending_now = false;
        let mut has_reloaded = false;
        loop {
            let waiting = self.waiting();
            let stays_up = self.tasks.is_empty() && waiting.iter().any(|it| it.is_followed);
            // A stop comes first, so that no pipeline starts after it. A reload comes before the
            // last pipeline's end, which ends the host.
            tokio::select! {
                biased;
                () = shutdown.wait(), if !finishing => {
                    finishing = true;
                    for stopper in self.stoppers() {
                        stopper.finish();
                    }
                }
                () = shutdown.wait_now(), if !ending_now => {
                    ending_now = true;
                    for stopper in self.stoppers() {
                        stopper.now();
                    }
                }
                Ok(()) = pipelines.changed(), if !finishing => {
                    has_reloaded = true;
                    self.interrupt_replays(&mut queues);
                    for id in self.adopt(&mut pipelines, shutdown).await? {
                        self.forget(&id).await;
                    }
                }
                pauses = newest_pauses.wait_for(|newest| (*newest != self.pauses).then(|| newest.clone())), if !finishing => {
                    self.follow_pauses(pauses, &mut queues);
                }
                Some(_) = self.releases.join_next() => {}
                due = queues.due(), if !finishing => {
                    for source in due {
                        self.replay(source, &mut queues);
                    }
                }
                answered = until_answered(&*self.host.ledger, &waiting), if !finishing && !waiting.is_empty() => {
                    for id in answered {
                        self.continue_after_answer(id, &mut queues);
                    }
                }
                // A pattern of topics may have no pipeline until its first topic appears.
                ended = self.tasks.join_next(), if finishing || !(stays_up || self.host.pipelines.borrow().is_empty()) => {
                    let Some(ended) = ended else {
                        // The last commits may have left dead letters in the ledger.
                        let due = if finishing { Vec::new() } else { queues.due_now().await };
                        for source in due {
                            self.replay(source, &mut queues);
                        }
                        if self.tasks.is_empty() {
                            return Ok(());
                        }
                        continue;
                    };
                    let (id, quiet_times, result) = ended.map_err(|error| Stop::internal(format!("a pipeline's task failed: {error}")))?;
                    self.quiet_times.insert(id.clone(), quiet_times);
                    // A mistake in a reload must not end the other pipelines.
                    if !finishing && !has_reloaded && self.must_give_way(&id, &result, has_stood_by) {
                        tracing::warn!(
                            pipeline = %id,
                            "this host exits and releases the lease, so that a host that has the \
                             window's state can take over. To run only the other pipelines, use \
                             `--pipeline`"
                        );
                        finishing = true;
                        for stopper in self.stoppers() {
                            stopper.finish();
                        }
                    }
                    let stop = result.as_ref().err().cloned();
                    self.ended(id.clone(), result, finishing).await?;
                    // If the host ends now, its summary has the error.
                    let goes_on = !self.tasks.is_empty() || self.waiting().iter().any(|it| it.is_followed);
                    if let Some(stop) = stop.filter(|_| goes_on) {
                        stop.log(&id);
                    }
                }
            }
        }
    }

    /// The pipelines that have stopped with a question.
    fn waiting(&self) -> Vec<WaitingPipeline> {
        let waiting = self.states.iter().filter_map(|(id, state)| {
            let SupervisorState::Ended(Err(stop)) = state else {
                return None;
            };
            let question = stop.question.as_ref()?;
            let pipeline = self.configured.get(id);
            let owner = pipeline.map_or(id, |it| questions::owner(question, id, &it.settings));
            let is_followed = pipeline.is_some_and(
                |Pipeline {
                     settings,
                     endpoints,
                 }| {
                    endpoints.is_followed() && settings.reads_source() && !settings.settles_only
                },
            );
            Some(WaitingPipeline {
                id: id.clone(),
                owner: owner.clone(),
                question: question.id.clone(),
                is_followed: is_followed && self.host.is_active_host(),
            })
        });
        waiting.collect()
    }

    fn continue_after_answer(&mut self, id: PipelineId, queues: &mut QueueWatcher) {
        tracing::info!(pipeline = %id, "the pipeline's question has an answer; starting again");
        if let Some(SupervisorState::Ended(Err(stop))) = self.states.get_mut(&id) {
            stop.question = None;
        }
        // A replay starts at the next poll of the queues.
        queues.started.remove(&id);
        if let Some(pipeline) = self.configured.get(&id).cloned() {
            self.start(id, pipeline, None);
        }
    }

    /// Whether this host should release the lease, because a pipeline lacks window state that
    /// another host may have. While this host holds the lease, the other one cannot run the
    /// pipeline.
    fn must_give_way(
        &self,
        id: &PipelineId,
        result: &Result<GenerationEnd, Stop>,
        has_stood_by: bool,
    ) -> bool {
        let may_be_elsewhere = has_stood_by
            || self
                .configured
                .get(id)
                .is_some_and(|pipeline| pipeline.endpoints.state_may_be_elsewhere());
        let is_followed = |pipeline: &Pipeline| pipeline.endpoints.is_followed();
        may_be_elsewhere
            && (!self.tasks.is_empty() || self.configured.get(id).is_some_and(is_followed))
            && result
                .as_ref()
                .is_err_and(|stop| stop.code == codes::STATE_GONE)
    }

    fn stoppers(&self) -> impl Iterator<Item = &Stopper> {
        self.states.values().filter_map(|state| match state {
            SupervisorState::Running(stopper) | SupervisorState::Draining(stopper) => Some(stopper),
            SupervisorState::Ended(_) => None,
        })
    }

    /// Records the newest configuration in the ledger, and then applies it. Returns the removed
    /// pipelines that have ended already.
    async fn adopt(
        &mut self,
        newest: &mut watch::Receiver<Pipelines>,
        shutdown: &Shutdown,
    ) -> Result<Vec<PipelineId>, Stop> {
        let pipelines = newest.borrow_and_update().clone();
        let is_recorded = !self.host.is_active_host()
            || self
                .host
                .record_configuration(&pipelines, &self.lease, shutdown)
                .await?;
        Ok(if is_recorded {
            self.configure(pipelines)
        } else {
            Vec::new()
        })
    }

    /// Starts new and stopped pipelines, and drains changed and removed ones. Returns the removed
    /// ones that have ended already.
    fn configure(&mut self, mut pipelines: Pipelines) -> Vec<PipelineId> {
        pipelines.retain(|id, _| self.host.runs(id));
        let mut removed = Vec::new();
        for (id, old) in std::mem::replace(&mut self.configured, pipelines.clone()) {
            if pipelines
                .get(&id)
                .is_some_and(|new| Arc::ptr_eq(&old.endpoints, &new.endpoints))
            {
                continue;
            }
            match self.states.remove(&id) {
                Some(SupervisorState::Running(stopper) | SupervisorState::Draining(stopper)) => {
                    if pipelines.contains_key(&id) {
                        stopper.announce_successor();
                    }
                    stopper.finish();
                    self.states.insert(id, SupervisorState::Draining(stopper));
                }
                _ if pipelines.contains_key(&id) => {}
                Some(SupervisorState::Ended(Err(stop))) => {
                    tracing::warn!(
                        pipeline = %id,
                        code = stop.code.text,
                        "the removed pipeline had failed, and its targets may hold uncommitted \
                         records: {}",
                        stop.message
                    );
                    removed.push(id);
                }
                _ => removed.push(id),
            }
        }
        for (id, pipeline) in pipelines {
            if matches!(
                self.states.get(&id),
                None | Some(SupervisorState::Ended(
                    Err(_) | Ok(GenerationEnd::Outstanding)
                ))
            ) {
                self.start(id, pipeline, None);
            }
        }
        removed
    }

    /// Drains the pipelines that were paused or resumed, so that their other task can start.
    fn follow_pauses(&mut self, pauses: Pauses, queues: &mut QueueWatcher) {
        let before = std::mem::replace(&mut self.pauses, pauses);
        let has_changed =
            |id: &&PipelineId| self.is_paused(id, &before) != self.is_paused(id, &self.pauses);
        let all = before.keys().chain(self.pauses.keys());
        let changed = all.chain(self.configured.keys()).filter(has_changed);
        for id in BTreeSet::from_iter(changed.cloned()) {
            let of_pipeline = queues
                .started
                .extract_if(.., |_, queue| queue.pipeline == id);
            for (queue, _) in of_pipeline {
                self.interrupt(&queue);
            }
            if self.is_paused(&id, &before) {
                tracing::info!(pipeline = %id, "the pipeline's pause has ended");
                // During the pause, a command may have run the pipeline or its replay queues.
                self.first_quiet_times.note_other_process();
                self.quiet_times
                    .values_mut()
                    .for_each(QuietTimes::note_other_process);
            }
            let Some(pipeline) = self.configured.get(&id).cloned() else {
                continue;
            };
            self.interrupt(&id);
            match self.states.remove(&id) {
                Some(SupervisorState::Running(stopper) | SupervisorState::Draining(stopper)) => {
                    self.states.insert(id, SupervisorState::Draining(stopper));
                }
                Some(SupervisorState::Ended(result)) => self.start(id, pipeline, result.err()),
                None => self.start(id, pipeline, None),
            }
        }
        for id in self.unreleased(&before) {
            self.release(id);
        }
    }

    /// Whether a pipeline or its pattern is paused. The pattern's pause also holds back the copies
    /// of topics that appear later.
    fn is_paused(&self, id: &PipelineId, pauses: &Pauses) -> bool {
        let pattern = self.configured.get(id).map(|it| &it.settings.template);
        let mut names = [id].into_iter().chain(pattern.into_iter().flatten());
        names.any(|name| pauses.contains_key(name))
    }

    /// The paused pipelines that this host does not run and must release, except for those that it
    /// already had to release with the pauses `before`.
    fn unreleased(&self, before: &Pauses) -> Vec<PipelineId> {
        let waits = |pauses: &Pauses, id: &PipelineId| {
            pauses.get(id).is_some_and(|pause| !pause.is_released)
        };
        let is_new = |id: &&PipelineId| {
            waits(&self.pauses, id) && !waits(before, id) && !self.configured.contains_key(*id)
        };
        self.pauses.keys().filter(is_new).cloned().collect()
    }

    fn release(&mut self, id: PipelineId) {
        let (_, never) = shutdown::channel();
        let quiet_times = self.first_quiet_times.clone();
        let paused = self.paused(id, None, quiet_times, never);
        self.releases.spawn(paused.run());
    }

    fn paused(
        &mut self,
        id: PipelineId,
        pipeline: Option<Pipeline>,
        quiet_times: QuietTimes,
        shutdown: Shutdown,
    ) -> PausedPipeline {
        PausedPipeline {
            supervisors: self.supervisors.entry(id.clone()).or_default().clone(),
            id,
            pipeline,
            claim: self.host.claim(),
            lease: self.lease.clone(),
            pauses: self.pause_watcher.pauses.clone(),
            shutdown,
            progress: self.host.progress.clone(),
            quiet_times,
            needs_operator: false,
            members: BTreeMap::new(),
        }
    }

    /// Asks a running task to finish, because another one will continue its work.
    fn interrupt(&self, id: &PipelineId) {
        if let Some(SupervisorState::Running(stopper)) = self.states.get(id) {
            stopper.announce_successor();
            stopper.finish();
        }
    }

    /// Stops the running replay pipelines at a reload, so that they start again under the new
    /// configuration.
    fn interrupt_replays(&self, queues: &mut QueueWatcher) {
        for id in std::mem::take(&mut queues.started).keys() {
            self.interrupt(id);
        }
    }

    fn replay(&mut self, source: QueueSource, queues: &mut QueueWatcher) {
        let QueueSource { queue, store } = source.clone();
        let of = self.host.pipelines.borrow().get(&queue.pipeline).cloned();
        let may_start = (self.host.runs(&queue.pipeline) || self.host.runs(&queue.id))
            && !self.is_paused(&queue.pipeline, &self.pauses)
            && !self.paused_tasks.contains(&queue.pipeline)
            && matches!(
                self.states.get(&queue.id),
                None | Some(SupervisorState::Ended(_))
            );
        if !may_start {
            return;
        }
        let Some(of) = of else {
            return;
        };
        queues.started.insert(queue.id.clone(), queue.clone());
        let Some(pipeline) = super::queues::pipeline(&of, source) else {
            tracing::warn!(
                pipeline = %queue.pipeline,
                "records in the ledger are waiting for sink {}; add that sink to the \
                 configuration again",
                queue.sink
            );
            return;
        };
        let supervisor = self.supervisor(queue.id, pipeline);
        let lease = self.lease.clone();
        let checkpoints = self.host.checkpoints.clone();
        let supervisors = self.supervisors.entry(queue.pipeline).or_default().clone();
        self.tasks.spawn(async move {
            let _running = supervisors.read().await;
            let (id, quiet_times, mut result) = supervisor.run().await;
            checkpoints.remove(&id);
            if matches!(result, Ok(GenerationEnd::EndOfInput)) {
                let removed = crate::base::ask::until_answered(
                    &lease,
                    "the ledger has recorded that the replay is done",
                    || store.remove_delivered(&id, queue.waiting.end),
                )
                .await;
                result = removed
                    .and_then(|removed| removed.map_err(Stop::from_ledger))
                    .and(result);
            }
            (id, quiet_times, result)
        });
    }

    /// Starts the task of a pipeline. `stopped_by` is the error with which its last task has ended.
    fn start(&mut self, id: PipelineId, pipeline: Pipeline, stopped_by: Option<Stop>) {
        if !self.is_paused(&id, &self.pauses) {
            let supervisors = self.supervisors.entry(id.clone()).or_default().clone();
            let supervisor = self.supervisor(id, pipeline);
            self.tasks.spawn(async move {
                let _running = supervisors.read().await;
                supervisor.run().await
            });
            return;
        }
        let (stopper, shutdown) = shutdown::channel();
        self.states
            .insert(id.clone(), SupervisorState::Running(stopper));
        self.paused_tasks.insert(id.clone());
        let quiet_times = self.quiet_times.remove(&id);
        let quiet_times = quiet_times.unwrap_or_else(|| self.first_quiet_times.clone());
        let paused = PausedPipeline {
            needs_operator: stopped_by.is_some_and(|stop| stop.leaves_targets_alone()),
            ..self.paused(id, Some(pipeline), quiet_times, shutdown)
        };
        self.tasks.spawn(paused.run());
    }

    fn supervisor(&mut self, id: PipelineId, pipeline: Pipeline) -> Supervisor {
        let (stopper, shutdown) = shutdown::channel();
        self.states
            .insert(id.clone(), SupervisorState::Running(stopper));
        let publisher = Publisher::new(self.host.progress.clone(), id.clone());
        publisher.update(|progress| progress.start(pipeline.settings.checkpoint.interval));
        let quiet_times = self.quiet_times.remove(&id);
        let may_be_restored = quiet_times.is_none() && !self.host.ledger.is_vouched_for(&id);
        let quiet_times = quiet_times.unwrap_or_else(|| self.first_quiet_times.clone());
        let ledger = (self.host.ledger.clone(), self.lease.clone());
        Supervisor {
            rotation: RotationRetries::new(self.started),
            requests: self.host.checkpoints.receiver(&id),
            unused_for: self.unused_for.filter(|_| may_be_restored),
            ..Supervisor::new(pipeline, ledger, publisher, quiet_times, shutdown)
        }
    }

    async fn ended(
        &mut self,
        id: PipelineId,
        result: Result<GenerationEnd, Stop>,
        finishing: bool,
    ) -> Result<(), Stop> {
        let drained =
            matches!(self.states.remove(&id), Some(SupervisorState::Draining(_))) && !finishing;
        let is_for_pause = self.paused_tasks.remove(&id) || self.is_paused(&id, &self.pauses);
        // A reload may have removed the pipeline before its task could release it.
        let is_unreleased = self.pauses.get(&id).is_some_and(|pause| !pause.is_released);
        if drained && is_unreleased && !self.configured.contains_key(&id) {
            self.release(id.clone());
        }
        match (result, self.configured.get(&id)) {
            (Err(stop), _) if stop.then == Then::EndHost => return Err(stop),
            (result, Some(pipeline)) if drained => {
                if !is_for_pause && matches!(result, Err(_) | Ok(GenerationEnd::Outstanding)) {
                    tracing::warn!(
                        pipeline = %id,
                        "the changed pipeline could not finish its pending commits and aborts; \
                         the target of a removed or moved sink may hold uncommitted records until \
                         you restore that sink in the configuration"
                    );
                }
                self.start(id, pipeline.clone(), result.err());
            }
            (result @ (Err(_) | Ok(GenerationEnd::Outstanding)), None) if drained => {
                tracing::warn!(
                    pipeline = %id,
                    "the removed pipeline could not finish its pending commits and aborts; add it \
                     to the configuration again, so that it can finish them"
                );
                self.states
                    .insert(id.clone(), SupervisorState::Ended(result));
                self.forget(&id).await;
            }
            (_, None) if drained => self.forget(&id).await,
            (result, _) => drop(self.states.insert(id, SupervisorState::Ended(result))),
        }
        Ok(())
    }

    /// Removes a pipeline from the status reports. If it still owes commits, it shows as stopped
    /// instead.
    async fn forget(&mut self, removed: &PipelineId) {
        self.host.checkpoints.remove(removed);
        self.host
            .progress
            .send_modify(|progress| drop(progress.pipelines.remove(removed)));
        for (id, stop) in self.host.report_missing(|id| id == removed).await {
            self.states.insert(id, SupervisorState::Ended(Err(stop)));
        }
    }
}

/// Waits until some of these pipelines' questions are no longer open, and returns those pipelines.
async fn until_answered(ledger: &dyn Ledger, waiting: &[WaitingPipeline]) -> Vec<PipelineId> {
    loop {
        clock::sleep(questions::POLL_INTERVAL).await;
        // The heartbeats report an outage of the ledger.
        let Ok(all) = ledger.questions(None).await else {
            continue;
        };
        let answered = waiting.iter().filter(|it| {
            questions::find(&all, &it.owner, &it.question).is_none_or(|it| it.answer.is_some())
        });
        let answered = Vec::from_iter(answered.map(|it| it.id.clone()));
        if !answered.is_empty() {
            return answered;
        }
    }
}

/// Publishes whether the ledger responds to the lease's heartbeats.
async fn publish_heartbeats(lease: Lease, progress: &watch::Sender<Progress>) -> Infallible {
    let mut contact = Contact::default();
    loop {
        contact = lease.contact_after(&contact).await;
        progress.send_modify(|progress| progress.ledger.clone_from(&contact));
    }
}
