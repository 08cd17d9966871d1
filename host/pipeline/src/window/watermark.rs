//! Derives the time reached from the newest event time of each split. Only records move it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;
use weir_steps::WindowStep;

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
        *known = SplitTime { newest: known.newest.max(Some(time)), quiet: Duration::ZERO, unread: true, active: true };
    }
}

/// The time at a barrier. The driver fixes it before the next epoch begins, so every lane knows
/// exactly which windows the merge closes.
#[derive(Debug)]
pub(super) struct BarrierTime {
    pub(super) time: Option<i64>,
    /// Every window that starts before this time closes.
    pub(super) closed: Option<i64>,
    /// Whether the other windows close too, because no epoch follows.
    pub(super) is_last: bool,
    pub(super) held_back_by: Option<SplitId>,
    /// Without the silent splits.
    pub(super) seen: NewestTimes,
}

/// The lanes report to it, and the driver reads it at each barrier.
#[derive(Debug, Default)]
pub(super) struct Watermark(Mutex<Times>);

#[derive(Debug, Default)]
struct Times {
    seen: NewestTimes,
    time: Option<i64>,
    closed: Option<i64>,
}

impl Watermark {
    fn lock(&self) -> MutexGuard<'_, Times> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Continues from a decision. Its splits count as empty until the source lists them.
    pub(super) fn restore(&self, seen: NewestTimes, time: Option<i64>, closed: Option<i64>) {
        *self.lock() = Times { seen, time, closed };
    }

    /// The source says that these splits may have records.
    pub(super) fn listed(&self, splits: &[SplitId]) {
        let mut times = self.lock();
        for split in splits {
            times.seen.splits.entry(split.clone()).or_default().unread = true;
        }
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
    pub(super) fn slowest<'a>(&self, splits: impl Iterator<Item = &'a SplitId>) -> Option<(usize, Option<i64>)> {
        let times = self.lock();
        splits.map(|split| times.seen.splits.get(split)?.newest).enumerate().min_by_key(|(_, newest)| *newest)
    }

    /// Records of windows that start before this time are late in the next epoch.
    pub(super) fn closed(&self) -> Option<i64> {
        self.lock().closed
    }

    /// Moves the time at a barrier. `filled` is how long the lanes were free to read, so a sink that
    /// stalls them makes no split silent. Neither is a `blocked` split silent.
    pub(super) fn advance(&self, step: &WindowStep, filled: Duration, blocked: &BTreeSet<SplitId>) -> BarrierTime {
        let times = &mut *self.lock();
        blocked.iter().for_each(|split| _ = times.seen.splits.entry(split.clone()).or_default());
        let mut holding = BTreeMap::new();
        for (split, known) in &mut times.seen.splits {
            let has_unread = known.unread || blocked.contains(split);
            if !std::mem::take(&mut known.active) && !has_unread {
                known.quiet += filled;
            }
            if has_unread || known.quiet < step.silence {
                holding.insert(split.clone(), known.clone());
            }
        }
        let slowest = holding.iter().min_by_key(|(_, known)| known.newest);
        let newest = slowest.map_or(times.seen.newest, |(_, known)| known.newest);
        let wait = i64::try_from(step.wait.as_millis()).unwrap_or(i64::MAX);
        times.time = times.time.max(newest.map(|newest| newest.saturating_sub(wait)));
        times.closed = times.closed.max(times.time.map(|time| step.window.start_of(time)));
        BarrierTime {
            time: times.time,
            closed: times.closed,
            is_last: false,
            held_back_by: slowest.map(|(split, _)| split.clone()),
            seen: NewestTimes { newest: times.seen.newest, splits: holding },
        }
    }
}
