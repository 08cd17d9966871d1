//! The phase of a generation. [`Driver::shown_state`] translates it for `weir status`, the metrics
//! and the log.

use tokio::time::Instant;
use weir_protocol::Epoch;

use crate::clock;
use crate::progress::PipelineState as Shown;
use crate::stop::Stop;

use super::{COMMIT_GRACE, Driver, Ending};

#[derive(Debug)]
pub(super) enum Phase {
    /// Waits for recovery, or because the limit on epochs in flight is reached.
    Waiting,
    /// The lanes fill an epoch.
    Filling(Fill),
    /// No epoch begins any more.
    Ending(Farewell),
}

/// An epoch that the lanes fill.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fill {
    pub(super) epoch: Epoch,
    pub(super) since: Instant,
}

/// How a generation comes to its end.
#[derive(Debug)]
pub(super) struct Farewell {
    /// The result once the running commits have ended. An error means that a decided handle needs
    /// an operator, or that reading or writing is impossible.
    pub(super) outcome: Result<Ending, Stop>,
    /// The start of the grace period; `None` means no deadline.
    pub(super) hurried_since: Option<Instant>,
    /// An epoch was being filled and will get no barrier.
    pub(super) leaves_an_epoch: bool,
}

impl Phase {
    /// The epoch that the lanes fill, if they do.
    pub(super) fn filling(&self) -> Option<Fill> {
        match self {
            Phase::Filling(fill) => Some(*fill),
            Phase::Waiting | Phase::Ending(_) => None,
        }
    }

    pub(super) fn ending(&self) -> Option<&Farewell> {
        match self {
            Phase::Ending(farewell) => Some(farewell),
            Phase::Waiting | Phase::Filling(_) => None,
        }
    }

    /// Stops beginning epochs. The first reason and the first start of a grace period are kept.
    pub(super) fn end(&mut self, ending: Ending, hurried_since: Option<Instant>) {
        if let Phase::Ending(farewell) = self {
            farewell.hurried_since = farewell.hurried_since.or(hurried_since);
        } else {
            let leaves_an_epoch = self.filling().is_some();
            *self = Phase::Ending(Farewell { outcome: Ok(ending), hurried_since, leaves_an_epoch });
        }
    }

    /// It cannot go on. Of several reasons the most severe one counts.
    pub(super) fn fail(&mut self, stop: Stop) {
        self.end(Ending::ShutDown, Some(clock::now()));
        if let Phase::Ending(farewell) = self {
            farewell.outcome = Err(match &farewell.outcome {
                Err(first) => first.clone().more_severe(Some(stop)),
                Ok(_) => stop,
            });
        }
    }

    /// Ends without a grace period.
    pub(super) fn end_now(&mut self) {
        self.end(Ending::ShutDown, None);
        if let Phase::Ending(farewell) = self {
            farewell.hurried_since = Some(clock::now() - COMMIT_GRACE);
        }
    }

    /// The start of the grace period.
    pub(super) fn hurried_since(&self) -> Option<Instant> {
        self.ending().and_then(|farewell| farewell.hurried_since)
    }

    /// Whether the grace period is over.
    pub(super) fn is_out_of_patience(&self) -> bool {
        self.hurried_since().is_some_and(|since| clock::now().duration_since(since) >= COMMIT_GRACE)
    }
}

impl Driver<'_> {
    /// The phase as operators see it.
    pub(super) fn shown_state(&self) -> Shown {
        let has_lanes = !self.lanes.handles.is_empty();
        match &self.phase {
            Phase::Ending(farewell) if self.work.settles_only() || farewell.outcome.is_err() => {
                if self.work.shutdown.asked() {
                    Shown::Stopping
                } else {
                    Shown::Recovering
                }
            }
            Phase::Ending(_) => Shown::Stopping,
            Phase::Filling(_) if !self.work.bounded && self.lanes.are_drained() => {
                self.work.committers.trouble.first().map_or(Shown::Idle, |_| Shown::Stalled)
            }
            Phase::Filling(_) => Shown::Running,
            Phase::Waiting if self.lanes.has_prepared() => Shown::Stalled,
            Phase::Waiting if !self.lanes.preparing.is_empty() || self.may_fill() => Shown::Running,
            Phase::Waiting if self.recovered() && has_lanes => Shown::Stalled,
            Phase::Waiting => Shown::Recovering,
        }
    }
}
