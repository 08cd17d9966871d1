//! Opens the source and the writers while owed commits run, so that a slow source or a failing sink
//! does not delay decided records.

use std::collections::BTreeMap;

use tokio::sync::mpsc;
use tokio::task::JoinError;
use weir_protocol::{Lane, Positions, SinkId, SplitId};
use weir_records::Writer;

use crate::lane::{self, LaneSetup, Report};
use crate::stop::Stop;

use super::fill::LaneHandle;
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
}

/// Discovers the splits and opens every lane's writers. `setup` is the first lane's.
pub(super) async fn open(setup: LaneSetup, lanes: u32, decided: Positions, reports: mpsc::Sender<Report>) -> Result<Opened, Stop> {
    let (splits, beginnings) = {
        let mut source = setup.source.write().await;
        (source.discover(&decided).await.map_err(Stop::from_discovery)?, source.beginnings())
    };
    let mut positions = decided;
    for (split, begins) in &beginnings {
        positions.entry(split.clone()).or_insert_with(|| begins.clone());
    }
    let mut writers = Vec::new();
    for lane in (0..lanes).map(Lane) {
        let mut of_lane = BTreeMap::new();
        for (id, sink) in setup.sinks.iter() {
            of_lane.insert(id.clone(), sink.open_writer(lane).await.map_err(|error| Stop::from_plugin(id, error))?);
        }
        writers.push(of_lane);
    }
    Ok(Opened { setup, reports, positions, splits, beginnings, writers })
}

impl Driver<'_> {
    /// Starts the lanes, or ends the generation that they were opened for.
    pub(super) async fn opened(&mut self, opened: Result<Result<Opened, Stop>, JoinError>) {
        let opened = opened.map_err(|error| Stop::internal(format!("opening failed: {error}"))).flatten();
        let Opened { setup, reports, positions, splits, beginnings, writers } = match opened {
            Ok(opened) => opened,
            Err(stop) => return self.phase.fail(stop),
        };
        for (lane, writers) in (0..).map(Lane).zip(writers) {
            let (commands, received) = mpsc::channel(QUEUED_MESSAGES);
            let setup = LaneSetup { lane, ..setup.clone() };
            let task = tokio::spawn(lane::run(setup, positions.clone(), writers, received, reports.clone()));
            self.lanes.handles.push(LaneHandle { commands, task, drained: false });
        }
        self.lanes.beginnings = beginnings;
        self.assign(splits).await;
    }
}
