//! The phase of a generation. `publish` translates it for `weir status`, the metrics and the log.

use tokio::time::Instant;
use weir_protocol::Epoch;

use crate::base::stop::Stop;
use crate::base::{clock, codes};

use super::{COMMIT_GRACE, GenerationEnd};

#[derive(Debug)]
pub(super) enum DriverPhase {
    /// The generation waits until the lanes are open, and earlier generations are committed and
    /// swept once. Nothing is decided meanwhile, so every unconfirmed transaction belongs to an
    /// earlier generation.
    Recovering,
    /// The generation is between two epochs. The next epoch may have to wait for a prepare, a
    /// commit or a repair.
    Waiting,
    /// The lanes fill an epoch.
    Filling { epoch: Epoch, since: Instant },
    /// The generation is ending, and begins no further epoch.
    Closing(Closing),
}

/// How a generation comes to its end.
#[derive(Debug)]
pub(super) struct Closing {
    /// The result once the running commits have ended. An error means that a decided handle needs
    /// an operator, or that reading or writing is impossible.
    pub(super) outcome: Result<GenerationEnd, Stop>,
    /// The end of the grace period, if there is one.
    pub(super) deadline: Option<Instant>,
    /// Whether an epoch was being filled when closing began. That epoch gets no barrier.
    leaves_an_epoch: bool,
}

impl DriverPhase {
    /// The epoch that the lanes fill, and since when.
    pub(super) fn filling(&self) -> Option<(Epoch, Instant)> {
        if let DriverPhase::Filling { epoch, since } = self {
            Some((*epoch, *since))
        } else {
            None
        }
    }

    pub(super) fn closing(&self) -> Option<&Closing> {
        if let DriverPhase::Closing(closing) = self {
            Some(closing)
        } else {
            None
        }
    }

    /// Whether an epoch has begun and has had no barrier.
    pub(super) fn has_open_epoch(&self) -> bool {
        matches!(
            self,
            DriverPhase::Filling { .. }
                | DriverPhase::Closing(Closing {
                    leaves_an_epoch: true,
                    ..
                })
        )
    }

    /// Stops beginning epochs. The first reason and the earliest deadline are kept.
    pub(super) fn close(&mut self, ending: GenerationEnd, deadline: Option<Instant>) {
        match self {
            DriverPhase::Closing(closing) => {
                closing.deadline = closing.deadline.into_iter().chain(deadline).min()
            }
            _ => {
                *self = DriverPhase::Closing(Closing {
                    outcome: Ok(ending),
                    deadline,
                    leaves_an_epoch: self.has_open_epoch(),
                })
            }
        }
    }

    /// Closes the generation with an error. If there are several errors, the most severe one is
    /// reported.
    pub(super) fn fail(&mut self, stop: Stop) {
        self.close(GenerationEnd::ShutDown, Some(clock::now() + COMMIT_GRACE));
        if let DriverPhase::Closing(closing) = self {
            closing.outcome = Err(match &closing.outcome {
                // Prefer the repair's error. The source may have met the same edit first, but its
                // error does not mention the lost transaction.
                Err(first) if [codes::RANGE_CHANGED, codes::RANGE_GONE].contains(&stop.code) => {
                    stop.more_severe(Some(first.clone()))
                }
                Err(first) => first.clone().more_severe(Some(stop)),
                Ok(_) => stop,
            });
        }
    }

    pub(super) fn deadline(&self) -> Option<Instant> {
        self.closing()?.deadline
    }

    /// Whether the grace period is over.
    pub(super) fn is_overdue(&self) -> bool {
        self.deadline()
            .is_some_and(|deadline| clock::now() >= deadline)
    }
}
