//! The crate's only source of time and randomness. The code that builds a host supplies the
//! [`BootClock`] and the [`WallClock`].

use std::fmt::Debug;
use std::time::Duration;

use tokio::time::Instant;

/// The current time on the monotonic clock, for deadlines. A jump of the wall clock does not affect
/// it.
pub fn now() -> Instant {
    Instant::now()
}

/// Sleeps on the monotonic clock.
pub async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

/// A duration for a message, without its fraction of a second.
pub(crate) fn whole_seconds(time: Duration) -> humantime::FormattedDuration {
    humantime::format_duration(Duration::from_secs(time.as_secs()))
}

/// A clock that keeps running while the machine is suspended, unlike [`now`]. The lease needs such
/// a clock, because other hosts keep counting during the suspend.
pub trait BootClock: Debug + Send + Sync {
    /// The time since the machine was started.
    fn now(&self) -> Duration;
}

/// The time of day. A window uses it to ignore event times in the future. The wall clock never
/// closes a window.
pub trait WallClock: Send + Sync {
    /// Milliseconds since 1970 UTC.
    fn now_ms(&self) -> i64;
}

/// Exponential backoff with jitter. Each pause doubles up to a cap, and is shortened at random by
/// up to a quarter, so that pipelines that failed together do not retry together.
#[derive(Clone, Debug)]
pub(crate) struct Backoff {
    first: Duration,
    cap: Duration,
    next: Duration,
}

impl Backoff {
    /// Creates a backoff whose pauses grow from `first` to `cap`.
    pub(crate) fn new(first: Duration, cap: Duration) -> Self {
        Self {
            first,
            cap,
            next: first,
        }
    }

    /// Returns the pause before the next retry, and doubles the one after it.
    pub(crate) fn pause(&mut self) -> Duration {
        let pause = self.next.min(self.cap);
        self.next = pause.saturating_mul(2).min(self.cap);
        pause.mul_f64(1.0 - fastrand::f64() / 4.0)
    }

    /// Starts again with the shortest pause. Call this after a success.
    pub(crate) fn reset(&mut self) {
        self.next = self.first;
    }
}

/// The time since something happened, perhaps before this process began.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Age {
    seen: Instant,
    then: Duration,
}

impl Age {
    /// The age of an event that happens now.
    pub(crate) fn zero() -> Self {
        Self::of(Some(Duration::ZERO))
    }

    /// Continues counting from a known age. An unknown age exceeds every limit.
    pub(crate) fn of(known: Option<Duration>) -> Self {
        Self {
            seen: now(),
            then: known.unwrap_or(Duration::MAX),
        }
    }

    pub(crate) fn now(self) -> Duration {
        self.then
            .saturating_add(now().saturating_duration_since(self.seen))
    }
}
