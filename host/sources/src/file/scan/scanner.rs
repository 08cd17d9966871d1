//! The scanner of one generation, which holds what the scans and the readers share.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Positions, SplitId};
use weir_records::source::{BlockCause, BlockedSplit, SourceError};

use super::cache::ScanCache;
use super::decided::DecidedPositions;
use super::history::{FileHistory, FileState};
use super::state::ScanState;
use super::watch::FileWatch;
use crate::codes;
use crate::common::config::FileSourceConfig;
use crate::common::identity::{FileId, short_hash};
use crate::common::pattern::PatternMatches;
use crate::common::position::FilePosition;
use crate::common::selection::FileSelection;
use crate::objects::commits::JobCommits;
use crate::objects::folder::FolderStore;
use crate::objects::tables;
use crate::tasks::lock;

/// Scans the files of one source for one generation, and holds what the scans share with the
/// readers.
#[derive(Debug)]
pub(crate) struct Scanner {
    pub(super) config: FileSourceConfig,
    pub(super) selection: FileSelection,
    /// A large file is split into at most one range per lane.
    pub(super) lanes: u32,
    pub(super) state: FileState,
    /// The results of earlier scans. A scan holds this lock from start to end.
    pub(super) cache: Mutex<ScanCache>,
    /// How far each split has been read in this generation, decided or not.
    pub(super) progress: Mutex<BTreeMap<SplitId, FilePosition>>,
    commits: JobCommits,
    /// The files that cannot be read to their end, each with the time when that was last seen.
    blocked: Mutex<BTreeMap<PathBuf, (BlockedSplit, Instant)>>,
}

impl Scanner {
    pub(crate) fn new(
        config: FileSourceConfig,
        folder: &Path,
        lanes: u32,
        state: FileState,
    ) -> Result<Self, SourceError> {
        let selection = FileSelection::new(&config, folder)?;
        Ok(Self {
            config,
            selection,
            lanes,
            state,
            cache: Mutex::default(),
            progress: Mutex::default(),
            commits: JobCommits::default(),
            blocked: Mutex::default(),
        })
    }

    /// The current matches of the patterns, without the excluded paths. Only with `follow` may a
    /// folder be unreadable.
    pub(super) fn list(&self) -> Result<PatternMatches, SourceError> {
        let mut listed = self.selection.list();
        self.obey_commit_logs(&mut listed)?;
        match listed.problems.first() {
            Some((path, error)) if !self.config.follow => Err(SourceError::io(
                codes::UNREADABLE,
                &format!("cannot list {}", path.display()),
                error,
            )),
            _ => Ok(listed),
        }
    }

    /// Refuses the files of a Spark streaming job, and leaves out those that a Databricks job has
    /// not committed. Both give their files names that begin with `part-`.
    fn obey_commit_logs(&self, listed: &mut PatternMatches) -> Result<(), SourceError> {
        let is_part = |path: &&PathBuf| {
            path.file_name()
                .is_some_and(|name| name.as_encoded_bytes().starts_with(b"part-"))
        };
        let parts = Vec::from_iter(listed.paths.keys().filter(is_part));
        if parts.is_empty() {
            return Ok(());
        }
        let mut seen = BTreeSet::new();
        for path in &parts {
            tables::refuse_local(path, &[tables::SPARK_STREAM], &mut seen)?;
        }
        let store = FolderStore::new(&self.config, Path::new("/"))?;
        let left_out = self
            .commits
            .uncommitted(&store, parts.iter().filter_map(|path| path.to_str()))?;
        listed
            .paths
            .retain(|path, _| !path.to_str().is_some_and(|name| left_out.contains(name)));
        Ok(())
    }

    /// The matching paths in name order.
    pub(crate) fn paths(&self) -> Result<Vec<PathBuf>, SourceError> {
        Ok(self.list()?.paths.into_keys().collect())
    }

    pub(crate) fn watch(&self) -> FileWatch {
        FileWatch::new(
            self.selection.patterns.iter().map(|pattern| &*pattern.text),
            self.config.poll(),
        )
    }

    /// Where the latest scan found a split.
    pub(crate) fn path_of(&self, split: &SplitId) -> Option<PathBuf> {
        lock(&self.cache)
            .listings
            .get(split)
            .map(|listing| listing.path.clone())
    }

    /// The start positions of listed ranges that have no decided position.
    pub(crate) fn beginnings(&self) -> Positions {
        lock(&self.cache).beginnings.clone()
    }

    /// The positions in edited files that must replace the decided ones. See
    /// [`Source::corrections`](weir_records::source::Source::corrections).
    pub(crate) fn corrections(&self) -> Positions {
        lock(&self.cache).corrections.clone()
    }

    /// Returns true only the first time for each key, so that a warning is logged once.
    pub(crate) fn first_time(&self, key: String) -> bool {
        self.history().warned.insert(key)
    }

    /// Reports that a file cannot be read to its end now. `what` continues a sentence that begins
    /// with the path. Each scan repeats the report for as long as it holds.
    pub(super) fn note_blocked(&self, path: &Path, cause: BlockCause, what: &str) {
        let message = format!("{} {what}", path.display());
        // The file may have no split yet, so the report gets an id of its own.
        let id = format!("file-{}", short_hash(path.as_os_str().as_encoded_bytes()));
        if let Ok(split) = SplitId::try_from(id) {
            let blocked = BlockedSplit {
                split,
                cause,
                message,
            };
            lock(&self.blocked).insert(path.to_owned(), (blocked, self.state.timeouts.now()));
        }
    }

    /// The files that the last scans have reported as blocked.
    pub(crate) fn blocked(&self) -> Vec<BlockedSplit> {
        let lifetime = self.config.poll().saturating_mul(2) + Duration::from_secs(2);
        let now = self.state.timeouts.now();
        let mut blocked = lock(&self.blocked);
        blocked.retain(|_, (_, seen)| now.duration_since(*seen) < lifetime);
        blocked.values().map(|(split, _)| split.clone()).collect()
    }

    pub(super) fn history(&self) -> MutexGuard<'_, FileHistory> {
        lock(&self.state.history)
    }

    /// The farthest position that any generation has reached in a split.
    pub(super) fn farthest_ever(&self, split: &SplitId) -> Option<Arc<FilePosition>> {
        self.history()
            .files
            .get(split)
            .map(|state| state.position.clone())
    }

    /// Whether the source keeps this file open, in case it is unlinked.
    pub(super) fn holds(&self, file: &FileId) -> bool {
        self.history().held.contains_key(file)
    }

    pub(super) fn includes(&self, path: &Path) -> bool {
        self.selection
            .patterns
            .iter()
            .any(|pattern| pattern.names(path))
            && !self.excludes(path)
    }

    pub(super) fn excludes(&self, path: &Path) -> bool {
        self.selection
            .excluded
            .iter()
            .any(|pattern| pattern.names(path))
    }

    /// Whether files may be split into ranges. Followed files may not, because they grow.
    pub(super) fn may_cut(&self) -> bool {
        self.lanes > 1 && !self.config.follow && !self.config.ordered
    }

    /// The patterns, formatted for a message.
    pub(crate) fn shown(&self) -> String {
        self.selection
            .patterns
            .iter()
            .map(|pattern| &*pattern.text)
            .collect::<Vec<_>>()
            .join(", ")
    }
}

impl Scanner {
    /// Restores the decided positions, and the scan state of an earlier generation.
    pub(crate) fn recall(&self, decided: &DecidedPositions, scan_state: Option<&[u8]>) {
        let mut history = self.history();
        let now = self.state.timeouts.now();
        history.merge_decided(decided, now);
        match scan_state.map(ScanState::decode) {
            Some(Some(scan_state)) => history.recall(scan_state, now),
            Some(None) => tracing::warn!(
                "cannot read the scan state (the list of files already seen) that another version \
                 of Weir saved; continuing without it"
            ),
            None => {}
        }
    }

    pub(crate) fn scan_state(
        &self,
        decided: &DecidedPositions,
        first_row: Vec<String>,
    ) -> Option<Vec<u8>> {
        let history = self.history();
        history.scanned_until?;
        ScanState {
            first_row,
            ..history.scan_state(decided)
        }
        .encode()
    }

    /// The first CSV row that a stored scan state remembers.
    pub(crate) fn first_row_in(scan_state: &[u8]) -> Option<Vec<String>> {
        Some(ScanState::decode(scan_state)?.first_row)
    }

    /// The bytes that this generation still has to read. Unknown before the first scan.
    pub(crate) fn unread_bytes(&self, decided: &DecidedPositions) -> Option<u64> {
        let history = self.history();
        let read = lock(&self.progress);
        let current = |split| {
            read.get(split)
                .or_else(|| decided.get(split).map(|decided| &*decided.position))
        };
        let present = history
            .files
            .iter()
            .filter(|(_, state)| !state.position.evidence.is_gone);
        history.has_scanned.then(|| {
            present
                .map(|(split, state)| state.bytes_after(current(split)))
                .sum()
        })
    }
}
