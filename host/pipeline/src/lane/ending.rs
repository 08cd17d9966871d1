//! At a barrier, a lane prepares the epoch at every sink while other writers fill the next one. A
//! slow prepare costs no throughput if it takes less than an epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinError, JoinSet};
use weir_protocol::decide::LaneEpoch;
use weir_protocol::{PreparedHandle, SinkId};
use weir_records::Writer;

use super::narrow::{Narrowing, Refused};
use super::part::Part;
use super::write::{self, Prepared, Writing};
use super::{LaneSetup, Report};
use crate::dead_letters;
use crate::stop::Stop;

/// The epoch that is being ended, if one is, and the writers that are not in use.
pub(super) struct Endings {
    /// At most one task. Cancelling the lane cancels it too.
    task: JoinSet<(Writers, Result<(), Stop>)>,
    handle: Option<AbortHandle>,
    /// Set when the epoch is cancelled.
    given_up: Arc<AtomicBool>,
    /// Idle writers of sinks that are using another writer.
    spare: BTreeMap<SinkId, Writer>,
    /// The one that gets the dead letters; absent while an epoch is being ended, or without dead
    /// letters.
    letter_writer: Option<Writer>,
}

/// The writers of an epoch that is being ended.
struct Writers {
    writing: BTreeMap<SinkId, Writing>,
    letter_writer: Option<Writer>,
}

/// How it ended, as [`Endings::take_back`] takes it.
pub(super) struct Ended(Result<(Writers, Result<(), Stop>), JoinError>);

impl Endings {
    pub(super) fn new(letter_writer: Option<Writer>) -> Self {
        Self { task: JoinSet::new(), handle: None, given_up: Arc::default(), spare: BTreeMap::new(), letter_writer }
    }

    /// Begins to end an epoch. The driver is told when every sink has prepared its part.
    pub(super) fn begin(&mut self, setup: Arc<LaneSetup>, part: Part, writing: BTreeMap<SinkId, Writing>, reports: mpsc::Sender<Report>) {
        let mut writers = Writers { writing, letter_writer: self.letter_writer.take() };
        let given_up = self.given_up.clone();
        self.handle = Some(self.task.spawn(async move {
            let ended = end(&setup, part, &mut writers, &given_up, &reports).await;
            (writers, ended)
        }));
    }

    /// Is one being ended, or has ended and its writers were not taken back?
    pub(super) fn is_under_way(&self) -> bool {
        self.handle.is_some()
    }

    /// Has it ended, and its writers were not taken back?
    pub(super) fn is_finished(&self) -> bool {
        self.handle.as_ref().is_some_and(AbortHandle::is_finished)
    }

    /// Its end. Pending for ever while there is none. May be dropped and called again.
    pub(super) async fn next(&mut self) -> Ended {
        match self.task.join_next().await {
            Some(ended) => Ended(ended),
            None => std::future::pending().await,
        }
    }

    /// Takes the writers back; closes them if it failed.
    pub(super) async fn take_back(&mut self, Ended(ended): Ended) -> Result<BTreeMap<SinkId, Writer>, Stop> {
        self.handle = None;
        let (writers, ended) = ended.map_err(|error| Stop::internal(format!("the end of an epoch failed: {error}")))?;
        self.letter_writer = writers.letter_writer;
        let mut idle = BTreeMap::new();
        for (id, writing) in writers.writing {
            match writing {
                Writing::Idle(writer) if ended.is_ok() => {
                    idle.insert(id, writer);
                }
                other => other.close(&id).await,
            }
        }
        ended.map(|()| idle)
    }

    pub(super) fn keep(&mut self, sink: SinkId, writer: Writer) {
        self.spare.insert(sink, writer);
    }

    pub(super) fn take_spare(&mut self) -> BTreeMap<SinkId, Writer> {
        std::mem::take(&mut self.spare)
    }

    /// Waits until nothing is under way any more, and closes every writer.
    pub(super) async fn close(&mut self, setup: &LaneSetup) {
        self.given_up.store(true, Ordering::Relaxed);
        if self.is_under_way() {
            let ended = self.next().await;
            match self.take_back(ended).await {
                Ok(writers) => self.spare.extend(writers),
                Err(stop) => tracing::debug!(lane = %setup.lane, code = stop.code.text, "the epoch before failed, too: {}", stop.message),
            }
        }
        for (sink, writer) in self.take_spare() {
            write::close(&sink, writer.close().await);
        }
        if let (Some(writer), Some(letters)) = (self.letter_writer.take(), &setup.dead_letters) {
            write::close(&letters.sink, writer.close().await);
        }
    }
}

/// Prepares what was written at every sink, all at the same time; then looks for the records that a
/// target refuses without saying which, and prepares the dead letters.
async fn end(
    setup: &LaneSetup,
    mut part: Part,
    writers: &mut Writers,
    given_up: &AtomicBool,
    reports: &mpsc::Sender<Report>,
) -> Result<(), Stop> {
    let read = part.noted.slices();
    let mut prepared = BTreeMap::new();
    let mut calls = Vec::new();
    for (id, writing) in &mut writers.writing {
        let taken = std::mem::replace(writing, Writing::Gone);
        calls.push(write::precommit(setup, id.clone(), taken, &read));
    }
    let answers = futures_util::future::join_all(calls).await;
    let mut failed = None;
    let mut refused = Vec::new();
    for (id, answer) in answers {
        match answer {
            Ok(Prepared::All(writing, handle)) => {
                writers.writing.insert(id.clone(), *writing);
                prepared.extend(handle.map(|handle| (id, *handle)));
            }
            Ok(Prepared::Refused(one)) => refused.push((id, one)),
            Err(stop) => failed = Some(stop.more_severe(failed)),
        }
    }
    if let Some(stop) = failed {
        return Err(stop);
    }
    for (id, refused) in refused {
        let (writer, handle) = narrow(setup, &mut part, &id, refused, given_up).await?;
        writers.writing.insert(id.clone(), Writing::Idle(writer));
        prepared.extend(handle.map(|handle| (id, handle)));
    }
    for (id, handle) in &mut prepared {
        handle.rejected = part.letters.rejected_by(id);
    }
    prepared.extend(dead_letters::prepare(setup, &part, &read, &mut writers.letter_writer).await?);
    let Part { epoch, positions, .. } = part;
    // The report is not needed if the driver has ended.
    let _ = reports.send(Report::AtBarrier(setup.lane, epoch, LaneEpoch { positions, read, prepared })).await;
    Ok(())
}

/// Looks for the records that a sink's target refuses without saying which.
async fn narrow(
    setup: &LaneSetup,
    part: &mut Part,
    id: &SinkId,
    refused: Refused,
    given_up: &AtomicBool,
) -> Result<(Writer, Option<PreparedHandle>), Stop> {
    let unknown = || Stop::internal(format!("sink {id} is unknown, or there is no sink for dead letters"));
    let (Some(sink), Some(config)) = (setup.sinks.get(id), &setup.dead_letters) else { return Err(unknown()) };
    let narrowing = Narrowing::new((setup, config), sink.clone(), part, given_up, &refused);
    let found = narrowing.run(refused).await?;
    part.tell_letters(setup);
    Ok(found)
}
