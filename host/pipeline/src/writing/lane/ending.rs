//! At a barrier, a lane prepares the epoch at every sink while other writers fill the next one. A
//! slow prepare costs no throughput if it takes less than an epoch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::task::{AbortHandle, JoinError, JoinSet};
use weir_protocol::decide::LaneEpoch;
use weir_protocol::{PreparedHandle, SinkId, Slice};
use weir_records::Writer;

use super::narrow::RefusalSearch;
use super::part::EpochPart;
use super::write::{self, PrecommitResult, WriterState};
use super::{LaneReport, LaneSetup, letters, routed};
use crate::base::stop::Stop;

/// Prepares a lane's finished epoch in a background task, and keeps the writers that are not in
/// use.
#[derive(Default)]
pub(super) struct Preparer {
    /// The task that prepares an epoch. There is at most one, and cancelling the lane cancels it
    /// too.
    task: JoinSet<(EpochWriters, Result<(), Stop>)>,
    handle: Option<AbortHandle>,
    /// Whether the lane is closing, which tells a running search for refused records to give up.
    given_up: Arc<AtomicBool>,
    /// Idle writers of sinks that are using another writer.
    spare: BTreeMap<SinkId, Writer>,
    /// The writer of the dead-letter sink. It is absent while an epoch is being prepared, or if
    /// there is no such sink.
    pub(super) letter_writer: Option<(SinkId, Writer)>,
}

/// The writers of an epoch that is being prepared.
struct EpochWriters {
    writing: BTreeMap<SinkId, WriterState>,
    letter_writer: Option<(SinkId, Writer)>,
}

/// The result of the task that prepared an epoch. Pass it to [`Preparer::take_back`].
pub(super) struct PrepareResult(Result<(EpochWriters, Result<(), Stop>), JoinError>);

impl Preparer {
    /// Starts preparing an epoch in the background. The driver gets a report when every sink has
    /// prepared the lane's part.
    pub(super) fn begin(
        &mut self,
        setup: Arc<LaneSetup>,
        part: EpochPart,
        writing: BTreeMap<SinkId, WriterState>,
    ) {
        let mut writers = EpochWriters {
            writing,
            letter_writer: self.letter_writer.take(),
        };
        let given_up = self.given_up.clone();
        self.handle = Some(self.task.spawn(async move {
            let ended = end(&setup, part, &mut writers, &given_up).await;
            (writers, ended)
        }));
    }

    /// Whether an epoch is being prepared, or its writers have not been taken back yet.
    pub(super) fn is_under_way(&self) -> bool {
        self.handle.is_some()
    }

    /// Whether the prepare has ended, and its writers wait to be taken back.
    pub(super) fn is_finished(&self) -> bool {
        self.handle.as_ref().is_some_and(AbortHandle::is_finished)
    }

    /// Waits for the running prepare to end, and for ever if none is running. Cancel-safe.
    pub(super) async fn next(&mut self) -> PrepareResult {
        match self.task.join_next().await {
            Some(ended) => PrepareResult(ended),
            None => std::future::pending().await,
        }
    }

    /// Takes back the writers of a finished prepare. If the prepare has failed, closes them and
    /// returns its error.
    pub(super) async fn take_back(
        &mut self,
        PrepareResult(ended): PrepareResult,
    ) -> Result<BTreeMap<SinkId, Writer>, Stop> {
        self.handle = None;
        let (writers, ended) = ended
            .map_err(|error| Stop::internal(format!("the end of an epoch failed: {error}")))?;
        self.letter_writer = writers.letter_writer;
        let mut idle = BTreeMap::new();
        for (id, writing) in writers.writing {
            match writing {
                WriterState::Idle(writer) if ended.is_ok() => {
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

    /// Waits for the running prepare, if there is one, and closes every writer.
    pub(super) async fn close(&mut self, setup: &LaneSetup) {
        self.given_up.store(true, Ordering::Relaxed);
        if self.is_under_way() {
            let ended = self.next().await;
            match self.take_back(ended).await {
                Ok(writers) => self.spare.extend(writers),
                Err(stop) => {
                    tracing::debug!(
                        lane = %setup.lane,
                        code = stop.code.text,
                        "the previous epoch failed, too: {}",
                        stop.message
                    )
                }
            }
        }
        for (sink, writer) in self
            .take_spare()
            .into_iter()
            .chain(self.letter_writer.take())
        {
            write::close(&sink, writer.close().await);
        }
    }
}

/// Prepares the lane's transactions and its dead letters, and reports to the driver.
async fn end(
    setup: &LaneSetup,
    mut part: EpochPart,
    writers: &mut EpochWriters,
    given_up: &AtomicBool,
) -> Result<(), Stop> {
    let read = part.log.slices();
    let writing = &mut writers.writing;
    let (mut prepared, routes) = match &setup.context.router {
        Some(router) => {
            Box::pin(routed::prepare(setup, router, &mut part, writing, given_up)).await?
        }
        None => (
            prepare(setup, &mut part, &read, writing, given_up).await?,
            None,
        ),
    };
    prepared.extend(letters::prepare(setup, &mut part, &read, &mut writers.letter_writer).await?);
    let EpochPart {
        epoch, positions, ..
    } = part;
    let _ = setup
        .reports
        .send(LaneReport::AtBarrier(
            setup.lane,
            epoch,
            LaneEpoch {
                positions,
                read,
                prepared,
                routes,
            },
        ))
        .await;
    Ok(())
}

/// Prepares the open transactions at all sinks concurrently. Then searches for the records that a
/// target refuses without naming them.
async fn prepare(
    setup: &LaneSetup,
    part: &mut EpochPart,
    read: &[Slice],
    writers: &mut BTreeMap<SinkId, WriterState>,
    given_up: &AtomicBool,
) -> Result<BTreeMap<SinkId, PreparedHandle>, Stop> {
    let mut prepared = BTreeMap::new();
    let mut calls = Vec::new();
    for (id, writing) in &mut *writers {
        let taken = std::mem::replace(writing, WriterState::Gone);
        calls.push(write::precommit(setup, id.clone(), taken, read));
    }
    let answers = futures_util::future::join_all(calls).await;
    let mut failed = None;
    let mut refused = Vec::new();
    for (id, answer) in answers {
        match answer {
            Ok(PrecommitResult::All(writing, handle)) => {
                writers.insert(id.clone(), *writing);
                prepared.extend(handle.map(|handle| (id, *handle)));
            }
            Ok(PrecommitResult::Refused(one)) => refused.push((id, one)),
            Err(stop) => failed = Some(stop.more_severe(failed)),
        }
    }
    if let Some(stop) = failed {
        return Err(stop);
    }
    for (id, refused) in refused {
        let (writer, handle) = RefusalSearch::new(setup, &id, part, given_up, &refused, None)
            .run(refused)
            .await?;
        part.report_letters(setup);
        writers.insert(id.clone(), WriterState::Idle(writer));
        prepared.extend(handle.map(|handle| (id, handle)));
    }
    for (id, handle) in &mut prepared {
        handle.rejected = part.letters.rejected_by(id);
    }
    Ok(prepared)
}
