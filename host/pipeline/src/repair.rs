//! Repairs a transaction that its target lost. Replays its slices, without the rejected
//! records, into a new transaction of the same sink and lane. Other handles and sinks are
//! unaffected.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::decide::check_replacement;
use weir_protocol::invariants::Event;
use weir_protocol::{Durable, PipelineId, PreparedHandle, ProtocolError, Replacement, SinkId, SplitId};

use crate::ask;
use crate::effect::{EffectError, Effects};
use crate::endpoints::Sink;
use crate::replay::{Attempts, Replay, by_split};
use crate::stop::Stop;
use crate::window::FileName;

/// The context of a repair. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Repair {
    pub(crate) pipeline: PipelineId,
    pub(crate) sinks: Arc<BTreeMap<SinkId, Arc<dyn Sink>>>,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) attempts: Attempts,
    pub(crate) replay: Replay,
    /// Reads a window's output files.
    pub(crate) output: Option<Replay>,
}

impl Repair {
    /// Prepares the replacement of a lost handle and makes it durable. A failure leaves an
    /// undecided transaction for the sweep, and the next attempt first asks for the lost one's
    /// verdict again.
    pub(crate) async fn replace(&self, lost: &PreparedHandle) -> Result<Durable<Replacement>, Stop> {
        let replacement = self.prepare(lost).await?;
        let durable = self.write(&replacement).await?;
        let label = &replacement.handle.transaction.label;
        self.replay.effects.watch.observe(&Event::Replaced { lost: &replacement.lost, replacement: label })?;
        Ok(durable)
    }

    /// Prepares a new transaction with the records of a lost one.
    pub(crate) async fn prepare(&self, lost: &PreparedHandle) -> Result<Replacement, Stop> {
        let (sink_id, lane, epoch) = (&lost.transaction.sink, lost.transaction.lane, lost.transaction.epoch);
        let sink = self.sinks.get(sink_id).ok_or_else(|| Stop::internal(format!("sink {sink_id} is gone and has a handle to repair")))?;
        let is_output = lost.slices.iter().any(|slice| FileName::of_split(&slice.split).is_some());
        let replay = match &self.output {
            Some(output) if is_output => output,
            None if is_output => return Err(Stop::lost_without_window(&lost.transaction)),
            Some(_) if lost.dead_letters.is_empty() => return Err(Stop::lost_before_window(&lost.transaction)),
            Some(_) | None => &self.replay,
        };
        let (transaction, attempt) = self.attempts.next(sink_id, lane, epoch).await?;
        tracing::info!(sink = %sink_id, %epoch, lost = %lost.transaction.label, label = %transaction.label, "repairing a lost transaction");
        let writer = sink.open_writer(lane).await.map_err(|error| Stop::from_plugin(sink_id, error))?;
        let rejected = by_split(&lost.rejected);
        let keep = |split: &SplitId, record: u64| !rejected.get(split).is_some_and(|records| records.contains(&record));
        let filled = if lost.dead_letters.is_empty() {
            replay.fill(writer, (&transaction, attempt), &lost.slices, &keep).await
        } else {
            replay.fill_with_letters(&self.pipeline, writer, (&transaction, attempt), lost).await
        };
        let (writer, prepared) = filled.map_err(|error| match error {
            EffectError::Forbidden(stop) => stop,
            EffectError::Plugin(error) => Stop::from_plugin(sink_id, error).in_repair_of(&lost.transaction),
        })?;
        if let Err(error) = writer.close().await {
            tracing::debug!(sink = %sink_id, %error, "a writer did not close in time");
        }
        let handle = PreparedHandle {
            transaction,
            format: sink.written_format().to_owned(),
            handle: prepared.handle,
            held: prepared.records,
            slices: lost.slices.clone(),
            rejected: lost.rejected.clone(),
            dead_letters: lost.dead_letters.clone(),
        };
        check_replacement(lost, &handle)?;
        Ok(Replacement { lost: lost.transaction.label.clone(), handle })
    }

    /// Sends the replacement until it is known to be durable.
    async fn write(&self, replacement: &Replacement) -> Result<Durable<Replacement>, Stop> {
        let Effects { lease, generation, .. } = &self.replay.effects;
        let what = format!("{} stands in for {}", replacement.handle.transaction.label, replacement.lost);
        let send = || self.ledger.replace(&self.pipeline, *generation, replacement);
        ask::until_answered(lease, &what, send).await?.map_err(|error| match error {
            LedgerError::Protocol(ProtocolError::Unnamed { label }) => Stop::answered_meanwhile(&label),
            error => Stop::from_ledger(error),
        })
    }
}
