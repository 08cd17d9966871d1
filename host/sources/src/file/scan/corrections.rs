//! Lets a half-read file go on after a user has edited it. Its splits keep their ids and their
//! record numbers. Design note 44 has the sequences. It applies only without `follow`.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use weir_records::source::SourceError;

use super::found::FoundFile;
use super::history::SplitState;
use super::known::{KnownFile, Part};
use super::lookup::Tables;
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

/// What a scan has found out about a half-read file that may have been edited.
#[derive(Clone, Copy, Debug, Default)]
struct CorrectionFacts {
    /// The file has one split, or its new contents can still be divided at line feeds.
    has_valid_ranges: bool,
    /// Each delivered position has a checksum of the bytes before it.
    has_checksums: bool,
    /// The file has become shorter and ends within a line, as after a full disk.
    is_cut_off: bool,
    /// All sampled bytes are at their old offsets, as after an append or an edit that keeps the
    /// length.
    has_not_moved: bool,
    /// The checksums prove that the file still has all delivered bytes, possibly at other offsets.
    has_delivered_bytes: bool,
    /// The ledger's positions are older than a correction that this process knows.
    lacks_decision: bool,
    /// The file has another inode than before, as after `sed -i`.
    has_new_inode: bool,
}

impl CorrectionFacts {
    /// Whether checksums can tell what an edit has done to the delivered bytes.
    fn is_provable(self) -> bool {
        self.has_valid_ranges && self.has_checksums && !self.is_cut_off
    }
}

/// What to do with a half-read file that may have been edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Correction {
    /// Nothing can be proved, so the later steps of the scan handle the file as any other.
    Unprovable,
    /// The file is surely the old one, and its delivered bytes have changed. The source stops.
    Refuse,
    /// The delivered bytes are not in the file, which may be a new one. If the later steps do not
    /// find the old file either, their error mentions the edit.
    DeliveredBytesLost,
    /// The positions are still valid, and the file has its old inode.
    Unchanged,
    /// The positions are still valid, but the file was written again under a new inode.
    Rewritten,
    /// The delivered bytes are intact, and the splits get new positions in a new edition.
    Relocate,
}

/// Decides what to do with a half-read file that may have been edited. This is a pure function.
fn decide(facts: CorrectionFacts) -> Correction {
    if !facts.is_provable() {
        return Correction::Unprovable;
    }
    match (facts.has_delivered_bytes, facts.has_not_moved) {
        (false, true) => Correction::Refuse,
        (false, false) => Correction::DeliveredBytesLost,
        (true, false) => Correction::Relocate,
        (true, true) if facts.lacks_decision => Correction::Relocate,
        (true, true) if facts.has_new_inode => Correction::Rewritten,
        (true, true) => Correction::Unchanged,
    }
}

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
        (self.lacks_decision(group) || (is_touched && self.has_unread(number)))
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

    /// Examines a file that may have been edited, and acts on the answer of [`decide`]. Returns
    /// true if the file was edited or written again, and reading can continue.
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

        let mut facts = CorrectionFacts {
            has_valid_ranges: group.parts.len() == 1
                || ranges::has_lines(&first, &self.scan.scanner.config),
            has_checksums: delivered
                .iter()
                .all(|place| place.correction.checksum.is_some()),
            lacks_decision: self.lacks_decision(group),
            has_new_inode: found.stamp.inode != group.inode(),
            ..CorrectionFacts::default()
        };
        // The other facts need reads of the file, so they are gathered only while they can matter.
        if facts.is_provable() {
            facts.is_cut_off = is_cut_off(&last.place, found).map_err(io)?;
        }
        let mut relocated = None;
        if facts.is_provable() {
            facts.has_not_moved = has_not_moved(group, found).map_err(io)?;
            relocated = relocate(contents, found.compression, &delivered).map_err(io)?;
            facts.has_delivered_bytes = relocated.is_some();
        }

        let records = delivered.iter().map(|place| place.cursor.record).sum();
        match decide(facts) {
            Correction::Unprovable | Correction::Unchanged => Ok(false),
            Correction::Rewritten => Ok(true),
            Correction::Refuse => Err(named(
                &last.split,
                losses::edited_in_place(&last.place, records),
            )),
            Correction::DeliveredBytesLost => {
                self.catalog.edited.insert(group.id.clone(), records);
                Ok(false)
            }
            Correction::Relocate => {
                warn_of_correction(found, last, records);
                self.adopt(
                    number,
                    at,
                    relocated.unwrap_or_default(),
                    &Head::of_whole(&first),
                );
                Ok(true)
            }
        }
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
    Ok(
        contents.length == 0
            || (!was_open && FileEnding::of(&contents.file, contents.length)?.open),
    )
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

/// Warns that reading continues in an edited file, of which `records` records were delivered.
fn warn_of_correction(found: &FoundFile, last: &Part, records: u64) {
    let file = found.path.display();
    let split = &last.split;
    if records == 0 {
        tracing::warn!(%file, %split, "the file was changed before any of its records were delivered; it is read from its beginning");
    } else {
        let had = last.place.evidence.largest_size;
        let has = found.stamp.size;
        tracing::warn!(%file, %split, had, has, "the file was changed behind its {records} delivered records; reading goes on after them");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_facts_decide_a_correction() {
        use Correction::{DeliveredBytesLost, Refuse, Relocate, Rewritten, Unchanged, Unprovable};

        // has_delivered_bytes, has_not_moved, lacks_decision, has_new_inode
        let table = [
            (false, false, false, false, DeliveredBytesLost),
            (false, false, false, true, DeliveredBytesLost),
            (false, false, true, false, DeliveredBytesLost),
            (false, false, true, true, DeliveredBytesLost),
            (false, true, false, false, Refuse),
            (false, true, false, true, Refuse),
            (false, true, true, false, Refuse),
            (false, true, true, true, Refuse),
            (true, false, false, false, Relocate),
            (true, false, false, true, Relocate),
            (true, false, true, false, Relocate),
            (true, false, true, true, Relocate),
            (true, true, false, false, Unchanged),
            (true, true, false, true, Rewritten),
            (true, true, true, false, Relocate),
            (true, true, true, true, Relocate),
        ];
        for (has_delivered_bytes, has_not_moved, lacks_decision, has_new_inode, expected) in table {
            let facts = CorrectionFacts {
                has_valid_ranges: true,
                has_checksums: true,
                is_cut_off: false,
                has_not_moved,
                has_delivered_bytes,
                lacks_decision,
                has_new_inode,
            };
            assert_eq!(decide(facts), expected, "{facts:?}");
            for unprovable in [
                CorrectionFacts {
                    has_valid_ranges: false,
                    ..facts
                },
                CorrectionFacts {
                    has_checksums: false,
                    ..facts
                },
                CorrectionFacts {
                    is_cut_off: true,
                    ..facts
                },
            ] {
                assert_eq!(decide(unprovable), Unprovable, "{unprovable:?}");
            }
        }
    }
}
