//! Keeps a scan from acting on a rotation that happened while it ran.
//!
//! A scan looks at one file after the other. It can see a log before a rotation, and its copy after
//! it. The copy would then count as a new file, and be read a second time. So once all files are
//! collected, the scan looks again at those that could be mistaken for each other. A file that has
//! moved or was emptied is left to the next scan, and so is any file that may be its copy.

use std::collections::HashSet;

use super::contents::Contents;
use super::found::FoundFile;
use super::matching::Scan;
use super::names::family;
use super::rank::Rank;
use crate::common::disk;
use crate::common::identity::Stamp;

impl Scan<'_> {
    /// Looks again at the relatives of new and of missing files, and undoes the matches that no
    /// longer hold. Call it after the last file is collected.
    pub(super) fn recheck(&mut self) {
        let new = self
            .found
            .iter()
            .filter(|found| found.owner.is_none())
            .map(|found| &*found.path);
        let missing = self
            .known
            .iter()
            .filter(|group| group.matched.is_none() && !group.is_gone());
        let families: HashSet<String> = new
            .chain(missing.filter_map(|group| Some(group.last()?.place.path())))
            .map(family)
            .collect();
        if families.is_empty() {
            return;
        }
        for at in 0..self.found.len() {
            let Some(found) = self
                .found
                .get(at)
                .filter(|found| families.contains(&family(&found.path)))
            else {
                continue;
            };
            match disk::metadata(&found.path).map(|meta| Stamp::of(&meta)) {
                Ok(now) if now == found.stamp => {}
                Ok(now) if now.is_same_file(&found.stamp) && self.has_only_grown(at) => {
                    // It may be a copy that was completed meanwhile.
                    if let Some(found) =
                        self.found.get_mut(at).filter(|found| found.owner.is_none())
                    {
                        found.stamp = now;
                        found.contents = None;
                    }
                }
                Ok(_) | Err(_) => self.postpone(at),
            }
        }
    }

    /// Whether a found file still has its name, and the data by which it was matched.
    pub(super) fn has_only_grown(&self, at: usize) -> bool {
        let Some(found) = self.found.get(at) else {
            return false;
        };
        let Ok((file, stamp)) = found.reopen() else {
            return false;
        };
        let group = match found.owner {
            Some(number) if !found.is_compressed() => self.known.get(number),
            _ => None,
        };
        let contents = Contents::plain(file, stamp.size);
        stamp.size >= found.stamp.size
            && group.is_none_or(|group| {
                let had_all = group
                    .matched
                    .is_some_and(|(_, rank)| rank >= Rank::Successor);
                let mut proofs = group
                    .parts
                    .iter()
                    .map(|part| contents.proof(&group.id, &part.place));
                proofs
                    .all(|proof| proof.is_ok_and(|proof| proof.begins && (proof.tail || !had_all)))
            })
    }

    /// Leaves a found file to the next scan.
    pub(super) fn postpone(&mut self, at: usize) {
        let Some(found) = self.found.get_mut(at) else {
            return;
        };
        found.is_postponed = true;
        found.waits = true;
        self.saw_rotation = true;
        if let Some(group) = found
            .owner
            .take()
            .and_then(|number| self.known.get_mut(number))
        {
            group.matched = None;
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
        let is_packed_copy = |found: &FoundFile| {
            found.owner.is_none() && found.is_compressed() && plain.contains(&family(&found.path))
        };
        let mut copies: Vec<usize> = (0..)
            .zip(&self.found)
            .filter(|(_, found)| is_packed_copy(found))
            .map(|(at, _)| at)
            .collect();
        for group in self
            .known
            .iter_mut()
            .filter(|group| inodes.contains(&group.inode()))
        {
            group.is_hidden = true;
            group.was_cut = false;
            copies.extend(group.matched.map(|(at, _)| at));
        }
        for at in copies {
            self.postpone(at);
        }
    }
}
