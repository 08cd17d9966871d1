//! Acts on the results of a scan: a known file is continued, awaited or reported as missing.

use std::ops::Range;
use std::sync::Arc;

use weir_records::source::SourceError;

use super::cache::Listing;
use super::contents::Contents;
use super::known::{KnownFile, Part};
use super::names::live_log;
use super::ranges;
use super::rank::{Doubt, Location, Rank};
use super::reconciler::{ReadOrder, Reconciler, named};
use crate::codes;
use crate::common::errors::unreadable;
use crate::common::identity::ByteRange;
use crate::common::losses;
use crate::common::position::Place;

impl Reconciler<'_> {
    /// Goes through the files that were read or found before.
    pub(super) fn known_files(&mut self) -> Result<(), SourceError> {
        for number in 0..self.scan.known.len() {
            let Some(group) = self.scan.known.get(number) else {
                continue;
            };
            let Some((at, rank)) = group.matched else {
                if !group.is_hidden {
                    self.missing(number)?;
                }
                continue;
            };
            let Some(found) = self.scan.found.get(at) else {
                continue;
            };
            let there = found.length().unwrap_or(found.stamp.size);
            tracing::trace!(file = %found.path.display(), split = %group.id, ?rank, "found");
            let was_held = found.stamp.inode != group.inode() && self.scan.scanner.holds(&group.id);
            if was_held && self.reads_through_handle(number, there) {
                continue;
            }
            match rank {
                Rank::Shrunk => self.shrunk(number, at)?,
                Rank::EndLost => self.end_lost(number, at)?,
                Rank::ReadAlready if !self.has_unread(number) => self.warn_read_already(number, at),
                Rank::ReadAlready if self.goes_back(number, at)? => {}
                Rank::ReadAlready => self.missing(number)?,
                _ => self.found(number, at)?,
            }
            if was_held {
                self.let_go(number);
            }
        }
        Ok(())
    }

    /// Warns that a file is shorter than the part already read. Either the reader got more through
    /// its open file, or a power cut lost the rest.
    fn warn_read_already(&self, number: usize, at: usize) {
        let (Some(group), Some(found)) = (self.scan.known.get(number), self.scan.found.get(at))
        else {
            return;
        };
        let file = found.path.display();
        let scanner = self.scan.scanner;
        if let Some(part) = group
            .last()
            .filter(|part| scanner.first_time(format!("shorter {}", part.split)))
        {
            tracing::warn!(%file, split = %part.split, read = part.place.cursor.offset, "the file is shorter than the part that was read before its rotation; it is not read again");
        }
    }

    /// Lists a known file that the scan found.
    pub(super) fn found(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let (Some(group), Some(found)) = (self.scan.known.get(number), self.scan.found.get(at))
        else {
            return Ok(());
        };
        self.catalog.missing.remove(&group.id);
        let Some(last) = group.last() else {
            return Ok(());
        };
        if scanner.excludes(&found.path) && scanner.excludes(last.place.path()) {
            return Ok(());
        }
        if let Some((Doubt::Rewritten, owner)) = found.doubt
            && owner == number
        {
            tracing::warn!(
                file = %found.path.display(), split = %last.split,
                "the file was rewritten with the same contents; it is not read again. To read it again, create a new file"
            );
        }
        let was_renamed = last.place.path().file_name() != found.path.file_name();
        // `app.log.1` sorts after `app.log`, but is older.
        let has_successor =
            || live_log(&found.path).is_some_and(|log| self.scan.listed.paths.contains_key(&log));
        let is_rotated = was_renamed || (scanner.config.ordered && has_successor());
        let order = match found.location {
            Location::Named if !is_rotated => ReadOrder::InOrder { found: at },
            _ => ReadOrder::Rotated {
                changed: found.stamp.changed,
            },
        };
        for part in &group.parts {
            let listing = found.listing(&part.name);
            scanner.history().found(
                &part.split,
                &part.name,
                &listing,
                found.stamp,
                self.scan.now,
            );
            match self.catalog.listings.get_mut(&part.split) {
                Some(listed) if scanner.config.follow => *listed = listing,
                // A bounded source reads a file up to its size when it was first found.
                Some(listed) => {
                    *listed = Listing {
                        size: listed.size,
                        ..listing
                    }
                }
                None => {
                    self.catalog.listings.insert(part.split.clone(), listing);
                }
            }
            if part.name.range != ByteRange::WHOLE && !self.decided.contains_key(&part.split) {
                let begins = ranges::beginning(&found.path, part.name.range)
                    .map_err(|error| unreadable(&found.path, &error))?;
                self.catalog
                    .beginnings
                    .insert(part.split.clone(), begins.encode());
            }
        }
        self.order.push((
            order,
            group.parts.iter().map(|part| part.split.clone()).collect(),
        ));
        self.note_ending(number, at);
        Ok(())
    }

    /// The position at which reading of a part continues.
    fn current(&self, part: &Part) -> Place {
        let mut current = self
            .scan
            .scanner
            .current(&part.split, self.decided)
            .unwrap_or_else(|| part.place.at_beginning());
        current.path.clone_from(&part.place.path);
        current
    }

    /// The bytes of a part that were seen but not read.
    fn unread(&self, part: &Part) -> Option<Range<u64>> {
        let place = &part.place;
        let current = self.current(part);
        if place.evidence.compressed {
            let is_whole = current.cursor.offset >= place.cursor.offset
                && (place.cursor.decompressed_to_end || current.cursor.decompressed_to_end);
            return (!is_whole)
                .then_some(current.cursor.offset..place.cursor.offset.max(current.cursor.offset));
        }
        (current.cursor.offset < place.evidence.largest_size)
            .then_some(current.cursor.offset..place.evidence.largest_size)
    }

    pub(super) fn has_unread(&self, number: usize) -> bool {
        self.scan
            .known
            .get(number)
            .is_some_and(|group| group.parts.iter().any(|part| self.unread(part).is_some()))
    }

    /// Whether `abandon` lists the split. Warns once.
    fn is_abandoned(&self, part: &Part) -> bool {
        let scanner = self.scan.scanner;
        let abandoned = scanner.config.abandons(&part.split);
        if abandoned && scanner.first_time(format!("abandoned {}", part.split)) {
            tracing::warn!(split = %part.split, path = %part.place.path, "the unread rest of this split is skipped, as configured in `abandon`");
        }
        abandoned
    }

    /// Whether a file was rewritten, without `follow`, before any of it was decided. This is for
    /// one that `corrections` has not taken, such as an emptied file. It becomes a new split.
    fn is_mended(&self, number: usize) -> bool {
        let Some(group) = self
            .scan
            .known
            .get(number)
            .filter(|group| !self.scan.scanner.config.follow && group.parts.len() == 1)
        else {
            return false;
        };
        let Some(part) = group
            .last()
            .filter(|part| !self.decided.contains_key(&part.split))
        else {
            return false;
        };
        let is_mended = group.was_cut
            || self
                .scan
                .found
                .iter()
                .any(|found| found.owner.is_none() && found.path == part.place.path());
        if is_mended {
            tracing::warn!(file = %part.place.path, split = %part.split, "the file was changed before any of its records were delivered; it is read from its beginning");
        }
        is_mended
    }

    /// Whether it is too early to report the file as missing. Meanwhile, files with its name or
    /// inode are not read.
    fn waits_for(&mut self, number: usize) -> bool {
        let Some(group) = self.scan.known.get(number) else {
            return false;
        };
        let since = *self
            .catalog
            .missing
            .entry(group.id.clone())
            .or_insert(self.scan.now);
        let left = self
            .scan
            .scanner
            .state
            .timeouts
            .missing
            .saturating_sub(self.scan.now.duration_since(since));
        // The file may be in a folder that could not be listed.
        if left.is_zero() && self.scan.listed.problems.is_empty() {
            return false;
        }
        if let Some(part) = group.last() {
            self.withheld_paths.insert(part.place.path().to_owned());
            self.withheld_inodes.insert(group.inode());
        }
        self.wait_for(left);
        true
    }

    /// Handles a known file that the scan did not find.
    fn missing(&mut self, number: usize) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some(group) = self.scan.known.get(number) else {
            return Ok(());
        };
        let was_gone = group.is_gone();
        let was_cut = group.was_cut;
        let id = group.id.clone();
        let has_unread = self.has_unread(number);
        let was_held = scanner.holds(&id);
        if was_gone && !has_unread && !was_held {
            return Ok(());
        }
        if self.reads_through_handle(number, 0) {
            return Ok(());
        }
        let Some(group) = self.scan.known.get(number) else {
            return Ok(());
        };
        let grew = group.parts.iter().any(|part| part.place.evidence.has_grown);
        if has_unread && self.is_mended(number) {
            // No decision names the split, so it can be forgotten.
            scanner
                .history()
                .files
                .retain(|_, state| state.name.file != id);
            return Ok(());
        }
        let may_lose_data = (has_unread || grew) && !was_held;
        if (self.scan.saw_rotation || may_lose_data) && self.waits_for(number) {
            return Ok(());
        }
        let Some(group) = self.scan.known.get(number) else {
            return Ok(());
        };
        self.refuse_lost_data(group)?;
        if let Some(part) = group.last() {
            let file = &part.place.path;
            let split = &part.split;
            let read = part.place.cursor.offset;
            if was_cut && (scanner.config.follow || grew) {
                tracing::warn!(
                    %file, %split, read,
                    "the file was cut short or overwritten after Weir had read all the data that it saw; it is read from its beginning. \
                     Data appended just before that may be lost unnoticed; rotate by rename instead"
                );
            } else if grew && self.scan.is_first && !has_unread {
                tracing::warn!(%file, %split, read, "the file was growing and is now gone; it may have had more data after this byte");
            }
        }
        for part in &group.parts {
            scanner.history().mark_gone(&part.split);
        }
        self.catalog.missing.remove(&id);
        if scanner.config.follow {
            self.let_go(number);
        }
        Ok(())
    }

    /// Fails if a missing file had unread data, unless `abandon` lists the splits with that data.
    fn refuse_lost_data(&self, group: &KnownFile) -> Result<(), SourceError> {
        for part in &group.parts {
            let Some(unread) = self.unread(part) else {
                continue;
            };
            if self.is_abandoned(part) {
                continue;
            }
            let (code, what) = match group.was_cut {
                true => (codes::TRUNCATED, "was cut short or overwritten in place"),
                false if group.parts.len() > 1 => (
                    codes::LOST_FILE,
                    "was read in ranges and is missing; if it was compressed, decompress it in \
                     the same folder",
                ),
                false => (
                    codes::LOST_FILE,
                    "is missing, and was not found under another name in its folder",
                ),
            };
            let error = match self.catalog.edited.get(&group.id) {
                Some(records) => losses::edited(code, &part.place, *records),
                None => losses::unread(code, what, &self.current(part), unread),
            };
            return Err(named(&part.split, error));
        }
        Ok(())
    }

    /// Handles a file that has lost unread data.
    fn shrunk(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let size = self.scan.found.get(at).map_or(0, |found| found.stamp.size);
        let follow = self.scan.scanner.config.follow;
        let Some(group) = self.scan.known.get(number) else {
            return Ok(());
        };
        for part in &group.parts {
            let lost = part.name.range.clamp(size).max(part.name.range.from)
                ..part.place.evidence.largest_size;
            let is_decided = follow || self.decided.contains_key(&part.split);
            let is_open = lost.start < lost.end && is_decided && self.unread(part).is_some();
            if !is_open || self.is_abandoned(part) {
                continue;
            }
            let error = named(
                &part.split,
                losses::unread(codes::TRUNCATED, "was cut short", &self.current(part), lost),
            );
            return if self.waits_for(number) {
                Ok(())
            } else {
                Err(error)
            };
        }
        self.found(number, at)
    }

    /// Handles a file that was truncated while no host ran, for example by a power cut. Its
    /// remaining data was already read.
    fn end_lost(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let (Some(group), Some(found)) = (self.scan.known.get(number), self.scan.found.get(at))
        else {
            return Ok(());
        };
        let size = found.stamp.size;
        let Some(part) = group.last() else {
            return Ok(());
        };
        let start = part.place.range.leading_nuls;
        tracing::warn!(
            file = %found.path.display(), split = %part.split, read = part.place.cursor.offset, size,
            "the file has lost its end, for example in a power cut, including data that was already read; reading continues at its current end"
        );
        if self.goes_back(number, at)? {
            return Ok(());
        }
        // Data appended from now on becomes a new split, because record numbers never decrease.
        if let Some(group) = self.scan.known.get_mut(number) {
            group.matched = None;
            group.was_cut = true;
        }
        if let Some(found) = self.scan.found.get_mut(at) {
            found.owner = None;
        }
        self.begin_after(at, size, start)
    }

    /// Rewinds in a file that has lost read data but still contains all decided data. The lost data
    /// counts as never seen. Returns false if decided data is missing too.
    fn goes_back(&mut self, number: usize, at: usize) -> Result<bool, SourceError> {
        let (Some(group), Some(found)) = (self.scan.known.get(number), self.scan.found.get(at))
        else {
            return Ok(false);
        };
        let Some(part) = group
            .last()
            .filter(|part| group.parts.len() == 1 && part.place.range.already_read_to == 0)
        else {
            return Ok(false);
        };
        let current = self.current(part);
        let sample = |(file, _)| {
            Contents::new(
                file,
                found.stamp.size,
                found.compression,
                &[current.cursor.offset].into(),
            )
        };
        let Ok(contents) = found.reopen().and_then(sample) else {
            return Ok(false);
        };
        let proof = contents
            .proof(&group.id, &current)
            .map_err(|error| unreadable(&found.path, &error))?;
        if !proof.begins || !proof.tail || current.cursor.offset > contents.length {
            return Ok(false);
        }
        let mut place = current;
        place.evidence.largest_size = contents.length;
        place.evidence.has_grown = true;
        place.evidence.is_gone = false;
        tracing::warn!(
            file = %found.path.display(), split = %part.split, read = part.place.cursor.offset, size = contents.length,
            "the file has lost data that was read but not yet delivered; reading restarts after the delivered data"
        );
        if let Some(state) = self.scan.scanner.history().files.get_mut(&part.split) {
            state.place = Arc::new(place);
        }
        self.found(number, at)?;
        Ok(true)
    }
}
