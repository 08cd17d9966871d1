//! Runs one generation of a pipeline: reads the facts, settles open obligations, then fills,
//! decides and commits epochs. Recovery after a crash takes the same path as any start.
//!
//! This file has the loop, and `phase` its state. `start` raises the generation, `open` opens the
//! source and writers, `lanes` begins and ends epochs, `decide` writes decisions, and `settle`
//! commits, repairs and confirms. `finish` ends the generation. `delivery` handles the two weaker
//! deliveries, `scan_state` saves the source's scan state, and `publish` publishes progress.
//! For a copy of a database table, `migrate` follows the source's migrations, `truncate` its
//! truncates, and `snapshot` ends a resync.

mod decide;
mod delivery;
mod finish;
mod lanes;
mod migrate;
mod open;
mod phase;
mod publish;
mod scan_state;
mod settle;
mod snapshot;
mod start;
mod truncate;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_ledger::Ledger;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{Epoch, Generation, PipelineId, SinkId, SplitId};
use weir_records::source::Source;
use weir_steps::Inputs;

use crate::base::checkpoint::CheckpointRequests;
use crate::base::clock;
use crate::base::lease::Lease;
use crate::base::settings::Settings;
use crate::base::shutdown::Shutdown;
use crate::base::stop::{Stop, Then};
use crate::effects::commit::Timers;
use crate::effects::context::GenerationContext;
use crate::ports::endpoints::{Endpoints, Sink};
use crate::recovery::filled::UnfilledTables;

use crate::recovery::sweep::{self, QuietTimes, Sweeper};
use crate::status::budget::Ages;
use crate::status::progress::{CONFIRM_EVERY, Publisher};
use crate::writing::deferred::AdapterSetup;
use crate::writing::window::RunningWindow;

use decide::Decisions;
use delivery::Deliveries;
use lanes::{LaneEvent, Lanes};
use phase::DriverPhase;
use publish::SourceFigures;
use scan_state::ScanStateSaver;
use settle::Commits;
use snapshot::SnapshotWaits;

/// How long decided handles may take to commit once the pipeline is asked to stop.
pub(crate) const COMMIT_GRACE: Duration = Duration::from_secs(30);
/// The longest interval between progress updates of a busy pipeline.
const SHOW_EVERY: Duration = Duration::from_millis(200);
/// How long a lane may take to close before it is cancelled.
const CLOSE_WAIT: Duration = Duration::from_secs(15);
/// How long an ending generation waits for the ledger to store a note or the source's scan state.
const NOTE_WAIT: Duration = Duration::from_secs(5);

/// The time until the next multiple of [`CONFIRM_EVERY`] on the wall clock. All idle pipelines thus
/// wake together, which takes much less CPU time than a wake-up for each.
fn until_next_confirmation(now_ms: i64) -> Duration {
    let passed = u128::from(now_ms.unsigned_abs()) % CONFIRM_EVERY.as_millis();
    let left = CONFIRM_EVERY.saturating_sub(Duration::from_millis(passed as u64));
    left.max(SHOW_EVERY)
}

/// How a generation ended without a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GenerationEnd {
    /// The source has ended, and everything read is visible.
    EndOfInput,
    /// A shutdown was requested, and everything decided is visible.
    ShutDown,
    /// A shutdown was requested, and there was no time to finish the epoch or to commit it. The
    /// next start continues that work.
    Outstanding,
    /// The pipeline needs new instances, because a sink has changed its table for a migration, or
    /// because a new routed table needs the checks of a start. Everything read is visible.
    TablesChanged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GenerationPurpose {
    /// The generation reads the source and writes to the sinks.
    Run,
    /// The generation only settles earlier generations, because the pipeline has failed or its
    /// source has not answered yet.
    SettleOnly,
}

/// The inputs of one generation.
pub(crate) struct GenerationSetup<'a> {
    pub(crate) pipeline: &'a PipelineId,
    pub(crate) settings: &'a Settings,
    pub(crate) endpoints: Arc<dyn Endpoints>,
    pub(crate) source: Box<dyn Source>,
    pub(crate) inputs: Inputs,
    pub(crate) sinks: BTreeMap<SinkId, Arc<dyn Sink>>,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) lease: Lease,
    pub(crate) shutdown: Shutdown,
    pub(crate) progress: Publisher,
    /// When earlier generations stopped sending requests.
    pub(crate) quiet_times: QuietTimes,
    /// How long the ledger had been unused when this process took it over. It is set only if that
    /// time is unusual, and nothing proves that the ledger is current.
    pub(crate) unused_for: Option<Duration>,
    pub(crate) purpose: GenerationPurpose,
    pub(crate) answers: AnsweredEvents,
    pub(crate) awaited: Arc<crate::effects::schemas::AwaitedSchemas>,
    pub(crate) route_memory: Arc<crate::effects::router::RouteMemory>,
    pub(crate) epoch_limit: Arc<crate::base::epoch_limit::AdaptiveEpochLimit>,
}

impl GenerationSetup<'_> {
    /// The sinks that get records, which are all but the one for dead letters.
    fn record_sinks(&self) -> impl Iterator<Item = &SinkId> {
        let sinks = self
            .sinks
            .iter()
            .filter(|(_, sink)| !sink.takes_dead_letters());
        sinks.map(|(id, _)| id)
    }
}

/// How a generation has ended.
pub(crate) struct GenerationResult {
    pub(crate) result: Result<GenerationEnd, Stop>,
    /// The generation, if one was raised and has worked.
    pub(crate) generation: Option<Generation>,
    /// Whether a lane had to be cancelled in the middle of a call.
    pub(crate) cut_off: bool,
    /// Whether every timer has answered that it needs no further call.
    pub(crate) timers_done: bool,
}

/// Runs one generation to its end.
pub(crate) async fn run(
    setup: GenerationSetup<'_>,
    requests: &mut CheckpointRequests,
) -> GenerationResult {
    let not_started = |result| GenerationResult {
        result,
        generation: None,
        cut_off: false,
        timers_done: false,
    };
    let shutdown = setup.shutdown.clone();
    // A generation that was raised must be closed, even if the time is up.
    let started = tokio::select! {
        biased;
        started = Driver::start(setup, requests) => started,
        // The shutdown's grace period is over. No transaction has begun, so there is nothing to
        // finish.
        () = out_of_time(&shutdown) => return not_started(Ok(GenerationEnd::Outstanding)),
    };
    let mut driver = match started {
        Ok(driver) => driver,
        Err(stop) => return not_started(Err(stop)),
    };
    let result = driver.drive().await;
    driver.publish();
    let cut_off = driver.close().await;
    driver.decisions.remove_spools().await;
    driver.scan_state.save_last().await;
    driver.note_sent_ids(&result).await;
    driver.context.source().await.close().await;
    let result = match result {
        Ok(ending) => driver.step_down().await.map(|()| ending),
        // Step down even after this error. A pipeline that cannot read restarts again and again,
        // and each of its generations would otherwise need a sweep.
        Err(stop) if !driver.lanes.have_filled() && stop.then != Then::EndHost => {
            driver.step_down().await.and(Err(stop))
        }
        Err(stop) => Err(stop),
    };
    let result = driver.finish_timers(result).await;
    let timers_done = driver.timers.as_ref().is_some_and(Timers::are_done);
    GenerationResult {
        result,
        generation: Some(driver.context.effects.generation),
        cut_off,
        timers_done,
    }
}

/// The event loop of one generation, with its state.
struct Driver<'a> {
    context: Arc<GenerationContext>,
    purpose: GenerationPurpose,
    /// Whether reading comes to an end, as it does for a bounded source.
    bounded: bool,
    /// Whether the lanes have once read all that the source had.
    has_caught_up: bool,
    /// Whether the source waits before a truncate, which needs all earlier records committed.
    awaits_truncate: bool,
    phase: DriverPhase,
    requests: &'a mut CheckpointRequests,
    lanes: Lanes,
    window: Option<RunningWindow>,
    decisions: Decisions,
    commits: Commits,
    deliveries: Deliveries,
    sweeper: Sweeper,
    unfilled: UnfilledTables,
    snapshots: SnapshotWaits,
    ages: Ages,
    scan_state: ScanStateSaver,
    figures: SourceFigures,
    /// The sinks' timers. They start once the decisions of earlier runs are committed.
    timers: Option<Timers>,
    /// What the deferred sinks of tables that are admitted later need.
    adapters: AdapterSetup,
    published_at: Instant,
}

impl Driver<'_> {
    /// Runs the event loop until the source ends, a shutdown is requested, or something fails.
    async fn drive(&mut self) -> Result<GenerationEnd, Stop> {
        loop {
            self.commits.start_due(self.decisions.state(), &self.ages)?;
            self.decisions.remove_spools().await;
            self.unfilled
                .note(&self.context, &self.decisions.filled)
                .await?;
            let connections = &self.context.effects.connections;
            if !self.deliveries.busy() {
                connections.release_committed(self.decisions.state(), self.commits.owe_repairs());
            }
            if connections.must_give_way() {
                self.barrier().await;
            }
            if self.sweeper.has_passed_once()
                && self.decisions.state().oldest_unconfirmed().is_none()
            {
                self.timers.get_or_insert_with(|| {
                    Timers::start(&self.context.committers, &self.context.progress)
                });
                if matches!(self.phase, DriverPhase::Recovering) && self.lanes.are_open() {
                    self.phase = DriverPhase::Waiting;
                }
            }
            self.publish_if_due();
            let ending = self.finished().await?;
            if self.purpose == GenerationPurpose::Run {
                let is_at_end = ending == Some(GenerationEnd::EndOfInput);
                self.snapshots
                    .advance(&self.context, self.decisions.state(), is_at_end)
                    .await?;
            }
            if let Some(ending) = ending {
                return Ok(ending);
            }
            if self.may_fill() && self.undecided() == 0 {
                self.decide_beginnings().await?;
            }
            if self.may_fill() && self.is_all_visible() && Box::pin(self.change_tables()).await {
                continue;
            }
            if self.may_fill() {
                self.fill().await;
            }
            self.next_event().await?;
            while !self.deliveries.busy()
                && let Some(prepared) = self.lanes.take_prepared()
            {
                self.decide(prepared).await?;
            }
        }
    }

    /// Waits for the next event and handles it.
    async fn next_event(&mut self) -> Result<(), Stop> {
        let context = self.context.clone();
        let counts = self.lanes.counts().clone();
        let is_filling = matches!(self.phase, DriverPhase::Filling { .. });
        // Lanes take splits only while they fill an epoch.
        let follow = !self.bounded && is_filling && self.lanes.listen();
        let scans =
            !follow && !self.bounded && self.phase.closing().is_none() && self.lanes.are_open();
        let barrier_due = self.barrier_due();
        let is_busy =
            !self.lanes.are_drained() || context.effects.connections.held_since().is_some();
        let publish_after = if self.commits.are_running() || (is_filling && is_busy) {
            SHOW_EVERY
        } else {
            until_next_confirmation(context.endpoints.wall_clock().now_ms())
        };
        // The order is: ends of the generation, operator requests, finished work, timers. The
        // earlier branches fire rarely, so they cannot starve the later ones.
        tokio::select! {
            biased;
            lost = context.effects.lease.lost() => return Err(Stop::from_lease(lost)),
            () = context.shutdown.wait(), if self.phase.deadline().is_none() => {
                let deadline = clock::now() + COMMIT_GRACE;
                self.barrier().await;
                self.phase.close(GenerationEnd::ShutDown, Some(deadline));
            }
            () = context.shutdown.wait_now(), if !self.phase.is_overdue() => self.phase.close(GenerationEnd::ShutDown, Some(clock::now())),
            () = self.requests.asked() => self.barrier().await,
            event = self.lanes.next() => match event? {
                LaneEvent::Opened(window, splits) => {
                    self.window = window;
                    self.scan_state.save_first().await?;
                    // Save the scan state. Without it, the next start would mistake logs that were
                    // rotated meanwhile for old ones.
                    if !self.bounded {
                        self.scan_state.scanned().await;
                    }
                    match migrate::save_first(&context).await {
                        Ok(()) => self.assign(&splits, splits.clone()).await,
                        Err(stop) => self.phase.fail(stop),
                    }
                }
                LaneEvent::NotOpened(stop) => self.phase.fail(stop),
                LaneEvent::Touched | LaneEvent::Prepared => {}
                LaneEvent::Drained => {
                    self.has_caught_up |= self.lanes.are_drained();
                    self.end_if_drained().await;
                }
            },
            step = self.commits.next() => match self.commits.take(step?, &mut self.decisions, &mut self.ages)? {
                // End the pipeline gracefully, because the other commits may still finish.
                Some(stop) if stop.then == Then::EndPipeline => self.phase.fail(stop),
                failure => failure.map_or(Ok(()), Err)?,
            },
            delivered = self.deliveries.next() => self.deliveries.take(delivered?, &mut self.decisions).await?,
            report = self.sweeper.next() => match report? {
                sweep::SweepReport::FirstPass => self.commits.allow_repairs(self.decisions.state()),
                sweep::SweepReport::Lost { once, reason } => self.deliveries.log_lost(&once, reason),
                sweep::SweepReport::Paid(_) => {}
            },
            () = counts.filled.notified(), if is_filling => {
                if counts.is_full() {
                    self.barrier().await;
                }
            }
            () = until(barrier_due) => {
                // A lane may have begun to wait for connections meanwhile.
                if self.barrier_due().is_some_and(|due| due <= clock::now()) {
                    self.barrier().await;
                }
            }
            () = until(self.decisions.confirmations_due()) => self.decisions.write_confirmations().await?,
            changed = async { context.source().await.changed().await }, if follow => {
                changed.map_err(|error| context.progress.source_failed(error))?;
                self.discover().await?;
                // An idle pipeline makes no decision that would take the source's marks.
                migrate::save(&context).await?;
                self.scan_state.scanned().await;
            }
            () = tokio::time::sleep_until(self.scan_state.scan_due()), if scans => self.scan_state.scan(self.decisions.state().positions()).await,
            () = until(self.phase.deadline()) => {}
            // Wake up, so that the loop publishes new counts, commit errors and the source's lag.
            () = clock::sleep(publish_after) => {}
        }
        Ok(())
    }

    /// When the interval of the epoch that is being filled is over.
    fn barrier_due(&self) -> Option<Instant> {
        let (_, opened) = self.phase.filling()?;
        let start = self.context.effects.connections.interval_start(opened)?;
        Some(start + self.context.settings.checkpoint.interval)
    }

    /// Whether the next epoch may begin. Repairs must be finished, and any preparing epoch must be
    /// known to be non-empty.
    fn may_fill(&self) -> bool {
        let is_free = matches!(self.phase, DriverPhase::Waiting)
            && self.lanes.are_numbered()
            && !self.commits.owe_repairs();
        let has_connections =
            self.undecided() == 0 || !self.context.effects.connections.is_rationed();
        // The sinks of a routed pipeline are not asked in advance, so any epoch may change a table.
        let changes_tables =
            self.context.parked.is_due() || self.context.router.is_some() || self.awaits_truncate;
        let needs_commits = changes_tables || self.context.awaits_commits;
        is_free
            && has_connections
            && (!needs_commits || self.is_all_visible())
            && self.decisions.state().may_begin(self.undecided())
    }

    fn is_all_visible(&self) -> bool {
        self.decisions.state().oldest_unconfirmed().is_none() && self.undecided() == 0
    }

    /// How many epochs have begun and are not decided.
    fn undecided(&self) -> usize {
        usize::from(self.phase.has_open_epoch())
            + self.lanes.preparing()
            + usize::from(self.deliveries.busy())
    }

    /// The epoch to fill next.
    fn next_epoch(&self) -> Epoch {
        self.lanes
            .newest_preparing()
            .or(self.deliveries.undecided_epoch())
            .unwrap_or(self.decisions.state().head().epoch)
            .next()
    }

    /// Follows a migration or a truncate of the source, or adds routed tables, if that is due.
    /// Returns whether the generation ends for it.
    async fn change_tables(&mut self) -> bool {
        let context = self.context.clone();
        let epoch = self.decisions.state().head().epoch;
        let changed = match &context.router {
            Some(router) if router.has_new_tables() => {
                let admitted = self.admit_tables(router).await;
                admitted.map(|is_admitted| !is_admitted)
            }
            _ => match migrate::follow(&context, epoch).await {
                Ok(false) => truncate::carry_out(&context, epoch).await,
                followed => followed,
            },
        };
        match changed {
            Ok(false) => return false,
            // The deadline spares the wait for pending aborts, which the next generation takes over.
            Ok(true) => self.phase.close(
                GenerationEnd::TablesChanged,
                Some(clock::now() + COMMIT_GRACE),
            ),
            Err(stop) => self.phase.fail(stop),
        }
        true
    }

    async fn fill(&mut self) {
        if self.context.parked.is_due() && self.is_all_visible() {
            self.lanes.resume(self.context.parked.admit()).await;
        }
        if let Some(router) = &self.context.router {
            router.begin_epoch();
            self.context.committers.close_unused().await;
        }
        let epoch = self.next_epoch();
        self.ages.begun(epoch);
        self.phase = DriverPhase::Filling {
            epoch,
            since: clock::now(),
        };
        self.lanes.fill(epoch).await;
        // Check again here, because a lane reports only once that it is drained.
        self.end_if_drained().await;
    }

    /// Ends the epoch that is being filled, if one is. The lanes continue with the next one as soon
    /// as it may begin, while their sinks prepare this one.
    async fn barrier(&mut self) {
        let Some((epoch, since)) = self.phase.filling() else {
            return;
        };
        self.phase = DriverPhase::Waiting;
        self.awaits_truncate = truncate::is_awaited(&self.context).await;
        self.ages.prepared(epoch);
        if let Some(window) = &self.window {
            window.barrier(epoch, since, self.bounded && self.lanes.are_drained());
        }
        self.lanes.barrier(epoch).await;
    }

    /// Ends a bounded source once every lane is drained. A window needs a last barrier, so it waits
    /// for the next epoch if none is being filled. While a split is parked, only the epoch ends.
    async fn end_if_drained(&mut self) {
        if !self.context.parked.is_empty() {
            if self.lanes.have_caught_up() {
                self.context.parked.make_due();
                self.barrier().await;
            }
        } else if truncate::is_awaited(&self.context).await {
            if self.lanes.are_drained() {
                self.barrier().await;
            }
        } else if self.bounded
            && self.lanes.are_drained()
            && (self.window.is_none() || self.phase.filling().is_some())
        {
            self.barrier().await;
            self.phase.close(GenerationEnd::EndOfInput, None);
        }
    }

    /// Discovers and assigns splits. A split whose beginning is undecided waits for the next
    /// decision, and the source lists it again. So do the splits after it, if their order matters.
    async fn discover(&mut self) -> Result<(), Stop> {
        let decided = self.decisions.state().positions();
        let (listed, beginnings) = open::discover(&self.context, decided).await?;
        let is_ready = |split: &&SplitId| !beginnings.contains_key(split);
        let ready = listed
            .iter()
            .take_while(|split| is_ready(split) || !self.context.keeps_order())
            .filter(is_ready)
            .cloned()
            .collect();
        self.assign(&listed, ready).await;
        if !beginnings.is_empty() {
            self.lanes.set_beginnings(beginnings);
            self.barrier().await;
        }
        Ok(())
    }

    async fn assign(&mut self, listed: &[SplitId], ready: Vec<SplitId>) {
        if let Some(window) = &self.window {
            window.listed(listed, self.decisions.state().positions());
        }
        self.lanes.assign(ready).await;
    }
}

/// Returns on an immediate stop, or after the grace period of a normal stop.
async fn out_of_time(shutdown: &Shutdown) {
    // The order of the branches does not matter.
    tokio::select! {
        biased;
        () = shutdown.wait_now() => {}
        () = async { shutdown.wait().await; clock::sleep(COMMIT_GRACE).await } => {}
    }
}

/// Sleeps until `time`, and for ever if it is `None`.
async fn until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}

/// Waits for the result of the next task that ends, and for ever if there is no task.
async fn next_ended<T: 'static>(tasks: &mut JoinSet<T>) -> Result<T, Stop> {
    match tasks.join_next().await {
        Some(ended) => {
            ended.map_err(|error| Stop::internal(format!("a committer failed: {error}")))
        }
        None => std::future::pending().await,
    }
}
