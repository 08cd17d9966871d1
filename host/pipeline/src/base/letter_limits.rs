//! Limits on dead letters, counted over a time window across the generations of this process.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Decision, Lane};

use crate::base::mutex::Mutex;

/// The approximate maximum number of buckets in the limits' time window, however many epochs it
/// has.
const MAX_BUCKETS: u32 = 1000;
/// `stop_at_share` applies only once the time window has this many records. Among fewer, a single
/// dead letter may be a large share.
pub(crate) const RECORDS_FOR_A_SHARE: u64 = 1000;
/// 100 percent, in the unit of `stop_at_share`: hundredths of a percent.
const WHOLE: u64 = 10_000;

/// How many dead letters a pipeline allows.
#[derive(Clone, Debug)]
pub struct Limits {
    /// The pipeline stops if it has more dead letters than this within `window`.
    pub stop_after: u64,
    /// The pipeline stops if a larger share of the records read within `window` are dead letters.
    /// The unit is hundredths of a percent, from 1 to 10,000.
    pub stop_at_share: Option<u32>,
    /// The sliding time window of `stop_after` and `stop_at_share`. It is longer than zero.
    pub window: Duration,
    /// The most records to search for per epoch, sink and lane when a target refuses records
    /// without naming them; at least 1.
    pub narrow_at_most: u64,
    /// The numbers of records and dead letters in recently decided epochs.
    pub recent: Recent,
}

/// The numbers of records and dead letters in recently decided epochs. Clones share them, so they
/// outlive a generation.
#[derive(Clone, Debug, Default)]
pub struct Recent(Arc<Mutex<VecDeque<CountBucket>>>);

/// The combined counts of epochs that were decided shortly after each other.
#[derive(Clone, Copy, Debug)]
struct CountBucket {
    since: Instant,
    counted: LetterCount,
}

/// A number of records, and how many of them are dead letters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LetterCount {
    /// The records, including the dead letters.
    pub records: u64,
    pub(crate) letters: u64,
}

/// The limit on dead letters that an epoch would exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExceededLimit {
    /// This number of dead letters exceeds `stop_after`.
    Count(u64),
    /// This share of dead letters exceeds `stop_at_share`.
    Share(LetterCount),
}

impl LetterCount {
    /// Counts the records and dead letters of an epoch. Without `route`, every sink gets all
    /// records, so one sink's count is enough.
    pub fn of(decision: &Decision) -> Self {
        let mut lanes: BTreeMap<Lane, Self> = BTreeMap::new();
        for handle in decision.prepared() {
            let lane = lanes.entry(handle.transaction.lane).or_default();
            lane.records = lane.records.max(handle.records_read());
            lane.letters += handle.dead_letters.len() as u64;
        }
        for (lane, routes) in &decision.routed {
            lanes.entry(*lane).or_default().records = routes.read.iter().map(|it| it.records).sum();
        }
        let mut counted = lanes.into_values().fold(Self::default(), Self::and);
        // No handle holds the records that a window takes in.
        if let Some(change) = decision
            .state
            .as_ref()
            .and_then(|state| state.change.as_ref())
        {
            counted.records = change
                .read
                .iter()
                .map(|slice| slice.records)
                .fold(change.rows, u64::saturating_add);
        }
        counted
    }

    fn and(self, other: Self) -> Self {
        Self {
            records: self.records.saturating_add(other.records),
            letters: self.letters.saturating_add(other.letters),
        }
    }
}

impl ExceededLimit {
    pub(crate) fn describe(self, limits: &Limits) -> String {
        let window = humantime::format_duration(limits.window);
        match self {
            Self::Count(letters) => {
                format!(
                    "there would be {letters} dead letters within {window}, and the limit is \
                     `stop_after: {}`",
                    limits.stop_after
                )
            }
            Self::Share(LetterCount { records, letters }) => {
                let share = limits.stop_at_share.unwrap_or_default();
                format!(
                    "there would be {letters} dead letters among {records} records within \
                     {window}, and the limit is `stop_at_share: {}.{:02}%`",
                    share / 100,
                    share % 100
                )
            }
        }
    }
}

impl Limits {
    /// Checks that deciding the epoch keeps the window within the limits. An epoch without dead
    /// letters always passes.
    pub(crate) fn allows(&self, epoch: LetterCount, now: Instant) -> Result<(), ExceededLimit> {
        if epoch.letters == 0 {
            return Ok(());
        }
        let all = self.recent.within(self.window, now).and(epoch);
        if all.letters > self.stop_after {
            return Err(ExceededLimit::Count(all.letters));
        }
        let too_large = |share: u32| {
            u128::from(all.letters) * u128::from(WHOLE)
                > u128::from(all.records) * u128::from(share)
        };
        if all.records >= RECORDS_FOR_A_SHARE && self.stop_at_share.is_some_and(too_large) {
            return Err(ExceededLimit::Share(all));
        }
        Ok(())
    }

    /// Adds the counts of a decided epoch to the time window.
    pub(crate) fn decided(&self, epoch: LetterCount, now: Instant) {
        self.recent.add(epoch, self.window, now);
    }
}

impl Recent {
    fn within(&self, window: Duration, now: Instant) -> LetterCount {
        let mut buckets = self.0.lock();
        while buckets
            .front()
            .is_some_and(|bucket| now.saturating_duration_since(bucket.since) > window)
        {
            buckets.pop_front();
        }
        buckets.iter().fold(LetterCount::default(), |sum, bucket| {
            sum.and(bucket.counted)
        })
    }

    fn add(&self, epoch: LetterCount, window: Duration, now: Instant) {
        let mut buckets = self.0.lock();
        match buckets.back_mut() {
            Some(bucket) if now.saturating_duration_since(bucket.since) < window / MAX_BUCKETS => {
                bucket.counted = bucket.counted.and(epoch)
            }
            _ => buckets.push_back(CountBucket {
                since: now,
                counted: epoch,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn limits(stop_after: u64, stop_at_share: Option<u32>) -> Limits {
        Limits {
            stop_after,
            stop_at_share,
            window: Duration::from_secs(100),
            narrow_at_most: 100,
            recent: Recent::default(),
        }
    }

    fn counted(records: u64, letters: u64) -> LetterCount {
        LetterCount { records, letters }
    }

    #[test]
    fn a_count_is_over_the_window_and_survives_a_generation() {
        let allowed = limits(10, None);
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(allowed.allows(counted(20, 10), at(0)), Ok(()));
        assert_eq!(
            allowed.allows(counted(20, 11), at(0)),
            Err(ExceededLimit::Count(11))
        );
        allowed.decided(counted(20, 6), at(0));
        let next_generation = allowed.clone();
        assert_eq!(next_generation.allows(counted(20, 4), at(50)), Ok(()));
        assert_eq!(
            next_generation.allows(counted(20, 5), at(100)),
            Err(ExceededLimit::Count(11))
        );
        assert_eq!(
            next_generation.allows(counted(20, 0), at(100)),
            Ok(()),
            "nothing is wrong with an epoch without any"
        );
        assert_eq!(
            next_generation.allows(counted(20, 5), at(101)),
            Ok(()),
            "the first ones are too long ago"
        );
    }

    #[test]
    fn a_share_is_of_what_was_read_within_the_window_once_that_is_enough() {
        let allowed = limits(u64::MAX, Some(500));
        let now = Instant::now();
        assert_eq!(
            allowed.allows(counted(999, 999), now),
            Ok(()),
            "too few records to tell"
        );
        assert_eq!(allowed.allows(counted(1000, 50), now), Ok(()));
        assert_eq!(
            allowed.allows(counted(1000, 51), now),
            Err(ExceededLimit::Share(counted(1000, 51)))
        );
        allowed.decided(counted(9000, 0), now);
        assert_eq!(allowed.allows(counted(1000, 500), now), Ok(()));
        assert_eq!(
            allowed.allows(counted(1000, 501), now),
            Err(ExceededLimit::Share(counted(10_000, 501)))
        );
    }

    #[test]
    fn many_epochs_are_few_parts() {
        let allowed = limits(u64::MAX, None);
        let start = Instant::now();
        for epoch in 0..100_000 {
            allowed.decided(counted(1, 1), start + Duration::from_millis(epoch));
        }
        assert_eq!(
            allowed
                .recent
                .within(allowed.window, start + Duration::from_secs(100)),
            counted(100_000, 100_000)
        );
        assert!(allowed.recent.0.lock().len() <= MAX_BUCKETS as usize + 1);
    }
}
