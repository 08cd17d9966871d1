//! The file source's waiting times and its clock.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

/// How long the source waits before it acts on an observation. Rotation has several steps, and a
/// scan can fall between two of them.
#[derive(Clone, Debug)]
pub(crate) struct ScanTimeouts {
    /// A file counts as missing if two scans this far apart fail to find it.
    pub(super) missing: Duration,
    /// A copy of a log counts as a backup if the original is not emptied within this time.
    pub(super) copied: Duration,
    /// A file that may be a restored one counts as new if its copying makes no progress for this
    /// long.
    pub(super) restored: Duration,
    /// For this long, an incomplete compressed file is assumed to be still growing.
    pub(super) compressing: Duration,
    /// An unlinked file stays open until it has been idle for this long.
    pub(super) unlinked_idle: Duration,
    /// A last line without a line feed blocks its split after this time.
    pub(super) unfinished: Duration,
    /// A closed JSON object without a line feed counts as complete after this time.
    pub(super) closed: Duration,
    /// Maximum number of followed files kept open, so that they can be fully read after they are
    /// unlinked.
    pub(super) max_held_files: usize,
    /// How many milliseconds a test has moved the clock forward.
    moved: Arc<AtomicU64>,
}

impl Default for ScanTimeouts {
    fn default() -> Self {
        Self {
            missing: Duration::from_secs(5),
            copied: Duration::from_secs(10),
            restored: Duration::from_secs(5),
            compressing: Duration::from_secs(60),
            unlinked_idle: Duration::from_secs(60),
            unfinished: Duration::from_secs(2),
            closed: Duration::from_secs(2),
            max_held_files: 128,
            moved: Arc::default(),
        }
    }
}

impl ScanTimeouts {
    /// The current time, including any offset set by a test.
    pub(super) fn now(&self) -> Instant {
        Instant::now() + Duration::from_millis(self.moved.load(Ordering::Relaxed))
    }
}

#[cfg(test)]
impl ScanTimeouts {
    /// Timeouts for tests: the source acts on each observation at once, and keeps no file open.
    pub(crate) fn none() -> Self {
        let none = Duration::ZERO;
        let never = Duration::from_secs(1 << 30);
        Self {
            missing: none,
            copied: none,
            restored: none,
            compressing: none,
            unlinked_idle: none,
            unfinished: never,
            closed: never,
            max_held_files: 0,
            moved: Arc::default(),
        }
    }

    /// Moves the clock forward.
    pub(crate) fn advance(&self, time: Duration) {
        self.moved
            .fetch_add(time.as_secs() * 1000, Ordering::Relaxed);
    }
}
