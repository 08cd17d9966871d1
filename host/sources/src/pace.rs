//! A token-bucket rate limiter. Unused capacity accumulates for at most one second.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Records accumulate for this long, so that a high rate does not produce single-record batches.
const GATHER_SECONDS: f64 = 0.02;

/// Lets records through at a rate, over all splits of a source.
#[derive(Debug)]
pub(crate) struct Pace {
    /// Records per second. `None`: unlimited.
    rate: Option<f64>,
    state: Mutex<Option<State>>,
}

/// How many records may go.
#[derive(Clone, Copy, Debug)]
struct State {
    allowed: f64,
    at: Instant,
}

impl Pace {
    /// `rate` is in records per second.
    pub(crate) fn new(rate: Option<u64>) -> Self {
        Self {
            rate: rate.map(|rate| rate.max(1) as f64),
            state: Mutex::new(None),
        }
    }

    /// Waits until records are allowed, and returns their number, from 1 to `most`. Waits at most
    /// one second, unless other readers use the allowance.
    pub(crate) async fn due(&self, most: u64) -> u64 {
        let Some(rate) = self.rate else { return most };
        let wanted = (rate * GATHER_SECONDS).max(1.0).min(most as f64);
        loop {
            let allowed = self.allowed(rate);
            if allowed >= wanted {
                return (allowed as u64).clamp(1, most);
            }
            tokio::time::sleep(Duration::from_secs_f64((wanted - allowed) / rate)).await;
        }
    }

    /// Subtracts emitted records from the allowance.
    pub(crate) fn took(&self, records: u64) {
        if let Some(state) = self
            .state
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_mut()
        {
            state.allowed -= records as f64;
        }
    }

    fn allowed(&self, rate: f64) -> f64 {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let state = state.get_or_insert(State {
            allowed: 0.0,
            at: now,
        });
        let gained = now.duration_since(state.at).as_secs_f64() * rate;
        state.allowed = (state.allowed + gained).min(rate);
        state.at = now;
        state.allowed
    }
}
