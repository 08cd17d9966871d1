//! The crate's only source of time and randomness. The code that builds a host supplies the
//! [`BootClock`] and the [`WallClock`].

use std::fmt::Debug;
use std::time::Duration;

use tokio::time::Instant;

/// Now, on the monotonic clock: for deadlines. A wall clock that is stepped changes nothing here.
pub fn now() -> Instant {
    Instant::now()
}

/// Waits.
pub async fn sleep(time: Duration) {
    tokio::time::sleep(time).await;
}

/// A clock that keeps running while the machine is suspended, unlike [`now`]. The lease needs it,
/// because other hosts keep counting.
pub trait BootClock: Debug + Send + Sync {
    /// The time since the machine was started.
    fn now(&self) -> Duration;
}

/// The time of day. It keeps a record from the future from closing windows, and never closes one.
pub trait WallClock: Send + Sync {
    /// Milliseconds since 1970 UTC.
    fn now_ms(&self) -> i64;
}

/// Growing pauses between tries: doubled each time up to a cap, and each shortened at random by up
/// to a quarter, so that pipelines that failed together do not come back together.
#[derive(Clone, Debug)]
pub(crate) struct Backoff {
    first: Duration,
    cap: Duration,
    next: Duration,
}

impl Backoff {
    /// Pauses from `first` up to `cap`.
    pub(crate) fn new(first: Duration, cap: Duration) -> Self {
        Self {
            first,
            cap,
            next: first,
        }
    }

    /// The pause to make now; the one after it is longer.
    pub(crate) fn pause(&mut self) -> Duration {
        let pause = self.next.min(self.cap);
        self.next = pause.saturating_mul(2).min(self.cap);
        pause.mul_f64(1.0 - fastrand::f64() / 4.0)
    }

    /// It worked: begin with short pauses again.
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
    /// Of something that happens now.
    pub(crate) fn zero() -> Self {
        Self::of(Some(Duration::ZERO))
    }

    /// An age that is not known exceeds every limit.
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
