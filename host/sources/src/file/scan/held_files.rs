//! Keeps followed files open, so that they can still be read after they are unlinked.

use std::collections::BTreeSet;

use super::cache::Listing;
use super::contents::Contents;
use super::history::HeldFile;
use super::rank::Rank;
use super::reconciler::{ReadOrder, Reconciler};

impl Reconciler<'_> {
    /// Keeps the most recently modified files open.
    pub(super) fn hold_open(&mut self) {
        let scanner = self.scan.scanner;
        if !scanner.config.follow {
            return;
        }
        let mut newest: Vec<(u64, usize, usize)> = Vec::new();
        for (number, group) in self.scan.known.iter().enumerate() {
            let Some((at, Rank::Itself | Rank::Beside)) = group.matched else {
                continue;
            };
            if let Some(found) = self
                .scan
                .found
                .get(at)
                .filter(|found| !found.is_compressed())
            {
                newest.push((found.stamp.changed, at, number));
            }
        }
        newest.sort_unstable_by(|one, other| other.cmp(one));
        let mut history = scanner.history();
        let matched: BTreeSet<_> = newest
            .iter()
            .filter_map(|(_, _, number)| Some(&self.scan.known.get(*number)?.id))
            .collect();
        let room = scanner.state.timeouts.held.saturating_sub(
            history
                .held
                .keys()
                .filter(|id| !matched.contains(id))
                .count(),
        );
        for (_, _, number) in newest.iter().skip(room) {
            if let Some(group) = self.scan.known.get(*number) {
                history.held.remove(&group.id);
            }
        }
        for (_, at, number) in newest.into_iter().take(room) {
            let (Some(found), Some(group)) =
                (self.scan.found.get_mut(at), self.scan.known.get(number))
            else {
                continue;
            };
            let size = found.stamp.size;
            if let Some(held) = history.held.get_mut(&group.id) {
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
                    group.id.clone(),
                    HeldFile {
                        file,
                        size,
                        grew: self.scan.now,
                    },
                );
            }
        }
    }

    /// Continues reading through the held open file while it may yield more data. `there` is the
    /// size of another file that matches the split.
    pub(super) fn reads_through_handle(&mut self, number: usize, there: u64) -> bool {
        let scanner = self.scan.scanner;
        let now = self.scan.now;
        let Some(group) = self.scan.known.get(number) else {
            return false;
        };
        let Some(part) = group.last() else {
            return false;
        };
        let mut history = scanner.history();
        let decided = self
            .decided
            .get(&part.split)
            .map_or(0, |decided| decided.place.cursor.offset);
        // The remaining bytes may be a last line that will never be completed.
        let partial_line = history
            .files
            .get(&part.split)
            .and_then(|state| state.partial_line);
        let Some(held) = history.held.get_mut(&group.id) else {
            return false;
        };
        let size = held.refresh(now);
        let has_undecided_data = decided < size && partial_line != Some(decided);
        let is_busy =
            has_undecided_data || now.duration_since(held.grew) < scanner.state.timeouts.quiet;
        let is_intact = || {
            let file = held
                .file
                .try_clone()
                .map(|file| Contents::plain(file, size));
            file.and_then(|contents| contents.proof(&group.id, &part.place))
                .is_ok_and(|proof| proof.begins && proof.tail)
        };
        if group.was_cut
            || size < part.place.cursor.offset
            || size < there
            || !is_busy
            || !is_intact()
        {
            history.held.remove(&group.id);
            return false;
        }
        if let Some(state) = history.files.get_mut(&part.split) {
            state.saw(size, now);
        }
        if there == 0
            && now.duration_since(*self.catalog.missing.entry(group.id.clone()).or_insert(now))
                >= scanner.state.timeouts.missing
        {
            // From now on, a file with the same name or beginning is a different file.
            for part in &group.parts {
                history.mark_gone(&part.split);
            }
        }
        drop(history);
        if let Some(listing) = self.catalog.listings.get_mut(&part.split) {
            listing.size = size;
            listing.vanished = false;
            listing.compressed = false;
        } else {
            let listing = Listing {
                path: part.place.path().to_owned(),
                size,
                length: None,
                compressed: false,
                vanished: false,
            };
            self.catalog.listings.insert(part.split.clone(), listing);
        }
        self.order.push((
            ReadOrder::Rotated {
                changed: part.place.evidence.modified_nanos.unwrap_or_default(),
            },
            vec![part.split.clone()],
        ));
        true
    }

    /// Lists a file once more, so that its reader reads any new data and closes it.
    pub(super) fn let_go(&mut self, number: usize) {
        let Some(group) = self.scan.known.get(number) else {
            return;
        };
        for part in &group.parts {
            if let Some(listing) = self
                .catalog
                .listings
                .get_mut(&part.split)
                .filter(|listing| !listing.vanished)
            {
                listing.vanished = true;
                self.order.push((
                    ReadOrder::Rotated {
                        changed: part.place.evidence.modified_nanos.unwrap_or_default(),
                    },
                    vec![part.split.clone()],
                ));
            }
        }
    }
}
