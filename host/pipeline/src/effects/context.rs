//! The context that the driver, the lanes, the repairs and the sweep of one generation share.

use std::sync::Arc;

use tokio::sync::RwLockReadGuard;
use weir_ledger::Ledger;
use weir_protocol::invariants::Event;
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{
    AbortPermit, Attempt, AttemptRecord, Epoch, Labels, Lane, Manifest, PipelineId, SinkId,
    Transaction,
};
use weir_records::Writer;
use weir_records::source::{Source, SplitOrder};
use weir_steps::Inputs;

use crate::base::ask;
use crate::base::epoch_limit::AdaptiveEpochLimit;
use crate::base::growing_map::GrowingMap;
use crate::base::mutex::Mutex;
use crate::base::settings::Settings;
use crate::base::shutdown::Shutdown;
use crate::base::stop::Stop;
use crate::effects::attempts::Attempts;
use crate::effects::commit::{AbortOutcome, Committers};
use crate::effects::effect::Effects;
use crate::effects::parked::ParkedSplits;
use crate::effects::reread::SliceReplayer;
use crate::effects::router::Router;
use crate::effects::spools::Spools;
use crate::ports::endpoints::{Endpoints, Sink};
use crate::status::progress::Publisher;

/// The parts of a generation that stay the same for its lifetime, except that a routed pipeline adds
/// the sinks of new tables.
pub(crate) struct GenerationContext {
    pub(crate) pipeline: PipelineId,
    pub(crate) settings: Settings,
    pub(crate) epoch_limit: Arc<AdaptiveEpochLimit>,
    pub(crate) manifest: Mutex<Arc<Manifest>>,
    pub(crate) answers: AnsweredEvents,
    pub(crate) labels: Labels,
    pub(crate) endpoints: Arc<dyn Endpoints>,
    pub(crate) inputs: Inputs,
    /// The source, and the limits of its batches.
    pub(crate) replay: SliceReplayer,
    pub(crate) order: SplitOrder,
    /// Whether splits end permanently. See
    /// [`Source::finishes_splits`](weir_records::source::Source::finishes_splits).
    pub(crate) finishes_splits: bool,
    /// Whether the source ends, so that someone waits for the end of the run.
    pub(crate) has_bounded_source: bool,
    pub(crate) sinks: GrowingMap<SinkId, Arc<dyn Sink>>,
    pub(crate) committers: Committers,
    pub(crate) spools: Option<Arc<Spools>>,
    pub(crate) effects: Effects,
    pub(crate) attempts: Attempts,
    /// Present if the pipeline has `route`.
    pub(crate) router: Option<Router>,
    /// Whether a sink must see the rows of all earlier epochs, so that an epoch may begin only after
    /// those are committed.
    pub(crate) awaits_commits: bool,
    pub(crate) parked: Arc<ParkedSplits>,
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) shutdown: Shutdown,
    pub(crate) progress: Publisher,
}

impl GenerationContext {
    /// The manifest that the ledger has for this generation.
    pub(crate) fn manifest(&self) -> Arc<Manifest> {
        self.manifest.lock().clone()
    }

    pub(crate) fn set_manifest(&self, manifest: Manifest) {
        *self.manifest.lock() = manifest.into();
    }

    pub(crate) async fn source(&self) -> RwLockReadGuard<'_, Box<dyn Source>> {
        self.replay.source.read().await
    }

    /// Whether a lane's records must reach the sinks in the order of their splits.
    pub(crate) fn keeps_order(&self) -> bool {
        self.settings.keeps_order(self.order)
    }

    pub(crate) fn sink(&self, id: &SinkId) -> Result<&dyn Sink, Stop> {
        self.sinks
            .get(id)
            .map(Arc::as_ref)
            .ok_or_else(|| Stop::internal(format!("sink {id} is unknown")))
    }

    /// Creates an extra transaction for a sink, lane and epoch, and records it in the ledger. Waits
    /// for an unreachable ledger until the lease is lost.
    pub(crate) async fn next_attempt(
        &self,
        sink: &SinkId,
        lane: Lane,
        epoch: Epoch,
    ) -> Result<(Transaction, Attempt), Stop> {
        let attempt = self.attempts.count(sink, lane, epoch);
        let transaction =
            self.labels
                .transaction(sink, self.effects.generation, epoch, lane, attempt)?;
        let record = AttemptRecord {
            sink: sink.clone(),
            lane,
            epoch,
            attempt,
        };
        let aborted = self.attempts.take_aborted();
        let what = format!("the ledger has recorded the attempt {}", transaction.label);
        let send = || {
            self.ledger
                .record_attempt(&self.pipeline, self.effects.generation, &record, &aborted)
        };
        ask::until_answered(&self.effects.lease, &what, send).await??;
        self.effects
            .monitor
            .observe(&Event::AttemptRecorded(&transaction))?;
        Ok((transaction, attempt))
    }

    /// Aborts a transaction, and reports that to the invariants' monitor.
    pub(crate) async fn abort(&self, permit: &AbortPermit) -> Result<AbortOutcome, Stop> {
        let found = self.committers.abort(permit).await?;
        self.effects
            .monitor
            .observe(&Event::Aborted(&permit.transaction().label))?;
        Ok(found)
    }

    pub(crate) async fn open_writer(&self, id: &SinkId, lane: Lane) -> Result<Writer, Stop> {
        self.sink(id)?
            .open_writer(lane)
            .await
            .map_err(|error| Stop::from_plugin(id, error))
    }
}
