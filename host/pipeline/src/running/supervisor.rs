//! Runs one pipeline until it ends or is stopped, and raises a new generation after each failure.

pub(crate) mod rotation;

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_ledger::codes::LEDGER_IS_OLDER;
use weir_ledger::{Ledger, Times};
use weir_protocol::PipelineId;
use weir_protocol::question::AnsweredEvents;
use weir_records::source::Source;
use weir_records::{Cause, Input};
use weir_steps::Inputs;

use crate::base::checkpoint::{CheckpointRequests, Checkpoints};
use crate::base::clock::{self, Backoff};
use crate::base::epoch_limit::AdaptiveEpochLimit;
use crate::base::lease::Lease;
use crate::base::shutdown::Shutdown;
use crate::base::stop::{Stop, Then};
use crate::base::{codes, questions};
use crate::effects::router::RouteMemory;
use crate::ports::endpoints::Pipeline;
use crate::recovery::routed;
use crate::recovery::sweep::QuietTimes;
use crate::running::driver::{
    self, GenerationEnd, GenerationPurpose, GenerationResult, GenerationSetup,
};
use crate::status::owed::Owed;
use crate::status::progress::{PipelineProgress, PipelineState, Publisher};
use rotation::{RejectedGeneration, RotationRetries};

/// The error that stops a pipeline is reported once its transactions are settled. If that takes
/// longer than this, the log has the error earlier.
const REPORT_ERROR_AFTER: Duration = Duration::from_secs(5);

/// How long to wait for the source's format before committing decided transactions without it.
const SOURCE_PATIENCE: Duration = Duration::from_secs(1);
/// The longest wait for the source between two attempts to commit decided transactions without it.
const LONGEST_SOURCE_PATIENCE: Duration = Duration::from_secs(60);
/// How often a pipeline restarts after even its shortest epoch has met a target's limit on open
/// transactions. Other clients may hold some of them for a moment.
const RESTARTS_AT_TRANSACTION_LIMIT: u32 = 3;

/// Runs one pipeline, generation after generation.
pub(crate) struct Supervisor {
    pub(crate) id: PipelineId,
    pub(crate) pipeline: Pipeline,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) lease: Lease,
    pub(crate) shutdown: Shutdown,
    pub(crate) publisher: Publisher,
    pub(crate) requests: CheckpointRequests,
    pub(crate) quiet_times: QuietTimes,
    /// How long the ledger had been unused when this process took it over. It is set only if that
    /// time is unusual, and nothing proves that the ledger is current.
    pub(crate) unused_for: Option<Duration>,
    /// Whether the timers of the last generation finished. It is false at first, because an earlier
    /// process may have crashed.
    pub(crate) timers_done: bool,
    pub(crate) awaited: Arc<crate::effects::schemas::AwaitedSchemas>,
    pub(crate) route_memory: Arc<RouteMemory>,
    pub(crate) epoch_limit: Arc<AdaptiveEpochLimit>,
    pub(crate) rotation: RotationRetries,
}

impl Supervisor {
    /// Creates the supervisor of a pipeline that takes no requests for checkpoints.
    pub(crate) fn new(
        pipeline: Pipeline,
        (ledger, lease): (Arc<dyn Ledger>, Lease),
        publisher: Publisher,
        quiet_times: QuietTimes,
        shutdown: Shutdown,
    ) -> Self {
        let id = publisher.pipeline().clone();
        Self {
            requests: Checkpoints::default().receiver(&id),
            id,
            pipeline,
            ledger,
            lease,
            shutdown,
            publisher,
            quiet_times,
            unused_for: None,
            timers_done: false,
            awaited: Arc::default(),
            route_memory: Arc::default(),
            epoch_limit: Arc::default(),
            rotation: RotationRetries::new(clock::now()),
        }
    }

    /// Runs the pipeline to its end. A later supervisor of the same pipeline needs the returned
    /// [`QuietTimes`].
    pub(crate) async fn run(mut self) -> (PipelineId, QuietTimes, Result<GenerationEnd, Stop>) {
        let result = match self.pipeline.settings.settles_only {
            true => Box::pin(self.generation(GenerationPurpose::SettleOnly)).await,
            false => self.restart_until_it_ends().await,
        };
        match &result {
            Ok(ending) => {
                if *ending == GenerationEnd::EndOfInput {
                    self.publisher.warn_of_unread();
                }
                tracing::info!(pipeline = %self.id, ?ending, "pipeline ended");
                let shown = if *ending == GenerationEnd::Outstanding {
                    PipelineState::Stopping
                } else {
                    PipelineState::Done
                };
                self.publisher.update(|progress| progress.state = shown);
            }
            Err(stop) => {
                self.publisher.update(|progress| {
                    progress.state = PipelineState::Stopped;
                    self.show_error(progress, stop);
                });
            }
        }
        (self.id, self.quiet_times, result)
    }

    async fn restart_until_it_ends(&mut self) -> Result<GenerationEnd, Stop> {
        let restart = self.pipeline.settings.restart;
        let mut backoff = Backoff::new(restart.backoff, restart.max_backoff);
        let mut failures = 0;
        loop {
            let decided = self.publisher.decided();
            let records = self.publisher.records();
            let began = clock::now();
            let mut stop = match self.generation(GenerationPurpose::Run).await {
                Ok(GenerationEnd::TablesChanged) if !self.shutdown.asked() => continue,
                Ok(GenerationEnd::TablesChanged) => return Ok(GenerationEnd::ShutDown),
                Ok(ending) => return Ok(ending),
                Err(stop) => stop,
            };
            if self.publisher.decided() > decided {
                failures = 0;
                self.publisher
                    .update(|progress| progress.restarting_since = None);
                backoff.reset();
                self.rotation.reset();
                if stop.is_used_up_instance() {
                    stop.then = Then::Restart;
                }
            }
            let is_planned = self.awaited.take_news() || stop.code == codes::TRANSACTION_NOT_OPEN;
            if is_planned && stop.then == Then::Restart && !self.shutdown.asked() {
                tracing::info!(
                    pipeline = %self.id,
                    "{}; reading again from the last completed checkpoint",
                    stop.message
                );
                continue;
            }
            if stop.cause == Some(Cause::EpochTooLarge)
                && !self.shutdown.asked()
                && self.pipeline.settings.passes_records_on()
                && let Some(most) = self.epoch_limit.halve(
                    self.pipeline.settings.checkpoint.records,
                    self.publisher.records() - records,
                )
            {
                tracing::warn!(
                    pipeline = %self.id,
                    "{}. For a while, Weir limits each epoch to {most} records",
                    stop.message
                );
                continue;
            }
            if self.waits_for_rotation(&stop, began) {
                stop.then = Then::Restart;
            }
            // A ledger outage does not count as a failure. The pipeline waits for the ledger.
            failures += u32::from(!stop.is_ledger_outage());
            if stop.code == codes::TRANSACTION_LIMIT && failures > RESTARTS_AT_TRANSACTION_LIMIT {
                stop.then = Then::EndPipeline;
            }
            let given_up = restart.attempts.is_some_and(|attempts| failures > attempts);
            match stop.then {
                Then::EndHost => return Err(stop),
                Then::EndPipeline => return Err(self.settle_after(stop).await),
                Then::Restart if given_up => {
                    return Err(self.settle_after(stop.gave_up(failures)).await);
                }
                Then::Restart if self.shutdown.asked() => return self.settle_and_stop().await,
                Then::Restart => {}
            }
            if failures > 1 && stop.cause == Some(Cause::LockConflict) {
                self.keep_to_one_lane();
            }
            let pause = backoff.pause();
            tracing::warn!(
                pipeline = %self.id,
                code = stop.code.text,
                ?pause,
                "{}; reading again from the last completed checkpoint",
                stop.message
            );
            self.publisher.update(|progress| {
                progress.state = PipelineState::BackingOff;
                progress.has_work();
                progress.restarts += 1;
                progress.restarting_since.get_or_insert_with(clock::now);
                progress.failed(&stop);
            });
            // A shutdown request has priority over another restart.
            tokio::select! {
                biased;
                () = self.shutdown.wait() => return self.settle_and_stop().await,
                () = clock::sleep(pause) => {}
            }
        }
    }

    /// Whether the pipeline restarts after `stop`, because its credentials may be in the middle of
    /// a rotation. The failed generation has begun at `began`.
    fn waits_for_rotation(&mut self, stop: &Stop, began: Instant) -> bool {
        if stop.then != Then::EndPipeline
            || !self.pipeline.endpoints.may_be_fixed_by_rotation(stop.code)
        {
            return false;
        }
        let mut has_committed = false;
        self.publisher.update(|progress| {
            has_committed = progress.sinks.values().any(|sink| sink.committed > 0);
        });
        self.rotation.allows_retry(RejectedGeneration {
            began,
            ended: clock::now(),
            has_committed,
        })
    }

    /// Reduces the pipeline to one lane, because lanes that wait for each other's locks would do so
    /// again after each restart. A pipeline with a window is left alone, because the window's own
    /// lanes write to the sinks.
    fn keep_to_one_lane(&mut self) {
        let settings = &mut self.pipeline.settings;
        if settings.lanes > 1 && settings.steps.window.is_none() {
            settings.lanes = 1;
            tracing::warn!(pipeline = %self.id, "the lanes may block each other in the target, so the pipeline has one lane until its next start");
        }
    }

    /// Settles open transactions when a stop is requested after a failure.
    async fn settle_and_stop(&mut self) -> Result<GenerationEnd, Stop> {
        match self.generation(GenerationPurpose::SettleOnly).await {
            Err(stop) if stop.then == Then::Restart => {
                tracing::warn!(
                    pipeline = %self.id,
                    code = stop.code.text,
                    "some commits or aborts are still pending: {}",
                    stop.message
                );
                Ok(GenerationEnd::Outstanding)
            }
            // The reloaded pipeline may have the new credentials, and settles with them.
            Err(stop)
                if self.shutdown.has_successor()
                    && self.pipeline.endpoints.may_be_fixed_by_rotation(stop.code) =>
            {
                Ok(GenerationEnd::Outstanding)
            }
            settled => settled,
        }
    }

    /// Waits for the source to report its format. If it is slow or fails, commits decided
    /// transactions without it, because they can expire, and lets the sinks publish the records
    /// that they hold back. Returns `None` if a stop is requested.
    async fn ask_source(&mut self, source: &mut dyn Source) -> Result<Option<Input>, Stop> {
        let shutdown = self.shutdown.clone();
        let lease = self.lease.clone();
        let mut asking = std::pin::pin!(prepare(
            source,
            self.publisher.clone(),
            self.ledger.clone(),
            self.id.clone()
        ));
        let mut patience = Backoff::new(SOURCE_PATIENCE, LONGEST_SOURCE_PATIENCE);
        loop {
            // A lost lease ends the host. The source's answer comes next, so that no error is
            // hidden.
            let answer = tokio::select! {
                biased;
                lost = lease.lost() => return Err(Stop::from_lease(lost)),
                answer = &mut asking => match answer {
                    Ok(input) => return Ok(Some(input)),
                    Err(stop) => Some(Err(stop)),
                },
                () = shutdown.wait() => Some(Ok(None)),
                () = clock::sleep(patience.pause()) => None,
            };
            // If the ledger does not answer, the next round of this loop asks it again.
            if self.owes_commits_or_tick().await.unwrap_or(false) {
                self.settle().await?;
                self.publisher
                    .update(|progress| progress.state = PipelineState::Starting);
            }
            if let Some(answer) = answer {
                return answer;
            }
        }
    }

    /// Commits decided transactions and aborts the others, without the source. Returns only errors
    /// that end the pipeline or the host.
    async fn settle(&mut self) -> Result<(), Stop> {
        match Box::pin(self.generation(GenerationPurpose::SettleOnly)).await {
            Ok(
                GenerationEnd::ShutDown | GenerationEnd::EndOfInput | GenerationEnd::TablesChanged,
            ) => {
                tracing::info!(
                    pipeline = %self.id,
                    "all transactions of earlier runs are committed or aborted"
                )
            }
            Ok(GenerationEnd::Outstanding) => {
                tracing::warn!(
                    pipeline = %self.id,
                    "some commits or aborts are still pending; the next start finishes them"
                )
            }
            Err(stop) if stop.then == Then::Restart => {
                tracing::warn!(
                    pipeline = %self.id,
                    code = stop.code.text,
                    "some commits or aborts are still pending: {}",
                    stop.message
                )
            }
            Err(stop) => return Err(stop),
        }
        Ok(())
    }

    async fn owes_commits_or_tick(&self) -> Result<bool, Stop> {
        Ok(self
            .owed()
            .await?
            .is_some_and(|owed| !owed.transactions.is_empty() || self.owes_tick()))
    }

    /// Whether a sink may hold back committed records until the last call of its timer.
    fn owes_tick(&self) -> bool {
        let endpoints = &self.pipeline.endpoints;
        !self.timers_done
            && endpoints
                .sinks(&without_steps(endpoints.input()))
                .values()
                .any(|sink| sink.exports_timer())
    }

    /// Reads the pipeline's obligations. Returns `None` if the ledger does not know the pipeline.
    async fn owed(&self) -> Result<Option<Owed>, Stop> {
        let facts = self.ledger.peek(&self.id).await?;
        Ok(facts
            .map(|facts| Owed::of(&facts, &Times::default()))
            .transpose()?)
    }

    /// Settles a failed pipeline, so that its transactions do not stay prepared until an operator
    /// acts. Any that cannot be aborted now remain in the ledger as pending aborts.
    async fn settle_after(&mut self, stop: Stop) -> Stop {
        // A generation that expects a restart has not made the last call of the sinks' timers.
        let owes_tick = stop.then == Then::Restart && self.owes_tick();
        if stop.leaves_targets_alone()
            || self
                .owed()
                .await
                .is_ok_and(|owed| owed.is_none_or(|owed| owed.is_nothing() && !owes_tick))
        {
            return stop;
        }
        self.publisher
            .update(|progress| self.show_error(progress, &stop));
        let id = self.id.clone();
        let report_if_slow = async {
            clock::sleep(REPORT_ERROR_AFTER).await;
            tracing::warn!(
                pipeline = %id,
                code = stop.code.text,
                "{}; committing or aborting the open transactions before the pipeline ends",
                stop.message
            );
            std::future::pending::<std::convert::Infallible>().await
        };
        let settled = tokio::select! {
            biased;
            settled = self.settle() => settled,
            never = report_if_slow => match never {},
        };
        if let Err(error) = settled {
            tracing::warn!(
                pipeline = %self.id,
                code = error.code.text,
                "some commits or aborts are still pending: {}",
                error.message
            );
        }
        stop
    }

    /// Runs one generation with the operator's answers, and records the question at which it stops.
    async fn generation(&mut self, purpose: GenerationPurpose) -> Result<GenerationEnd, Stop> {
        let ledger = self.ledger.clone();
        let withdraws = purpose == GenerationPurpose::Run;
        let answers =
            questions::at_start(&*ledger, &self.id, &self.pipeline.settings, withdraws).await?;
        if let Some(route) = &mut self.pipeline.settings.route {
            for table in answers.endings_after(questions::LEFT_OUT_TABLE) {
                if route.skip.insert(table.to_owned()) {
                    tracing::info!(pipeline = %self.id, "the records of table {table} are left out, as an operator has answered");
                }
            }
        }
        let mut stop = match self.raise_and_run(purpose, answers).await {
            Err(stop) if stop.then == Then::EndPipeline => stop,
            ended => return ended,
        };
        // A target is also ahead of a frozen host whose successor has used or aborted its labels.
        if stop.code == LEDGER_IS_OLDER {
            tokio::select! {
                biased;
                ready = self.lease.ready() => ready?,
                () = self.shutdown.wait() => {}
            }
        }
        let settings = &self.pipeline.settings;
        if settings.route.is_some()
            && stop.question.is_none()
            && let Ok(Some(facts)) = ledger.peek(&self.id).await
        {
            stop = routed::or_give_up_table(stop, settings, &facts);
        }
        let asked = questions::ask(&*ledger, &self.id, settings, &mut stop).await;
        Err(asked.map_or_else(Stop::from_ledger, |()| stop))
    }

    /// Shows a stop as the pipeline's last error, with the commands that answer its question.
    fn show_error(&self, progress: &mut PipelineProgress, stop: &Stop) {
        progress.failed(stop);
        if let Some(question) = &stop.question {
            let owner = questions::owner(question, &self.id, &self.pipeline.settings);
            progress.instructions = question.instructions(owner);
        }
    }

    /// Raises one generation and runs it.
    async fn raise_and_run(
        &mut self,
        purpose: GenerationPurpose,
        answers: AnsweredEvents,
    ) -> Result<GenerationEnd, Stop> {
        let endpoints = self.pipeline.endpoints.clone();
        endpoints.set_answers(answers.clone());
        let mut source = endpoints.source().map_err(Stop::from_discovery)?;
        let summary = source.summary();
        self.publisher.update(|progress| progress.source = summary);
        let input = match purpose {
            GenerationPurpose::SettleOnly => endpoints.input(),
            GenerationPurpose::Run => match self.ask_source(&mut *source).await? {
                Some(input) => input,
                None if self.owes_commits_or_tick().await? => {
                    return Ok(GenerationEnd::Outstanding);
                }
                None => return Ok(GenerationEnd::ShutDown),
            },
        };
        let inputs = match self.pipeline.settings.steps.inputs(&input).await {
            Ok(inputs) => inputs,
            // A broken step must not keep decided transactions from their commit.
            Err(error) if purpose == GenerationPurpose::SettleOnly => {
                tracing::debug!(
                    pipeline = %self.id,
                    code = error.code.text,
                    "finishing pending commits and aborts without the steps: {}",
                    error.message
                );
                without_steps(input)
            }
            Err(error) => return Err(Stop::from_discovery(error)),
        };
        let setup = GenerationSetup {
            pipeline: &self.id,
            settings: &self.pipeline.settings,
            source,
            sinks: endpoints.sinks(&inputs),
            inputs,
            endpoints,
            ledger: self.ledger.clone(),
            lease: self.lease.clone(),
            shutdown: self.shutdown.clone(),
            progress: self.publisher.clone(),
            quiet_times: self.quiet_times.clone(),
            unused_for: self.unused_for,
            purpose,
            answers,
            awaited: self.awaited.clone(),
            route_memory: self.route_memory.clone(),
            epoch_limit: self.epoch_limit.clone(),
        };
        let GenerationResult {
            mut result,
            generation,
            cut_off,
            timers_done,
        } = driver::run(setup, &mut self.requests).await;
        if let Some(generation) = generation {
            self.quiet_times.add(generation, cut_off);
            self.timers_done = timers_done;
        }
        if let Err(stop) = &mut result {
            if let Some(route) = &self.pipeline.settings.route {
                self.route_memory.advise(stop, route);
            }
            self.requests.failed(stop);
        }
        result
    }
}

/// Asks the source for its format. A followed CSV source knows it only from its first file, and the
/// wait for that file is no stall. A source that fails may find its format in its last scan state.
async fn prepare(
    source: &mut dyn Source,
    publisher: Publisher,
    ledger: Arc<dyn Ledger>,
    pipeline: PipelineId,
) -> Result<Input, Stop> {
    let failed = |error| publisher.source_failed(error);
    loop {
        let mut prepared = source.try_prepare().await;
        if prepared.as_ref().is_err_and(|error| !error.retry)
            && let Ok(Some(scan_state)) = ledger.scan_state(&pipeline).await
            && source.recall_input(&scan_state)
        {
            prepared = source.try_prepare().await;
        }
        if let Some(input) = prepared.map_err(failed)? {
            publisher.update(PipelineProgress::has_work);
            return Ok(input);
        }
        publisher.update(PipelineProgress::awaits_first_file);
        source.changed().await.map_err(failed)?;
    }
}

/// The input formats of a generation that only settles. Its sinks get no records, so the steps are
/// ignored.
fn without_steps(input: Input) -> Inputs {
    Inputs {
        source: input.clone(),
        window: input.clone(),
        sinks: input,
    }
}
