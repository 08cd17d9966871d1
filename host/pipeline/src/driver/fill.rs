//! Assigns splits to lanes, and begins and ends epochs.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use weir_protocol::decide::LaneEpoch;
use weir_protocol::{Epoch, Lane, Positions, SplitId};
use weir_steps::Intake;

use crate::clock;
use crate::lane::{self, Command, Filling};
use crate::stop::Stop;

use super::open::Opened;
use super::phase::{Fill, Phase};
use super::window::{WindowEpoch, WindowHandle};
use super::{Driver, Ending, QUEUED_MESSAGES};

/// A lane as the driver sees it.
pub(super) struct LaneHandle {
    pub(super) lane: Lane,
    pub(super) commands: mpsc::Sender<Command>,
    pub(super) task: JoinHandle<()>,
    pub(super) drained: bool,
}

/// The lanes and their undecided epochs.
pub(super) struct Lanes {
    /// The lanes that read the source. Empty until the source and the writers are open.
    pub(super) handles: Vec<LaneHandle>,
    /// How many lanes have a part in each epoch, with those of a window's output.
    pub(super) count: usize,
    pub(super) window: Option<WindowHandle>,
    /// Opens the source and the writers. Empty in a generation that only settles.
    pub(super) opening: JoinSet<Result<Opened, Stop>>,
    pub(super) reports: mpsc::Receiver<lane::Report>,
    /// Whether any epoch has begun.
    pub(super) have_filled: bool,
    /// The epochs that they have been told to end and that are not decided, oldest first.
    pub(super) preparing: VecDeque<Preparing>,
    pub(super) counts: Arc<Filling>,
    /// Counts the source's records, if the lanes see only the output of steps.
    pub(super) intake: Option<Arc<Intake>>,
    /// Records, bytes and dead letters already published.
    pub(super) published: (u64, u64, u64),
    /// The lane that reads each split.
    pub(super) assigned: BTreeMap<SplitId, usize>,
    /// Where splits begin, until a decision lists them.
    pub(super) beginnings: Positions,
}

impl Lanes {
    /// Has every lane read all that it was given?
    pub(super) fn are_drained(&self) -> bool {
        self.handles.iter().all(|lane| lane.drained)
    }

    /// Has every lane prepared its part of the oldest epoch?
    pub(super) fn has_prepared(&self) -> bool {
        self.preparing.front().is_some_and(|oldest| oldest.parts.len() == self.count)
    }

    pub(super) fn preparing(&mut self, epoch: Epoch) -> Option<&mut Preparing> {
        self.preparing.iter_mut().find(|preparing| preparing.epoch == epoch)
    }

    /// Whether the lanes are taking commands. A lane that waits for the ledger is not, and the
    /// driver must not block on it, because it has to handle signals.
    pub(super) fn listen(&self) -> bool {
        self.handles.iter().all(|lane| lane.commands.capacity() > QUEUED_MESSAGES / 2)
    }

    async fn tell(&self, command: impl Fn() -> Command) {
        for lane in &self.handles {
            lane.tell(command()).await;
        }
    }
}

/// An epoch that the lanes have been told to end.
pub(super) struct Preparing {
    pub(super) epoch: Epoch,
    /// Whether the epoch is certain to be non-empty. Its number is then used, so the next epoch can
    /// begin.
    pub(super) touched: bool,
    /// The parts of the lanes that have reached the barrier.
    pub(super) parts: BTreeMap<Lane, LaneEpoch>,
    pub(super) window: WindowEpoch,
}

impl Driver<'_> {
    /// Whether the next epoch may begin. Earlier generations must be committed and swept once,
    /// repairs must be finished, and any preparing epoch must be known to be non-empty.
    pub(super) fn may_fill(&self) -> bool {
        let idle = !self.lanes.handles.is_empty() && matches!(self.phase, Phase::Waiting);
        let numbered = self.lanes.preparing.iter().all(|preparing| preparing.touched);
        idle && numbered && self.recovered() && self.repairs.under_way.is_empty() && self.state.may_begin(self.undecided())
    }

    /// How many epochs have begun and are not decided.
    pub(super) fn undecided(&self) -> usize {
        let under_way = self.phase.filling().is_some() || self.phase.ending().is_some_and(|farewell| farewell.leaves_an_epoch);
        usize::from(under_way) + self.lanes.preparing.len() + usize::from(self.deliveries.busy())
    }

    pub(super) fn recovered(&self) -> bool {
        self.sweeping.first_pass_done && self.state.oldest_unconfirmed().is_none_or(|epoch| epoch > self.recovered_to)
    }

    /// The epoch to fill next.
    pub(super) fn next_epoch(&self) -> Epoch {
        match self.lanes.preparing.back() {
            Some(newest) => newest.epoch.next(),
            None => self.deliveries.next_epoch(&self.state),
        }
    }

    pub(super) async fn fill(&mut self) {
        self.lanes.have_filled = true;
        self.lanes.counts.start_anew();
        let epoch = self.next_epoch();
        self.ages.begun(epoch);
        self.phase = Phase::Filling(Fill { epoch, since: clock::now() });
        let closed = self.lanes.window.as_ref().and_then(|window| window.setup.watermark.closed());
        self.lanes.tell(|| Command::Fill(epoch, closed)).await;
        // A drained lane reports that only once.
        self.end_if_drained().await;
    }

    /// Ends the epoch that is being filled, if one is. The lanes go on with the next one as soon as
    /// it may begin, while their sinks prepare this one.
    pub(super) async fn barrier(&mut self) {
        let Some(fill @ Fill { epoch, .. }) = self.phase.filling() else { return };
        self.phase = Phase::Waiting;
        tracing::debug!(pipeline = %self.work.pipeline, %epoch, "barrier");
        let touched = self.lanes.counts.touched(epoch);
        self.ages.prepared(epoch);
        self.lanes.preparing.push_back(Preparing { epoch, touched, parts: BTreeMap::new(), window: self.cut(fill) });
        self.lanes.tell(|| Command::Barrier).await;
    }

    /// A lane's sinks have prepared its part of an epoch.
    pub(super) fn at_barrier(&mut self, lane: Lane, epoch: Epoch, part: LaneEpoch) {
        if let Some(preparing) = self.lanes.preparing(epoch) {
            preparing.parts.insert(lane, part);
        }
    }

    pub(super) async fn drained(&mut self, lane: Lane) {
        if let Some(handle) = self.lanes.handles.iter_mut().find(|handle| handle.lane == lane) {
            handle.drained = true;
        }
        self.end_if_drained().await;
    }

    pub(super) fn is_at_end_of_input(&self) -> bool {
        self.work.bounded && self.lanes.are_drained()
    }

    /// Ends a bounded source once every lane is drained. A window needs an epoch to close in, so it
    /// waits for the next one if none is being filled.
    async fn end_if_drained(&mut self) {
        if self.is_at_end_of_input() && (self.lanes.window.is_none() || self.phase.filling().is_some()) {
            self.barrier().await;
            self.phase.end(Ending::EndOfInput, None);
        }
    }

    /// Discovers and assigns splits. A split whose beginning is undecided waits for the next
    /// decision, and the source lists it again.
    pub(super) async fn discover(&mut self) -> Result<(), Stop> {
        let mut source = self.work.source.write().await;
        let mut splits = source.discover(self.state.positions()).await.map_err(Stop::from_discovery)?;
        let mut beginnings = source.beginnings();
        drop(source);
        self.listed(&splits);
        beginnings.retain(|split, _| !self.state.positions().contains_key(split));
        splits.retain(|split| !beginnings.contains_key(split));
        self.assign(splits).await;
        if !beginnings.is_empty() {
            self.lanes.beginnings = beginnings;
            self.barrier().await;
        }
        Ok(())
    }

    /// Gives each split to a lane, and tells the lane about it, also if it has it already.
    pub(super) async fn assign(&mut self, splits: Vec<SplitId>) {
        let mut told: BTreeMap<usize, Vec<SplitId>> = BTreeMap::new();
        for split in splits {
            let next = self.lanes.assigned.len() % self.lanes.handles.len().max(1);
            let lane = *self.lanes.assigned.entry(split.clone()).or_insert(next);
            told.entry(lane).or_default().push(split);
        }
        for (lane, splits) in told {
            if let Some(handle) = self.lanes.handles.get_mut(lane) {
                handle.drained = false;
                handle.tell(Command::Splits(splits)).await;
            }
        }
    }
}

impl LaneHandle {
    /// A lane that has failed takes no commands any more; its report says why.
    async fn tell(&self, command: Command) {
        let _ = self.commands.send(command).await;
    }
}
