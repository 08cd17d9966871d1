//! Continues a half-read file after a user has edited its unread part. The file's splits keep their
//! ids and their record numbers. With `follow`, only the first scan of a generation does this.
//!
//! The methods gather facts and act, and [`decide`] chooses the action.
//! docs/internals/design/file-sources.md describes the sequences.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use weir_protocol::question::{Question, SKIP};
use weir_records::source::SourceError;

use super::found::FoundFile;
use super::history::SplitState;
use super::known::{KnownFile, KnownSplit};
use super::lookup::FileLookup;
use super::names::same_end;
use super::ranges;
use super::rank::{Ambiguity, FileLocation, MatchRank};
use super::reconciler::{Reconciler, with_split_id};
use super::relocate::relocate;
use crate::codes;
use crate::common::errors::unreadable;
use crate::common::identity::Head;
use crate::common::losses;
use crate::common::position::{FileEnding, FilePosition};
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
    /// Matches each edited file with its splits, and updates their positions. The later steps of
    /// the scan then see an unchanged file.
    pub(super) fn corrected_files(&mut self) -> Result<(), SourceError> {
        let is_later_scan = std::mem::replace(&mut self.cache.has_sought_corrections, true);
        if self.scan.scanner.config.follow && is_later_scan {
            return Ok(());
        }
        let candidates = Vec::from_iter(
            (0..self.scan.known.len()).filter(|known_index| self.may_be_corrected(*known_index)),
        );
        if !candidates.is_empty() {
            self.lookup = FileLookup::of(&self.scan);
        }
        let mut has_edits = false;
        for known_index in candidates {
            if let Some(found_index) = self.file_in_its_place(known_index) {
                has_edits |= self.correct(known_index, found_index)?;
                self.scan.limit_open_files(found_index);
            }
        }
        if has_edits {
            self.keep_rewritten_files();
        }
        Ok(())
    }

    /// Remembers the last bytes of a file that has unread data. Without them, a later edit could be
    /// mistaken for an append.
    pub(super) fn note_ending(&self, known_file: &KnownFile, found: &FoundFile) {
        let scanner = self.scan.scanner;
        let Some(known_split) = known_file.last() else {
            return;
        };
        let size = found.stamp.size;
        let is_noted = known_split
            .position
            .correction
            .ending
            .as_ref()
            .is_some_and(|ending| ending.size == size);
        if scanner.config.follow
            || found.is_compressed()
            || known_split.position.cursor.offset >= size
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
        if let Some(state) = scanner.history().files.get_mut(&known_split.split) {
            Arc::make_mut(&mut state.position).correction.ending = ending.ok();
        }
    }

    /// Whether a known file must be examined for an edit: it has changed while it had unread data,
    /// or the ledger lacks an earlier correction.
    fn may_be_corrected(&self, known_index: usize) -> bool {
        let Some((known_file, last)) = self
            .scan
            .known
            .get(known_index)
            .and_then(|known_file| Some((known_file, known_file.last()?)))
        else {
            return false;
        };
        let is_touched = match self.found_as(known_file) {
            Some(found) => {
                found.location == FileLocation::Beyond
                    || last.position.evidence.modified_nanos != Some(found.stamp.modified_nanos)
                    || last.position.evidence.largest_size != found.stamp.size
            }
            None => !known_file.is_hidden,
        };
        let is_plain = |known_split: &KnownSplit| {
            known_split.position.range.leading_nuls == 0
                && known_split.position.range.already_read_to == 0
        };
        (self.lacks_decision(known_file) || (is_touched && self.has_unread(known_index)))
            && known_file.splits.iter().all(is_plain)
    }

    /// Whether the ledger's positions are from before a correction, as after a crash or a rewind.
    fn lacks_decision(&self, known_file: &KnownFile) -> bool {
        known_file.splits.iter().any(|known_split| {
            let decided = self
                .decided
                .get(&known_split.split)
                .map_or(0, |decided| decided.position.correction.edition);
            decided != known_split.position.correction.edition
                && !self.cache.corrections.contains_key(&known_split.split)
        })
    }

    /// The index of the found file that now has the name of a known file. A rotated or compressed
    /// copy does not count as a correction.
    fn file_in_its_place(&self, known_index: usize) -> Option<usize> {
        let known_file = self.scan.known.get(known_index)?;
        let position = &known_file.last()?.position;
        let has_its_name = |found: &FoundFile| {
            found.location == FileLocation::Named
                && same_end(&found.path, position.path(), found.names)
        };
        let found = |found_index: &usize| {
            self.scan
                .found
                .get(*found_index)
                .filter(|found| found.is_compressed() == position.evidence.compressed)
        };
        let namesake = || {
            let mut namesakes = self
                .lookup
                .names
                .get(position.path().file_name()?)?
                .iter()
                .copied();
            namesakes.find(|found_index| {
                found(found_index).is_some_and(|found| found.owner.is_none() && has_its_name(found))
            })
        };
        let Some((found_index, rank)) = known_file.matched else {
            return namesake();
        };
        // In a copy of a project's folder, the pattern selects the copy of the file, although the
        // original still exists.
        let copy = (rank == MatchRank::Beyond).then(namesake).flatten();
        copy.or_else(|| {
            found(&found_index)
                .is_some_and(|found| has_its_name(found) || self.lacks_decision(known_file))
                .then_some(found_index)
        })
    }

    /// Examines a file that may have been edited, and acts on the answer of [`decide`]. Returns
    /// true if the file was edited or written again, and reading can continue.
    fn correct(&mut self, known_index: usize, found_index: usize) -> Result<bool, SourceError> {
        let Some(found) = self.scan.found.get_mut(found_index) else {
            return Ok(false);
        };
        if found.contents.is_none() && found.open(&BTreeSet::new()).is_err() {
            return Ok(false);
        }
        let Some((known_file, found)) = self.scan.pair(known_index, found_index) else {
            return Ok(false);
        };
        let (Some(last), Some(contents)) = (known_file.last(), &found.contents) else {
            return Ok(false);
        };
        let io = |error| unreadable(&found.path, &error);
        let delivered = Vec::from_iter(
            known_file
                .splits
                .iter()
                .map(|known_split| self.delivered(known_split)),
        );
        let first = contents.first(0).map_err(io)?;

        let mut facts = CorrectionFacts {
            has_valid_ranges: known_file.splits.len() == 1
                || ranges::has_lines(&first, &self.scan.scanner.config),
            has_checksums: delivered
                .iter()
                .all(|position| position.correction.checksum.is_some()),
            lacks_decision: self.lacks_decision(known_file),
            has_new_inode: found.stamp.inode != known_file.inode(),
            ..CorrectionFacts::default()
        };
        // The other facts need reads of the file, so they are gathered only while they can matter.
        if facts.is_provable() {
            facts.is_cut_off = is_cut_off(&last.position, found).map_err(io)?;
        }
        let records = delivered
            .iter()
            .map(|position| position.cursor.record)
            .sum();
        let config = &self.scan.scanner.config;
        let mut relocated = None;
        if facts.is_provable() {
            facts.has_not_moved = has_not_moved(known_file, found).map_err(io)?;
            // A followed file usually has only grown. If not, it may be the next file of a log, so
            // at least one record must show that it is the old one.
            let has_same_record = !config.is_csv() && Head::of_whole(&first) == known_file.id.head;
            let is_usual = facts.has_not_moved || (records == 0 && !has_same_record);
            if config.follow && is_usual && !facts.lacks_decision {
                return Ok(false);
            }
            let is_multiline = config.has_multiline_rows();
            relocated =
                relocate(contents, found.compression, &delivered, is_multiline).map_err(io)?;
            facts.has_delivered_bytes = relocated.is_some();
        }

        match decide(facts) {
            Correction::DeliveredBytesLost if config.follow => Ok(false),
            Correction::Unprovable | Correction::Unchanged => Ok(false),
            Correction::Rewritten => Ok(true),
            Correction::Refuse => {
                let event = format!(
                    "edit of split {} at {}",
                    last.split, found.stamp.modified_nanos
                );
                if self.scan.scanner.config.answers.covers(&event) {
                    return Ok(false);
                }
                let effect = "Weir continues after the delivered records. The changes to those \
                              records never reach the sinks.";
                let error = losses::edited_in_place(&last.position, records);
                Err(with_split_id(&last.split, error)
                    .asking(Question::about([event]).choice(SKIP, effect)))
            }
            Correction::DeliveredBytesLost => {
                self.cache.edited.insert(known_file.id.clone(), records);
                Ok(false)
            }
            Correction::Relocate => {
                // Programs cut their logs, which looks like a correction that shortens the file.
                let gone = found.stamp.size..last.position.evidence.largest_size;
                if config.follow && !facts.has_new_inode && !gone.is_empty() {
                    let what = "was cut short, or a correction has shortened it";
                    let position = self.delivered(last);
                    let error = losses::unread(codes::TRUNCATED, what, &position, gone);
                    self.unless_accepted(last, error).map_or(Ok(()), Err)?;
                }
                warn_of_correction(found, last, records);
                self.adopt(
                    known_index,
                    found_index,
                    relocated.unwrap_or_default(),
                    &Head::of_whole(&first),
                );
                Ok(true)
            }
        }
    }

    /// The position up to which a split is delivered. A position before the first record counts as
    /// the split's beginning, so that a user may still change the header.
    fn delivered(&self, known_split: &KnownSplit) -> FilePosition {
        let mut beginning = match self
            .decided
            .get(&known_split.split)
            .map(|decided| &*decided.position)
        {
            Some(position) if position.cursor.record > 0 => return position.clone(),
            Some(position) if position.is_unread() => position.clone(),
            Some(position) => position.at_beginning(),
            None => known_split.position.at_beginning(),
        };
        beginning.correction.checksum = Some(0);
        beginning
    }

    /// Gives the splits of a known file their new `positions` in the edited file, under a new
    /// edition.
    fn adopt(
        &mut self,
        known_index: usize,
        found_index: usize,
        positions: Vec<FilePosition>,
        head: &Head,
    ) {
        let scanner = self.scan.scanner;
        let (Some(known_file), Some(found)) = (
            self.scan.known.get_mut(known_index),
            self.scan.found.get(found_index),
        ) else {
            return;
        };
        let edition = 1 + known_file
            .splits
            .iter()
            .map(|known_split| &*known_split.position)
            .chain(&positions)
            .map(|position| position.correction.edition)
            .max()
            .unwrap_or(0);
        for (known_split, mut position) in known_file.splits.iter_mut().zip(positions) {
            position.path = found.path.display().to_string();
            position.correction.edition = edition;
            position.cursor.decompressed_to_end = false;
            let evidence = &mut position.evidence;
            evidence.largest_size = position.range.end.unwrap_or(found.stamp.size);
            evidence.inode =
                (found.stamp.inode != known_file.id.inode).then_some(found.stamp.inode);
            evidence.head = (*head != known_file.id.head).then(|| head.clone());
            evidence.created_nanos = found.stamp.created_nanos;
            evidence.modified_nanos = Some(found.stamp.modified_nanos);
            evidence.is_gone = false;
            self.cache
                .corrections
                .insert(known_split.split.clone(), position.encode());
            self.cache.listings.remove(&known_split.split);
            lock(&scanner.progress).insert(known_split.split.clone(), position.clone());
            let state = SplitState::new(known_split.name.clone(), position.into(), self.scan.now);
            known_split.name = state.name.clone();
            known_split.position = state.position.clone();
            scanner
                .history()
                .files
                .insert(known_split.split.clone(), state);
        }
        // A followed file is kept open, and that handle may still show the old contents.
        scanner.history().held.remove(&known_file.id);
        self.rematch(known_index, found_index, MatchRank::Itself);
    }

    /// Matches the files that were written again with the same contents, so that they are not read
    /// as new files. `sed -i *.csv` does that to the delivered files beside the one that it edits.
    fn keep_rewritten_files(&mut self) {
        for (found_index, found) in self
            .scan
            .found
            .iter_mut()
            .enumerate()
            .filter(|(_, found)| found.owner.is_none())
        {
            let Some((Ambiguity::SameContents, known_index)) = found.ambiguity else {
                continue;
            };
            if let Some(known_file) = self
                .scan
                .known
                .get_mut(known_index)
                .filter(|known_file| known_file.matched.is_none())
            {
                known_file.matched = Some((found_index, MatchRank::Successor));
                found.owner = Some(known_index);
                found.ambiguity = None;
            }
        }
    }
}

/// Whether the file has become shorter, and ends within a line. An edit does not do that, but a
/// full disk does.
fn is_cut_off(known: &FilePosition, found: &FoundFile) -> io::Result<bool> {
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

/// Whether all sampled bytes of a file are still at their old offsets, as after an append or an
/// edit that keeps the length.
fn has_not_moved(known_file: &KnownFile, found: &FoundFile) -> io::Result<bool> {
    let (Some(last), Some(contents)) = (known_file.last(), &found.contents) else {
        return Ok(false);
    };
    if known_file
        .matched
        .is_none_or(|(_, rank)| rank < MatchRank::Successor)
        || found.stamp.size < last.position.evidence.largest_size
    {
        return Ok(false);
    }
    last.position
        .correction
        .ending
        .as_ref()
        .map_or(Ok(true), |ending| {
            Ok(FileEnding::of(&contents.file, ending.size)? == *ending)
        })
}

/// Warns that reading continues in an edited file, of which `records` records were delivered.
fn warn_of_correction(found: &FoundFile, last: &KnownSplit, records: u64) {
    let file = found.path.display();
    let split = &last.split;
    if records == 0 {
        tracing::warn!(%file, %split, "the file was changed before any of its records were delivered; it is read from its beginning");
    } else {
        let had = last.position.evidence.largest_size;
        let has = found.stamp.size;
        tracing::warn!(%file, %split, had, has, "the file was changed after its {records} \
            delivered records; reading continues with the next record");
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
