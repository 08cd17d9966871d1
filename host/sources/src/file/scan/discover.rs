//! Scans the files, and lists the splits to read in order.

use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::cache::Listing;
use super::decided::Decided;
use super::matching::Scan;
use super::reconciler::{Discovery, Reconciler};
use super::scanner::Scanner;
use crate::codes;
use crate::common::errors::stop;
use crate::common::pattern;
use crate::common::position::Place;
use crate::tasks::lock;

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
            place.evidence.compressed
                && place.cursor.decompressed_to_end
                && place.evidence.largest_size >= listing.size
                && place.cursor.offset <= current.cursor.offset
        };
        match (listing.compressed, listing.length) {
            (true, Some(length)) => length > current.cursor.offset,
            (true, None) => {
                !is_read(&current)
                    && !self
                        .farthest_ever(split)
                        .is_some_and(|place| is_read(&place))
            }
            (false, _) => listing.size > current.cursor.offset,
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
