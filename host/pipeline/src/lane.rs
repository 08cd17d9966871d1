//! One of a pipeline's workers: reads its splits, batch by batch, and hands each batch to its
//! writer of every sink. It does what the driver tells it, and ends an epoch only at a batch
//! boundary.
//!
//! In reading order: `part` holds the lane's share of an epoch, `write` calls the sinks, `ending`
//! prepares at the barrier, and `noted` tracks the records read. `narrow` and `search` find records
//! that a target refuses without naming them. `window` has a lane's two tasks beside a window.

mod ending;
mod narrow;
mod noted;
mod part;
mod search;
mod window;
pub(crate) mod write;

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::{Notify, RwLock, mpsc};
use tokio::time::Instant;
use weir_protocol::decide::LaneEpoch;
use weir_protocol::window::WindowState;
use weir_protocol::{Epoch, Labels, Lane, PipelineId, Position, Positions, SinkId, SplitId};
use weir_records::{Batch, Writer};

use crate::clock;
use crate::commit::Committers;
use crate::dead_letters::{Value, with_ends};
use crate::effect::Effects;
use crate::endpoints::Sink;
use crate::replay::{Attempts, Replay};
use crate::stop::Stop;
use crate::window::{Adding, Sums, WindowSetup};
use weir_records::source::{BatchLimits, Read, Source, SplitReader};

use ending::{Ended, Endings};
use noted::{Reading, Start};
pub(crate) use part::Part;
use write::Writing;

/// Batches read from one split before the next one has its turn.
const BATCHES_PER_TURN: usize = 16;
/// How often a lane yields to other tasks, between calls.
const LEAVES_THREAD_EVERY: Duration = Duration::from_millis(5);
/// How often it yields to other threads. Yielding after each batch would cost 4 % more CPU time.
const LEAVES_CORE_EVERY: Duration = Duration::from_micros(250);
/// The limit on readers open in the middle of a split. At the limit, the lane stays with its
/// current split.
const MAX_OPEN_READERS: usize = 64;
/// Readers kept open while their splits have nothing new. The others are opened again at their
/// position.
const MAX_IDLE_READERS: usize = 128;

/// A message from the driver to a lane.
#[derive(Debug)]
pub(crate) enum Command {
    /// These splits are yours, too. One that is known already may have something new.
    Splits(Vec<SplitId>),
    /// Fill this epoch until the barrier. Windows that start before the time are closed.
    Fill(Epoch, Option<i64>),
    /// Fill this epoch with a window's output file, if there is one, and end it.
    Write(Epoch, Option<SplitId>),
    /// End the epoch: prepare at every sink, and answer with [`Report::AtBarrier`] when that is
    /// done. The next epoch may be filled meanwhile.
    Barrier,
}

/// A message from a lane or the window to the driver.
#[derive(Debug)]
pub(crate) enum Report {
    /// It has ended an epoch: its sinks have prepared its part of it.
    AtBarrier(Lane, Epoch, LaneEpoch),
    /// It has added up its records of an epoch for the window.
    Added(Epoch, Box<Sums>),
    /// The window has written an epoch's files. `None`: its state has not changed.
    Merged(Epoch, Option<Box<WindowState>>),
    /// It has read everything that it was given, up to the splits' ends.
    Drained(Lane),
    /// The lane failed. It has closed its writers, so their transactions may be aborted.
    Failed(Stop),
}

/// How large an epoch may become, all lanes together. It ends at the end of the batch that reaches
/// it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct EpochLimits {
    pub(crate) records: Option<u64>,
    pub(crate) bytes: Option<u64>,
    pub(crate) slices: Option<u64>,
}

/// Shared counters that show when an epoch is full. The lanes then stop reading, and the driver
/// ends the epoch.
#[derive(Debug, Default)]
pub(crate) struct Filling {
    limits: EpochLimits,
    records: AtomicU64,
    bytes: AtomicU64,
    /// Slices begun.
    slices: AtomicU64,
    /// The newest epoch in which a split has moved.
    touched: AtomicU64,
    /// Whether a lane's dead letters or sums have filled the epoch.
    ends_early: AtomicBool,
    /// Records, bytes and dead letters since the generation began.
    pub(crate) all_records: AtomicU64,
    pub(crate) all_bytes: AtomicU64,
    pub(crate) all_letters: AtomicU64,
    /// Notified only when the epoch is full, because waking the driver after each batch is costly.
    pub(crate) filled: Notify,
}

impl Filling {
    pub(crate) fn new(limits: EpochLimits) -> Self {
        Self { limits, ..Self::default() }
    }

    /// Is the epoch as large as it may become?
    pub(crate) fn is_full(&self) -> bool {
        let over = |count: &AtomicU64, limit: Option<u64>| limit.is_some_and(|limit| count.load(Ordering::Relaxed) >= limit);
        self.ends_early.load(Ordering::Relaxed)
            || over(&self.records, self.limits.records)
            || over(&self.bytes, self.limits.bytes)
            || over(&self.slices, self.limits.slices)
    }

    fn add(&self, records: u64, bytes: u64) {
        self.records.fetch_add(records, Ordering::Relaxed);
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.all_records.fetch_add(records, Ordering::Relaxed);
        self.all_bytes.fetch_add(bytes, Ordering::Relaxed);
        if self.is_full() {
            self.filled.notify_one();
        }
    }

    fn end_early(&self) {
        self.ends_early.store(true, Ordering::Relaxed);
        self.filled.notify_one();
    }

    /// A split has moved in an epoch.
    fn touch(&self, epoch: Epoch) {
        self.touched.fetch_max(epoch.0, Ordering::Relaxed);
    }

    /// Whether a split is known to have moved in `epoch`, which must be the newest.
    pub(crate) fn touched(&self, epoch: Epoch) -> bool {
        self.touched.load(Ordering::Relaxed) >= epoch.0
    }

    /// Resets the counters for the next epoch. A lane still in the previous one may add to them,
    /// which only ends the new epoch earlier.
    pub(crate) fn start_anew(&self) {
        self.records.store(0, Ordering::Relaxed);
        self.bytes.store(0, Ordering::Relaxed);
        self.slices.store(0, Ordering::Relaxed);
        self.ends_early.store(false, Ordering::Relaxed);
    }
}

/// Where a pipeline's dead letters go.
#[derive(Clone, Debug)]
pub(crate) struct LetterSink {
    /// The sink that gets them, and nothing else.
    pub(crate) sink: SinkId,
    /// The pipeline stops if one epoch alone has more dead letters than this.
    pub(crate) stop_after: u64,
    /// The most refused records to search for in an epoch.
    pub(crate) narrow_at_most: u64,
}

/// What a lane does.
#[derive(Clone)]
pub(crate) enum Role {
    /// Writes the source's records to the sinks.
    Copy,
    /// Adds up the source's records for a window.
    Add(Arc<WindowSetup>),
    /// Writes a window's output to the sinks.
    Output,
}

/// Everything a lane works with.
#[derive(Clone)]
pub(crate) struct LaneSetup {
    pub(crate) pipeline: PipelineId,
    pub(crate) lane: Lane,
    pub(crate) role: Role,
    pub(crate) labels: Labels,
    pub(crate) source: Arc<RwLock<Box<dyn Source>>>,
    pub(crate) sinks: Arc<BTreeMap<SinkId, Arc<dyn Sink>>>,
    pub(crate) limits: BatchLimits,
    pub(crate) counts: Arc<Filling>,
    pub(crate) effects: Effects,
    /// Absent: a record that cannot be decoded, or that a sink can never take, ends the pipeline.
    pub(crate) dead_letters: Option<LetterSink>,
    pub(crate) attempts: Attempts,
    pub(crate) replay: Replay,
    pub(crate) committers: Committers,
}

/// Runs a lane until its commands end. Its writers are closed when it returns.
pub(crate) async fn run(
    setup: LaneSetup,
    positions: Positions,
    writers: BTreeMap<SinkId, Writer>,
    mut commands: mpsc::Receiver<Command>,
    reports: mpsc::Sender<Report>,
) {
    let mut writers = writers;
    let letter_writer = setup.dead_letters.as_ref().and_then(|letters| writers.remove(&letters.sink));
    let mut worker = Worker {
        writing: writers.into_iter().map(|(sink, writer)| (sink, Writing::Idle(writer))).collect(),
        ending: Endings::new(letter_writer),
        adding: if let Role::Add(window) = &setup.role { Some(Box::new(Adding::new(window.clone()))) } else { None },
        setup: Arc::new(setup),
        part: None,
        positions,
        queue: VecDeque::new(),
        readers: BTreeMap::new(),
        idle: BTreeMap::new(),
        told_drained: false,
        leaves_thread: clock::now(),
        leaves_core: clock::now(),
    };
    // The driver waits for every lane, so one that panics has to say so, too.
    let end = AssertUnwindSafe(worker.work(&mut commands, &reports)).catch_unwind().await;
    let end = end.unwrap_or_else(|_| Err(Stop::internal(format!("lane {} panicked", worker.setup.lane))));
    worker.close().await;
    if let Err(stop) = end {
        // The report is not needed if the driver has ended.
        let _ = reports.send(Report::Failed(stop)).await;
    }
}

/// The state of a split after its turn.
enum TurnEnd {
    More,
    Idle,
    SplitEnded,
}

struct Worker {
    setup: Arc<LaneSetup>,
    /// The writers of all sinks except the dead-letter sink.
    writing: BTreeMap<SinkId, Writing>,
    /// Takes the records in place of the writers, if the pipeline has a window.
    adding: Option<Box<Adding>>,
    /// The epoch that is being ended, beside the one that is being filled.
    ending: Endings,
    /// The epoch being filled; none while the lane waits.
    part: Option<Part>,
    /// Where each split goes on, as far as it is known from earlier epochs.
    positions: Positions,
    /// Splits that may have something to read.
    queue: VecDeque<SplitId>,
    /// Open readers of queued splits.
    readers: BTreeMap<SplitId, Box<dyn SplitReader>>,
    /// Open readers of splits that had nothing new.
    idle: BTreeMap<SplitId, Box<dyn SplitReader>>,
    told_drained: bool,
    /// When to yield to other tasks next.
    leaves_thread: Instant,
    /// When to yield to other threads next.
    leaves_core: Instant,
}

impl Worker {
    async fn work(&mut self, commands: &mut mpsc::Receiver<Command>, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        loop {
            let busy = !self.queue.is_empty() && self.part.is_some() && !self.is_full();
            if busy && self.ending.is_finished() {
                self.finish_ending().await?;
            }
            let command = if busy {
                match commands.try_recv() {
                    Ok(command) => Some(command),
                    Err(mpsc::error::TryRecvError::Empty) => None,
                    Err(mpsc::error::TryRecvError::Disconnected) => return Ok(()),
                }
            } else {
                self.tell_drained(reports).await;
                // Finish the previous epoch before taking the next command.
                tokio::select! {
                    biased;
                    ended = self.ending.next() => {
                        self.ended(ended).await?;
                        continue;
                    }
                    command = commands.recv() => match command {
                        Some(command) => Some(command),
                        None => return Ok(()),
                    }
                }
            };
            match command {
                Some(Command::Splits(splits)) => self.take_up(splits),
                Some(Command::Fill(epoch, closed)) => {
                    self.part = Some(Part::new(epoch));
                    if let Some(adding) = &mut self.adding {
                        adding.closed = closed;
                    }
                }
                Some(Command::Write(epoch, split)) => Box::pin(self.write_output(epoch, split, commands, reports)).await?,
                Some(Command::Barrier) => self.end_epoch(reports).await?,
                None => self.turn(commands).await?,
            }
            self.give_way().await;
        }
    }

    async fn tell_drained(&mut self, reports: &mpsc::Sender<Report>) {
        if self.part.is_some() && self.queue.is_empty() && !self.told_drained {
            self.told_drained = true;
            let _ = reports.send(Report::Drained(self.setup.lane)).await;
        }
    }

    fn take_up(&mut self, mut splits: Vec<SplitId>) {
        for split in &splits {
            if let Some(reader) = self.idle.remove(split) {
                self.readers.insert(split.clone(), reader);
            }
        }
        let queued: HashSet<&SplitId> = self.queue.iter().collect();
        splits.retain(|split| !queued.contains(split));
        self.queue.extend(splits);
        self.told_drained = false;
    }

    /// Reads some batches of the split whose turn it is. Ends early when the driver has something
    /// to say.
    async fn turn(&mut self, commands: &mpsc::Receiver<Command>) -> Result<(), Stop> {
        let Some(split) = self.queue.pop_front() else { return Ok(()) };
        let mut reader = match self.readers.remove(&split) {
            Some(reader) => reader,
            None => open(&self.setup.source, &split, self.position(&split)).await?,
        };
        // A position is costly to make, so a turn takes one at each end. No barrier comes in
        // between, and after an error the epoch is never decided.
        let start = Start { position: reader.position(), record: reader.next_record(), skipped: reader.skipped() };
        let end = self.read_batches(&split, reader.as_mut(), &start, commands).await?;
        let to = reader.position();
        if to != start.position {
            let part = self.part.as_mut().ok_or_else(outside_an_epoch)?;
            part.moved(&split, &to);
            self.setup.counts.touch(part.epoch);
        }
        self.tell_watermark(&split, &end);
        match end {
            TurnEnd::More => self.queue_again(split, reader),
            TurnEnd::Idle => self.rest(split, reader),
            TurnEnd::SplitEnded => {}
        }
        Ok(())
    }

    async fn read_batches(
        &mut self,
        split: &SplitId,
        reader: &mut dyn SplitReader,
        start: &Start,
        commands: &mpsc::Receiver<Command>,
    ) -> Result<TurnEnd, Stop> {
        for reads in 1.. {
            let read = reader.read(&self.setup.limits).await.map_err(|error| Stop::from_source(split, error))?;
            if let Some(adding) = &mut self.adding
                && let Some(times) = reader.event_times()
            {
                adding.saw(split, &times.of_read);
            }
            match read {
                Read::Batch(batch) if self.adding.is_some() => Box::pin(self.add(&batch, start, reader.event_times())).await?,
                Read::Batch(batch) => self.write(&batch, start).await?,
                Read::Undecodable(bad) => self.part.as_mut().ok_or_else(outside_an_epoch)?.take_undecodable(&self.setup, bad, start)?,
                // The records behind a gap begin a slice, which needs the position.
                Read::Skipped => break,
                Read::Idle => return Ok(TurnEnd::Idle),
                Read::End => return Ok(TurnEnd::SplitEnded),
            }
            let is_over = reads >= BATCHES_PER_TURN || !commands.is_empty() || self.is_full() || self.ending.is_finished();
            if is_over && !reader.has_pending() {
                break;
            }
            self.give_way().await;
        }
        Ok(TurnEnd::More)
    }

    fn queue_again(&mut self, split: SplitId, reader: Box<dyn SplitReader>) {
        self.queue.push_front(split.clone());
        self.readers.insert(split.clone(), reader);
        if self.queue.len() > 1 && self.readers.len() < MAX_OPEN_READERS {
            self.queue.rotate_left(1);
        }
        self.prefer_slowest(&split);
    }

    /// Yields regularly, so that a busy lane does not starve other work. The driver and the
    /// previous epoch's prepare may share its thread. The ledger's thread may share its core, where
    /// Linux can delay it by a 3 ms time slice several times in one decision.
    async fn give_way(&mut self) {
        let now = clock::now();
        if now >= self.leaves_core {
            std::thread::yield_now();
            self.leaves_core = now + LEAVES_CORE_EVERY;
        }
        if now >= self.leaves_thread {
            tokio::task::yield_now().await;
            self.leaves_thread = clock::now() + LEAVES_THREAD_EVERY;
        }
    }

    /// Is the epoch full, or does it have as many dead letters from this lane as one can hold?
    fn is_full(&self) -> bool {
        self.setup.counts.is_full() || self.part.as_ref().is_some_and(|part| part.letters.fill_an_epoch())
    }

    fn position(&self, split: &SplitId) -> Option<&Position> {
        let now = self.part.as_ref().and_then(|part| part.positions.get(split));
        now.or_else(|| self.positions.get(split))
    }

    /// Keeps a reader without anything new for the next time, if there is room.
    fn rest(&mut self, split: SplitId, reader: Box<dyn SplitReader>) {
        if self.idle.len() < MAX_IDLE_READERS {
            self.idle.insert(split, reader);
        }
    }

    /// Writes one batch to all sinks concurrently, and records its slice and rejections.
    async fn write(&mut self, batch: &Batch, start: &Start) -> Result<(), Stop> {
        let part = self.part.as_mut().ok_or_else(outside_an_epoch)?;
        self.setup.counts.touch(part.epoch);
        let call = write::Invoke { setup: &self.setup, epoch: part.epoch, batch, start, read: part.noted.records() };
        let rejections = call.all(&mut self.writing).await?;
        let (split, first, records) = (&batch.split, batch.first, u64::from(batch.count));
        part.note(&self.setup, Reading { split, first, records, bytes: &batch.bytes, from: start });
        if rejections.is_empty() {
            return Ok(());
        }
        let cut = with_ends(batch);
        for (id, rejection) in rejections {
            let record = first + u64::from(rejection.index);
            if self.setup.dead_letters.is_none() {
                let place = self.setup.source.read().await.describe(split, None);
                return Err(Stop::rejected(&id, &place, record, &rejection.reason).without_dead_letters());
            }
            let value = Value::of(&cut, rejection.index).ok_or_else(|| Stop::internal(format!("a batch of {split} cannot be cut")))?;
            part.letters.refuse(Some(&id), split, record, value, &rejection.reason)?;
        }
        part.count_letters(&self.setup)
    }

    /// Starts preparing the epoch. Other writers fill the next epoch until these return.
    async fn end_epoch(&mut self, reports: &mpsc::Sender<Report>) -> Result<(), Stop> {
        let part = self.part.take().ok_or_else(outside_an_epoch)?;
        if let Some(adding) = &mut self.adding {
            // The report is not needed if the driver has ended.
            let _ = reports.send(Report::Added(part.epoch, Box::new(adding.take(part.noted.records() > 0)))).await;
        }
        // Epochs are decided one after the other, so a lane prepares one at a time.
        self.finish_ending().await?;
        self.positions.extend(part.positions.clone());
        let spare = self.ending.take_spare();
        let next = self.writing.keys().map(|id| (id.clone(), Writing::Unopened)).collect();
        let written = std::mem::replace(&mut self.writing, next);
        self.use_spare(spare);
        self.ending.begin(self.setup.clone(), part, written, reports.clone());
        // Let the new task start. It is queued on this thread.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn finish_ending(&mut self) -> Result<(), Stop> {
        if self.ending.is_under_way() {
            let ended = self.ending.next().await;
            self.ended(ended).await?;
        }
        Ok(())
    }

    /// An epoch has been ended, or could not be.
    async fn ended(&mut self, ended: Ended) -> Result<(), Stop> {
        let writers = self.ending.take_back(ended).await?;
        self.use_spare(writers);
        Ok(())
    }

    /// Gives writers to the sinks that have none for the epoch being filled, and keeps the others
    /// for the next one.
    fn use_spare(&mut self, writers: BTreeMap<SinkId, Writer>) {
        for (id, writer) in writers {
            match self.writing.get_mut(&id) {
                Some(writing @ Writing::Unopened) => *writing = Writing::Idle(writer),
                Some(_) | None => self.ending.keep(id, writer),
            }
        }
    }

    /// Closes all writers, so that they send no more requests.
    async fn close(&mut self) {
        for (sink, writing) in std::mem::take(&mut self.writing) {
            writing.close(&sink).await;
        }
        self.ending.close(&self.setup).await;
    }
}

fn outside_an_epoch() -> Stop {
    Stop::internal("a lane tried to read outside an epoch".to_owned())
}

async fn open(source: &RwLock<Box<dyn Source>>, split: &SplitId, from: Option<&Position>) -> Result<Box<dyn SplitReader>, Stop> {
    source.read().await.open(split, from).await.map_err(|error| Stop::from_source(split, error))
}
