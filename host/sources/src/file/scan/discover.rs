//! Scans the files, and lists the splits to read in order.

use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::cache::SplitListing;
use super::decided::DecidedPositions;
use super::finished::is_finished;
use super::matching::Scan;
use super::reconciler::{Discovery, Reconciler};
use super::scanner::Scanner;
use crate::codes;
use crate::common::errors::stop;
use crate::common::pattern;
use crate::common::position::FilePosition;
use crate::tasks::lock;

impl Scanner {
    /// Runs one scan. This call blocks.
    pub(crate) fn discover(&self, decided: &DecidedPositions) -> Result<Discovery, SourceError> {
        let mut cache = lock(&self.cache);
        self.history()
            .merge_decided(decided, self.state.timeouts.now());
        let mut scan = Scan::new(self)?;
        if scan.listed.paths.is_empty() && scan.known.is_empty() {
            self.nothing_matches()?;
        }
        for known_file in &mut scan.known {
            known_file.is_finished = !self.config.follow && is_finished(known_file, decided);
        }
        scan.match_all(&cache.stamps)?;
        let newest = scan
            .found
            .iter()
            .map(|found| found.stamp.modified_nanos)
            .max()
            .unwrap_or_default();
        let is_whole = scan.listed.problems.is_empty();
        let mut reconciler = Reconciler::new(scan, decided, &mut cache);
        reconciler.corrected_files()?;
        reconciler.replaced_files()?;
        reconciler.ask()?;
        reconciler.known_files()?;
        reconciler.ask()?;
        reconciler.new_files()?;
        reconciler.ask()?;
        reconciler.hold_open();
        if reconciler.scan.saw_rotation {
            // The rotation may have hidden a file of any age from this scan, so do not advance
            // `scanned_until`.
            reconciler.oldest_open = 0;
            reconciler.wait_for(Duration::ZERO);
        }
        if is_whole {
            self.history().end_scan(newest, reconciler.oldest_open);
        }
        let mut discovery = reconciler.end();
        discovery.splits.retain(|split| {
            cache
                .listings
                .get(split)
                .is_some_and(|listing| self.has_more(split, listing, decided))
        });
        Ok(discovery)
    }

    fn nothing_matches(&self) -> Result<(), SourceError> {
        let shown = self.shown();
        let hint = pattern::warning(&shown).map_or_default(|warning| format!(": {warning}"));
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
    fn has_more(
        &self,
        split: &SplitId,
        listing: &SplitListing,
        decided: &DecidedPositions,
    ) -> bool {
        if listing.vanished {
            return true;
        }
        let Some(current) = self.current(split, decided) else {
            return listing.compressed
                || listing.size
                    > self
                        .farthest_ever(split)
                        .map_or(0, |position| position.first_byte());
        };
        let is_read = |position: &FilePosition| {
            position.evidence.compressed
                && position.cursor.decompressed_to_end
                && position.evidence.largest_size >= listing.size
                && position.cursor.offset <= current.cursor.offset
        };
        match (listing.compressed, listing.length) {
            (true, Some(length)) => length > current.cursor.offset,
            (true, None) => {
                !is_read(&current)
                    && !self
                        .farthest_ever(split)
                        .is_some_and(|position| is_read(&position))
            }
            (false, _) => listing.size > current.cursor.offset,
        }
    }

    /// The split's read position in this generation, or its decided position if that is farther.
    pub(super) fn current(
        &self,
        split: &SplitId,
        decided: &DecidedPositions,
    ) -> Option<FilePosition> {
        let decided = decided.get(split).map(|decided| &*decided.position);
        let progress = lock(&self.progress);
        progress
            .get(split)
            .filter(|read| decided.is_none_or(|decided| read.progress() >= decided.progress()))
            .or(decided)
            .cloned()
    }
}
