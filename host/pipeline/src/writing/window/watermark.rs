//! Derives the watermark from the newest event time of each split. Only records advance it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_protocol::{Positions, SplitId};
use weir_steps::WindowStep;

use crate::base::mutex::Mutex;

/// The event times that a state file holds.
#[derive(Debug, Default)]
pub(super) struct SavedTimes {
    pub(super) seen: NewestTimes,
    pub(super) arrivals: BTreeMap<SplitId, FileArrival>,
}

/// A newly listed file. More files for the same period may follow, so a new file holds the
/// watermark where it was, for the duration `silence`. The fields and their order are part of the
/// stored format.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FileArrival {
    /// The newest event time of all splits when the file was listed.
    before: i64,
    /// The time since the file gave its first event time.
    age: Duration,
}

/// The newest event times seen. State files hold them, so the fields and their order are part of
/// the stored format.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct NewestTimes {
    /// The newest event time of all splits.
    newest: Option<i64>,
    pub(super) splits: BTreeMap<SplitId, SplitTime>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct SplitTime {
    newest: Option<i64>,
    /// How long the split has been idle while the lanes were free to read.
    quiet: Duration,
    /// Whether the split may have records that its lane has not read.
    #[serde(skip)]
    unread: bool,
    /// Whether the split has given an event time since the last barrier.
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
    /// No window closes, because all wait for the end of the input.
    Nothing,
    /// The windows that the watermark has passed close.
    Passed,
    /// The windows that the watermark has passed close before the end of the input, because memory
    /// is short.
    ForMemory,
    /// Windows close even if the watermark has not passed them, because no epoch follows.
    All,
}

/// The watermark at a barrier. The driver fixes it before the next epoch begins, so every lane
/// knows exactly which windows the merge closes.
#[derive(Debug)]
pub(super) struct BarrierTime {
    pub(super) time: Option<i64>,
    /// Every window that starts before this time closes.
    pub(super) closed: Option<i64>,
    pub(super) closes: Closes,
    pub(super) held_back_by: Option<SplitId>,
    /// The event times to save in the state file, without those of silent splits.
    pub(super) times: SavedTimes,
}

/// The watermark of a window. The lanes report event times to it, and the driver advances it at
/// each barrier.
#[derive(Debug)]
pub(super) struct Watermark(Mutex<WatermarkState>);

#[derive(Debug, Default)]
struct WatermarkState {
    seen: NewestTimes,
    arrivals: BTreeMap<SplitId, FileArrival>,
    time: Option<i64>,
    closed: Option<i64>,
    /// See [`weir_records::source::Source::splits_precede_records`].
    splits_precede_records: bool,
    /// Whether no split held the watermark back at the last barrier.
    was_silent: bool,
    /// How much longer the silent splits hold the watermark back. When one split gets records after
    /// all were silent, the others may be about to get some too.
    awake: Duration,
    /// Whether the open windows need more memory than is allowed.
    is_full: bool,
}

impl Watermark {
    pub(super) fn new(splits_precede_records: bool) -> Self {
        Self(Mutex::new(WatermarkState {
            splits_precede_records,
            ..WatermarkState::default()
        }))
    }

    /// Continues from a decision. Its splits count as empty until the source lists them.
    pub(super) fn restore(&self, saved: SavedTimes, time: Option<i64>, closed: Option<i64>) {
        let times = &mut *self.0.lock();
        times.seen = saved.seen;
        times.arrivals = saved.arrivals;
        times.time = time;
        times.closed = closed;
    }

    /// Registers splits that may have records, according to the source. If `decided` is given, a
    /// split that it lacks is new, and more new splits may follow.
    pub(super) fn listed(&self, splits: &[SplitId], decided: Option<&Positions>) {
        let times = &mut *self.0.lock();
        for split in splits {
            let known = times.seen.splits.entry(split.clone()).or_default();
            known.unread = true;
            let is_new = known.newest.is_none()
                && decided.is_some_and(|decided| !decided.contains_key(split));
            if is_new
                && !times.splits_precede_records
                && let Some(before) = times.seen.newest
            {
                times.arrivals.entry(split.clone()).or_insert(FileArrival {
                    before,
                    age: Duration::ZERO,
                });
            }
        }
    }

    pub(super) fn set_full(&self, is_full: bool) {
        self.0.lock().is_full = is_full;
    }

    pub(super) fn saw(&self, split: &SplitId, time: i64) {
        self.0.lock().seen.add(split, time);
    }

    /// Records that a lane has found no new records in a split.
    pub(super) fn idle(&self, split: &SplitId) {
        if let Some(known) = self.0.lock().seen.splits.get_mut(split) {
            known.unread = false;
        }
    }

    pub(super) fn ended(&self, split: &SplitId) {
        self.0.lock().seen.splits.remove(split);
    }

    /// Finds the split whose newest event time is the oldest. Returns its index in `splits`, and
    /// that time.
    pub(super) fn slowest<'a>(
        &self,
        splits: impl Iterator<Item = &'a SplitId>,
    ) -> Option<(usize, Option<i64>)> {
        let times = self.0.lock();
        splits
            .map(|split| times.seen.splits.get(split)?.newest)
            .enumerate()
            .min_by_key(|(_, newest)| *newest)
    }

    /// Records of windows that start before this time are late in the next epoch.
    pub(super) fn closed(&self) -> Option<i64> {
        self.0.lock().closed
    }

    /// Advances the watermark at a barrier. `filled` is how long the lanes were free to read, so a
    /// sink that stalls them does not make a split count as silent. A `blocked` split never counts
    /// as silent.
    pub(super) fn advance(
        &self,
        step: &WindowStep,
        filled: Duration,
        blocked: &BTreeSet<SplitId>,
        wanted: Closes,
    ) -> BarrierTime {
        let times = &mut *self.0.lock();
        for split in blocked {
            times.seen.splits.entry(split.clone()).or_default();
        }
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
            held_back_by: match slowest {
                Some((split, _)) if closes != Closes::Nothing => Some(split.clone()),
                _ => None,
            },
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

impl WatermarkState {
    /// Counts down the time for which the watermark waits for splits that may be about to get
    /// records.
    fn expect_more(&mut self, silence: Duration, filled: Duration) {
        self.awake = self.awake.saturating_sub(filled);
        // An active split that is not new holds the watermark back by itself, so the new files need
        // not.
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
                    // The file may have arrived at the end of its first epoch, so it holds the
                    // watermark for one more epoch.
                    let holds = arrival.age < silence;
                    arrival.age += filled;
                    holds
                }
            });
    }

    /// Adds to the idle time of each split, and returns the splits that hold the watermark back.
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
            let may_get_records = known.newest.is_some() || self.splits_precede_records;
            if has_unread || (may_get_records && known.quiet < silence) {
                holding.insert(split.clone(), known.clone());
            }
        }
        holding
    }
}
