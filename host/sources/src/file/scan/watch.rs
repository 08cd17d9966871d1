//! Signals that files may have changed, using file system notifications and polling.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use notify::event::{AccessKind, AccessMode};
use notify::{Event, EventKind, RecommendedWatcher, RecursiveMode, Watcher};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::common::pattern::only_name;
use crate::tasks::lock;

/// Minimum time between two signals, so that constant appends do not keep the host busy with scans.
const MIN_GAP: Duration = Duration::from_millis(200);

/// Watches the folders of a pattern.
pub(crate) struct FileWatch {
    changes: watch::Receiver<u64>,
    poll: Duration,
    signal: Mutex<LastSignal>,
    /// Watches until dropped. `None`: notifications are unavailable, so only polling is used.
    _watcher: Option<RecommendedWatcher>,
}

/// The change count and time of the last signal.
#[derive(Clone, Copy, Debug)]
struct LastSignal {
    answered: u64,
    last: Instant,
}

impl FileWatch {
    pub(super) fn new<'p>(patterns: impl Iterator<Item = &'p str>, poll: Duration) -> Self {
        let (changed, changes) = watch::channel(0);
        let watcher = start(patterns, changed);
        if let Err(error) = &watcher {
            tracing::debug!(%error, ?poll, "cannot watch for changes; polling instead");
        }
        Self {
            changes,
            poll,
            signal: Mutex::new(LastSignal {
                answered: 0,
                last: Instant::now(),
            }),
            _watcher: watcher.ok(),
        }
    }

    /// Waits for a change since the last call returned, or for the poll interval. Cancel-safe.
    pub(crate) async fn changed(&self) {
        let LastSignal { answered, last } = *lock(&self.signal);
        let mut changes = self.changes.clone();
        let something = async {
            // The watcher owns the sender. Without a watcher, only polling remains.
            if changes.wait_for(|count| *count != answered).await.is_err() {
                std::future::pending::<()>().await;
            }
            tokio::time::sleep_until(last + MIN_GAP).await;
        };
        tokio::select! {
            () = something => {}
            () = tokio::time::sleep_until(last + self.poll) => {}
        }
        let answered = *self.changes.borrow();
        *lock(&self.signal) = LastSignal {
            answered,
            last: Instant::now(),
        };
    }
}

fn start<'p>(
    patterns: impl Iterator<Item = &'p str>,
    changed: watch::Sender<u64>,
) -> notify::Result<RecommendedWatcher> {
    let mut watcher = notify::recommended_watcher(move |event: notify::Result<Event>| {
        if event.map_or(true, |event| matters(event.kind)) {
            changed.send_modify(|count| *count += 1);
        }
    })?;
    for (folder, mode) in patterns.map(watched) {
        // Polling covers a folder that does not exist yet.
        if let Err(error) = watcher.watch(&folder, mode) {
            tracing::debug!(folder = %folder.display(), %error, "cannot watch for changes; polling instead");
        }
    }
    Ok(watcher)
}

/// Whether an event may mean that a file has changed. Events caused by reading do not.
fn matters(kind: EventKind) -> bool {
    match kind {
        EventKind::Access(AccessKind::Close(AccessMode::Write)) => true,
        EventKind::Access(_) => false,
        EventKind::Any
        | EventKind::Create(_)
        | EventKind::Modify(_)
        | EventKind::Remove(_)
        | EventKind::Other => true,
    }
}

/// The folder that contains all possible matches, and whether to watch its subfolders.
fn watched(pattern: &str) -> (PathBuf, RecursiveMode) {
    let path = Path::new(pattern);
    let parent = path.parent().unwrap_or(Path::new("/"));
    let mut folder = PathBuf::new();
    for part in parent {
        match only_name(&part.to_string_lossy()) {
            Some(name) => folder.push(name),
            None => return (folder, RecursiveMode::Recursive),
        }
    }
    (folder, RecursiveMode::NonRecursive)
}
