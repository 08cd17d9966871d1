//! Finds out which file is which, and where each split's file is now.
//!
//! `discover` runs one scan. It lists the files on disk (`pattern`, `found`), and `matching` pairs
//! them with the known files, by their `contents`, their `names` and the table in `rank`. `recheck`
//! postpones the files that were rotated meanwhile. `corrections` and `relocate` find the delivered
//! parts in edited files. `known_files`, `new_files`, `copies` and `restores` act on the pairs, and
//! `ranges` divides large files. `history` outlives a generation, `sighting` stores it in the
//! ledger, and `forget` bounds it. A reader reports its progress through a [`Tracker`].

mod contents;
mod copies;
mod corrections;
mod discover;
mod forget;
mod found;
mod history;
mod known_files;
mod matching;
mod names;
mod new_files;
mod pattern;
mod ranges;
mod rank;
mod recheck;
mod relocate;
mod restores;
mod selection;
mod sighting;
mod timeouts;
mod tracker;
mod watch;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use weir_protocol::{Positions, SplitId};
use weir_records::source::SourceError;

pub(super) use discover::{Decided, Discovery, update};
pub use history::FileState;
pub(super) use pattern::doubt as pattern_doubt;
pub(super) use selection::Selection;
pub(super) use tracker::Tracker;
pub(super) use watch::FileWatch;
#[cfg(test)]
pub(super) use {ranges::MIN_RANGE_BYTES, timeouts::Timeouts};

use discover::Catalog;
use history::History;
use pattern::Listed;

use super::config::FileSourceConfig;
use super::identity::FileId;
use super::place::Place;
use crate::codes;

/// Scans the files for one generation.
#[derive(Debug)]
pub(super) struct Scanner {
    config: FileSourceConfig,
    selection: Selection,
    /// A large file is split into at most one range per lane.
    lanes: u32,
    state: FileState,
    /// Locked for the length of a scan.
    catalog: Mutex<Catalog>,
    /// How far each split has been read in this generation, decided or not.
    progress: Mutex<BTreeMap<SplitId, Place>>,
}

impl Scanner {
    pub(super) fn new(
        config: FileSourceConfig,
        folder: &Path,
        lanes: u32,
        state: FileState,
    ) -> Result<Self, SourceError> {
        let selection = Selection::new(&config, folder)?;
        Ok(Self {
            config,
            selection,
            lanes,
            state,
            catalog: Mutex::default(),
            progress: Mutex::default(),
        })
    }

    /// The current matches of the patterns, without the excluded paths. Only with `follow` may a
    /// folder be unreadable.
    fn list(&self) -> Result<Listed, SourceError> {
        let listed = self.selection.list();
        match listed.problems.first().filter(|_| !self.config.follow) {
            Some((path, error)) => Err(SourceError::io(
                codes::UNREADABLE,
                &format!("cannot list {}", path.display()),
                error,
            )),
            None => Ok(listed),
        }
    }

    /// The matching paths in name order.
    pub(super) fn paths(&self) -> Result<Vec<PathBuf>, SourceError> {
        Ok(self.list()?.paths.into_keys().collect())
    }

    pub(super) fn watch(&self) -> FileWatch {
        FileWatch::new(
            self.selection.patterns.iter().map(|pattern| &*pattern.text),
            self.config.poll(),
        )
    }

    /// Where the latest scan found a split.
    pub(super) fn path_of(&self, split: &SplitId) -> Option<PathBuf> {
        lock(&self.catalog)
            .listings
            .get(split)
            .map(|listing| listing.path.clone())
    }

    /// The start positions of listed ranges that have no decided position.
    pub(super) fn beginnings(&self) -> Positions {
        lock(&self.catalog).beginnings.clone()
    }

    /// See [`Source::corrections`](weir_records::source::Source::corrections).
    pub(super) fn corrections(&self) -> Positions {
        lock(&self.catalog).corrections.clone()
    }

    /// Returns true only the first time for each key, so that a warning is logged once.
    pub(super) fn first_time(&self, key: String) -> bool {
        self.history().warned.insert(key)
    }

    fn history(&self) -> MutexGuard<'_, History> {
        lock(&self.state.history)
    }

    /// The farthest position that any generation has reached in a split.
    fn farthest_ever(&self, split: &SplitId) -> Option<Arc<Place>> {
        self.history()
            .files
            .get(split)
            .map(|state| state.place.clone())
    }

    /// Whether the file is kept open.
    fn holds(&self, file: &FileId) -> bool {
        self.history().held.contains_key(file)
    }

    fn includes(&self, path: &Path) -> bool {
        self.selection
            .patterns
            .iter()
            .any(|pattern| pattern.names(path))
            && !self.excludes(path)
    }

    fn excludes(&self, path: &Path) -> bool {
        self.selection
            .excluded
            .iter()
            .any(|pattern| pattern.names(path))
    }

    /// Whether files may be split into ranges. Followed files may not, because they grow. Multiline
    /// CSV may not either, because only parsing from the beginning shows whether a line feed is
    /// inside quotes.
    fn may_cut(&self) -> bool {
        let stays_whole = self.config.follow
            || self.config.ordered
            || self.config.is_csv() && self.config.multiline;
        self.lanes > 1 && !stays_whole
    }

    /// The patterns, formatted for a message.
    pub(super) fn shown(&self) -> String {
        self.selection
            .patterns
            .iter()
            .map(|pattern| &*pattern.text)
            .collect::<Vec<_>>()
            .join(", ")
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
