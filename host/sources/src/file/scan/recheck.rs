//! Keeps a scan from acting on a rotation that happened while it ran.
//!
//! A scan examines one file after the other. It can see a log before a rotation, and the log's copy
//! after it. The copy would then count as a new file, and be read a second time. To prevent that,
//! the scan collects all files and then checks again those that could be mistaken for each other. A
//! file that has moved or was emptied is left to the next scan, and so is any file that may be its
//! copy.

use std::collections::HashSet;

use super::contents::FileContents;
use super::found::FoundFile;
use super::known::KnownFile;
use super::matching::Scan;
use super::names::family;
use super::rank::MatchRank;
use crate::common::disk;
use crate::common::identity::FileStamp;

impl Scan<'_> {
    /// Checks again the files whose names are related to new or missing files, and undoes the
    /// matches that no longer hold. Call this after the last file is collected.
    pub(super) fn recheck(&mut self) {
        let new = self
            .found
            .iter()
            .filter(|found| found.owner.is_none())
            .map(|found| &*found.path);
        let missing = self
            .known
            .iter()
            .filter(|known_file| known_file.matched.is_none() && !known_file.is_gone());
        let families: HashSet<String> = new
            .chain(missing.filter_map(KnownFile::path))
            .map(family)
            .collect();
        if families.is_empty() {
            return;
        }
        for found_index in 0..self.found.len() {
            let Some(found) = self
                .found
                .get(found_index)
                .filter(|found| families.contains(&family(&found.path)))
            else {
                continue;
            };
            match disk::metadata(&found.path).map(|meta| FileStamp::of(&meta)) {
                Ok(now) if now == found.stamp => {}
                Ok(now) if now.is_same_file(&found.stamp) && self.has_only_grown(found_index) => {
                    // An unmatched file may be a copy that was completed meanwhile, so discard what
                    // was read of it.
                    if let Some(found) = self
                        .found
                        .get_mut(found_index)
                        .filter(|found| found.owner.is_none())
                    {
                        found.stamp = now;
                        found.contents = None;
                    }
                }
                Ok(_) | Err(_) => self.postpone(found_index),
            }
        }
    }

    /// Whether a found file still has its name, and the data by which it was matched.
    pub(super) fn has_only_grown(&self, found_index: usize) -> bool {
        let Some(found) = self.found.get(found_index) else {
            return false;
        };
        let Ok((file, stamp)) = found.reopen() else {
            return false;
        };
        let known_file = match found.owner {
            Some(known_index) if !found.is_compressed() => self.known.get(known_index),
            _ => None,
        };
        let contents = FileContents::plain(file, stamp.size);
        stamp.size >= found.stamp.size
            && known_file.is_none_or(|known_file| {
                let had_all = known_file
                    .matched
                    .is_some_and(|(_, rank)| rank >= MatchRank::Successor);
                let mut proofs = known_file.splits.iter().map(|known_split| {
                    contents.check_hashes(&known_file.id, &known_split.position)
                });
                proofs
                    .all(|proof| proof.is_ok_and(|proof| proof.begins && (proof.tail || !had_all)))
            })
    }

    /// Leaves a found file to the next scan.
    pub(super) fn postpone(&mut self, found_index: usize) {
        let Some(found) = self.found.get_mut(found_index) else {
            return;
        };
        found.is_postponed = true;
        found.is_unavailable = true;
        self.saw_rotation = true;
        if let Some(known_file) = found
            .owner
            .take()
            .and_then(|known_index| self.known.get_mut(known_index))
        {
            known_file.matched = None;
        }
    }

    /// Hides the known files whose own file is postponed, and postpones their copies. Call it after
    /// the matching.
    pub(super) fn hide_postponed(&mut self) {
        let postponed = || self.found.iter().filter(|found| found.is_postponed);
        let inodes: HashSet<u64> = postponed().map(|found| found.stamp.inode).collect();
        // A compressed file may belong to a plain one that has no split yet.
        let plain: HashSet<String> = postponed()
            .filter(|found| !found.is_compressed())
            .map(|found| family(&found.path))
            .collect();
        let is_compressed_copy = |found: &FoundFile| {
            found.owner.is_none() && found.is_compressed() && plain.contains(&family(&found.path))
        };
        let mut copies: Vec<usize> = (0..)
            .zip(&self.found)
            .filter(|(_, found)| is_compressed_copy(found))
            .map(|(found_index, _)| found_index)
            .collect();
        for known_file in self
            .known
            .iter_mut()
            .filter(|known_file| inodes.contains(&known_file.inode()))
        {
            known_file.is_hidden = true;
            known_file.was_cut = false;
            copies.extend(known_file.matched.map(|(found_index, _)| found_index));
        }
        for found_index in copies {
            self.postpone(found_index);
        }
    }
}
