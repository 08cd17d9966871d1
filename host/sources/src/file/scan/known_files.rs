//! Acts on the results of a scan: a known file is continued, awaited or reported as missing.

use std::ops::Range;
use std::sync::Arc;

use weir_records::source::SourceError;

use super::cache::SplitListing;
use super::contents::FileContents;
use super::known::{KnownFile, KnownSplit};
use super::names::live_log;
use super::ranges;
use super::rank::{Ambiguity, FileLocation, MatchRank};
use super::reconciler::{ReadOrder, Reconciler, with_split_id};
use crate::codes;
use crate::common::errors::unreadable;
use crate::common::identity::ByteRange;
use crate::common::losses;
use crate::common::pattern::natural_key;
use crate::common::position::FilePosition;
use crate::common::questions::{about_loss, loss_event};

impl Reconciler<'_> {
    /// Acts on each file that was read or found before, according to how the scan has matched it.
    pub(super) fn known_files(&mut self) -> Result<(), SourceError> {
        for known_index in 0..self.scan.known.len() {
            let Some(known_file) = self.scan.known.get(known_index) else {
                continue;
            };
            let Some((found_index, rank)) = known_file.matched else {
                if !known_file.is_hidden {
                    self.missing(known_index)?;
                }
                continue;
            };
            let Some(found) = self.scan.found.get(found_index) else {
                continue;
            };
            let there = found.length().unwrap_or(found.stamp.size);
            tracing::trace!(file = %found.path.display(), split = %known_file.id, ?rank, "found");
            let was_held =
                found.stamp.inode != known_file.inode() && self.scan.scanner.holds(&known_file.id);
            if was_held && self.reads_through_handle(known_index, there) {
                continue;
            }
            match rank {
                MatchRank::Shrunk => self.shrunk(known_index, found_index)?,
                MatchRank::EndLost => self.end_lost(known_index, found_index)?,
                MatchRank::ReadAlready if !self.has_unread(known_index) => {
                    self.warn_read_already(known_index, found_index)
                }
                MatchRank::ReadAlready if self.rewind(known_index, found_index)? => {}
                MatchRank::ReadAlready => self.missing(known_index)?,
                _ => self.found(known_index, found_index)?,
            }
            if was_held {
                self.close_reader(known_index);
            }
        }
        Ok(())
    }

    /// Warns that a file is shorter than the part already read. Either the reader got more through
    /// its open file, or a power cut lost the rest.
    fn warn_read_already(&self, known_index: usize, found_index: usize) {
        let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
            return;
        };
        let file = found.path.display();
        let scanner = self.scan.scanner;
        if let Some(known_split) = known_file
            .last()
            .filter(|known_split| scanner.first_time(format!("shorter {}", known_split.split)))
        {
            tracing::warn!(%file, split = %known_split.split, read = known_split.position.cursor.offset,
                "the file is now shorter than what Weir had read before the file was rotated; it \
                 is not read again");
        }
    }

    /// Lists the splits of a known file that the scan has found, and records its current path and
    /// size.
    pub(super) fn found(
        &mut self,
        known_index: usize,
        found_index: usize,
    ) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
            return Ok(());
        };
        self.cache.missing.remove(&known_file.id);
        let Some(last) = known_file.last() else {
            return Ok(());
        };
        if scanner.excludes(&found.path) && scanner.excludes(last.position.path()) {
            return Ok(());
        }
        if let Some((Ambiguity::Rewritten, owner)) = found.ambiguity
            && owner == known_index
        {
            tracing::info!(
                file = %found.path.display(), split = %last.split,
                "the file was rewritten with the same contents; it is not read again. To read it again, create a new file"
            );
        }
        let was_renamed = last.position.path().file_name() != found.path.file_name();
        // `app.log.1` sorts after `app.log`, but is older.
        let has_successor =
            || live_log(&found.path).is_some_and(|log| self.scan.listed.paths.contains_key(&log));
        let is_rotated = was_renamed || (scanner.config.ordered && has_successor());
        let order = match found.location {
            FileLocation::Named if !is_rotated => ReadOrder::InOrder {
                name: match scanner.config.ordered {
                    true => natural_key(found.path.as_os_str().as_encoded_bytes()),
                    false => Vec::new(),
                },
                found: found_index,
            },
            _ => ReadOrder::Rotated {
                modified_nanos: found.stamp.modified_nanos,
            },
        };
        for known_split in &known_file.splits {
            let listing = found.listing(&known_split.name);
            scanner.history().found(
                &known_split.split,
                &known_split.name,
                &listing,
                found.stamp,
                self.scan.now,
            );
            match self.cache.listings.get_mut(&known_split.split) {
                Some(listed) if scanner.config.follow => *listed = listing,
                // A bounded source reads a file up to its size when it was first found.
                Some(listed) => {
                    *listed = SplitListing {
                        size: listed.size,
                        ..listing
                    }
                }
                None => {
                    self.cache
                        .listings
                        .insert(known_split.split.clone(), listing);
                }
            }
            if known_split.name.range != ByteRange::WHOLE
                && !self.decided.contains_key(&known_split.split)
            {
                let begins = ranges::beginning(&found.path, known_split.name.range)
                    .map_err(|error| unreadable(&found.path, &error))?;
                self.cache
                    .beginnings
                    .insert(known_split.split.clone(), begins.encode());
            }
        }
        self.order.push((
            order,
            known_file
                .splits
                .iter()
                .map(|known_split| known_split.split.clone())
                .collect(),
        ));
        self.note_ending(known_file, found);
        Ok(())
    }

    /// The position at which reading of a split continues.
    fn current(&self, known_split: &KnownSplit) -> FilePosition {
        let mut current = self
            .scan
            .scanner
            .current(&known_split.split, self.decided)
            .unwrap_or_else(|| known_split.position.at_beginning());
        current.path.clone_from(&known_split.position.path);
        current
    }

    /// The bytes of a split that were seen but not read, if there are any.
    fn unread(&self, known_split: &KnownSplit) -> Option<Range<u64>> {
        let position = &known_split.position;
        let current = self.current(known_split);
        if position.evidence.compressed {
            let is_whole = current.cursor.offset >= position.cursor.offset
                && (position.cursor.decompressed_to_end || current.cursor.decompressed_to_end);
            return (!is_whole).then_some(
                current.cursor.offset..position.cursor.offset.max(current.cursor.offset),
            );
        }
        (current.cursor.offset < position.evidence.largest_size)
            .then_some(current.cursor.offset..position.evidence.largest_size)
    }

    pub(super) fn has_unread(&self, known_index: usize) -> bool {
        self.scan.known.get(known_index).is_some_and(|known_file| {
            known_file
                .splits
                .iter()
                .any(|known_split| self.unread(known_split).is_some())
        })
    }

    /// Adds the question to the error for a split's lost data. Returns `None` if an operator has
    /// accepted the loss, or if the file has disappeared as `may_vanish` allows.
    pub(super) fn unless_accepted(
        &self,
        known_split: &KnownSplit,
        error: SourceError,
    ) -> Option<SourceError> {
        let KnownSplit {
            split, position, ..
        } = known_split;
        let scanner = self.scan.scanner;
        let event = loss_event(split, position.evidence.largest_size);
        let may_vanish =
            error.code == codes::LOST_FILE && scanner.config.may_vanish(&position.path);
        if !may_vanish && !scanner.config.answers.covers(&event) {
            return Some(with_split_id(split, error).asking(about_loss(event)));
        }
        if scanner.first_time(event) {
            tracing::info!(%split, "continuing after an accepted loss: {error}");
        }
        None
    }

    /// Whether a file was rewritten, without `follow`, before any of it was decided. This covers
    /// the cases that `corrections` cannot prove, such as an emptied file. The file then becomes a
    /// new split.
    fn is_rewritten_before_delivery(&self, known_file: &KnownFile) -> bool {
        if self.scan.scanner.config.follow || known_file.splits.len() != 1 {
            return false;
        }
        let Some(known_split) = known_file
            .last()
            .filter(|known_split| !self.decided.contains_key(&known_split.split))
        else {
            return false;
        };
        let is_rewritten_before_delivery =
            known_file.was_cut
                || self.scan.found.iter().any(|found| {
                    found.owner.is_none() && found.path == known_split.position.path()
                });
        if is_rewritten_before_delivery {
            tracing::warn!(file = %known_split.position.path, split = %known_split.split, "the file was changed before any of its records were delivered; it is read from its beginning");
        }
        is_rewritten_before_delivery
    }

    /// Whether it is too early to report the file as missing. Meanwhile, files with its name or
    /// inode are not read.
    fn waits_for(&mut self, known_index: usize) -> bool {
        let Some(known_file) = self.scan.known.get(known_index) else {
            return false;
        };
        let since = *self
            .cache
            .missing
            .entry(known_file.id.clone())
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
        if let Some(known_split) = known_file.last() {
            self.withheld_paths
                .insert(known_split.position.path().to_owned());
            self.withheld_inodes.insert(known_file.inode());
        }
        self.wait_for(left);
        true
    }

    /// Handles a known file that the scan did not find.
    fn missing(&mut self, known_index: usize) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(());
        };
        let was_gone = known_file.is_gone();
        let was_cut = known_file.was_cut;
        let id = known_file.id.clone();
        let has_unread = self.has_unread(known_index);
        let was_held = scanner.holds(&id);
        if was_gone && !has_unread && !was_held {
            return Ok(());
        }
        if self.reads_through_handle(known_index, 0) {
            return Ok(());
        }
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(());
        };
        let grew = known_file
            .splits
            .iter()
            .any(|known_split| known_split.position.evidence.has_grown);
        if has_unread && self.is_rewritten_before_delivery(known_file) {
            // No decision names the split, so it can be forgotten.
            scanner
                .history()
                .files
                .retain(|_, state| state.name.file != id);
            return Ok(());
        }
        let may_lose_data = (has_unread || grew) && !was_held;
        if (self.scan.saw_rotation || may_lose_data) && self.waits_for(known_index) {
            return Ok(());
        }
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(());
        };
        let mut losses = self.lost_data(known_file);
        let has_grown_unseen = grew && self.scan.is_first && !has_unread && !was_cut;
        if let Some(known_split) = known_file
            .last()
            .filter(|_| has_grown_unseen && scanner.config.follow)
        {
            let message = format!(
                "{} was growing, and has disappeared while no host followed it. Any data that was \
                 appended after byte {} is lost",
                known_split.position.path, known_split.position.cursor.offset
            );
            let error = SourceError::stop(codes::LOST_FILE, message);
            losses.extend(self.unless_accepted(known_split, error));
        }
        if !losses.is_empty() {
            self.unanswered.extend(losses);
            return Ok(());
        }
        if let Some(known_split) = known_file.last() {
            let file = &known_split.position.path;
            let split = &known_split.split;
            let read = known_split.position.cursor.offset;
            if was_cut && (scanner.config.follow || grew) {
                tracing::warn!(
                    %file, %split, read,
                    "the file was cut short or overwritten after Weir had read all the data that \
                     it had seen; it is read from its beginning. Data that was appended just \
                     before may be lost without an error. To prevent this, rotate files by \
                     renaming them"
                );
            }
        }
        for known_split in &known_file.splits {
            scanner.history().mark_gone(&known_split.split);
        }
        self.cache.missing.remove(&id);
        if scanner.config.follow {
            self.close_reader(known_index);
        }
        Ok(())
    }

    /// The errors for the unread data of a missing file, unless that loss is accepted.
    fn lost_data(&self, known_file: &KnownFile) -> Vec<SourceError> {
        let mut errors = Vec::new();
        for known_split in &known_file.splits {
            let Some(unread) = self.unread(known_split) else {
                continue;
            };
            let (code, what) = match known_file.was_cut {
                true => (codes::TRUNCATED, "was cut short or overwritten in place"),
                false if known_file.splits.len() > 1 => (
                    codes::LOST_FILE,
                    "is missing, and Weir was reading it in several byte ranges; if it was \
                     compressed, decompress it in the same folder",
                ),
                false => (
                    codes::LOST_FILE,
                    "is missing, and was not found under another name in its folder",
                ),
            };
            let error = match self.cache.edited.get(&known_file.id) {
                Some(records) => losses::edited(code, &known_split.position, *records),
                None => losses::unread(code, what, &self.current(known_split), unread),
            };
            errors.extend(self.unless_accepted(known_split, error));
        }
        errors
    }

    /// Handles a file that has become shorter and may have lost unread data. A loss is reported
    /// after a wait, unless an operator has accepted it.
    fn shrunk(&mut self, known_index: usize, found_index: usize) -> Result<(), SourceError> {
        let size = self
            .scan
            .found
            .get(found_index)
            .map_or(0, |found| found.stamp.size);
        let follow = self.scan.scanner.config.follow;
        let Some(known_file) = self.scan.known.get(known_index) else {
            return Ok(());
        };
        let mut errors = Vec::new();
        for known_split in &known_file.splits {
            let lost = known_split
                .name
                .range
                .clamp(size)
                .max(known_split.name.range.from)
                ..known_split.position.evidence.largest_size;
            let is_decided = follow || self.decided.contains_key(&known_split.split);
            let is_open = lost.start < lost.end && is_decided && self.unread(known_split).is_some();
            if is_open {
                let current = self.current(known_split);
                let error = losses::unread(codes::TRUNCATED, "was cut short", &current, lost);
                errors.extend(self.unless_accepted(known_split, error));
            }
        }
        if errors.is_empty() {
            return self.found(known_index, found_index);
        }
        if !self.waits_for(known_index) {
            self.unanswered.extend(errors);
        }
        Ok(())
    }

    /// Handles a file that was truncated while no host ran, for example by a power cut. Its
    /// remaining data was already read.
    fn end_lost(&mut self, known_index: usize, found_index: usize) -> Result<(), SourceError> {
        let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
            return Ok(());
        };
        let size = found.stamp.size;
        let Some(known_split) = known_file.last() else {
            return Ok(());
        };
        let start = known_split.position.range.leading_nuls;
        tracing::warn!(
            file = %found.path.display(), split = %known_split.split, read = known_split.position.cursor.offset, size,
            "the file has lost its end, for example in a power cut, including data that was already read; reading continues at its current end"
        );
        if self.rewind(known_index, found_index)? {
            return Ok(());
        }
        // Data appended from now on becomes a new split, because record numbers never decrease.
        if let Some(known_file) = self.scan.known.get_mut(known_index) {
            known_file.matched = None;
            known_file.was_cut = true;
        }
        if let Some(found) = self.scan.found.get_mut(found_index) {
            found.owner = None;
        }
        self.begin_after(found_index, size, start)
    }

    /// Rewinds in a file that has lost read data but still contains all decided data. The lost data
    /// counts as never seen. Returns false if decided data is missing too.
    fn rewind(&mut self, known_index: usize, found_index: usize) -> Result<bool, SourceError> {
        let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
            return Ok(false);
        };
        let Some(known_split) = known_file.last().filter(|known_split| {
            known_file.splits.len() == 1 && known_split.position.range.already_read_to == 0
        }) else {
            return Ok(false);
        };
        let current = self.current(known_split);
        let sample = |(file, _)| {
            FileContents::new(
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
            .check_hashes(&known_file.id, &current)
            .map_err(|error| unreadable(&found.path, &error))?;
        if !proof.begins || !proof.tail || current.cursor.offset > contents.length {
            return Ok(false);
        }
        let mut position = current;
        position.evidence.largest_size = contents.length;
        position.evidence.has_grown = true;
        position.evidence.is_gone = false;
        tracing::warn!(
            file = %found.path.display(), split = %known_split.split, read = known_split.position.cursor.offset, size = contents.length,
            "the file has lost data that was read but not yet delivered; reading restarts after the delivered data"
        );
        if let Some(state) = self
            .scan
            .scanner
            .history()
            .files
            .get_mut(&known_split.split)
        {
            state.position = Arc::new(position);
        }
        self.found(known_index, found_index)?;
        Ok(true)
    }
}
