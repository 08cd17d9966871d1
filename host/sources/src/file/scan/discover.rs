//! Scans the files, and lists the splits to read in order.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Position, Positions, SplitId};
use weir_records::source::SourceError;

use super::found::{DiskId, FoundFile};
use super::known_files::Reconciler;
use super::matching::{Scan, Stamps};
use super::{Scanner, lock, pattern};
use crate::codes;
use crate::file::errors::stop;
use crate::file::identity::{FileId, SplitName, Stamp};
use crate::file::place::Place;

/// The decoded position of each split that has a decided one.
pub(crate) type Decided = BTreeMap<SplitId, DecidedPlace>;

#[derive(Clone, Debug)]
pub(crate) struct DecidedPlace {
    encoded: Position,
    pub(super) place: Arc<Place>,
}

/// Brings `decided` up to date with the ledger's positions. Decodes only those that have changed.
pub(crate) fn update(decided: &mut Decided, positions: &Positions) -> Result<(), SourceError> {
    let mut before = std::mem::take(decided).into_iter().peekable();
    let decode = |(split, position): (&SplitId, &Position)| {
        while before.next_if(|(known, _)| known < split).is_some() {}
        if let Some(same) =
            before.next_if(|(known, place)| known == split && place.encoded == *position)
        {
            return Ok(same);
        }
        SplitName::of(split)?;
        Ok((
            split.clone(),
            DecidedPlace {
                encoded: position.clone(),
                place: Arc::new(Place::decode(split, position)?),
            },
        ))
    };
    *decided = positions
        .iter()
        .map(decode)
        .collect::<Result<_, SourceError>>()?;
    Ok(())
}

/// The results of earlier scans in this generation.
#[derive(Debug, Default)]
pub(super) struct Catalog {
    pub(super) stamps: Stamps,
    pub(super) listings: BTreeMap<SplitId, Listing>,
    /// The start positions of ranges that have no decided position.
    pub(super) beginnings: Positions,
    /// The positions in corrected files, which replace the decided ones.
    pub(super) corrections: Positions,
    /// The files whose delivered part was edited, each with its number of delivered records.
    pub(super) edited: BTreeMap<FileId, u64>,
    /// When each missing file was first missed.
    pub(super) missing: BTreeMap<FileId, Instant>,
    /// Files that are expected to change soon, and when the wait began.
    pub(super) waiting: BTreeMap<PathBuf, (Stamp, Instant)>,
    /// Files that are ignored because they are older than the pipeline.
    pub(super) passed_over: BTreeSet<DiskId>,
}

/// Where a split is.
#[derive(Clone, Debug)]
pub(super) struct Listing {
    pub(super) path: PathBuf,
    /// The file's size when it was first found, limited to the split's end. A bounded source reads
    /// up to here.
    pub(super) size: u64,
    /// The decompressed size of a compressed file, if known.
    pub(super) length: Option<u64>,
    pub(super) compressed: bool,
    /// The file was fully read, so its reader may close it.
    pub(super) vanished: bool,
}

#[derive(Debug)]
pub(crate) struct Discovery {
    /// The splits that may have something to read, in the order to read them.
    pub(crate) splits: Vec<SplitId>,
    /// Set if a file's state is unclear. Another scan after this time may resolve it.
    pub(crate) wait: Option<Duration>,
}

impl Scanner {
    /// Runs one scan. This call blocks.
    pub(crate) fn discover(&self, decided: &Decided) -> Result<Discovery, SourceError> {
        let mut catalog = lock(&self.catalog);
        self.history().learn(decided, self.state.timeouts.now());
        let mut scan = Scan::new(self)?;
        if scan.listed.paths.is_empty() && scan.known.is_empty() {
            self.nothing_matches()?;
        }
        scan.match_all(&catalog.stamps)?;
        let newest = scan
            .found
            .iter()
            .map(|found| found.stamp.changed)
            .max()
            .unwrap_or_default();
        let is_whole = scan.listed.problems.is_empty();
        let mut reconciler = Reconciler::new(scan, decided, &mut catalog);
        reconciler.corrected_files()?;
        reconciler.known_files()?;
        reconciler.new_files()?;
        reconciler.hold_open();
        if reconciler.scan.saw_rotation {
            // A file that this scan missed can have any age.
            reconciler.oldest_open = 0;
            reconciler.wait_for(Duration::ZERO);
        }
        if is_whole {
            self.history().end_scan(newest, reconciler.oldest_open);
        }
        let mut discovery = reconciler.end();
        discovery.splits.retain(|split| {
            catalog
                .listings
                .get(split)
                .is_some_and(|listing| self.has_more(split, listing, decided))
        });
        Ok(discovery)
    }

    fn nothing_matches(&self) -> Result<(), SourceError> {
        let shown = self.shown();
        let hint = pattern::doubt(&shown)
            .map(|doubt| format!(": {doubt}"))
            .unwrap_or_default();
        if !self.config.follow {
            return Err(stop(
                codes::NO_FILES,
                format!("no file matches {shown}{hint}"),
            ));
        }
        if self.first_time("nothing matches".to_owned()) {
            tracing::warn!("nothing matches {shown} yet; waiting for files{hint}");
        }
        Ok(())
    }

    /// Whether the split may have unread data.
    fn has_more(&self, split: &SplitId, listing: &Listing, decided: &Decided) -> bool {
        if listing.vanished {
            return true;
        }
        let Some(current) = self.current(split, decided) else {
            return listing.compressed
                || listing.size
                    > self
                        .farthest_ever(split)
                        .map_or(0, |place| place.first_byte());
        };
        let is_read = |place: &Place| {
            place.compressed
                && place.whole
                && place.seen >= listing.size
                && place.offset <= current.offset
        };
        match (listing.compressed, listing.length) {
            (true, Some(length)) => length > current.offset,
            (true, None) => {
                !is_read(&current)
                    && !self
                        .farthest_ever(split)
                        .is_some_and(|place| is_read(&place))
            }
            (false, _) => listing.size > current.offset,
        }
    }

    /// The split's read position in this generation, or its decided position if that is farther.
    pub(super) fn current(&self, split: &SplitId, decided: &Decided) -> Option<Place> {
        let decided = decided.get(split).map(|decided| &*decided.place);
        let progress = lock(&self.progress);
        progress
            .get(split)
            .filter(|read| decided.is_none_or(|decided| read.progress() >= decided.progress()))
            .or(decided)
            .cloned()
    }
}

impl Listing {
    pub(super) fn new(name: &SplitName, found: &FoundFile) -> Self {
        let compressed = found.is_compressed();
        let size = if compressed {
            found.stamp.size
        } else {
            name.range.clamp(found.stamp.size)
        };
        Self {
            path: found.path.clone(),
            size,
            length: found.length().filter(|_| compressed),
            compressed,
            vanished: false,
        }
    }
}
