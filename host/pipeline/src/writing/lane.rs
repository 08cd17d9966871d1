//! A lane is one of a pipeline's parallel tasks. It reads its splits batch by batch, and hands each
//! batch to its writer of every sink. It follows the driver's commands, and ends an epoch only at a
//! batch boundary.
//!
//! In reading order: `queue` chooses the next split, and `counts` and `bounded` detect when an
//! epoch is full. `gate` holds back new schemas and tables, `output` takes each batch, `part` holds
//! the lane's share of an epoch, and `write` calls the sinks. `ending` and `letters` prepare at the
//! barrier, and `read_log` tracks the records read. `narrow` and `bisect` find records that a
//! target refuses without naming them. In a pipeline with `route`, `routed` keeps the records
//! until the barrier.

mod bisect;
mod bounded;
mod counts;
mod ending;
mod gate;
mod letters;
mod narrow;
mod output;
mod part;
mod queue;
mod read_log;
mod routed;
mod write;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use tokio::time::Instant;
use weir_protocol::decide::LaneEpoch;
use weir_protocol::{Epoch, Lane, Position, Positions, SinkId, SplitId};
use weir_records::source::{Read, SplitReader};
use weir_records::{Bounds, Writer};

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::reread::SliceReplayer;
use crate::effects::router::table_reader;

use bounded::{BoundedReader, EpochBudget};
pub(crate) use counts::{EpochCounters, ReadTotals};
use ending::{PrepareResult, Preparer};
use gate::Gate;
pub(crate) use output::{Collector, LaneOutput};
use part::EpochPart;
use queue::SplitQueue;
use read_log::TurnStart;
use write::WriterState;
pub(crate) use write::close;

/// The capacity of the command and report channels.
pub(crate) const QUEUED_MESSAGES: usize = 64;
/// The number of batches that a lane reads from one split before the next split has its turn.
const BATCHES_PER_TURN: usize = 16;
/// A batch that follows a gap in the record numbers, and has fewer bytes than this, counts as a
/// fragment of what the source has fetched.
const FRAGMENT_BYTES: usize = 16 * 1024;
/// The number of small batches after gaps (see [`FRAGMENT_BYTES`]) that count as one batch of a
/// turn.
const FRAGMENTS_PER_BATCH: usize = 256;
/// How often a lane yields to other tasks, between calls.
const TASK_YIELD_INTERVAL: Duration = Duration::from_millis(5);
/// How often a lane yields to other threads. Yielding after each batch would cost 4 % more CPU
/// time.
const THREAD_YIELD_INTERVAL: Duration = Duration::from_micros(250);

/// A command from the driver, or from the window's merging task, to a lane.
#[derive(Clone, Debug)]
pub(crate) enum LaneCommand {
    /// Read these splits too. A split that the lane already knows may have new records.
    Splits(Vec<SplitId>),
    /// Fill this epoch until the barrier.
    Fill(Epoch),
    /// Fill this epoch with the whole of one split, if one is given, and then end the epoch. A
    /// window's output is written this way.
    Write(Epoch, Option<SplitId>),
    /// End the epoch: prepare at every sink, and answer with [`LaneReport::AtBarrier`] when that is
    /// done. The next epoch may be filled meanwhile.
    Barrier,
}

/// A message from a lane to the driver. Senders ignore a closed channel, which means that the
/// driver has ended.
#[derive(Debug)]
pub(crate) enum LaneReport {
    /// The lane has ended an epoch: its sinks have prepared its part of it.
    AtBarrier(Lane, Epoch, LaneEpoch),
    /// The lane has read all its splits up to their current ends.
    Drained(Lane),
    /// The lane has read all its records that are older than a waiting migration.
    PassedMigration,
    /// The lane has failed. It has closed its writers, so their transactions may be aborted.
    Failed(Stop),
}

/// The resources that a lane works with.
#[derive(Clone)]
pub(crate) struct LaneSetup {
    pub(crate) context: Arc<GenerationContext>,
    pub(crate) lane: Lane,
    /// The source that this lane reads.
    pub(crate) replay: SliceReplayer,
    pub(crate) counts: Arc<EpochCounters>,
    /// Whether the lane's records count towards the limits of the epoch that is being filled.
    pub(crate) fills_epoch: bool,
    pub(crate) reports: mpsc::Sender<LaneReport>,
}

/// The state of a split after its turn.
enum TurnEnd {
    More,
    Idle,
    SplitEnded,
}

pub(crate) struct LaneWorker {
    setup: Arc<LaneSetup>,
    commands: mpsc::Receiver<LaneCommand>,
    pub(crate) output: LaneOutput,
    /// Prepares the previous epoch in the background, while the lane fills the next one.
    preparer: Preparer,
    /// The lane's share of the epoch that is being filled. It is `None` while the lane waits.
    part: Option<EpochPart>,
    /// The position at which each split continues, as far as earlier epochs show it.
    positions: Positions,
    queue: SplitQueue,
    /// Whether all the lane's sinks accept batches with gaps in their record numbers.
    spans_gaps: bool,
    /// The space left in the open epoch. It is present only if a sink bounds its transactions, or
    /// checks new schemas.
    budget: Option<Arc<EpochBudget>>,
    /// Whether the lane's next split is parked for a table change, and no other split may overtake
    /// it.
    is_parked: bool,
    has_reported_drained: bool,
    /// When to yield to other tasks next.
    next_task_yield: Instant,
    /// When to yield to other threads next.
    next_thread_yield: Instant,
}

impl LaneWorker {
    /// Creates a lane that writes to the sinks, and returns it with the sender for its commands.
    pub(crate) fn new(setup: LaneSetup) -> (Self, mpsc::Sender<LaneCommand>) {
        let (sender, commands) = mpsc::channel(QUEUED_MESSAGES);
        let now = clock::now();
        let worker = Self {
            queue: SplitQueue::new(setup.context.keeps_order()),
            setup: Arc::new(setup),
            commands,
            output: LaneOutput::Sinks(BTreeMap::new()),
            preparer: Preparer::default(),
            part: None,
            positions: Positions::new(),
            spans_gaps: false,
            budget: None,
            is_parked: false,
            has_reported_drained: false,
            next_task_yield: now,
            next_thread_yield: now,
        };
        (worker, sender)
    }

    /// Opens a writer of each sink that gets records or dead letters from this lane.
    pub(crate) async fn open_writers(&mut self) -> Result<(), Stop> {
        let LaneSetup { context, lane, .. } = &*self.setup;
        let mut bounds = Bounds::default();
        let mut looks = context.effects.schemas.copies.is_some();
        self.spans_gaps = self.output.writers().is_some();
        let manifest = context.manifest();
        for sink in manifest
            .sinks
            .iter()
            .filter(|sink| sink.dead_letters || manifest.feeds(*lane, sink))
        {
            // A routed table gets its writer with its first records.
            if context.router.is_some() && !sink.dead_letters {
                let profile = context.committers.profile(&sink.sink);
                bounds = bounds.and(profile.map(|it| it.bounds).unwrap_or_default());
                continue;
            }
            let writer = context.open_writer(&sink.sink, *lane).await?;
            match self.output.writers() {
                Some(writers) if !sink.dead_letters => {
                    bounds = bounds.and(writer.profile().bounds);
                    looks |= writer.profile().table.looks;
                    self.spans_gaps &= writer.profile().gaps;
                    writers.insert(sink.sink.clone(), WriterState::Idle(writer));
                }
                _ => self.preparer.letter_writer = Some((sink.sink.clone(), writer)),
            }
        }
        let gate = match &context.router {
            Some(router) => {
                let reader = table_reader(&router.route.field, &context.inputs.sinks)?;
                Some(Gate::new(Some(
                    reader.reading_from_end_if_safe(&router.route),
                )))
            }
            None => looks.then(|| Gate::new(None)),
        };
        self.budget = (self.setup.fills_epoch && (gate.is_some() || !bounds.is_unbounded()))
            .then(|| Arc::new(EpochBudget::new(bounds, gate)));
        Ok(())
    }

    /// Runs the lane until its commands end. Its writers are closed when it returns.
    pub(crate) async fn run(mut self, positions: Positions) {
        self.positions = positions;
        // The driver waits for every lane, so a lane that panics must report that too.
        let end = AssertUnwindSafe(self.work()).catch_unwind().await;
        let end = end
            .unwrap_or_else(|_| Err(Stop::internal(format!("lane {} panicked", self.setup.lane))));
        for (sink, writing) in self
            .output
            .writers()
            .map(std::mem::take)
            .unwrap_or_default()
        {
            writing.close(&sink).await;
        }
        self.preparer.close(&self.setup).await;
        if let Err(stop) = end {
            let context = &self.setup.context;
            let stop = context.effects.connections.learn_limit(
                stop,
                &context.sinks,
                context.router.as_ref(),
            );
            let _ = self.setup.reports.send(LaneReport::Failed(stop)).await;
        }
    }

    async fn work(&mut self) -> Result<(), Stop> {
        loop {
            let is_drained = self.queue.is_empty() || self.is_parked;
            let busy = !is_drained && self.part.is_some() && !self.is_full();
            if busy && self.preparer.is_finished() {
                self.finish_ending().await?;
            }
            let command = if busy {
                match self.commands.try_recv() {
                    Ok(command) => Some(command),
                    Err(mpsc::error::TryRecvError::Empty) => None,
                    Err(mpsc::error::TryRecvError::Disconnected) => return Ok(()),
                }
            } else {
                if self.part.is_some()
                    && is_drained
                    && !std::mem::replace(&mut self.has_reported_drained, true)
                {
                    let _ = self
                        .setup
                        .reports
                        .send(LaneReport::Drained(self.setup.lane))
                        .await;
                }
                // Finish the previous epoch before taking the next command.
                tokio::select! {
                    biased;
                    ended = self.preparer.next() => {
                        self.ended(ended).await?;
                        continue;
                    }
                    command = self.commands.recv() => match command {
                        Some(command) => Some(command),
                        None => return Ok(()),
                    }
                }
            };
            match command {
                Some(LaneCommand::Splits(splits)) => {
                    self.queue.add(splits);
                    self.has_reported_drained = false;
                    self.is_parked = false;
                }
                Some(LaneCommand::Fill(epoch)) => {
                    self.part = Some(EpochPart::new(epoch, &self.setup));
                    if let Some(budget) = &self.budget {
                        budget.clear();
                    }
                }
                Some(LaneCommand::Write(epoch, split)) => {
                    Box::pin(self.write_split(epoch, split)).await?
                }
                Some(LaneCommand::Barrier) => self.end_epoch().await?,
                None => self.turn().await?,
            }
            self.yield_if_due().await;
        }
    }

    /// Writes a whole split as one epoch, whatever the limits of an epoch are.
    async fn write_split(&mut self, epoch: Epoch, split: Option<SplitId>) -> Result<(), Stop> {
        self.finish_ending().await?;
        self.positions.clear();
        self.part = Some(EpochPart::new(epoch, &self.setup));
        self.queue.add(split.into_iter().collect());
        while !self.queue.is_empty() {
            if self.commands.is_closed() {
                return Ok(());
            }
            self.turn().await?;
            self.yield_if_due().await;
        }
        self.end_epoch().await
    }

    /// Reads some batches of the split whose turn it is. Ends early if a command from the driver is
    /// waiting.
    async fn turn(&mut self) -> Result<(), Stop> {
        let Some((split, reader)) = self.queue.pop() else {
            return Ok(());
        };
        let mut reader = match reader {
            Some(reader) => reader,
            None => self.open(&split).await?,
        };
        // A position is costly to compute, so a turn takes one only at its start and its end. No
        // barrier comes in between, and after an error the epoch is never decided.
        let start = TurnStart::of(reader.as_ref());
        let mut end = self.read_batches(&split, reader.as_mut(), &start).await?;
        let to = reader.position();
        if to != start.position {
            let part = self.part.as_mut().ok_or_else(outside_an_epoch)?;
            part.moved(&split, &to);
            // Only records make the epoch non-empty. Without them, a position can change back
            // within the epoch, as when a file is briefly gone.
            if reader.next_record() > start.record {
                self.setup.counts.touch(part.epoch);
            }
        }
        if self.budget.is_some() && Box::pin(self.park_if_held(&split)).await? {
            self.is_parked = self.setup.context.keeps_order();
            end = if self.is_parked {
                TurnEnd::More
            } else {
                TurnEnd::Idle
            };
        }
        self.output.turn_ended(&split, &end);
        match end {
            TurnEnd::More => self.queue.put_back(split, reader, &self.output),
            TurnEnd::Idle => self.queue.rest(split, reader),
            TurnEnd::SplitEnded => {}
        }
        if self.has_just_passed_migration() {
            let _ = self.setup.reports.send(LaneReport::PassedMigration).await;
        }
        Ok(())
    }

    /// Whether the last turn has taken the lane's last split past a waiting migration.
    fn has_just_passed_migration(&self) -> bool {
        let parked = &self.setup.context.parked;
        let gate = self.budget.as_ref().and_then(|budget| budget.gate.as_ref());
        gate.filter(|_| !parked.is_empty()).is_some_and(|gate| {
            parked.note_read_until(self.setup.lane, gate.read_until(self.queue.waiting()))
        })
    }

    /// Parks a split if its reader has held records back that cannot pass now. Returns whether it
    /// has.
    async fn park_if_held(&mut self, split: &SplitId) -> Result<bool, Stop> {
        match self.budget.as_ref().and_then(|budget| budget.gate.as_ref()) {
            Some(gate) => gate.park(&self.setup, self.output.writers(), split).await,
            None => Ok(false),
        }
    }

    async fn open(&mut self, split: &SplitId) -> Result<Box<dyn SplitReader>, Stop> {
        let from = self.position(split);
        let mut reader = self
            .setup
            .replay
            .source
            .read()
            .await
            .open(split, from)
            .await
            .map_err(|error| Stop::from_source(split, error))?;
        if let Some(budget) = &self.budget {
            reader = Box::new(BoundedReader::new(
                self.setup.clone(),
                budget.clone(),
                split.clone(),
                reader,
            ));
        }
        if self.spans_gaps {
            reader.span_gaps();
        }
        Ok(reader)
    }

    async fn read_batches(
        &mut self,
        split: &SplitId,
        reader: &mut dyn SplitReader,
        start: &TurnStart,
    ) -> Result<TurnEnd, Stop> {
        let mut shares = 0;
        loop {
            let due = reader.next_record();
            let read = reader
                .read(&self.setup.replay.limits)
                .await
                .map_err(|error| Stop::from_source(split, error))?;
            let part = self.part.as_mut().ok_or_else(outside_an_epoch)?;
            let times = reader.event_times();
            if !matches!(read, Read::Batch(_)) {
                self.output.saw(split, times);
            }
            let is_fragment = matches!(&read, Read::Batch(batch) if batch.first > due && batch.bytes.len() < FRAGMENT_BYTES);
            shares += if is_fragment { 1 } else { FRAGMENTS_PER_BATCH };
            match read {
                Read::Batch(batch) => {
                    let gate = self.budget.as_ref().and_then(|budget| budget.gate.as_ref());
                    self.output
                        .take(&self.setup, part, (&batch, gate), start, times)
                        .await?
                }
                Read::Undecodable(bad) => {
                    part.take_undecodable(&self.setup, bad, reader.refusal_stage(), start)?
                }
                // End the turn, because the next record may begin a new slice, which needs its
                // start position.
                Read::Skipped => {
                    part.log.end_slice_at_gap(split);
                    return Ok(TurnEnd::More);
                }
                Read::Idle => return Ok(TurnEnd::Idle),
                Read::End => return Ok(TurnEnd::SplitEnded),
            }
            let is_used_up = shares >= BATCHES_PER_TURN * FRAGMENTS_PER_BATCH;
            if (is_used_up
                || !self.commands.is_empty()
                || self.is_full()
                || self.preparer.is_finished())
                && !reader.has_pending()
            {
                return Ok(TurnEnd::More);
            }
            self.yield_if_due().await;
        }
    }

    /// Yields regularly, so that a busy lane does not starve other work. The driver and the
    /// previous epoch's prepare may share its thread. The ledger's thread may share its core, where
    /// Linux can delay it by a 3 ms time slice several times in one decision.
    async fn yield_if_due(&mut self) {
        let now = clock::now();
        if now >= self.next_thread_yield {
            std::thread::yield_now();
            self.next_thread_yield = now + THREAD_YIELD_INTERVAL;
        }
        if now >= self.next_task_yield {
            tokio::task::yield_now().await;
            self.next_task_yield = clock::now() + TASK_YIELD_INTERVAL;
        }
    }

    /// Whether the epoch is full, or holds as many records or dead letters from this lane as it
    /// can.
    fn is_full(&self) -> bool {
        self.setup.counts.is_full()
            || self.budget.as_ref().is_some_and(|budget| budget.is_full())
            || self.part.as_ref().is_some_and(|part| {
                let router = self.setup.context.router.as_ref();
                part.letters.fill_an_epoch()
                    || router.is_some_and(|it| part.routed.fill_an_epoch(it))
            })
    }

    fn position(&self, split: &SplitId) -> Option<&Position> {
        let now = self
            .part
            .as_ref()
            .and_then(|part| part.positions.get(split));
        now.or_else(|| self.positions.get(split))
    }

    /// Starts preparing the epoch in the background. Spare writers fill the next epoch until the
    /// preparing ones return.
    async fn end_epoch(&mut self) -> Result<(), Stop> {
        let part = self.part.take().ok_or_else(outside_an_epoch)?;
        self.output.barrier(part.log.records() > 0);
        // Epochs are decided in order, so a lane prepares only one at a time.
        self.finish_ending().await?;
        self.positions.extend(part.positions.clone());
        let writers = self.output.writers().into_iter().flatten();
        let mut written: BTreeMap<_, _> = writers
            .map(|(id, writing)| {
                (
                    id.clone(),
                    std::mem::replace(writing, WriterState::Unopened),
                )
            })
            .collect();
        let spare = self.preparer.take_spare();
        if self.setup.context.router.is_some() {
            written.extend(
                spare
                    .into_iter()
                    .map(|(id, it)| (id, WriterState::Idle(it))),
            );
        } else {
            self.use_spare(spare);
        }
        self.preparer.begin(self.setup.clone(), part, written);
        // Let the new task start. It is queued on this thread.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn finish_ending(&mut self) -> Result<(), Stop> {
        if self.preparer.is_under_way() {
            let ended = self.preparer.next().await;
            self.ended(ended).await?;
        }
        Ok(())
    }

    /// Takes back the writers of an epoch whose prepare has ended. Fails if the prepare has failed.
    async fn ended(&mut self, ended: PrepareResult) -> Result<(), Stop> {
        let writers = self.preparer.take_back(ended).await?;
        self.use_spare(writers);
        Ok(())
    }

    /// Gives writers to the sinks that have none for the epoch being filled, and keeps the others
    /// for the next one.
    fn use_spare(&mut self, writers: BTreeMap<SinkId, Writer>) {
        for (id, writer) in writers {
            match self
                .output
                .writers()
                .and_then(|writers| writers.get_mut(&id))
            {
                Some(writing @ WriterState::Unopened) => *writing = WriterState::Idle(writer),
                Some(_) | None => self.preparer.keep(id, writer),
            }
        }
    }
}

fn outside_an_epoch() -> Stop {
    Stop::internal("a lane tried to read outside an epoch".to_owned())
}
