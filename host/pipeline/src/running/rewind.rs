//! Rewinds a stopped pipeline to an older epoch.

use std::sync::Arc;
use std::time::Duration;

use weir_ledger::{Decided, Ledger};
use weir_protocol::decide::{CannotRewind, Rewind, rewind};
use weir_protocol::invariants::{Event, Monitor};
use weir_protocol::{Decision, Epoch, PipelineFacts};

use crate::base::lease::Lease;
use crate::base::stop::Stop;
use crate::base::{ask, clock};

/// How long to retry a decision whose answer was lost.
const LONGEST: Duration = Duration::from_secs(10);

/// Why a pipeline was not set back.
#[derive(Debug)]
pub enum RewindError {
    /// The rewind is not allowed.
    Cannot(CannotRewind),
    /// The ledger did not do it, or the protocol's own rules are broken.
    Stop(Stop),
}

impl From<Stop> for RewindError {
    fn from(stop: Stop) -> Self {
        Self::Stop(stop)
    }
}

/// Raises the generation, decides the older epoch's positions, and steps down. `history`: every
/// decision that is kept, as read before; if the pipeline has gone on since, the ledger refuses.
pub async fn set_back(ledger: &Arc<dyn Ledger>, lease: &Lease, history: &PipelineFacts, to: Epoch) -> Result<Rewind, RewindError> {
    // Asked first, so that a refusal leaves the generation as it is.
    rewind(history, to).map_err(RewindError::Cannot)?;
    let raised = ledger.raise_generation(&history.pipeline, history.generation, &history.manifest).await.map_err(Stop::from_ledger)?;
    let now = raised.get();
    if now.head != history.head {
        return Err(Stop::fenced(history.head.epoch.next(), now.generation).into());
    }
    let history = PipelineFacts { generation: now.generation, debts: now.debts.clone(), undecided_may_exist: true, ..history.clone() };
    let found = rewind(&history, to).map_err(RewindError::Cannot)?;
    let mut monitor = Monitor::from_facts(&history);
    monitor.observe(&Event::DecisionSent(&found.decision)).map_err(Stop::from)?;
    decide(ledger, lease, "the pipeline is set back", &found.decision).await?;
    monitor.observe(&Event::DecisionMade(&found.decision)).map_err(Stop::from)?;
    if let Err(error) = ledger.step_down(&history.pipeline, history.generation).await {
        // The rewind succeeded. An error would invite a second one, which would duplicate the
        // records read in between.
        tracing::warn!(%error, "cannot record that nothing is left to sweep; the next start finds out");
    }
    Ok(found)
}

/// Sends the decision until its outcome is known.
pub(crate) async fn decide(ledger: &Arc<dyn Ledger>, lease: &Lease, what: &'static str, decision: &Decision) -> Result<(), Stop> {
    match ask::until_answered_or(lease, what, clock::sleep(LONGEST), || ledger.decide(decision, &[])).await? {
        Some(Ok(Decided::Made(_))) => Ok(()),
        Some(Ok(Decided::Refused { generation, .. })) => Err(Stop::fenced(decision.epoch, generation)),
        Some(Err(error)) => Err(Stop::from_ledger(error)),
        None => Err(Stop::outcome_unknown(decision.epoch)),
    }
}
