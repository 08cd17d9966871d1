//! The recent checkpoints, errors and dead letters of a pipeline, for its status page. Each list
//! has a fixed length, so a host's memory does not grow with its uptime.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Code, DeadLetter, Decision};

use crate::base::clock;
use crate::base::letter_limits::LetterCount;

/// The length of each list.
const ENTRIES_KEPT: usize = 10;
/// An error that recurs within this time continues its entry. The time is longer than the usual
/// pause between two retries, so that one outage does not push all earlier errors out.
const SAME_ERROR_WITHIN: Duration = Duration::from_secs(180);

/// What has happened to a pipeline since this process began, and its earlier dead letters. Each list
/// has the newest entry first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The newest completed checkpoints.
    pub checkpoints: VecDeque<CompletedCheckpoint>,
    /// The newest errors.
    pub errors: VecDeque<PastError>,
    /// The newest dead letters, each with the time of its checkpoint.
    pub dead_letters: VecDeque<(Instant, DeadLetter)>,
}

/// The size and the timing of a completed checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CompletedCheckpoint {
    /// The number of the epoch that the checkpoint has ended.
    pub epoch: u64,
    /// The epoch's records, including its dead letters.
    pub records: u64,
    /// When the ledger stored the checkpoint.
    pub completed: Instant,
    /// The time from the checkpoint barrier until the ledger stored the checkpoint.
    pub duration: Duration,
    /// The time from then until the last sink had committed, or `None` while a commit is pending.
    pub commit_duration: Option<Duration>,
}

/// An error, or a series of errors with the same code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastError {
    /// The code, which `weir explain` describes.
    pub code: Code,
    /// The message of the newest error of the series.
    pub message: String,
    /// When the series began.
    pub first: Instant,
    /// When the error last happened.
    pub last: Instant,
}

impl History {
    /// Adds a checkpoint that has completed now, with its dead letters.
    pub(crate) fn add_checkpoint(&mut self, decision: &Decision, barrier: Instant) {
        let now = clock::now();
        let checkpoint = CompletedCheckpoint {
            epoch: decision.epoch.0,
            records: LetterCount::of(decision).records,
            completed: now,
            duration: now.saturating_duration_since(barrier),
            commit_duration: None,
        };
        add(&mut self.checkpoints, checkpoint);
        self.add_letters(decision, now);
    }

    /// Adds the dead letters of a checkpoint that has completed at `when`.
    pub(crate) fn add_letters(&mut self, decision: &Decision, when: Instant) {
        let letters = decision.prepared().flat_map(|handle| &handle.dead_letters);
        for letter in letters.take(ENTRIES_KEPT) {
            add(&mut self.dead_letters, (when, letter.clone()));
        }
    }

    /// Records that every sink has now committed all epochs up to this one.
    pub(super) fn set_visible(&mut self, epoch: u64) {
        for checkpoint in &mut self.checkpoints {
            if checkpoint.epoch <= epoch && checkpoint.commit_duration.is_none() {
                checkpoint.commit_duration = Some(clock::now() - checkpoint.completed);
            }
        }
    }

    pub(super) fn add_error(&mut self, code: Code, message: String) {
        let now = clock::now();
        let continues = |past: &PastError| past.code == code && now - past.last < SAME_ERROR_WITHIN;
        let position = self.errors.iter().position(continues);
        let series = position.and_then(|index| self.errors.remove(index));
        let error = PastError {
            code,
            message,
            first: series.map_or(now, |series| series.first),
            last: now,
        };
        add(&mut self.errors, error);
    }
}

fn add<T>(entries: &mut VecDeque<T>, entry: T) {
    entries.truncate(ENTRIES_KEPT - 1);
    entries.push_front(entry);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codes::{INTERNAL, RANGE_GONE};

    #[tokio::test(start_paused = true)]
    async fn a_long_outage_is_one_entry_and_the_list_is_bounded() {
        let mut history = History::default();
        history.add_error(RANGE_GONE, "earlier".to_owned());
        for attempt in 0..=60 {
            clock::sleep(Duration::from_secs(60)).await;
            history.add_error(INTERNAL, format!("attempt {attempt}"));
        }
        let spans = history
            .errors
            .iter()
            .map(|error| (error.message.as_str(), (error.last - error.first).as_secs()));
        assert_eq!(
            Vec::from_iter(spans),
            [("attempt 60", 3600), ("earlier", 0)]
        );

        for _ in 0..100 {
            clock::sleep(SAME_ERROR_WITHIN).await;
            history.add_error(INTERNAL, "again".to_owned());
        }
        assert_eq!(history.errors.len(), ENTRIES_KEPT);
    }
}
