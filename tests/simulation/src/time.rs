//! The run's clock, in milliseconds since it began. It stands still while anything can run, and
//! jumps to the next moment at which something can.

use std::time::Duration;

use tokio::time::Instant;
use weir_pipeline::clock::WallClock;

/// Milliseconds since the run began.
pub(crate) type Millis = u64;

/// Later than anything.
pub(crate) const NEVER: Millis = Millis::MAX;

/// A time of day that is later than every record.
pub(crate) const LONG_AFTER_MS: i64 = 1_000_000_000_000;

/// A host's time of day.
pub(crate) struct TimeOfDay {
    pub(crate) clock: Clock,
    /// What it showed when the run began, in milliseconds since 1970.
    pub(crate) began_ms: i64,
}

impl WallClock for TimeOfDay {
    fn now_ms(&self) -> i64 {
        self.began_ms + self.clock.now().cast_signed()
    }
}

/// The clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Clock(Instant);

impl Clock {
    /// Begins now.
    pub(crate) fn start() -> Self {
        Self(Instant::now())
    }

    pub(crate) fn now(self) -> Millis {
        Millis::try_from(self.0.elapsed().as_millis()).unwrap_or(NEVER)
    }

    pub(crate) async fn sleep(self, time: Millis) {
        tokio::time::sleep(Duration::from_millis(time)).await;
    }

    pub(crate) async fn sleep_until(self, time: Millis) {
        tokio::time::sleep_until(self.0 + Duration::from_millis(time)).await;
    }
}
