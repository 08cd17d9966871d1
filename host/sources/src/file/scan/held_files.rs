//! Keeps followed files open, so that they can still be read after they are unlinked.

use std::collections::BTreeSet;

use super::cache::SplitListing;
use super::contents::FileContents;
use super::history::HeldFile;
use super::rank::MatchRank;
use super::reconciler::{ReadOrder, Reconciler};

impl Reconciler<'_> {
    /// Keeps the most recently modified files open.
    pub(super) fn hold_open(&mut self) {
        let scanner = self.scan.scanner;
        if !scanner.config.follow {
            return;
        }
        let mut newest: Vec<(u64, usize, usize)> = Vec::new();
        for (known_index, known_file) in self.scan.known.iter().enumerate() {
            let Some((found_index, MatchRank::Itself | MatchRank::Beside)) = known_file.matched
            else {
                continue;
            };
            if let Some(found) = self
                .scan
                .found
                .get(found_index)
                .filter(|found| !found.is_compressed())
            {
                newest.push((found.stamp.modified_nanos, found_index, known_index));
            }
        }
        newest.sort_unstable_by(|one, other| other.cmp(one));
        let mut history = scanner.history();
        let matched: BTreeSet<_> = newest
            .iter()
            .filter_map(|(_, _, known_index)| Some(&self.scan.known.get(*known_index)?.id))
            .collect();
        let room = scanner.state.timeouts.max_held_files.saturating_sub(
            history
                .held
                .keys()
                .filter(|id| !matched.contains(id))
                .count(),
        );
        for (_, _, known_index) in newest.iter().skip(room) {
            if let Some(known_file) = self.scan.known.get(*known_index) {
                history.held.remove(&known_file.id);
            }
        }
        for (_, found_index, known_index) in newest.into_iter().take(room) {
            let (Some(found), Some(known_file)) = (
                self.scan.found.get_mut(found_index),
                self.scan.known.get(known_index),
            ) else {
                continue;
            };
            let size = found.stamp.size;
            if let Some(held) = history.held.get_mut(&known_file.id) {
                held.refresh(self.scan.now);
                continue;
            }
            if let Some(file) = found
                .contents
                .take()
                .map(|contents| contents.file)
                .or_else(|| Some(found.reopen().ok()?.0))
            {
                history.held.insert(
                    known_file.id.clone(),
                    HeldFile {
                        file,
                        size,
                        grew: self.scan.now,
                    },
                );
            }
        }
    }

    /// Continues reading through the held open file while it may yield more data, and returns
    /// whether it does. `there` is the size of another file that matches the split, or 0.
    pub(super) fn reads_through_handle(&mut self, known_index: usize, there: u64) -> bool {
        let scanner = self.scan.scanner;
        let now = self.scan.now;
        let Some(known_file) = self.scan.known.get(known_index) else {
            return false;
        };
        let Some(known_split) = known_file.last() else {
            return false;
        };
        let mut history = scanner.history();
        let decided = self
            .decided
            .get(&known_split.split)
            .map_or(0, |decided| decided.position.cursor.offset);
        // The remaining bytes may be a last line that will never be completed.
        let partial_line = history
            .files
            .get(&known_split.split)
            .and_then(|state| state.partial_line);
        let Some(held) = history.held.get_mut(&known_file.id) else {
            return false;
        };
        let size = held.refresh(now);
        let has_undecided_data = decided < size && partial_line != Some(decided);
        let is_busy = has_undecided_data
            || now.duration_since(held.grew) < scanner.state.timeouts.unlinked_idle;
        let is_intact = || {
            let file = held
                .file
                .try_clone()
                .map(|file| FileContents::plain(file, size));
            file.and_then(|contents| contents.check_hashes(&known_file.id, &known_split.position))
                .is_ok_and(|proof| proof.begins && proof.tail)
        };
        if known_file.was_cut
            || size < known_split.position.cursor.offset
            || size < there
            || !is_busy
            || !is_intact()
        {
            history.held.remove(&known_file.id);
            return false;
        }
        if let Some(state) = history.files.get_mut(&known_split.split) {
            state.saw(size, now);
        }
        if there == 0
            && now.duration_since(
                *self
                    .cache
                    .missing
                    .entry(known_file.id.clone())
                    .or_insert(now),
            ) >= scanner.state.timeouts.missing
        {
            // From now on, a file with the same name or beginning is a different file.
            for known_split in &known_file.splits {
                history.mark_gone(&known_split.split);
            }
        }
        drop(history);
        if let Some(listing) = self.cache.listings.get_mut(&known_split.split) {
            listing.size = size;
            listing.vanished = false;
            listing.compressed = false;
        } else {
            let listing = SplitListing {
                path: known_split.position.path().to_owned(),
                size,
                length: None,
                compressed: false,
                vanished: false,
            };
            self.cache
                .listings
                .insert(known_split.split.clone(), listing);
        }
        self.order.push((
            ReadOrder::Rotated {
                modified_nanos: known_split
                    .position
                    .evidence
                    .modified_nanos
                    .unwrap_or_default(),
            },
            vec![known_split.split.clone()],
        ));
        true
    }

    /// Lists a file once more, so that its reader reads any new data and closes it.
    pub(super) fn close_reader(&mut self, known_index: usize) {
        let Some(known_file) = self.scan.known.get(known_index) else {
            return;
        };
        for known_split in &known_file.splits {
            if let Some(listing) = self
                .cache
                .listings
                .get_mut(&known_split.split)
                .filter(|listing| !listing.vanished)
            {
                listing.vanished = true;
                self.order.push((
                    ReadOrder::Rotated {
                        modified_nanos: known_split
                            .position
                            .evidence
                            .modified_nanos
                            .unwrap_or_default(),
                    },
                    vec![known_split.split.clone()],
                ));
            }
        }
    }
}
