//! The driver's side of the lanes: assigns splits, and begins and ends epochs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_protocol::decide::LaneEpoch;
use weir_protocol::{Epoch, Lane, PipelineState, Positions, SplitId};
use weir_records::source::SplitOrder;

use crate::base::clock;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::parked;
use crate::writing::lane::{EpochCounters, LaneCommand, LaneReport, LaneSetup, QUEUED_MESSAGES};
use crate::writing::window::RunningWindow;

use super::CLOSE_WAIT;
use super::open::{self, OpenedLanes};

/// The lanes and their undecided epochs.
pub(super) struct Lanes {
    context: Arc<GenerationContext>,
    /// Opens the source and the writers. Empty in a generation that only settles.
    opening: JoinSet<Result<OpenedLanes, Stop>>,
    tasks: JoinSet<()>,
    /// The lanes that read the source. Empty until the source and the writers are open.
    readers: Vec<ReadingLane>,
    reports: mpsc::Receiver<LaneReport>,
    counts: Arc<EpochCounters>,
    have_filled: bool,
    /// The undecided epochs that the lanes have been told to end, oldest first.
    preparing: VecDeque<Preparing>,
    /// The index in `readers` of the lane that reads each split.
    assigned: BTreeMap<SplitId, usize>,
    /// The start positions of new splits, which are kept here until a decision lists them.
    beginnings: Positions,
    /// The corrected positions in edited files, which are kept here until a decision lists them.
    corrections: Positions,
}

struct ReadingLane {
    lane: Lane,
    /// The lane's command channel. Send errors are ignored: a failed lane takes no commands, and
    /// its report says why.
    commands: mpsc::Sender<LaneCommand>,
    drained: bool,
    /// Whether the lane has been drained since a split was parked.
    has_caught_up: bool,
}

/// An epoch that the lanes have been told to end.
pub(super) struct Preparing {
    pub(super) epoch: Epoch,
    /// When the lanes were told to end the epoch.
    pub(super) barrier: Instant,
    /// Whether the epoch is certain to be non-empty. Its number is then used, so the next epoch can
    /// begin.
    pub(super) touched: bool,
    /// The parts of the lanes that have reached the barrier.
    pub(super) parts: BTreeMap<Lane, LaneEpoch>,
}

pub(super) enum LaneEvent {
    /// The lanes are running, and wait for these splits to be assigned. The window is present if
    /// the pipeline has one.
    Opened(Option<RunningWindow>, Vec<SplitId>),
    NotOpened(Stop),
    /// An epoch got its first record after its barrier, from a read that was under way.
    Touched,
    /// A lane's sinks have prepared its part of an epoch.
    Prepared,
    /// A lane has read all that it was given, or all that is older than a waiting migration.
    Drained,
}

impl Lanes {
    /// Opens the lanes in the background, to continue from the state `decided`. With `None`, they
    /// never open.
    pub(super) fn new(context: Arc<GenerationContext>, decided: Option<PipelineState>) -> Self {
        let (sender, reports) = mpsc::channel(QUEUED_MESSAGES);
        let counts = Arc::new(EpochCounters::new(&context));
        let lane = context.manifest().first_reading_lane();
        let replay = context.replay.clone();
        let setup = LaneSetup {
            context: context.clone(),
            lane,
            replay,
            counts: counts.clone(),
            fills_epoch: true,
            reports: sender,
        };
        let opening = decided
            .map(|decided| open::open(setup, decided))
            .into_iter()
            .collect();
        Self {
            context,
            opening,
            tasks: JoinSet::new(),
            readers: Vec::new(),
            reports,
            counts,
            have_filled: false,
            preparing: VecDeque::new(),
            assigned: BTreeMap::new(),
            beginnings: Positions::new(),
            corrections: Positions::new(),
        }
    }

    /// Waits for the next event of the lanes, and for ever if they never open. Cancel-safe.
    pub(super) async fn next(&mut self) -> Result<LaneEvent, Stop> {
        if !self.are_open() {
            let Some(opened) = self.opening.join_next().await else {
                return std::future::pending().await;
            };
            let opened = opened
                .map_err(|error| Stop::internal(format!("opening failed: {error}")))
                .flatten();
            return Ok(match opened {
                Ok(opened) => self.adopt(opened),
                Err(stop) => LaneEvent::NotOpened(stop),
            });
        }
        // No epoch begins after one that may still be empty, so a first record can only belong to
        // that newest epoch.
        let report = match self.preparing.back_mut().filter(|newest| !newest.touched) {
            None => self.reports.recv().await,
            Some(newest) => tokio::select! {
                biased;
                report = self.reports.recv() => report,
                () = self.counts.until_touched(newest.epoch) => {
                    newest.touched = true;
                    return Ok(LaneEvent::Touched);
                }
            },
        };
        match report.ok_or_else(|| Stop::internal("every lane has ended"))? {
            LaneReport::AtBarrier(lane, epoch, part) => {
                if let Some(preparing) = self
                    .preparing
                    .iter_mut()
                    .find(|preparing| preparing.epoch == epoch)
                {
                    preparing.parts.insert(lane, part);
                }
                Ok(LaneEvent::Prepared)
            }
            LaneReport::Drained(lane) => {
                for reader in &mut self.readers {
                    reader.drained |= reader.lane == lane;
                }
                Ok(LaneEvent::Drained)
            }
            LaneReport::PassedMigration => Ok(LaneEvent::Drained),
            LaneReport::Failed(stop) => Err(stop),
        }
    }

    /// Takes over the lanes that have just opened, and returns the event that announces them.
    fn adopt(&mut self, opened: OpenedLanes) -> LaneEvent {
        self.readers = opened
            .commands
            .into_iter()
            .map(|(lane, commands)| ReadingLane {
                lane,
                commands,
                drained: false,
                has_caught_up: false,
            })
            .collect();
        self.tasks = opened.tasks;
        self.beginnings = opened.beginnings;
        self.corrections = opened.corrections;
        LaneEvent::Opened(opened.window, opened.splits)
    }

    pub(super) fn are_open(&self) -> bool {
        !self.readers.is_empty()
    }

    /// Whether every lane has read all its splits up to their current ends.
    pub(super) fn are_drained(&self) -> bool {
        self.readers.iter().all(|reader| reader.drained)
    }

    /// Whether each lane was drained during at least one call of this method since parked splits
    /// last resumed, or has passed the oldest waiting migration. Busy lanes are rarely all drained at
    /// the same time.
    pub(super) fn have_caught_up(&mut self) -> bool {
        for reader in &mut self.readers {
            reader.has_caught_up |= reader.drained;
        }
        let parked = &self.context.parked;
        let mut readers = self.readers.iter();
        readers.all(|reader| reader.has_caught_up || parked.is_passed_by(reader.lane))
    }

    /// Lets parked splits try again. A lane that keeps the order of its splits still has them in
    /// its queue, so it is only woken.
    pub(super) async fn resume(&mut self, parked: Vec<parked::ParkedSplit>) {
        for reader in &mut self.readers {
            let own = parked
                .iter()
                .filter(|split| split.lane == reader.lane && !self.context.keeps_order());
            let splits = own.map(|split| split.id.clone()).collect();
            reader.drained = false;
            reader.has_caught_up = false;
            let _ = reader.commands.send(LaneCommand::Splits(splits)).await;
        }
    }

    /// Whether any epoch has begun.
    pub(super) fn have_filled(&self) -> bool {
        self.have_filled
    }

    /// Whether the lanes are taking commands. A lane that waits for the ledger is not, and the
    /// driver must not block on it, because it has to handle signals.
    pub(super) fn listen(&self) -> bool {
        self.readers
            .iter()
            .all(|reader| reader.commands.capacity() > QUEUED_MESSAGES / 2)
    }

    pub(super) fn counts(&self) -> &Arc<EpochCounters> {
        &self.counts
    }

    /// How many epochs have had their barrier and wait for their decision.
    pub(super) fn preparing(&self) -> usize {
        self.preparing.len()
    }

    pub(super) fn newest_preparing(&self) -> Option<Epoch> {
        self.preparing.back().map(|newest| newest.epoch)
    }

    /// Whether each epoch that is being prepared is certain to be non-empty, and so to use its
    /// number.
    pub(super) fn are_numbered(&self) -> bool {
        self.preparing.iter().all(|preparing| preparing.touched)
    }

    /// Whether every lane has prepared its part of the oldest undecided epoch.
    pub(super) fn has_prepared(&self) -> bool {
        self.preparing
            .front()
            .is_some_and(|oldest| oldest.parts.len() == self.context.manifest().lanes as usize)
    }

    pub(super) fn take_prepared(&mut self) -> Option<Preparing> {
        if self.has_prepared() {
            self.preparing.pop_front()
        } else {
            None
        }
    }

    pub(super) fn set_beginnings(&mut self, beginnings: Positions) {
        self.beginnings = beginnings;
    }

    /// Takes the start positions of new splits and the corrected positions, which the next decision
    /// must list.
    pub(super) fn take_beginnings(&mut self, decided: &Positions) -> Positions {
        self.beginnings
            .retain(|split, _| !decided.contains_key(split));
        self.beginnings.append(&mut self.corrections);
        std::mem::take(&mut self.beginnings)
    }

    /// Assigns each split to a lane. The lane is told even about splits that it already has,
    /// because they may have new records.
    pub(super) async fn assign(&mut self, splits: Vec<SplitId>) {
        let mut by_lane: BTreeMap<usize, Vec<SplitId>> = BTreeMap::new();
        let lanes = if self.context.order == SplitOrder::Total {
            1
        } else {
            self.readers.len().max(1)
        };
        for split in splits {
            let next = self.assigned.len() % lanes;
            let index = *self.assigned.entry(split.clone()).or_insert(next);
            by_lane.entry(index).or_default().push(split);
        }
        for (index, splits) in by_lane {
            if let Some(reader) = self.readers.get_mut(index) {
                reader.drained = false;
                let _ = reader.commands.send(LaneCommand::Splits(splits)).await;
            }
        }
    }

    pub(super) async fn fill(&mut self, epoch: Epoch) {
        self.have_filled = true;
        self.counts.start_anew(&self.context);
        self.broadcast(LaneCommand::Fill(epoch)).await;
    }

    pub(super) async fn barrier(&mut self, epoch: Epoch) {
        tracing::debug!(pipeline = %self.context.pipeline, %epoch, "barrier");
        self.preparing.push_back(Preparing {
            epoch,
            barrier: clock::now(),
            touched: self.counts.touched(epoch),
            parts: BTreeMap::new(),
        });
        self.broadcast(LaneCommand::Barrier).await;
    }

    async fn broadcast(&self, command: LaneCommand) {
        for reader in &self.readers {
            let _ = reader.commands.send(command.clone()).await;
        }
    }

    /// Ends the lanes and waits for them. Returns true if one had to be cancelled.
    pub(super) async fn close(&mut self) -> bool {
        self.opening.shutdown().await;
        self.reports.close();
        self.readers.clear();
        let cut_off = tokio::time::timeout(CLOSE_WAIT, async {
            while self.tasks.join_next().await.is_some() {}
        })
        .await
        .is_err();
        self.tasks.shutdown().await;
        cut_off
    }
}
