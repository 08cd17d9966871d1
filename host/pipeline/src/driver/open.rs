//! Opens the source, the state and the writers while owed commits run, so that a slow source or a failing sink
//! does not delay decided records.

use std::collections::BTreeMap;

use tokio::sync::mpsc;
use tokio::task::JoinError;
use weir_protocol::{Lane, Manifest, PipelineState, Positions, SinkId, SplitId};
use weir_records::Writer;

use crate::lane::{self, LaneSetup, Report, Role};
use crate::stop::Stop;
use crate::window::{self, Merger};

use super::fill::LaneHandle;
use super::window::WindowHandle;
use super::{Driver, QUEUED_MESSAGES};

/// The initial state of the lanes.
pub(super) struct Opened {
    setup: LaneSetup,
    reports: mpsc::Sender<Report>,
    /// Where each split goes on.
    positions: Positions,
    splits: Vec<SplitId>,
    /// Where parts of cut files begin that no decision lists yet.
    beginnings: Positions,
    /// Indexed by lane.
    writers: Vec<BTreeMap<SinkId, Writer>>,
    merger: Option<Merger>,
}

/// Loads a window's state, discovers the splits and opens every lane's writers. `setup` is that of a
/// reading lane.
pub(super) async fn open(
    setup: LaneSetup,
    manifest: Manifest,
    decided: PipelineState,
    reports: mpsc::Sender<Report>,
) -> Result<Opened, Stop> {
    let merger = match &setup.role {
        Role::Add(window) => Some(window::load(window.clone(), &decided).await?),
        Role::Copy | Role::Output => window::check_removed(&setup.pipeline, &decided).map(|()| None)?,
    };
    let (splits, beginnings) = if matches!(&setup.role, Role::Add(window) if window.step.close_only) {
        Default::default()
    } else {
        let mut source = setup.source.write().await;
        (source.discover(decided.positions()).await.map_err(Stop::from_discovery)?, source.beginnings())
    };
    let mut positions = decided.positions().clone();
    for (split, begins) in &beginnings {
        positions.entry(split.clone()).or_insert_with(|| begins.clone());
    }
    let mut writers = Vec::new();
    for lane in (0..manifest.lanes).map(Lane) {
        let mut of_lane = BTreeMap::new();
        let is_written = |id: &SinkId| manifest.sink(id).is_none_or(|sink| sink.dead_letters || manifest.feeds(lane, sink));
        for (id, sink) in setup.sinks.iter().filter(|(id, _)| is_written(id)) {
            of_lane.insert(id.clone(), sink.open_writer(lane).await.map_err(|error| Stop::from_plugin(id, error))?);
        }
        writers.push(of_lane);
    }
    Ok(Opened { setup, reports, positions, splits, beginnings, writers, merger })
}

impl Driver<'_> {
    /// Starts the lanes, or ends the generation that they were opened for.
    pub(super) async fn opened(&mut self, opened: Result<Result<Opened, Stop>, JoinError>) {
        let opened = opened.map_err(|error| Stop::internal(format!("opening failed: {error}"))).flatten();
        let Opened { setup, reports, positions, splits, beginnings, writers, merger } = match opened {
            Ok(opened) => opened,
            Err(stop) => return self.phase.fail(stop),
        };
        let (mut output_lanes, mut tasks) = (Vec::new(), Vec::new());
        for (lane, writers) in (0..).map(Lane).zip(writers) {
            let (commands, received) = mpsc::channel(QUEUED_MESSAGES);
            let setup = LaneSetup { lane, ..setup.clone() };
            if let Some(replay) = self.repairs.repair.output.clone().filter(|_| lane < self.work.manifest.first_reading_lane()) {
                let setup = LaneSetup { role: Role::Output, source: replay.source.clone(), replay, ..setup };
                tasks.push(tokio::spawn(lane::run(setup, Positions::new(), writers, received, reports.clone())));
                output_lanes.push(commands);
            } else {
                let task = tokio::spawn(lane::run(setup, positions.clone(), writers, received, reports.clone()));
                self.lanes.handles.push(LaneHandle { lane, commands, task, drained: false });
            }
        }
        if let (Some(merger), Role::Add(setup)) = (merger, setup.role) {
            let (jobs, received) = mpsc::unbounded_channel();
            tasks.push(tokio::spawn(merger.run(received, output_lanes, reports, self.work.progress.clone())));
            self.lanes.window = Some(WindowHandle { setup, jobs, tasks });
        }
        self.listed(&splits);
        self.lanes.beginnings = beginnings;
        self.assign(splits).await;
    }
}
