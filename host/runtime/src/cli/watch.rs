//! Notices changes to the files of a running configuration.
//!
//! It polls by path. That also sees a file that an editor replaces by a rename, a link that
//! Kubernetes swaps, and a change on a network mount.

pub(super) mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_config::{Draft, ProcessVariables, Report};
use weir_service::clock;

/// The time between two polls of the files. The reloader also checks for rotated secrets and for due
/// topic searches at this interval.
pub(super) const POLL: Duration = Duration::from_millis(500);

/// For how many polls changed files must stay the same before the change is reported.
const STABLE_POLLS: u32 = 2;

/// Detects changes to a configuration and to the files that it names, since it was last read.
pub(super) struct ConfigWatcher {
    config: PathBuf,
    /// The stamps of the watched files when the configuration was last read.
    known: FileStamps,
    /// When that read began, in milliseconds since 1970 UTC.
    pub(super) read_ms: i64,
    /// The stamps of the watched files at the last poll.
    polled: FileStamps,
    /// How many polls in a row have found the same stamps, up to [`STABLE_POLLS`].
    stable_polls: u32,
    /// Each changed file that the log has reported as still open for writing, with the id of the
    /// writing process. This keeps later polls from repeating that log line.
    logged_writers: BTreeSet<(PathBuf, u32)>,
}

/// The stamp of each path, or `None` if there is no regular file at that path.
pub(super) type FileStamps = BTreeMap<PathBuf, Option<FileStamp>>;

/// The metadata of a file that differs after any change to it. Times are only compared for
/// equality, so a jump of the clock does no harm.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct FileStamp {
    device: u64,
    inode: u64,
    bytes: u64,
    modified: (i64, i64),
    /// The file's `ctime`, in seconds and nanoseconds. Unlike `modified`, it also changes when a
    /// copy restores the modification time, and when permissions change.
    changed: (i64, i64),
}

impl ConfigWatcher {
    pub(super) fn new(config: &Path) -> Self {
        Self {
            config: config.to_owned(),
            known: FileStamps::new(),
            read_ms: 0,
            polled: FileStamps::new(),
            stable_polls: 0,
            logged_writers: BTreeSet::new(),
        }
    }

    /// Reads the configuration, and from now on watches it and the files that it names.
    pub(super) fn read(&mut self) -> Result<Draft, Report> {
        self.read_ms = clock::now_ms();
        // The stamp is taken before the read, so that a write during the read counts as a change.
        let config = stamps([self.config.clone()]);
        let draft = Draft::read(&self.config, &ProcessVariables);
        self.known = match &draft {
            Ok(draft) => stamps(draft.files_used()),
            Err(_) => stamps(self.known.keys().cloned()),
        };
        self.known.extend(config);
        draft
    }

    /// Returns the paths of the files that have changed, have then stayed the same, and are no
    /// longer open for writing. Call this at the interval [`POLL`].
    pub(super) async fn poll(&mut self) -> Option<Vec<PathBuf>> {
        let now = self.current_stamps().await;
        self.stable_polls = if now == self.polled {
            STABLE_POLLS.min(self.stable_polls + 1)
        } else {
            0
        };
        self.polled = now;
        let changed: Vec<PathBuf> = self
            .polled
            .iter()
            .filter(|(path, stamp)| self.known.get(*path) != Some(stamp))
            .map(|(path, _)| path.clone())
            .collect();
        if changed.is_empty() || self.stable_polls < STABLE_POLLS {
            return None;
        }
        // Also wait until no process writes to the files. A copy can pause for any time, and the
        // first half of a YAML file can be valid.
        let files = changed.clone();
        let writer = tokio::task::spawn_blocking(move || writers::find(&files)).await;
        let Ok(Some((file, process))) = writer else {
            self.logged_writers.clear();
            return Some(changed);
        };
        if self.logged_writers.insert((file.clone(), process)) {
            tracing::info!(
                "{} has changed, but process {process} still writes to it",
                file.display()
            );
        }
        None
    }

    /// Whether no file has changed since the last read.
    pub(super) async fn is_current(&self) -> bool {
        self.current_stamps().await == self.known
    }

    /// Accepts the present state of `files` as unchanged. The other files keep their old stamps,
    /// because one of them may have changed a moment ago.
    pub(super) async fn ignore_changes(&mut self, files: &[PathBuf]) {
        let now = self.current_stamps().await;
        self.known
            .extend(now.into_iter().filter(|(path, _)| files.contains(path)));
    }

    /// Reads the current stamps of the watched files. This runs on another thread, because a
    /// network mount may hang.
    async fn current_stamps(&self) -> FileStamps {
        let paths: Vec<PathBuf> = self.known.keys().cloned().collect();
        tokio::task::spawn_blocking(move || stamps(paths))
            .await
            .unwrap_or_else(|_| self.known.clone())
    }
}

/// Whether one of the files has changed at or after a time, in milliseconds since 1970 UTC.
pub(super) fn has_changed_since(paths: impl IntoIterator<Item = PathBuf>, since_ms: i64) -> bool {
    let mut changes = stamps(paths).into_values().flatten().map(|it| it.changed);
    changes.any(|(seconds, nanos)| seconds * 1000 + nanos / 1_000_000 >= since_ms)
}

/// Reads the current stamp of each path.
pub(super) fn stamps(paths: impl IntoIterator<Item = PathBuf>) -> FileStamps {
    let stamp = |path: &Path| {
        // Only regular files are watched. A configuration that came through a pipe cannot be read
        // again.
        let file = path.metadata().ok().filter(|file| file.is_file())?;
        let modified = (file.mtime(), file.mtime_nsec());
        let changed = (file.ctime(), file.ctime_nsec());
        Some(FileStamp {
            device: file.dev(),
            inode: file.ino(),
            bytes: file.len(),
            modified,
            changed,
        })
    };
    paths
        .into_iter()
        .map(|path| (path.clone(), stamp(&path)))
        .collect()
}
