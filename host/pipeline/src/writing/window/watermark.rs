//! Derives the time reached from the newest event time of each split. Only records move it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_protocol::{Positions, SplitId};
use weir_steps::WindowStep;

/// The times that a state file holds.
#[derive(Debug, Default)]
pub(super) struct SavedTimes {
    pub(super) seen: NewestTimes,
    pub(super) arrivals: BTreeMap<SplitId, Arrival>,
}

/// A new file. Others for the same period may follow, so it holds the time where it was before, for
/// `silence`. The fields and their order are durable.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Arrival {
    /// The newest time of all when it was listed.
    before: i64,
    /// How long ago it gave its first time.
    age: Duration,
}

/// The event times seen. A state file holds them, so the fields and their order are durable.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct NewestTimes {
    /// The newest time of all.
    newest: Option<i64>,
    pub(super) splits: BTreeMap<SplitId, SplitTime>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct SplitTime {
    newest: Option<i64>,
    /// How long it has been empty while the lanes were free to read.
    quiet: Duration,
    /// Whether it may have records that its lane has not read.
    #[serde(skip)]
    unread: bool,
    /// Whether it gave a time since the last barrier.
    #[serde(skip)]
    active: bool,
}

impl NewestTimes {
    pub(super) fn add(&mut self, split: &SplitId, time: i64) {
        self.newest = self.newest.max(Some(time));
        let known = self.splits.entry(split.clone()).or_default();
        *known = SplitTime {
            newest: known.newest.max(Some(time)),
            quiet: Duration::ZERO,
            unread: true,
            active: true,
        };
    }
}

/// Which windows a barrier closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Closes {
    /// None, because they wait for the end of the input.
    Nothing,
    /// Those that the time has passed.
    Passed,
    /// The same, because they cannot wait for the end of the input.
    ForMemory,
    /// The others too, because no epoch follows.
    All,
}

/// The time at a barrier. The driver fixes it before the next epoch begins, so every lane knows
/// exactly which windows the merge closes.
#[derive(Debug)]
pub(super) struct BarrierTime {
    pub(super) time: Option<i64>,
    /// Every window that starts before this time closes.
    pub(super) closed: Option<i64>,
    pub(super) closes: Closes,
    pub(super) held_back_by: Option<SplitId>,
    /// Without the silent splits.
    pub(super) times: SavedTimes,
}

/// The lanes report to it, and the driver reads it at each barrier.
#[derive(Debug)]
pub(super) struct Watermark(Mutex<Times>);

#[derive(Debug, Default)]
struct Times {
    seen: NewestTimes,
    arrivals: BTreeMap<SplitId, Arrival>,
    time: Option<i64>,
    closed: Option<i64>,
    /// See [`weir_records::source::Source::splits_precede_records`].
    splits_precede_records: bool,
    /// Whether no split held the time back at the last barrier.
    was_silent: bool,
    /// When one split speaks after all were silent, the others may be about to. So they hold the
    /// time back again for this long.
    awake: Duration,
    /// Whether the open windows need more memory than is allowed.
    is_full: bool,
}

impl Watermark {
    pub(super) fn new(splits_precede_records: bool) -> Self {
        Self(Mutex::new(Times {
            splits_precede_records,
            ..Times::default()
        }))
    }

    fn lock(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Continues from a decision. Its splits count as empty until the source lists them.
    pub(super) fn restore(&self, saved: SavedTimes, time: Option<i64>, closed: Option<i64>) {
        let times = &mut *self.lock();
        (times.seen, times.arrivals, times.time, times.closed) =
            (saved.seen, saved.arrivals, time, closed);
    }

    /// The source says that these splits may have records. With `decided`, the splits that it lacks
    /// are new, and more may follow.
    pub(super) fn listed(&self, splits: &[SplitId], decided: Option<&Positions>) {
        let times = &mut *self.lock();
        for split in splits {
            let known = times.seen.splits.entry(split.clone()).or_default();
            known.unread = true;
            let is_new = known.newest.is_none()
                && decided.is_some_and(|decided| !decided.contains_key(split));
            if let Some(before) = times
                .seen
                .newest
                .filter(|_| is_new && !times.splits_precede_records)
            {
                times.arrivals.entry(split.clone()).or_insert(Arrival {
                    before,
                    age: Duration::ZERO,
                });
            }
        }
    }

    pub(super) fn set_full(&self, is_full: bool) {
        self.lock().is_full = is_full;
    }

    pub(super) fn saw(&self, split: &SplitId, time: i64) {
        self.lock().seen.add(split, time);
    }

    /// A lane has found a split empty.
    pub(super) fn idle(&self, split: &SplitId) {
        if let Some(known) = self.lock().seen.splits.get_mut(split) {
            known.unread = false;
        }
    }

    pub(super) fn ended(&self, split: &SplitId) {
        self.lock().seen.splits.remove(split);
    }

    /// The index and the newest time of the split that is furthest behind.
    pub(super) fn slowest<'a>(
        &self,
        splits: impl Iterator<Item = &'a SplitId>,
    ) -> Option<(usize, Option<i64>)> {
        let times = self.lock();
        splits
            .map(|split| times.seen.splits.get(split)?.newest)
            .enumerate()
            .min_by_key(|(_, newest)| *newest)
    }

    /// Records of windows that start before this time are late in the next epoch.
    pub(super) fn closed(&self) -> Option<i64> {
        self.lock().closed
    }

    /// Moves the time at a barrier. `filled` is how long the lanes were free to read, so a sink
    /// that stalls them makes no split silent. Neither is a `blocked` split silent.
    pub(super) fn advance(
        &self,
        step: &WindowStep,
        filled: Duration,
        blocked: &BTreeSet<SplitId>,
        wanted: Closes,
    ) -> BarrierTime {
        let times = &mut *self.lock();
        blocked
            .iter()
            .for_each(|split| _ = times.seen.splits.entry(split.clone()).or_default());
        times.expect_more(step.silence, filled);
        let holding = times.holding(step.silence, filled, blocked);
        let awake = times
            .seen
            .splits
            .iter()
            .filter(|(_, known)| !times.awake.is_zero() && known.newest.is_some());
        let arrivals = times
            .arrivals
            .iter()
            .map(|(split, arrival)| (split, Some(arrival.before)));
        let slowest = holding
            .iter()
            .chain(awake)
            .map(|(split, known)| (split, known.newest))
            .chain(arrivals)
            .min_by_key(|(_, time)| *time);
        times.was_silent = slowest.is_none();
        let closes = if wanted == Closes::Nothing && times.is_full {
            Closes::ForMemory
        } else {
            wanted
        };
        if closes != Closes::Nothing {
            let newest = slowest.map_or(times.seen.newest, |(_, time)| time);
            let wait = i64::try_from(step.wait.as_millis()).unwrap_or(i64::MAX);
            times.time = times
                .time
                .max(newest.map(|newest| newest.saturating_sub(wait)));
            times.closed = times
                .closed
                .max(times.time.map(|time| step.window.bounds(time).start));
        }
        BarrierTime {
            time: times.time,
            closed: times.closed,
            closes,
            held_back_by: slowest
                .map(|(split, _)| split.clone())
                .filter(|_| closes != Closes::Nothing),
            times: SavedTimes {
                seen: NewestTimes {
                    newest: times.seen.newest,
                    splits: holding,
                },
                arrivals: times.arrivals.clone(),
            },
        }
    }
}

impl Times {
    /// Counts down the waits for splits that may be about to speak.
    fn expect_more(&mut self, silence: Duration, filled: Duration) {
        self.awake = self.awake.saturating_sub(filled);
        // A split from before the arrivals holds the time back by itself.
        if self
            .seen
            .splits
            .iter()
            .any(|(split, known)| known.active && !self.arrivals.contains_key(split))
        {
            self.arrivals.clear();
            if self.was_silent {
                self.awake = silence;
            }
        }
        self.arrivals
            .retain(|split, arrival| match self.seen.splits.get(split) {
                Some(known) if known.newest.is_none() => known.unread,
                _ => {
                    // It may have come at the end of its first epoch, so it holds for one epoch
                    // more.
                    let holds = arrival.age < silence;
                    arrival.age += filled;
                    holds
                }
            });
    }

    /// Counts the silence of each split, and returns those that hold the time back.
    fn holding(
        &mut self,
        silence: Duration,
        filled: Duration,
        blocked: &BTreeSet<SplitId>,
    ) -> BTreeMap<SplitId, SplitTime> {
        let mut holding = BTreeMap::new();
        for (split, known) in &mut self.seen.splits {
            let has_unread = known.unread || blocked.contains(split);
            if !std::mem::take(&mut known.active) && !has_unread {
                known.quiet += filled;
            }
            let may_speak = known.newest.is_some() || self.splits_precede_records;
            if has_unread || may_speak && known.quiet < silence {
                holding.insert(split.clone(), known.clone());
            }
        }
        holding
    }
}
