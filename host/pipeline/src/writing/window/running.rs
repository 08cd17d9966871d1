//! The driver's interface to a running window.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio::time::Instant;
use weir_protocol::window::{OUTPUT_LANES, WindowState};
use weir_protocol::{Decision, Epoch, Lane, PipelineState, Positions, SplitId};
use weir_steps::window::Retiming;
use weir_steps::{BeforeEnd, WindowStep};

use super::clean::NeededFiles;
use super::merge::{MergeJob, MergerChannels};
use super::watermark::Closes;
use super::{Aggregator, Watermark, WindowFiles, WindowSetup, load, output};
use crate::base::clock;
use crate::base::mutex::Mutex;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::writing::lane::{LaneOutput, LaneSetup, LaneWorker};

/// The driver's handle to a running window. Dropping it ends the merging task and the output lanes.
///
/// The limit on epochs in flight bounds its queues. A send fails only if a task has failed, and
/// that task's report says why.
pub(crate) struct RunningWindow {
    context: Arc<GenerationContext>,
    setup: Arc<WindowSetup>,
    /// Tells each reading lane which windows a barrier closes.
    closed: Vec<UnboundedSender<Option<i64>>>,
    jobs: UnboundedSender<MergeJob>,
    merged: UnboundedReceiver<Option<Box<WindowState>>>,
}

impl RunningWindow {
    /// Loads the state, if the pipeline has a window. Makes the window the output of `lanes`, adds
    /// the lanes of its own output, and starts the merging task.
    pub(crate) async fn open(
        lane: &LaneSetup,
        decided: &PipelineState,
        lanes: &mut Vec<LaneWorker>,
        tasks: &mut JoinSet<()>,
    ) -> Result<Option<Self>, Stop> {
        let context = lane.context.clone();
        let Some(step) = context.settings.steps.window.clone() else {
            return load::check_removed(&context.pipeline, decided, &context.answers)
                .map(|()| None);
        };
        context.progress.warn(
            step.warnings
                .iter()
                .filter(|warning| context.progress.is_new_warning(warning))
                .cloned(),
        );
        let setup = Arc::new(setup(&context, step).await);
        let merger = load::load(setup.clone(), decided, &context.answers).await?;
        let mut closed = Vec::new();
        let mut aggregates = Vec::new();
        for lane in lanes.iter_mut() {
            let (to_lane, from_driver) = unbounded_channel();
            let (to_merger, from_lane) = unbounded_channel();
            lane.output = LaneOutput::Window(Box::new(Aggregator::new(
                setup.clone(),
                from_driver,
                to_merger,
            )));
            closed.push(to_lane);
            aggregates.push(from_lane);
        }
        // The output lanes do not count towards the epoch's limits. Those apply to the source's
        // records, which are in the next epoch by then.
        let writing = |number| LaneSetup {
            lane: Lane(number),
            replay: output::replay(&context),
            fills_epoch: false,
            ..lane.clone()
        };
        let (writers, outputs): (Vec<_>, _) = (0..OUTPUT_LANES)
            .map(|number| LaneWorker::new(writing(number)))
            .unzip();
        lanes.splice(..0, writers);
        let (jobs, to_do) = unbounded_channel();
        let (to_driver, merged) = unbounded_channel();
        tasks.spawn(merger.run(
            MergerChannels {
                jobs: to_do,
                aggregates,
                merged: to_driver,
                outputs,
            },
            lane.reports.clone(),
            context.progress.clone(),
        ));
        Ok(Some(Self {
            context,
            setup,
            closed,
            jobs,
            merged,
        }))
    }

    /// Lets these splits hold back the watermark from now on, before any lane has read them.
    pub(crate) fn listed(&self, splits: &[SplitId], decided: &Positions) {
        let decided = if self.setup.bounded {
            None
        } else {
            Some(decided)
        };
        self.setup.watermark.listed(splits, decided);
    }

    /// Fixes which windows close in an epoch that began at `since`. In the last epoch, all do. Call
    /// this before the lanes get their barrier.
    pub(crate) fn barrier(&self, epoch: Epoch, since: Instant, is_last: bool) {
        // Cap the time, because an epoch is longer than its interval only if the host was paused.
        let filled = clock::now()
            .duration_since(since)
            .min(self.context.settings.checkpoint.interval);
        let source = self.context.replay.source.try_read().ok();
        let blocked: BTreeSet<_> = source
            .iter()
            .flat_map(|source| source.blocked())
            .map(|blocked| blocked.split)
            .collect();
        let wanted = match is_last {
            // The records of a blocked split are left for a later run, so their windows stay open.
            true if blocked.is_empty() => Closes::All,
            false if self.setup.bounded && self.setup.step.before_end == BeforeEnd::Keep => {
                Closes::Nothing
            }
            true | false => Closes::Passed,
        };
        let cut = self
            .setup
            .watermark
            .advance(&self.setup.step, filled, &blocked, wanted);
        if let Some(source) = source {
            let split = cut
                .held_back_by
                .as_ref()
                .map(|split| source.describe(split, None));
            self.context.progress.update(|progress| {
                let shown = progress.window.get_or_insert_default();
                shown.held_back_by = split;
                shown.waits_for_end = cut.closes == Closes::Nothing;
            });
        }
        for lane in &self.closed {
            let _ = lane.send(cut.closed);
        }
        let _ = self.jobs.send(MergeJob::Merge(epoch, cut));
    }

    /// The state after the oldest undecided epoch, if it has changed. Call this once for each
    /// barrier, when all lanes have prepared: the merge reports before its output lanes write.
    pub(crate) fn report(&mut self) -> Option<Box<WindowState>> {
        self.merged.try_recv().ok().flatten()
    }

    /// Counts dropped late records, and removes old files. Call this only right after a decision.
    pub(crate) fn decided(&self, decision: &Decision, state: &PipelineState) {
        if let Some(change) = decision
            .state
            .as_ref()
            .and_then(|state| state.change.as_ref())
            && change.late > 0
            && !change.keeps_late
        {
            self.context
                .progress
                .update(|progress| *progress.late_dropped.get_or_insert(0) += change.late);
        }
        let _ = self.jobs.send(MergeJob::Clean(NeededFiles::by(state)));
    }
}

async fn setup(context: &GenerationContext, step: WindowStep) -> WindowSetup {
    let source = context.source().await;
    let steps = &context.settings.steps;
    let wall_clock = context.endpoints.wall_clock();
    WindowSetup {
        may_close_early: step.late.is_some() || context.answers.covers(super::stops::CLOSES_EARLY),
        step,
        input: context.inputs.window.clone(),
        bounded: source.bounded(),
        has_filter: steps.before.iter().any(|step| step.is_filter()),
        types: context
            .effects
            .schemas
            .are_wanted
            .then(|| steps.types.clone()),
        files: WindowFiles::new(context),
        began_ms: wall_clock.now_ms(),
        wall_clock,
        watermark: Watermark::new(source.splits_precede_records()),
        retiming: Mutex::new(if steps.may_change_time() {
            Retiming::Unknown
        } else {
            Retiming::Kept
        }),
    }
}
