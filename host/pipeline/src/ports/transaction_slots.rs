//! The open transactions that the sinks of all pipelines share at one server.
//!
//! Other clients use the server's limit too, so no setting tells how many Weir may have. Weir learns
//! that when the server refuses one. docs/internals/design/routing.md has the reasons.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::base::clock;
use crate::base::observed::Observed;

/// The time in which a learned limit doubles, until that has led to another refusal.
const FIRST_DOUBLING: Duration = Duration::from_secs(60);
const LONGEST_DOUBLING: Duration = Duration::from_secs(60 * 60);

#[derive(Debug, Default)]
pub(crate) struct TransactionSlots {
    state: Observed<SlotState>,
    /// Makes the epochs take their slots in the order of their arrival.
    queue: tokio::sync::Mutex<()>,
}

#[derive(Debug, Default)]
struct SlotState {
    used: u32,
    limit: Option<LearnedLimit>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct LearnedLimit {
    slots: u32,
    since: Instant,
    doubles_after: Duration,
}

impl LearnedLimit {
    fn slots_now(self) -> u32 {
        let doublings = (clock::now() - self.since).as_secs() / self.doubles_after.as_secs();
        let factor = 2_u32.saturating_pow(doublings.min(u32::BITS.into()) as u32);
        self.slots.saturating_mul(factor)
    }
}

impl SlotState {
    fn limit(&self) -> u32 {
        self.limit.map_or(u32::MAX, LearnedLimit::slots_now)
    }
}

/// The slots of one epoch. They are given back when this is dropped.
#[derive(Debug)]
pub(crate) struct TakenSlots {
    all: Arc<TransactionSlots>,
    count: u32,
    /// The limit under which they were taken.
    limit: Option<LearnedLimit>,
}

impl TransactionSlots {
    pub(crate) fn limit(&self) -> u32 {
        self.state.see(SlotState::limit)
    }

    /// Waits for `count` slots. An epoch that needs more than the limit runs alone.
    pub(crate) async fn take(self: &Arc<Self>, count: u32) -> TakenSlots {
        let _is_first = self.queue.lock().await;
        let fits = |state: &SlotState| state.used == 0 || state.used + count <= state.limit();
        let limit = self.state.wait_for(|it| fits(it).then_some(it.limit)).await;
        self.state.change(|state| state.used += count);
        TakenSlots {
            all: self.clone(),
            count,
            limit,
        }
    }

    /// Lowers the limit to half of the slots in use, because the server has refused a transaction of
    /// the epoch with the slots `taken`. Epochs take no slots while the limit is above `wanted`, the
    /// number that all sinks could use. Half leaves room for repairs, and for leftovers that wait for
    /// their abort.
    pub(crate) fn halve(&self, taken: Option<&TakenSlots>, wanted: u32) {
        self.state.change(|state| {
            // Many epochs fail at the same time, and only the first says anything new.
            let open = match taken {
                Some(taken) if taken.limit == state.limit => state.used,
                None if state.limit() >= wanted => wanted,
                Some(_) | None => return,
            };
            let doubles_after = match state.limit {
                Some(old) if old.slots_now() > old.slots => 2 * old.doubles_after,
                Some(old) => old.doubles_after,
                None => FIRST_DOUBLING,
            };
            state.limit = Some(LearnedLimit {
                slots: (open / 2).max(1),
                since: clock::now(),
                doubles_after: doubles_after.min(LONGEST_DOUBLING),
            });
        });
    }
}

impl TakenSlots {
    /// Whether no other epoch has slots at the server.
    pub(crate) fn are_alone(&self) -> bool {
        self.all.state.see(|state| state.used == self.count)
    }
}

impl Drop for TakenSlots {
    fn drop(&mut self) {
        self.all.state.change(|state| state.used -= self.count);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_burst_of_refusals_halves_the_limit_once_and_it_grows_ever_slower() {
        let slots = Arc::new(TransactionSlots::default());
        let (first, second) = (slots.take(8).await, slots.take(4).await);
        for taken in [&first, &second] {
            slots.halve(Some(taken), 100);
        }
        assert_eq!(slots.limit(), 6);
        drop(first);
        assert!(slots.take(3).now_or_never().is_none());
        assert!(slots.take(2).now_or_never().is_some());
        drop(second);

        clock::sleep(FIRST_DOUBLING).await;
        assert_eq!(slots.limit(), 12);
        let too_many = slots.take(20).await;
        assert!(too_many.are_alone());
        slots.halve(Some(&too_many), 100);
        clock::sleep(FIRST_DOUBLING).await;
        assert_eq!(slots.limit(), 10);
        clock::sleep(FIRST_DOUBLING).await;
        assert_eq!(slots.limit(), 20);
    }
}
