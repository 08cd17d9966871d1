//! The run's clock, in milliseconds since it began. It stands still while anything can run, and
//! jumps to the next moment at which something can.

use std::time::Duration;

use tokio::time::Instant;

/// Milliseconds since the run began.
pub(crate) type Millis = u64;

/// Later than anything.
pub(crate) const NEVER: Millis = Millis::MAX;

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
