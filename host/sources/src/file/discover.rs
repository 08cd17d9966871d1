//! Scans the files, and lists the splits to read in order.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::{Positions, SplitId};

use super::identity::{FileId, Stamp};
use super::judge::Judge;
use super::look::{Look, Stamps};
use super::memory::Facts;
use super::pattern;
use super::place::Place;
use super::ranges::SplitName;
use super::shared::Shared;
use crate::codes;
use weir_records::source::SourceError;

/// The splits that have a decided position.
pub(super) type Known = BTreeMap<SplitId, (SplitName, Place)>;

/// Decodes the ledger's positions.
pub(super) fn decode(positions: &Positions) -> Result<Known, SourceError> {
    let mut known = Known::new();
    for (split, position) in positions {
        known.insert(split.clone(), (split_name(split)?, Place::decode(split, position)?));
    }
    Ok(known)
}

pub(super) fn split_name(split: &SplitId) -> Result<SplitName, SourceError> {
    split.as_str().parse().map_err(|_| {
        SourceError::stop(
            codes::BAD_POSITION,
            format!(
                "the ledger holds a position of split {split}, which is not a file split: this pipeline used another source before. {}",
                codes::BAD_POSITION.remedy
            ),
        )
    })
}

/// The results of earlier scans in this generation.
#[derive(Debug, Default)]
pub(super) struct Catalog {
    pub(super) stamps: Stamps,
    pub(super) listings: BTreeMap<SplitId, Listing>,
    /// The start positions of ranges that have no decided position.
    pub(super) beginnings: Positions,
    /// When each missing file was first missed.
    pub(super) missing: BTreeMap<FileId, Instant>,
    /// Files that are expected to change soon, and when the wait began.
    pub(super) waiting: BTreeMap<PathBuf, (Stamp, Instant)>,
    /// Files that are ignored because they are older than the pipeline.
    pub(super) passed_over: BTreeSet<(u64, u64)>,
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
pub(super) struct Discovery {
    /// The splits that may have something to read, in the order to read them.
    pub(super) splits: Vec<SplitId>,
    /// Set if a file's state is unclear. Another scan after this time may resolve it.
    pub(super) wait: Option<Duration>,
}

impl Catalog {
    pub(super) fn listing(&self, split: &SplitId) -> Option<&Listing> {
        self.listings.get(split)
    }

    /// The start positions of listed ranges that have no decided position.
    pub(super) fn beginnings(&self) -> &Positions {
        &self.beginnings
    }

    /// Runs one scan.
    pub(super) fn discover(&mut self, shared: &Shared, known: &Known) -> Result<Discovery, SourceError> {
        shared.config.memory.lock().learn(known, shared.config.patience.now());
        let mut look = Look::new(shared)?;
        if look.listed.paths.is_empty() {
            self.nothing_named(shared, look.groups.is_empty())?;
        }
        look.match_all(&self.stamps)?;
        let newest = look.spots.iter().map(|spot| spot.stamp.changed).max().unwrap_or_default();
        let is_whole = look.listed.problems.is_empty();
        let mut judge = Judge::new(look, known, self);
        judge.known_files()?;
        judge.new_files()?;
        judge.hold_open();
        let oldest_open = judge.oldest_open;
        let (order, wait) = judge.end();
        if is_whole {
            shared.config.memory.lock().end_look(newest, oldest_open);
        }
        let splits = order.into_iter().filter(|split| self.has_more(split, shared, known)).collect();
        Ok(Discovery { splits, wait })
    }

    fn nothing_named(&self, shared: &Shared, is_new: bool) -> Result<(), SourceError> {
        let shown = shared.shown();
        if !shared.config.follow {
            let hint = pattern::doubt(&shown).map(|doubt| format!(": {doubt}")).unwrap_or_default();
            let error = || SourceError::stop(codes::NO_FILES, format!("no file matches {shown}{hint}. {}", codes::NO_FILES.remedy));
            return if is_new { Err(error()) } else { Ok(()) };
        }
        if is_new && shared.config.memory.tell_once("nothing matches".to_owned()) {
            let hint = pattern::doubt(&shown).map(|doubt| format!(": {doubt}")).unwrap_or_default();
            tracing::warn!("nothing matches {shown} yet; waiting for files{hint}");
        }
        Ok(())
    }

    /// Whether the split may have unread data.
    fn has_more(&self, split: &SplitId, shared: &Shared, known: &Known) -> bool {
        let Some(listing) = self.listings.get(split) else { return false };
        if listing.vanished {
            return true;
        }
        let standing = farthest(split, shared, known);
        let Some(standing) = standing else {
            let first = shared.config.memory.place(split).map_or(0, |place| place.first_byte());
            return listing.compressed || listing.size > first;
        };
        let is_read = |place: &Place| place.compressed && place.whole && place.seen >= listing.size && place.offset <= standing.offset;
        match (listing.compressed, listing.length) {
            (true, Some(length)) => length > standing.offset,
            (true, None) => !is_read(&standing) && !shared.config.memory.place(split).is_some_and(|place| is_read(&place)),
            (false, _) => listing.size > standing.offset,
        }
    }
}

impl Listing {
    pub(super) fn new(name: &SplitName, facts: &Facts) -> Self {
        let size = if facts.compressed { facts.stamp.size } else { name.range.clamp(facts.stamp.size) };
        Self { path: PathBuf::from(&facts.path), size, length: facts.length, compressed: facts.compressed, vanished: false }
    }
}

/// The split's read position in this generation, or its decided position if that is farther.
pub(super) fn farthest(split: &SplitId, shared: &Shared, known: &Known) -> Option<Place> {
    let decided = known.get(split).map(|(_, place)| place);
    let read = shared.progress.of(split);
    match (read, decided) {
        (Some(read), Some(decided)) if read.offset < decided.offset => Some(decided.clone()),
        (None, decided) => decided.cloned(),
        (read, _) => read,
    }
}
