//! Measures how long a pipeline has had work without delivering any. This one measure covers every
//! outage that keeps records from a target, whatever its cause.

use std::time::Duration;

use tokio::time::Instant;

use crate::base::clock;

/// How often the driver of an idle pipeline confirms that the pipeline has caught up.
pub(crate) const CONFIRM_EVERY: Duration = Duration::from_secs(2);
/// How long such a confirmation holds. After that, the driver itself is waiting for something.
const CONFIRMATION_HOLDS: Duration = Duration::from_secs(5);

/// The clock of a pipeline's undelivered work. It stores only points in time, so its readings keep
/// growing while the pipeline's tasks hang. It outlives the pipeline's generations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WorkClock {
    /// Nothing is expected of the pipeline, because its source has no file yet.
    #[default]
    Off,
    /// At this time, the pipeline had delivered everything that its source offered.
    CaughtUp(Instant),
    /// Since this time, the pipeline has delivered nothing, although it has work or cannot tell
    /// whether it has any.
    Waiting(Instant),
}

impl WorkClock {
    /// Records that the pipeline has work, or cannot tell. A running clock keeps its time.
    pub(super) fn has_work(&mut self) {
        if !matches!(self, Self::Waiting(_)) {
            *self = Self::Waiting(clock::now());
        }
    }

    /// Records a delivery. The remaining work counts from now, so a long catch-up is no stall.
    pub(super) fn delivered(&mut self) {
        *self = Self::Waiting(clock::now());
    }

    pub(super) fn reading(self, now: Instant) -> Duration {
        match self {
            Self::Off => Duration::ZERO,
            Self::CaughtUp(at) => now.saturating_duration_since(at + CONFIRMATION_HOLDS),
            Self::Waiting(since) => now.saturating_duration_since(since),
        }
    }
}
