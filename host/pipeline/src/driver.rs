//! Runs one generation of a pipeline: reads the facts, settles open obligations, then fills,
//! decides and commits epochs. Recovery after a crash takes the same path as any start.
//!
//! This file has the loop, and `phase` its state. `start` raises the generation, `open` opens the
//! source and writers, `fill` begins and ends epochs, `decide` writes decisions, and `settle`
//! commits, repairs and confirms. `delivery` handles the two weaker deliveries, `sight` saves the
//! source's scans, `window` feeds a window, and `show` publishes progress.

mod decide;
mod delivery;
mod fill;
mod open;
mod phase;
mod settle;
mod show;
mod sight;
mod start;
mod window;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{RwLock, mpsc};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;
use weir_ledger::{Ledger, LedgerError};
use weir_protocol::{CommitPermit, Confirmation, Epoch, Generation, Manifest, PipelineId, PipelineState, SinkId};
use weir_records::source::Source;
use weir_steps::Inputs;

use crate::budget::Ages;
use crate::checkpoint::Desk;
use crate::clock;
use crate::commit::{Committers, Timers};
use crate::endpoints::{Endpoints, Sink};
use crate::lane;
use crate::lease::Lease;
use crate::progress::Publisher;
use crate::settings::Settings;
use crate::shutdown::Shutdown;
use crate::stop::{Stop, Then};
use crate::sweep::{self, Gone};
use crate::watch::Watch;

use delivery::Deliveries;
use fill::Lanes;
use phase::{Farewell, Phase};
use settle::{Repairs, VisibilityStep};
use sight::Sight;

/// How long decided handles may take to commit once the pipeline is asked to stop.
pub(crate) const COMMIT_GRACE: Duration = Duration::from_secs(30);
/// How long a confirmation waits for a decision to carry it.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(1);
/// How often one generation repairs the same records before it gives up.
const MAX_REPAIRS: u32 = 3;
/// The longest interval between progress updates of a busy pipeline.
const SHOW_EVERY: Duration = Duration::from_millis(200);
/// How long a lane may take to close before it is cut off.
const CLOSE_WAIT: Duration = Duration::from_secs(15);
/// Slices in the handles of one decision after which the epoch ends, so that an epoch of many small
/// files stays far below [`weir_protocol::MAX_DECISION_BYTES`]; a slice takes about 700 bytes.
const MAX_SLICES_PER_DECISION: u64 = 4_000;
/// The capacity of the command and report channels.
const QUEUED_MESSAGES: usize = 64;

/// How a generation ended without a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// The source has ended, and everything read is visible.
    EndOfInput,
    /// A stop was asked for; everything decided is visible.
    ShutDown,
    /// A stop was asked for, and there was no time to finish the epoch or to see it visible. The
    /// next start goes on with it.
    Outstanding,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// To read and write.
    Run,
    /// Only to settle earlier generations, because the pipeline has failed or its source has not
    /// answered yet.
    SettleOnly,
}

/// The inputs of one generation.
pub(crate) struct Generational<'a> {
    pub(crate) pipeline: &'a PipelineId,
    pub(crate) settings: &'a Settings,
    pub(crate) endpoints: &'a dyn Endpoints,
    pub(crate) source: Box<dyn Source>,
    pub(crate) inputs: Inputs,
    pub(crate) sinks: BTreeMap<SinkId, Arc<dyn Sink>>,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) lease: Lease,
    pub(crate) shutdown: Shutdown,
    pub(crate) progress: Publisher,
    /// Checkpoint requests.
    pub(crate) desk: &'a mut Desk,
    /// When earlier generations stopped sending requests.
    pub(crate) gone: Gone,
    /// How long nothing had been written to the ledger when this process took it over, if that is
    /// unusual and nothing vouches for the ledger.
    pub(crate) unused_for: Option<Duration>,
    pub(crate) purpose: Purpose,
}

/// A generation's end.
pub(crate) struct Ended {
    pub(crate) result: Result<Ending, Stop>,
    /// The generation, if one was raised and has worked.
    pub(crate) generation: Option<Generation>,
    /// Whether a lane had to be cut off in the middle of a call.
    pub(crate) cut_off: bool,
    /// Whether every timer has answered that it needs no further call.
    pub(crate) timers_done: bool,
}

/// Runs one generation to its end.
pub(crate) async fn run(work: Generational<'_>) -> Ended {
    let shutdown = work.shutdown.clone();
    // A generation that was raised must be closed, even if the time is up.
    let started = tokio::select! {
        biased;
        started = Driver::start(work) => started,
        // Nothing has begun, so there is nothing to finish.
        () = out_of_time(&shutdown) => return Ended { result: Ok(Ending::Outstanding), generation: None, cut_off: false, timers_done: false },
    };
    let mut driver = match started {
        Ok(driver) => driver,
        Err(stop) => return Ended { result: Err(stop), generation: None, cut_off: false, timers_done: false },
    };
    let result = driver.drive().await;
    driver.publish();
    let cut_off = driver.close().await;
    driver.keep_sighting().await;
    driver.work.source.read().await.close().await;
    let result = match result {
        Ok(ending) => driver.step_down().await.map(|()| ending),
        // A pipeline that cannot read is started again and again, and each of its generations would
        // owe a sweep.
        Err(stop) if !driver.lanes.have_filled && stop.then != Then::EndHost => driver.step_down().await.and(Err(stop)),
        Err(stop) => Err(stop),
    };
    let result = driver.finish_timers(result).await;
    Ended { result, generation: Some(driver.work.generation), cut_off, timers_done: driver.timers.as_ref().is_some_and(Timers::are_done) }
}

/// A generation at work.
struct Driver<'a> {
    work: Work<'a>,
    /// Checkpoint requests.
    desk: &'a mut Desk,
    /// Derived from the durable facts.
    state: PipelineState,
    phase: Phase,
    /// The newest decision of the generations before.
    recovered_to: Epoch,
    /// The newest decision that the source was told of.
    source_knows: Epoch,
    lanes: Lanes,
    /// Rights to commit whose turn has not come, by epoch.
    permits: BTreeMap<Epoch, Vec<CommitPermit>>,
    /// Commits and repairs under way.
    commits: JoinSet<Result<VisibilityStep, Stop>>,
    repairs: Repairs,
    /// Commits under at-least-once or at-most-once.
    deliveries: Deliveries,
    unwritten: Unwritten,
    sweeping: Sweeping,
    ages: Ages,
    sight: Sight,
    /// They start once the decisions of earlier runs are committed.
    timers: Option<Timers>,
    /// When the driver next asks the source for its unread bytes.
    unread_due: Instant,
}

/// The parts of a generation that stay the same for its lifetime.
struct Work<'a> {
    pipeline: &'a PipelineId,
    settings: &'a Settings,
    purpose: Purpose,
    ledger: Arc<dyn Ledger>,
    lease: Lease,
    shutdown: Shutdown,
    progress: Publisher,
    source: Arc<RwLock<Box<dyn Source>>>,
    /// Whether reading comes to an end.
    bounded: bool,
    committers: Committers,
    manifest: Manifest,
    /// How long each target keeps a prepared transaction, if known.
    lifetimes: BTreeMap<SinkId, Duration>,
    generation: Generation,
    watch: Watch,
}

impl Work<'_> {
    fn settles_only(&self) -> bool {
        self.purpose == Purpose::SettleOnly
    }
}

/// Confirmations that are not yet in the ledger.
struct Unwritten {
    confirmations: Vec<Confirmation>,
    since: Instant,
}

struct Sweeping {
    /// Generations whose debt is unpaid.
    debts: BTreeSet<Generation>,
    /// Whether every leftover was aborted once.
    first_pass_done: bool,
    task: JoinHandle<()>,
    reports: mpsc::Receiver<sweep::Report>,
}

impl Driver<'_> {
    /// Goes on until the source ends, a stop is asked for, or something fails.
    async fn drive(&mut self) -> Result<Ending, Stop> {
        loop {
            self.start_commits();
            if self.timers.is_none() && self.recovered() {
                self.timers = Some(Timers::start(&self.work.committers, &self.work.progress));
            }
            self.publish();
            if let Some(ending) = self.finished().await? {
                return Ok(ending);
            }
            if self.may_fill() && self.undecided() == 0 {
                self.list_beginnings().await?;
            }
            if self.may_fill() {
                self.fill().await;
            }
            self.next_event().await?;
            while !self.deliveries.busy()
                && let Some(prepared) = self.next_prepared()
            {
                self.decide(prepared).await?;
            }
        }
    }

    /// Waits for the next event and handles it.
    async fn next_event(&mut self) -> Result<(), Stop> {
        let counts = self.lanes.counts.clone();
        let source = self.work.source.clone();
        // Lanes take splits only while they fill an epoch.
        let follow = !self.work.bounded && self.sweeping.first_pass_done && self.phase.filling().is_some() && self.lanes.listen();
        let looks_on = !follow && !self.work.bounded && self.phase.ending().is_none() && !self.lanes.handles.is_empty();
        let barrier_due = self.phase.filling().map(|fill| fill.since + self.work.settings.checkpoint.interval);
        let write_due = (!self.unwritten.confirmations.is_empty()).then_some(self.unwritten.since + CONFIRMATION_WAIT);
        let grace_over = self.phase.hurried_since().map(|since| since + COMMIT_GRACE);
        // The order is: ends of the generation, operator requests, finished work, timers. The
        // earlier branches fire rarely, so they cannot starve the later ones.
        tokio::select! {
            biased;
            lost = self.work.lease.lost() => return Err(Stop::from_lease(lost)),
            () = self.work.shutdown.wait(), if self.phase.hurried_since().is_none() => {
                let asked = clock::now();
                self.barrier().await;
                self.phase.end(Ending::ShutDown, Some(asked));
            }
            () = self.work.shutdown.wait_now(), if !self.phase.is_out_of_patience() => self.phase.end_now(),
            () = self.desk.asked() => self.barrier().await,
            report = self.lanes.reports.recv(), if !self.lanes.handles.is_empty() => match report {
                Some(lane::Report::AtBarrier(lane, epoch, part)) => self.at_barrier(lane, epoch, part),
                Some(lane::Report::Added(epoch, sums)) => self.added(epoch, *sums),
                Some(lane::Report::Merged(epoch, state)) => self.merged(epoch, state),
                Some(lane::Report::Drained(lane)) => self.drained(lane).await,
                Some(lane::Report::Failed(stop)) => return Err(stop),
                None => return Err(Stop::internal("every lane has ended".to_owned())),
            },
            Some(done) = self.commits.join_next() => self.step_ended(done)?,
            Some(opened) = self.lanes.opening.join_next() => self.opened(opened).await,
            ended = self.deliveries.next() => self.delivered(ended).await?,
            report = self.sweeping.reports.recv(), if !self.sweeping.debts.is_empty() || !self.sweeping.first_pass_done => match report {
                Some(sweep::Report::FirstPass) => self.first_pass_ended(),
                Some(sweep::Report::Lost { once, reason }) => self.tell_lost(&once, reason),
                Some(sweep::Report::Paid(generation)) => {
                    self.sweeping.debts.remove(&generation);
                }
                Some(sweep::Report::Failed(stop)) => return Err(stop),
                None => return Err(Stop::internal("the sweep has ended".to_owned())),
            },
            () = counts.filled.notified(), if barrier_due.is_some() => {
                if self.lanes.counts.is_full() {
                    self.barrier().await;
                }
            }
            () = until(barrier_due) => self.barrier().await,
            () = until(write_due) => self.write_confirmations().await?,
            changed = async { source.read().await.changed().await }, if follow => {
                changed.map_err(Stop::from_discovery)?;
                self.discover().await?;
                self.looked().await;
            }
            () = tokio::time::sleep_until(self.sight.look_due), if looks_on => self.look_on().await,
            () = until(grace_over) => {}
            // Wake up, so that the loop publishes new counts and commit errors.
            () = clock::sleep(SHOW_EVERY), if !self.commits.is_empty() || self.phase.filling().is_some() && !self.lanes.are_drained() => {}
        }
        Ok(())
    }

    /// Returns the ending once all work is done or the grace period is over.
    async fn finished(&mut self) -> Result<Option<Ending>, Stop> {
        let Some(Farewell { outcome, hurried_since, .. }) = self.phase.ending() else { return Ok(None) };
        let (outcome, is_hurried, out_of_patience) = (outcome.clone(), hurried_since.is_some(), self.phase.is_out_of_patience());
        let ending = match outcome {
            Ok(ending) => ending,
            Err(_) if !self.commits.is_empty() && !out_of_patience => return Ok(None),
            Err(stop) => {
                self.write_confirmations().await?;
                return Err(stop);
            }
        };
        let settled = self.state.oldest_unconfirmed().is_none() && !self.deliveries.busy();
        // A generation that only settles has no source to repair from.
        let stuck =
            self.work.settles_only() && self.commits.is_empty() && !self.repairs.under_way.is_empty() && self.sweeping.debts.is_empty();
        if out_of_patience || stuck {
            self.write_confirmations().await?;
            let done = settled && self.undecided() == 0;
            return Ok(Some(if done { Ending::ShutDown } else { Ending::Outstanding }));
        }
        // Pay the debts before reporting success. A requested stop skips that wait, unless this
        // generation only settles.
        let owes = !self.sweeping.debts.is_empty() && (!is_hurried || self.work.settles_only());
        if self.undecided() > 0 || !settled || owes {
            return Ok(None);
        }
        self.write_confirmations().await?;
        Ok(Some(ending))
    }

    /// Ends the lanes and waits for them. Returns true if it cut off a lane's call, a repair, or a
    /// commit of a weaker delivery.
    async fn close(&mut self) -> bool {
        self.sweeping.task.abort();
        self.lanes.opening.shutdown().await;
        // A repair can be in the middle of a call, too.
        let repair_cut_off = !self.repairs.under_way.is_empty() && !self.commits.is_empty();
        self.commits.shutdown().await;
        self.lanes.reports.close();
        let mut tasks: Vec<JoinHandle<()>> = std::mem::take(&mut self.lanes.handles).into_iter().map(|lane| lane.task).collect();
        tasks.extend(self.lanes.window.take().into_iter().flat_map(|window| window.tasks));
        let mut cut_off = false;
        let deadline = clock::now() + CLOSE_WAIT;
        for mut task in tasks {
            if tokio::time::timeout_at(deadline, &mut task).await.is_err() {
                task.abort();
                let _ = task.await;
                cut_off = true;
            }
        }
        let commit_cut_off = self.end_deliveries().await;
        cut_off || commit_cut_off || repair_cut_off
    }

    /// Lets the sinks publish the committed records that they hold back, if the pipeline ends with
    /// this generation.
    async fn finish_timers(&mut self, result: Result<Ending, Stop>) -> Result<Ending, Stop> {
        if result.as_ref().is_err_and(|stop| stop.then != Then::EndPipeline || stop.leaves_targets_alone()) {
            return result;
        }
        let timers = self.timers.get_or_insert_with(|| Timers::start(&self.work.committers, &self.work.progress));
        // Finished work counts, also when the time is up.
        tokio::select! {
            biased;
            finished = timers.finish() => {
                if let (Err(_), Err(also)) = (&result, &finished) {
                    tracing::warn!(pipeline = %self.work.pipeline, code = also.code.text, "{}", also.message);
                }
                result.and_then(|ending| finished.map(|()| ending))
            }
            () = out_of_time(&self.work.shutdown) => result.and(Ok(Ending::Outstanding)),
        }
    }

    /// Records in the ledger that this generation needs no sweep, if that is true.
    async fn step_down(&mut self) -> Result<(), Stop> {
        // An interrupted repair leaves an undecided transaction. A generation that only settles
        // starts no repairs.
        let repaired = !self.repairs.under_way.is_empty() && !self.work.settles_only();
        if self.undecided() > 0 || self.deliveries.busy() || repaired {
            return Ok(());
        }
        self.work.watch.finish()?;
        match self.work.ledger.step_down(self.work.pipeline, self.work.generation).await {
            // It only spares the next start a sweep.
            Err(LedgerError::Unavailable { message }) => {
                tracing::warn!(pipeline = %self.work.pipeline, %message, "cannot record that nothing is left to sweep");
                Ok(())
            }
            done => done.map_err(Stop::from_ledger),
        }
    }
}

/// Returns on an immediate stop, or after the grace period of a normal stop.
async fn out_of_time(shutdown: &Shutdown) {
    // Either order would do.
    tokio::select! {
        biased;
        () = shutdown.wait_now() => {}
        () = async { shutdown.wait().await; clock::sleep(COMMIT_GRACE).await } => {}
    }
}

/// Returns at that time; never, if there is none.
async fn until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}
