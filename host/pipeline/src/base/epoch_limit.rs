//! The limit on an epoch's records after a sink has found one too large. It outlives a generation.
//! It also grows again, because the cause often passes, as at the end of a backfill.

use crate::base::mutex::Mutex;

/// The lowest limit on an epoch's records that Weir sets by itself.
const SHORTEST_EPOCH: u64 = 500;
/// The number of epochs that must reach the limit before the limit doubles for the first time.
const EPOCHS_BEFORE_GROWTH: u64 = 16;

#[derive(Debug, Default)]
pub(crate) struct AdaptiveEpochLimit(Mutex<LimitState>);

#[derive(Debug, Default)]
struct LimitState {
    records: Option<u64>,
    full_epochs: u64,
    has_grown: bool,
    /// How often the limit has grown too far. Each time costs a restart, so each doubles the number
    /// of epochs before the next growth.
    setbacks: u32,
}

impl AdaptiveEpochLimit {
    /// The current limit on an epoch's records: the lower of the adaptive and the configured limit.
    pub(crate) fn records(&self, configured: Option<u64>) -> Option<u64> {
        self.0.lock().records.into_iter().chain(configured).min()
    }

    /// Halves the limit after an epoch of at most `read` records was too large. Returns the new
    /// limit, or `None` if it would fall below [`SHORTEST_EPOCH`].
    pub(crate) fn halve(&self, configured: Option<u64>, read: u64) -> Option<u64> {
        // `read` may lack the batch that failed, so a very small count is not trusted.
        let most = self
            .records(configured)
            .unwrap_or(u64::MAX)
            .min(read.max(16 * SHORTEST_EPOCH))
            / 2;
        if most < SHORTEST_EPOCH {
            return None;
        }
        let mut state = self.0.lock();
        *state = LimitState {
            records: Some(most),
            setbacks: state.setbacks + u32::from(state.has_grown),
            ..LimitState::default()
        };
        Some(most)
    }

    pub(crate) fn epoch_ended(&self, records: u64) {
        let mut state = self.0.lock();
        let Some(limit) = state.records.filter(|limit| records >= *limit) else {
            return;
        };
        state.full_epochs += 1;
        if state.full_epochs >= EPOCHS_BEFORE_GROWTH << state.setbacks {
            *state = LimitState {
                records: Some(2 * limit),
                full_epochs: 0,
                has_grown: true,
                ..*state
            };
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn epochs_grow_again_and_a_lasting_limit_costs_ever_fewer_restarts() {
        let configured = Some(100_000);
        for (too_large_until, last, most_restarts) in [(10, 100_000, 6), (10_000, 1562, 15)] {
            let epoch_limit = AdaptiveEpochLimit::default();
            let mut restarts = 0;
            for epoch in 0..10_000 {
                let records = epoch_limit.records(configured).unwrap();
                if epoch < too_large_until && records > 3000 {
                    restarts += 1;
                    epoch_limit.halve(configured, records).unwrap();
                } else {
                    epoch_limit.epoch_ended(records);
                }
            }
            assert_eq!(
                (epoch_limit.records(configured), restarts),
                (Some(last), most_restarts)
            );
        }
    }
}
