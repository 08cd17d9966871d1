//! A lane's calls of one sink. A transaction begins with an epoch's first record, gets each batch,
//! and is prepared at the barrier.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::OwnedMutexGuard;
use weir_protocol::{
    Attempt, Epoch, Position, PreparedHandle, SinkId, Slice, SplitId, Transaction,
};
use weir_records::schema::{Fit, Schema};
use weir_records::{Batch, OpenWriter, PluginError, Rejection, Writer, codes};

use super::LaneSetup;
use super::narrow::RefusedTransaction;
use super::read_log::TurnStart;
use crate::base::stop::Stop;
use crate::effects::effect::{EffectError, RecordOrigin};
use crate::effects::schemas::BatchShape;
use crate::ports::endpoints::Sink;

/// The state of one sink's writer in a lane.
pub(crate) enum WriterState {
    /// No writer is open yet, because the epoch has no record so far, or the previous writer is
    /// still preparing.
    Unopened,
    Idle(Writer),
    /// A transaction is open. The guard holds the sink's [`Sink::epoch_lock`], if it has one.
    Open(Transaction, OpenWriter, Option<OwnedMutexGuard<()>>),
    /// The target refused the transaction because of some records. The sink gets no more batches
    /// until the search at the barrier.
    Refused(RefusedTransaction),
    /// The writer is taken out for a call, or was lost in a failed call.
    Gone,
}

/// A sink's result at the barrier.
pub(crate) enum PrecommitResult {
    /// The sink has prepared all its records. There is no handle if it got none. The writer can
    /// serve the next epoch.
    All(Box<WriterState>, Option<Box<PreparedHandle>>),
    Refused(RefusedTransaction),
}

impl WriterState {
    pub(crate) async fn close(self, sink: &SinkId) {
        match self {
            WriterState::Idle(writer) => close(sink, writer.close().await),
            WriterState::Open(_, writer, _) => close(sink, writer.close().await),
            WriterState::Unopened | WriterState::Refused(_) | WriterState::Gone => {}
        }
    }
}

/// A batch on its way to the sinks.
pub(super) struct BatchInvocation<'a> {
    pub(super) setup: &'a LaneSetup,
    pub(super) epoch: Epoch,
    pub(super) batch: &'a Batch,
    /// The start of the turn that read the batch.
    pub(super) start: &'a TurnStart,
    /// The number of the epoch's records that the lane has read before this batch.
    pub(super) read: u64,
}

impl BatchInvocation<'_> {
    /// Writes the batch to all sinks concurrently, and returns the records that each sink rejects.
    pub(super) async fn all(
        &self,
        sinks: &mut BTreeMap<SinkId, WriterState>,
    ) -> Result<Vec<(SinkId, Rejection)>, Stop> {
        if sinks.len() == 1
            && let Some((id, writing)) = sinks.iter_mut().next()
        {
            return self.one(id, writing).await;
        }
        let mut calls = Vec::with_capacity(sinks.len());
        for (id, writing) in sinks {
            calls.push(self.one(id, writing));
        }
        let mut rejections = Vec::new();
        let mut failed = None;
        for answer in futures_util::future::join_all(calls).await {
            match answer {
                Ok(rejected) => rejections.extend(rejected),
                Err(stop) => failed = Some(stop.more_severe(failed)),
            }
        }
        failed.map_or(Ok(rejections), Err)
    }

    /// Writes the batch to one sink. The rare paths are boxed, because they would make the future
    /// of every batch large and costly to move.
    async fn one(
        &self,
        id: &SinkId,
        writing: &mut WriterState,
    ) -> Result<Vec<(SinkId, Rejection)>, Stop> {
        if !matches!(writing, WriterState::Open(..) | WriterState::Refused(_)) {
            Box::pin(self.begin(id, writing)).await?;
        }
        let WriterState::Open(_, writer, _) = writing else {
            return Ok(Vec::new());
        };
        match self
            .setup
            .context
            .effects
            .invoke(RecordOrigin::Epoch, writer, self.batch)
            .await
        {
            Ok(rejected) => Ok(rejected
                .into_iter()
                .map(|rejection| (id.clone(), rejection))
                .collect()),
            Err(error) => Box::pin(self.failed(id, writing, error))
                .await
                .map(|()| Vec::new()),
        }
    }

    async fn begin(&self, id: &SinkId, writing: &mut WriterState) -> Result<(), Stop> {
        let writer = match std::mem::replace(writing, WriterState::Gone) {
            WriterState::Idle(writer) => writer,
            WriterState::Unopened => open(self.setup, id).await?,
            WriterState::Open(..) | WriterState::Refused(_) | WriterState::Gone => {
                return Err(no_writer(id));
            }
        };
        let (transaction, writer) =
            begin(self.setup, id, self.epoch, writer, Some(self.batch)).await?;
        let turn = match self.setup.context.sink(id)?.epoch_lock(self.setup.lane) {
            Some(lock) => Some(lock.lock_owned().await),
            None => None,
        };
        *writing = WriterState::Open(transaction, writer, turn);
        Ok(())
    }

    /// Closes the writer of a failed call. The lane continues only if the call refused records that
    /// can be searched for at the barrier.
    async fn failed(
        &self,
        id: &SinkId,
        writing: &mut WriterState,
        error: EffectError,
    ) -> Result<(), Stop> {
        let Self {
            setup,
            batch,
            start,
            read,
            ..
        } = self;
        let WriterState::Open(transaction, writer, _) =
            std::mem::replace(writing, WriterState::Gone)
        else {
            return Err(no_writer(id));
        };
        close(id, writer.close().await);
        let Some(target_message) = bad_data(setup, &error) else {
            let records = batch.number(batch.count).saturating_sub(start.record);
            return Err(error
                .stop(id)
                .about(&range(setup, &batch.split, &start.position, start.record, records).await));
        };
        *writing = WriterState::Refused(RefusedTransaction {
            transaction,
            target_message,
            among: read + u64::from(batch.count),
        });
        Ok(())
    }
}

fn no_writer(id: &SinkId) -> Stop {
    Stop::internal(format!("sink {id} has no writer"))
}

/// Opens another writer of a sink.
pub(super) async fn open(setup: &LaneSetup, id: &SinkId) -> Result<Writer, Stop> {
    setup
        .context
        .effects
        .lease
        .ready()
        .await
        .map_err(Stop::from_lease)?;
    setup.context.open_writer(id, setup.lane).await
}

/// Asks a sink whether its table fits a schema.
pub(super) async fn look(
    setup: &LaneSetup,
    id: &SinkId,
    writing: &mut WriterState,
    schema: Arc<Schema>,
) -> Result<Fit, Stop> {
    if matches!(writing, WriterState::Unopened) {
        *writing = WriterState::Idle(open(setup, id).await?);
    }
    let answer = match writing {
        WriterState::Idle(writer) => writer.look(schema).await,
        WriterState::Open(_, writer, _) => writer.look(schema).await,
        // Park the split, because the search for refused records at the barrier must not meet a new
        // schema.
        WriterState::Refused(_) => Ok(Fit::Changes),
        WriterState::Unopened | WriterState::Gone => return Err(no_writer(id)),
    };
    answer.map_err(|error| Stop::from_plugin(id, error))
}

/// Begins a sink's transaction in the epoch.
pub(crate) async fn begin(
    setup: &LaneSetup,
    id: &SinkId,
    epoch: Epoch,
    mut writer: Writer,
    first: Option<&Batch>,
) -> Result<(Transaction, OpenWriter), Stop> {
    let transaction = setup.context.labels.transaction(
        id,
        setup.context.effects.generation,
        epoch,
        setup.lane,
        Attempt::FIRST,
    )?;
    let schemas = &setup.context.effects.schemas;
    let schema = first.and_then(|batch| schemas.of(id, BatchShape::of(batch)));
    let checks_schemas = first.is_some() && writer.profile().table.looks;
    let admitted = if checks_schemas {
        setup.context.parked.admitted()
    } else {
        None
    };
    writer.announce(
        schema
            .iter()
            .cloned()
            .chain(admitted.and_then(|shape| schemas.of(id, shape)))
            .collect(),
    );
    setup.context.effects.connections.admit_epoch().await;
    let begun = setup
        .context
        .effects
        .begin(RecordOrigin::Epoch, writer, &transaction, Attempt::FIRST)
        .await;
    if let Err(EffectError::Plugin(error)) = &begun {
        schemas.failed(id, schema, error);
    }
    Ok((transaction, begun.map_err(|error| error.stop(id))?))
}

/// Prepares one sink's transaction, if it has one. `read` lists the slices that the lane has read
/// in the epoch.
pub(crate) async fn precommit(
    setup: &LaneSetup,
    id: SinkId,
    writing: WriterState,
    read: &[Slice],
) -> (SinkId, Result<PrecommitResult, Stop>) {
    let done = async {
        let (transaction, writer, _turn) = match writing {
            nothing @ (WriterState::Unopened | WriterState::Idle(_)) => {
                return Ok(PrecommitResult::All(Box::new(nothing), None));
            }
            WriterState::Open(transaction, writer, turn) => (transaction, writer, turn),
            WriterState::Refused(refused) => return Ok(PrecommitResult::Refused(refused)),
            WriterState::Gone => return Err(no_writer(&id)),
        };
        let error = match setup
            .context
            .effects
            .precommit(RecordOrigin::Epoch, writer)
            .await
        {
            Ok((writer, prepared)) => {
                let handle = handle(
                    setup.context.sink(&id)?,
                    transaction,
                    prepared,
                    read.to_vec(),
                );
                return Ok(PrecommitResult::All(
                    Box::new(WriterState::Idle(writer)),
                    Some(Box::new(handle)),
                ));
            }
            Err(error) => error,
        };
        match bad_data(setup, &error) {
            Some(target_message) => Ok(PrecommitResult::Refused(RefusedTransaction {
                transaction,
                target_message,
                among: u64::MAX,
            })),
            None => Err(error.stop(&id).about(&ranges(setup, read).await)),
        }
    };
    let done = done.await;
    (id, done)
}

/// Builds the handle of a prepared transaction. Rejected records are added after every sink has
/// answered.
pub(crate) fn handle(
    sink: &dyn Sink,
    transaction: Transaction,
    prepared: weir_records::Prepared,
    slices: Vec<Slice>,
) -> PreparedHandle {
    PreparedHandle {
        transaction,
        format: sink.written_format().to_owned(),
        handle: prepared.handle,
        held: prepared.records,
        slices,
        rejected: Vec::new(),
        dead_letters: Vec::new(),
        piece: None,
        routed: None,
    }
}

/// The target's message, if the error is `bad-data` and the pipeline has a dead-letter sink.
pub(crate) fn bad_data(setup: &LaneSetup, error: &EffectError) -> Option<String> {
    match error {
        EffectError::Plugin(error)
            if error.code() == codes::PLUGIN_BAD_DATA
                && setup.context.settings.dead_letters.is_some() =>
        {
            Some(error.message().to_owned())
        }
        EffectError::Plugin(_) | EffectError::Forbidden(_) => None,
    }
}

/// Logs that a writer did not close in time. That is harmless, because the sweep of this generation
/// waits for the sink's settle time before it ends.
pub(crate) fn close(sink: &SinkId, closed: Result<(), PluginError>) {
    if let Err(error) = closed {
        tracing::debug!(%sink, %error, "a writer did not close in time");
    }
}

/// The most slices that a message names. Further slices are only counted.
const SLICES_NAMED: usize = 3;

/// Describes the slices for a message.
pub(crate) async fn ranges(setup: &LaneSetup, read: &[Slice]) -> String {
    let mut named = Vec::new();
    for slice in read.iter().take(SLICES_NAMED) {
        if let Some(from) = &slice.from {
            named.push(range(setup, &slice.split, from, slice.first, slice.records).await);
        }
    }
    let more = read.len().saturating_sub(SLICES_NAMED);
    if more > 0 {
        format!("{}, and {more} more", named.join(", "))
    } else {
        named.join(", ")
    }
}

async fn range(
    setup: &LaneSetup,
    split: &SplitId,
    from: &Position,
    first: u64,
    records: u64,
) -> String {
    let place = setup.replay.source.read().await.describe(split, Some(from));
    format!("{records} records of {place}, from record {first} on")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_future_of_a_batch_is_cheap_to_move() {
        fn size_of_answer<A, B, F>(_: impl FnOnce(A, B) -> F) -> usize {
            size_of::<F>()
        }
        let bytes = size_of_answer(BatchInvocation::all);
        assert!(
            bytes <= 1024,
            "{bytes} bytes; box the rare path that has grown"
        );
    }
}
