//! The state that the steps after a scan's matching share, and the list of splits that they
//! produce.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::cache::ScanCache;
use super::decided::DecidedPositions;
use super::lookup::FileLookup;
use super::matching::Scan;
use super::rank::MatchRank;
use crate::common::questions::ask_together;

/// Brings the history and the catalog up to date with one scan.
pub(super) struct Reconciler<'a> {
    pub(super) scan: Scan<'a>,
    pub(super) decided: &'a DecidedPositions,
    pub(super) cache: &'a mut ScanCache,
    /// Splits that may have unread data, with their sort keys.
    pub(super) order: Vec<(ReadOrder, Vec<SplitId>)>,
    wait: Option<Duration>,
    /// The paths of awaited files. A file that now has one of them is not read until the wait ends.
    pub(super) withheld_paths: BTreeSet<PathBuf>,
    /// The inodes of awaited files. A file that now has one of them is not read until the wait
    /// ends.
    pub(super) withheld_inodes: BTreeSet<u64>,
    pub(super) lookup: FileLookup,
    /// The oldest modification time among the files left for a later scan.
    pub(super) oldest_open: u64,
    /// The errors whose questions need an answer before the scan can go on to its next step.
    pub(super) unanswered: Vec<SourceError>,
}

/// The read order. A renamed file was probably rotated, so it is older than the file that now has
/// its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ReadOrder {
    Rotated {
        modified_nanos: u64,
    },
    /// `name` is empty unless the source has `ordered`.
    InOrder {
        name: Vec<u8>,
        found: usize,
    },
}

#[derive(Debug)]
pub(crate) struct Discovery {
    /// The splits that may have something to read, in the order to read them.
    pub(crate) splits: Vec<SplitId>,
    /// Set if a file's state is unclear. Another scan after this time may resolve it.
    pub(crate) wait: Option<Duration>,
}

/// How to handle a file that belongs to no split.
#[derive(Debug)]
pub(super) enum FileTreatment {
    /// Read the file from the offset `after`. `start` is the number of leading NULs.
    Read { after: u64, start: u64 },
    /// Leave the file for a later scan.
    Later,
    /// Ignore the file permanently, because it is older than the pipeline or not selected.
    Old,
    /// Conclude nothing, because the file has changed during the scan.
    Rotating,
}

impl<'a> Reconciler<'a> {
    pub(super) fn new(
        scan: Scan<'a>,
        decided: &'a DecidedPositions,
        cache: &'a mut ScanCache,
    ) -> Self {
        Self {
            scan,
            decided,
            cache,
            order: Vec::new(),
            wait: None,
            withheld_paths: BTreeSet::new(),
            withheld_inodes: BTreeSet::new(),
            lookup: FileLookup::default(),
            oldest_open: u64::MAX,
            unanswered: Vec::new(),
        }
    }

    /// Returns the splits to read, and the time until another scan may resolve unclear files.
    pub(super) fn end(mut self) -> Discovery {
        self.cache.stamps.clear();
        for found in &self.scan.found {
            let known_file = found
                .owner
                .and_then(|known_index| self.scan.known.get(known_index));
            if let Some((known_file, (_, rank))) =
                known_file.and_then(|known_file| Some((known_file, known_file.matched?)))
                && rank != MatchRank::EndLost
            {
                self.cache.stamps.insert(
                    found.path.clone(),
                    (found.stamp, known_file.id.clone(), rank),
                );
            }
        }
        self.order.sort();
        Discovery {
            splits: self
                .order
                .into_iter()
                .flat_map(|(_, splits)| splits)
                .collect(),
            wait: self.wait,
        }
    }

    /// Gives a known file another found file, and releases the one that it had.
    pub(super) fn rematch(&mut self, known_index: usize, found_index: usize, rank: MatchRank) {
        let Some(known_file) = self.scan.known.get_mut(known_index) else {
            return;
        };
        let earlier = known_file.matched.replace((found_index, rank));
        known_file.was_cut = false;
        if let Some(released) =
            earlier.and_then(|(earlier_index, _)| self.scan.found.get_mut(earlier_index))
        {
            released.owner = None;
        }
        if let Some(found) = self.scan.found.get_mut(found_index) {
            found.owner = Some(known_index);
            found.ambiguity = None;
        }
    }

    /// Fails if the last step of the scan has found anything that needs an answer.
    pub(super) fn ask(&mut self) -> Result<(), SourceError> {
        ask_together(std::mem::take(&mut self.unanswered))
    }

    /// Requests another scan after at most `time`.
    pub(super) fn wait_for(&mut self, time: Duration) {
        self.wait = Some(self.wait.map_or(time, |wait| wait.min(time)));
    }
}

/// Adds the split id to an error, so that the user can find the split in other messages.
pub(super) fn with_split_id(split: &SplitId, error: SourceError) -> SourceError {
    SourceError {
        message: format!("{} (split {split})", error.message),
        ..error
    }
}
