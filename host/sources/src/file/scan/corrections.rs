//! Lets a half-read file go on after a user has edited it. Its splits keep their ids and their
//! record numbers. Design note 44 has the sequences. It applies only without `follow`.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use weir_records::source::SourceError;

use super::found::FoundFile;
use super::history::SplitState;
use super::lookup::Tables;
use super::matching::{KnownFile, Part};
use super::names::same_end;
use super::ranges;
use super::rank::{Doubt, Location, Rank};
use super::reconciler::{Reconciler, named};
use super::relocate::relocate;
use crate::common::errors::unreadable;
use crate::common::identity::Head;
use crate::common::losses;
use crate::common::position::{FileEnding, Place};
use crate::tasks::lock;

impl Reconciler<'_> {
    /// Matches each corrected file with its splits. The later steps then find it unchanged.
    pub(super) fn corrected_files(&mut self) -> Result<(), SourceError> {
        if self.scan.scanner.config.follow {
            return Ok(());
        }
        let changed = Vec::from_iter(
            (0..self.scan.known.len()).filter(|number| self.may_be_corrected(*number)),
        );
        if !changed.is_empty() {
            self.tables = Tables::of(&self.scan);
        }
        let mut has_edits = false;
        for number in changed {
            if let Some(at) = self.file_in_its_place(number) {
                has_edits |= self.correct(number, at)?;
                self.scan.put_aside(at);
            }
        }
        if has_edits {
            self.keep_rewritten_files();
        }
        Ok(())
    }

    /// Remembers how a file with unread bytes ends. Without that, a later edit may pass for an
    /// append.
    pub(super) fn note_ending(&self, number: usize, at: usize) {
        let scanner = self.scan.scanner;
        let (Some(part), Some(found)) = (
            self.scan.known.get(number).and_then(KnownFile::last),
            self.scan.found.get(at),
        ) else {
            return;
        };
        let size = found.stamp.size;
        let is_noted = part
            .place
            .correction
            .ending
            .as_ref()
            .is_some_and(|ending| ending.size == size);
        if scanner.config.follow
            || found.is_compressed()
            || part.place.cursor.offset >= size
            || is_noted
        {
            return;
        }
        let ending = match &found.contents {
            Some(contents) => FileEnding::of(&contents.file, size),
            None => found
                .reopen()
                .and_then(|(file, _)| FileEnding::of(&file, size)),
        };
        if let Some(state) = scanner.history().files.get_mut(&part.split) {
            Arc::make_mut(&mut state.place).correction.ending = ending.ok();
        }
    }

    fn may_be_corrected(&self, number: usize) -> bool {
        let Some((group, last)) = self
            .scan
            .known
            .get(number)
            .and_then(|group| Some((group, group.last()?)))
        else {
            return false;
        };
        let is_touched = match group.matched.and_then(|(at, _)| self.scan.found.get(at)) {
            Some(found) => {
                last.place.evidence.modified_nanos != Some(found.stamp.changed)
                    || last.place.evidence.largest_size != found.stamp.size
            }
            None => !group.is_hidden,
        };
        let is_plain = |part: &Part| {
            part.place.range.leading_nuls == 0
                && part.place.range.already_read_to == 0
                && !self.scan.scanner.config.abandons(&part.split)
        };
        (self.lacks_decision(group) || is_touched && self.has_unread(number))
            && group.parts.iter().all(is_plain)
    }

    /// Whether the ledger's positions are from before a correction, as after a crash or a rewind.
    fn lacks_decision(&self, group: &KnownFile) -> bool {
        group.parts.iter().any(|part| {
            let decided = self
                .decided
                .get(&part.split)
                .map_or(0, |decided| decided.place.correction.edition);
            decided != part.place.correction.edition
                && !self.catalog.corrections.contains_key(&part.split)
        })
    }

    /// The file that has the known one's name. A rotated or compressed copy is no correction.
    fn file_in_its_place(&self, number: usize) -> Option<usize> {
        let group = self.scan.known.get(number)?;
        let place = &group.last()?.place;
        let has_its_name = |found: &FoundFile| {
            found.location == Location::Named && same_end(&found.path, place.path(), found.names)
        };
        let found = |at: &usize| {
            self.scan
                .found
                .get(*at)
                .filter(|found| found.is_compressed() == place.evidence.compressed)
        };
        match group.matched {
            Some((at, _)) => found(&at)
                .is_some_and(|found| has_its_name(found) || self.lacks_decision(group))
                .then_some(at),
            None => {
                let mut namesakes = self
                    .tables
                    .names
                    .get(place.path().file_name()?)?
                    .iter()
                    .copied();
                namesakes.find(|at| {
                    found(at).is_some_and(|found| found.owner.is_none() && has_its_name(found))
                })
            }
        }
    }

    /// Returns whether the file was edited, and goes on. Without a proof, the later steps handle
    /// it.
    fn correct(&mut self, number: usize, at: usize) -> Result<bool, SourceError> {
        let Some(found) = self.scan.found.get_mut(at) else {
            return Ok(false);
        };
        if found.contents.is_none() && found.open(&BTreeSet::new()).is_err() {
            return Ok(false);
        }
        let (Some(group), Some(found)) = (self.scan.known.get(number), self.scan.found.get(at))
        else {
            return Ok(false);
        };
        let (Some(last), Some(contents)) = (group.last(), &found.contents) else {
            return Ok(false);
        };
        let io = |error| unreadable(&found.path, &error);
        let delivered = Vec::from_iter(group.parts.iter().map(|part| self.delivered(part)));
        let first = contents.first(0).map_err(io)?;
        let can_be_cut =
            group.parts.len() == 1 || ranges::has_lines(&first, &self.scan.scanner.config);
        if !can_be_cut
            || delivered
                .iter()
                .any(|place| place.correction.checksum.is_none())
            || is_cut_off(&last.place, found).map_err(io)?
        {
            return Ok(false);
        }
        let (has_not_moved, records) = (
            has_not_moved(group, found).map_err(io)?,
            delivered.iter().map(|place| place.cursor.record).sum(),
        );
        let Some(places) = relocate(contents, found.compression, &delivered).map_err(io)? else {
            if has_not_moved {
                return Err(named(
                    &last.split,
                    losses::edited_in_place(&last.place, records),
                ));
            }
            self.catalog.edited.insert(group.id.clone(), records);
            return Ok(false);
        };
        if has_not_moved && !self.lacks_decision(group) {
            return Ok(found.stamp.inode != group.inode());
        }
        let (file, split, had, has) = (
            found.path.display(),
            &last.split,
            last.place.evidence.largest_size,
            found.stamp.size,
        );
        if records == 0 {
            tracing::warn!(%file, %split, "the file was changed before any of its records were delivered; it is read from its beginning");
        } else {
            tracing::warn!(%file, %split, had, has, "the file was changed behind its {records} delivered records; reading goes on after them");
        }
        self.adopt(number, at, places, &Head::of_whole(&first));
        Ok(true)
    }

    /// The decided position of a part. One before its first record counts as the beginning, so that
    /// a header may change.
    fn delivered(&self, part: &Part) -> Place {
        let mut beginning = match self.decided.get(&part.split).map(|decided| &*decided.place) {
            Some(place) if place.cursor.record > 0 => return place.clone(),
            Some(place) if place.is_unread() => place.clone(),
            Some(place) => place.at_beginning(),
            None => part.place.at_beginning(),
        };
        beginning.correction.checksum = Some(0);
        beginning
    }

    /// Gives the splits their places in the corrected file.
    fn adopt(&mut self, number: usize, at: usize, places: Vec<Place>, head: &Head) {
        let scanner = self.scan.scanner;
        let (Some(group), Some(found)) =
            (self.scan.known.get_mut(number), self.scan.found.get_mut(at))
        else {
            return;
        };
        let edition = 1 + group
            .parts
            .iter()
            .map(|part| &*part.place)
            .chain(&places)
            .map(|place| place.correction.edition)
            .max()
            .unwrap_or(0);
        for (part, mut place) in group.parts.iter_mut().zip(places) {
            place.path = found.path.display().to_string();
            place.correction.edition = edition;
            place.cursor.decompressed_to_end = false;
            let evidence = &mut place.evidence;
            evidence.largest_size = place.range.end.unwrap_or(found.stamp.size);
            evidence.inode = (found.stamp.inode != group.id.inode).then_some(found.stamp.inode);
            evidence.head = (*head != group.id.head).then(|| head.clone());
            evidence.created_nanos = found.stamp.born;
            evidence.modified_nanos = Some(found.stamp.changed);
            evidence.is_gone = false;
            self.catalog
                .corrections
                .insert(part.split.clone(), place.encode());
            self.catalog.listings.remove(&part.split);
            lock(&scanner.progress).insert(part.split.clone(), place.clone());
            let state = SplitState::new(part.name.clone(), place.into(), self.scan.now);
            part.name = state.name.clone();
            part.place = state.place.clone();
            scanner.history().files.insert(part.split.clone(), state);
        }
        group.matched = Some((at, Rank::Itself));
        group.was_cut = false;
        found.owner = Some(number);
        found.doubt = None;
    }

    /// `sed -i *.csv` also writes the delivered files again, with the same contents. They are no
    /// new files.
    fn keep_rewritten_files(&mut self) {
        for (at, found) in self
            .scan
            .found
            .iter_mut()
            .enumerate()
            .filter(|(_, found)| found.owner.is_none())
        {
            let Some((Doubt::SameWords, number)) = found.doubt else {
                continue;
            };
            if let Some(group) = self
                .scan
                .known
                .get_mut(number)
                .filter(|group| group.matched.is_none())
            {
                group.matched = Some((at, Rank::Successor));
                found.owner = Some(number);
                found.doubt = None;
            }
        }
    }
}

/// Whether the file has become shorter, and ends within a line. An edit does not do that, but a
/// full disk does.
fn is_cut_off(known: &Place, found: &FoundFile) -> io::Result<bool> {
    let Some(contents) = found.contents.as_ref().filter(|contents| {
        !known.evidence.compressed && contents.length < known.evidence.largest_size
    }) else {
        return Ok(false);
    };
    let was_open = known.cursor.unterminated
        || known
            .correction
            .ending
            .as_ref()
            .is_some_and(|ending| ending.open);
    Ok(contents.length == 0 || !was_open && FileEnding::of(&contents.file, contents.length)?.open)
}

/// Whether all the samples of a file are where they were, as after an append or an edit that keeps
/// the length.
fn has_not_moved(group: &KnownFile, found: &FoundFile) -> io::Result<bool> {
    let (Some(last), Some(contents)) = (group.last(), &found.contents) else {
        return Ok(false);
    };
    if group.matched.is_none_or(|(_, rank)| rank < Rank::Successor)
        || found.stamp.size < last.place.evidence.largest_size
    {
        return Ok(false);
    }
    last.place
        .correction
        .ending
        .as_ref()
        .map_or(Ok(true), |ending| {
            Ok(FileEnding::of(&contents.file, ending.size)? == *ending)
        })
}
