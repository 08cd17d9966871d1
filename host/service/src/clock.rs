//! The clocks of this machine.

use std::time::{Duration, UNIX_EPOCH};

use rustix::time::{ClockId, clock_gettime};
use weir_pipeline::clock::{BootClock, WallClock};

pub use weir_pipeline::clock::{now, sleep};

/// A clock that keeps counting while the machine is suspended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MachineClock;

impl BootClock for MachineClock {
    fn now(&self) -> Duration {
        #[cfg(target_os = "linux")]
        let clock = ClockId::Boottime;
        // On other systems, the monotonic clock is the closest match.
        #[cfg(not(target_os = "linux"))]
        let clock = ClockId::Monotonic;
        let now = clock_gettime(clock);
        Duration::new(
            now.tv_sec.try_into().unwrap_or(0),
            now.tv_nsec.try_into().unwrap_or(0),
        )
    }
}

/// The system's time of day.
pub(crate) struct SystemClock;

impl WallClock for SystemClock {
    fn now_ms(&self) -> i64 {
        UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_millis()
            .try_into()
            .unwrap_or(i64::MAX)
    }
}

/// The system's time of day, in milliseconds since 1970 UTC.
pub fn now_ms() -> i64 {
    SystemClock.now_ms()
}

/// Random bytes, for unique names.
pub fn random<const N: usize>() -> Result<[u8; N], getrandom::Error> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes).map(|()| bytes)
}

/// The time that has passed on the wall clock since `at_ms`, in milliseconds since 1970.
pub fn since(at_ms: i64) -> std::time::Duration {
    std::time::Duration::from_millis(now_ms().saturating_sub(at_ms).try_into().unwrap_or(0))
}
