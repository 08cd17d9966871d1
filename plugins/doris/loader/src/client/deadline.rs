//! Divides the time of one call of the sink between retries and a last query of the label's state.

/// The divisor for the safety margin: a tenth of the host's time limit for a call stays unused,
/// because the host discards a late result.
const MARGIN_DIVISOR: u64 = 10;

/// The divisor for the reserve: a fifth of a call's usable time is kept for querying the label's
/// state after all attempts have failed.
const RESERVE_DIVISOR: u64 = 5;

/// When the running call of the sink must be over, on the transport's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CallDeadline {
    /// The time by which all requests of the call must have ended, including state queries.
    pub(super) at_ms: u64,
    /// The time by which retries must have ended: `at_ms` minus the reserve for querying the
    /// label's state.
    work_until_ms: u64,
}

impl CallDeadline {
    /// The deadline of a call that starts at `now_ms`, and may take `call_limit_ms`.
    pub(super) fn new(now_ms: u64, call_limit_ms: u64) -> Self {
        let usable = call_limit_ms - call_limit_ms / MARGIN_DIVISOR;
        Self {
            at_ms: now_ms + usable,
            work_until_ms: now_ms + usable - usable / RESERVE_DIVISOR,
        }
    }

    /// The time by which retries must have ended, so that the label's state can still be queried.
    pub(crate) fn work_until_ms(self) -> u64 {
        self.work_until_ms
    }

    /// Returns a copy of this deadline whose retries end by `until_ms` at the latest.
    pub(crate) fn sooner(self, until_ms: u64) -> Self {
        Self {
            work_until_ms: self.work_until_ms.min(until_ms),
            ..self
        }
    }
}
