//! One scan of all files. It ranks every plausible pair of a known and a found file, and
//! takes the most certain matches first. Each split gets one file.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::io::ErrorKind;
use std::path::PathBuf;

use tokio::time::Instant;
use weir_records::source::SourceError;

use super::cache::LastMatches;
use super::candidates::CandidateIndex;
use super::compare::{compare_file, has_creation_times, unchanged_compressed};
use super::contents::sampled_offsets;
use super::finished;
use super::found::{self, FoundFile, SearchCriteria, links, warn_unreadable};
use super::known::{KnownFile, KnownSplit};
use super::names::family;
use super::ranges;
use super::rank::{FileLocation, MatchRank, MatchVerdict, RankContext};
use super::scanner::Scanner;
use crate::codes;
use crate::common::errors::{is_broken, stop, unreadable};
use crate::common::identity::FileId;
use crate::common::pattern::PatternMatches;

/// Maximum number of files that a scan keeps open for its later steps.
const MAX_OPEN_FILES: usize = 64;

/// The state of one scan.
pub(super) struct Scan<'a> {
    pub(super) scanner: &'a Scanner,
    pub(super) now: Instant,
    pub(super) is_first: bool,
    /// The known files, sorted by id. New files are appended after the matching.
    pub(super) known: Vec<KnownFile>,
    pub(super) found: Vec<FoundFile>,
    pub(super) listed: PatternMatches,
    /// Whether files have moved during this scan, so that it may have missed some.
    pub(super) saw_rotation: bool,
    /// Whether creation times are reliable, per device.
    reliable_creation_times: BTreeMap<u64, bool>,
    /// The indexes of the found files that may be open, oldest first.
    kept_open: VecDeque<usize>,
}

impl<'a> Scan<'a> {
    /// Lists the matching paths and the known files.
    pub(super) fn new(scanner: &'a Scanner) -> Result<Self, SourceError> {
        let listed = scanner.list()?;
        if let Some((path, error)) = listed.problems.first() {
            warn_unreadable(scanner, path, error);
        }
        let found::SearchResult {
            found,
            saw_rotation,
        } = found::named(scanner, &listed)?;
        let (known, is_first) = {
            let history = scanner.history();
            let mut files: BTreeMap<&FileId, Vec<KnownSplit>> = BTreeMap::new();
            for (split, state) in &history.files {
                let known_split = KnownSplit {
                    split: split.clone(),
                    name: state.name.clone(),
                    position: state.position.clone(),
                };
                files
                    .entry(&state.name.file)
                    .or_insert_with(|| Vec::with_capacity(1))
                    .push(known_split);
            }
            let known_file = |(id, mut splits): (&FileId, Vec<KnownSplit>)| {
                splits.sort_by_key(|known_split| {
                    (
                        known_split.name.range.from,
                        known_split.name.range.to.unwrap_or(u64::MAX),
                    )
                });
                KnownFile {
                    id: id.clone(),
                    splits,
                    matched: None,
                    was_cut: false,
                    is_hidden: false,
                    is_finished: false,
                }
            };
            (
                files.into_iter().map(known_file).collect::<Vec<_>>(),
                !history.has_scanned,
            )
        };
        for known_file in &known {
            if !ranges::are_complete(
                known_file
                    .splits
                    .iter()
                    .map(|known_split| known_split.name.range),
            ) {
                return Err(stop(
                    codes::BAD_POSITION,
                    format!(
                        "the ledger does not contain a read position for every byte range of {}",
                        known_file.id
                    ),
                ));
            }
        }
        let now = scanner.state.timeouts.now();
        Ok(Self {
            scanner,
            now,
            is_first,
            known,
            found,
            listed,
            saw_rotation,
            reliable_creation_times: BTreeMap::new(),
            kept_open: VecDeque::new(),
        })
    }

    pub(super) fn pair(
        &self,
        known_index: usize,
        found_index: usize,
    ) -> Option<(&KnownFile, &FoundFile)> {
        self.known.get(known_index).zip(self.found.get(found_index))
    }

    /// Keeps only one known file, in order to open its split, and the found files that may be it.
    pub(super) fn only(&mut self, id: &FileId, before: &LastMatches) {
        self.known.retain(|known_file| known_file.id == *id);
        self.found.retain(|found| {
            before
                .get(&found.path)
                .is_none_or(|(stamp, other, _)| other == id || stamp.inode != found.stamp.inode)
        });
    }

    /// Matches found files to known files. `before` holds the results of the previous scan.
    pub(super) fn match_all(&mut self, before: &LastMatches) -> Result<(), SourceError> {
        self.match_unchanged(before, 0);
        let inodes = self.by_inode();
        self.match_own(&inodes, 0)?;
        let named = self.found.len();
        self.search_beside();
        self.match_unchanged(before, named);
        self.match_own(&inodes, named)?;
        self.recheck();
        self.match_others()?;
        self.hide_postponed();
        Ok(())
    }

    /// Lets each file that is unchanged since the previous scan keep its match. Only the found
    /// files from index `from` on are considered.
    fn match_unchanged(&mut self, before: &LastMatches, from: usize) {
        for (found_index, found) in self.found.iter_mut().enumerate().skip(from) {
            let Some((_, id, rank)) = before
                .get(&found.path)
                .filter(|(stamp, ..)| *stamp == found.stamp)
            else {
                continue;
            };
            let Ok(known_index) = self
                .known
                .binary_search_by(|known_file| known_file.id.cmp(id))
            else {
                continue;
            };
            if let Some(known_file) = self
                .known
                .get_mut(known_index)
                .filter(|known_file| known_file.matched.is_none())
            {
                if known_file.is_compressed() != found.is_compressed() {
                    found.detect_compression();
                }
                known_file.matched = Some((found_index, *rank));
                found.owner = Some(known_index);
            }
        }
    }

    fn by_inode(&self) -> HashMap<u64, Vec<usize>> {
        let mut inodes: HashMap<u64, Vec<usize>> = HashMap::new();
        for (known_index, known_file) in self.known.iter().enumerate() {
            inodes
                .entry(known_file.inode())
                .or_default()
                .push(known_index);
        }
        inodes
    }

    /// Matches files by inode, which is the strongest evidence.
    fn match_own(
        &mut self,
        inodes: &HashMap<u64, Vec<usize>>,
        from: usize,
    ) -> Result<(), SourceError> {
        for found_index in from..self.found.len() {
            let Some(found) = self
                .found
                .get_mut(found_index)
                .filter(|found| found.owner.is_none())
            else {
                continue;
            };
            let known = inodes
                .get(&found.stamp.inode)
                .into_iter()
                .flatten()
                .copied();
            found.candidates = known
                .filter(|known_index| {
                    self.known
                        .get(*known_index)
                        .is_some_and(|known_file| known_file.matched.is_none())
                })
                .collect();
            if found.candidates.is_empty() || found.stamp.size == 0 {
                continue;
            }
            let sure = self
                .verdicts(found_index, false)?
                .into_iter()
                .filter(|(_, verdict)| verdict.rank.is_some_and(|rank| rank >= MatchRank::Beside));
            if let Some((known_index, verdict)) =
                sure.max_by_key(|(known_index, verdict)| (verdict.rank, self.proven(*known_index)))
            {
                self.match_one(found_index, known_index, verdict);
            }
        }
        Ok(())
    }

    /// Adds nearby files that do not match the patterns but may be rotated files.
    fn search_beside(&mut self) {
        let follow = self.scanner.config.follow;
        let mut wanted = SearchCriteria::default();
        for known_file in self
            .known
            .iter()
            .filter(|known_file| known_file.matched.is_none())
        {
            let known_split = match known_file.last() {
                Some(known_split) if !known_file.is_gone() => known_split,
                _ => {
                    if follow {
                        wanted.inodes.insert(known_file.inode());
                    }
                    continue;
                }
            };
            wanted.inodes.insert(known_file.inode());
            for path in links(known_split.position.path()) {
                wanted.families.insert(family(&path));
            }
            wanted.add_folders(known_split.position.path(), &self.listed.folders);
        }
        if follow {
            let written_out = self
                .scanner
                .selection
                .patterns
                .iter()
                .filter(|pattern| pattern.is_one_path())
                .map(|pattern| PathBuf::from(&pattern.text));
            for path in written_out.chain(self.listed.paths.keys().cloned()) {
                for path in links(&path) {
                    wanted.families.insert(family(&path));
                }
                wanted.add_folders(&path, &self.listed.folders);
            }
            wanted.inodes.extend(self.scanner.history().partial.keys());
        } else if wanted.inodes.is_empty() {
            return;
        }
        for folder in &self.listed.folders {
            wanted.folders.insert(folder.clone(), FileLocation::Beside);
        }
        let beside = found::beside(&wanted, &self.found);
        self.saw_rotation |= beside.saw_rotation;
        self.found.extend(beside.found);
    }

    /// Finds the files that were copied, compressed or replaced.
    fn match_others(&mut self) -> Result<(), SourceError> {
        self.skip_compressed_twins();
        if self
            .known
            .iter()
            .all(|known_file| known_file.matched.is_some())
        {
            return Ok(());
        }
        let index = CandidateIndex::of(&self.known, &self.found);
        let mut pairs = Vec::new();
        for found_index in 0..self.found.len() {
            let is_open = |found: &&mut FoundFile| {
                found.owner.is_none() && found.stamp.size > 0 && !found.is_unavailable
            };
            let Some(found) = self.found.get_mut(found_index).filter(is_open) else {
                continue;
            };
            let mut candidates: BTreeSet<usize> = found.candidates.iter().copied().collect();
            candidates.extend(index.candidates(found, &self.known));
            let before = found.candidates.len();
            found.candidates = candidates.into_iter().collect();
            if found.candidates.is_empty() {
                continue;
            }
            // The new candidates may need samples at other offsets.
            if found.candidates.len() > before && found.is_compressed() {
                found.contents = None;
            }
            pairs.extend(
                self.verdicts(found_index, false)?
                    .into_iter()
                    .map(|(known_index, verdict)| (found_index, known_index, verdict)),
            );
        }
        self.match_pairs(pairs);
        self.mark_cut();
        // A second pass for truncated files, which also accepts a partial copy.
        let mut pairs = Vec::new();
        for found_index in 0..self.found.len() {
            let Some(found) = self
                .found
                .get(found_index)
                .filter(|found| found.owner.is_none())
            else {
                continue;
            };
            let is_cut = |known_index: &usize| {
                self.known
                    .get(*known_index)
                    .is_some_and(|known_file| known_file.matched.is_none() && known_file.was_cut)
            };
            if found.candidates.iter().any(is_cut) && !found.is_unavailable {
                pairs.extend(
                    self.verdicts(found_index, true)?
                        .into_iter()
                        .map(|(known_index, verdict)| (found_index, known_index, verdict)),
                );
            }
        }
        self.match_pairs(pairs);
        Ok(())
    }

    /// Ignores a compressed file while its uncompressed original exists. The compressed file may be
    /// incomplete, and the original is better evidence.
    fn skip_compressed_twins(&mut self) {
        let plain: BTreeSet<PathBuf> = self
            .found
            .iter()
            .filter(|found| !found.is_compressed())
            .map(|found| found.path.clone())
            .collect();
        for found in self.found.iter_mut().filter(|found| found.owner.is_none()) {
            found.has_plain_twin = found.plain_path().is_some_and(|path| plain.contains(&path));
            found.is_unavailable |= found.has_plain_twin;
        }
    }

    /// Marks the known files whose inode exists but is empty or has different contents.
    fn mark_cut(&mut self) {
        let there: HashMap<u64, &FoundFile> = self
            .found
            .iter()
            .map(|found| (found.stamp.inode, found))
            .collect();
        for known_file in self
            .known
            .iter_mut()
            .filter(|known_file| known_file.matched.is_none())
        {
            let created_nanos = known_file
                .last()
                .and_then(|known_split| known_split.position.evidence.created_nanos);
            let Some(found) = there.get(&known_file.inode()) else {
                continue;
            };
            if found.stamp.created_nanos.is_none()
                || created_nanos.is_none()
                || found.stamp.created_nanos == created_nanos
            {
                known_file.is_hidden = found.is_unavailable && !found.has_plain_twin;
                known_file.was_cut |= !known_file.is_hidden;
            }
        }
    }

    /// Takes the most certain matches first, one file per split.
    fn match_pairs(&mut self, mut pairs: Vec<(usize, usize, MatchVerdict)>) {
        let key = |(found_index, known_index, verdict): &(usize, usize, MatchVerdict)| {
            let pair = self.pair(*known_index, *found_index);
            let same_path = pair.is_some_and(|(known, found)| known.path() == Some(&found.path));
            let apart = pair
                .and_then(|(known, found)| {
                    Some(known.modified_nanos()?.abs_diff(found.stamp.modified_nanos))
                })
                .unwrap_or(u64::MAX);
            (
                std::cmp::Reverse(verdict.rank),
                !same_path,
                std::cmp::Reverse(self.proven(*known_index)),
                apart,
            )
        };
        pairs.sort_by_cached_key(key);
        for (found_index, known_index, verdict) in pairs {
            if let Some(known_file) = self.known.get_mut(known_index) {
                known_file.was_cut |= verdict.was_overwritten;
            }
            self.match_one(found_index, known_index, verdict);
        }
    }

    fn match_one(&mut self, found_index: usize, known_index: usize, verdict: MatchVerdict) {
        let (Some(found), Some(known_file)) = (
            self.found.get_mut(found_index),
            self.known.get_mut(known_index),
        ) else {
            return;
        };
        if found.owner.is_some() || known_file.matched.is_some() {
            return;
        }
        if let Some(rank) = verdict.rank {
            known_file.matched = Some((found_index, rank));
            found.owner = Some(known_index);
        }
        if let Some(ambiguity) = verdict.ambiguity {
            found.ambiguity = Some((ambiguity, known_index));
        }
    }

    /// The farthest offset ever read in a known file. More bytes make a match more certain.
    fn proven(&self, known_index: usize) -> u64 {
        self.known
            .get(known_index)
            .and_then(KnownFile::last)
            .map_or(0, |known_split| known_split.position.cursor.offset)
    }

    /// Compares a found file with each of its candidates.
    fn verdicts(
        &mut self,
        found_index: usize,
        cut_short: bool,
    ) -> Result<Vec<(usize, MatchVerdict)>, SourceError> {
        let Some(found) = self.found.get_mut(found_index) else {
            return Ok(Vec::new());
        };
        let known: Vec<(usize, &KnownFile)> = found
            .candidates
            .iter()
            .filter_map(|known_index| Some((*known_index, self.known.get(*known_index)?)))
            .filter(|(_, known_file)| known_file.matched.is_none())
            .collect();
        let reliable_creation_times = &mut self.reliable_creation_times;
        let device = found.device;
        let has_creation_times = *reliable_creation_times
            .entry(device)
            .or_insert_with(|| has_creation_times(&found.path));
        if known
            .iter()
            .any(|(_, known_file)| known_file.is_compressed() != found.is_compressed())
        {
            found.detect_compression();
        }
        if let Some(known_index) = unchanged_compressed(found, &known) {
            return Ok(vec![(
                known_index,
                MatchVerdict {
                    rank: Some(MatchRank::Itself),
                    was_overwritten: false,
                    ambiguity: None,
                },
            )]);
        }
        if found.contents.is_none() {
            let ends = known
                .iter()
                .flat_map(|(_, known_file)| &known_file.splits)
                .flat_map(|known_split| sampled_offsets(&known_split.position))
                .collect();
            match found.open(&ends) {
                Ok(()) => {}
                Err(error) if is_broken(&error) && found.is_compressed() => {
                    found.is_unavailable = true;
                    return Ok(Vec::new());
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    self.postpone(found_index);
                    return Ok(Vec::new());
                }
                Err(error)
                    if self.scanner.config.follow || found.location != FileLocation::Named =>
                {
                    warn_unreadable(self.scanner, &found.path, &error);
                    found.is_unavailable = true;
                    return Ok(Vec::new());
                }
                Err(error) => return Err(unreadable(&found.path, &error)),
            }
        }
        let Some(contents) = &found.contents else {
            return Ok(Vec::new());
        };
        let seen = found.facts(contents.length);
        let mut verdicts = Vec::new();
        for &(known_index, known_file) in &known {
            let leads_to: Vec<PathBuf> = known_file
                .path()
                .map_or_default(|path| links(path).skip(1).collect());
            let identity = self.scanner.config.identity;
            let context = RankContext {
                identity,
                first_scan: self.is_first,
                cut_short: cut_short && known_file.was_cut,
                has_creation_times,
                leads_to: &leads_to,
            };

            let verdict = compare_file(known_file, &seen, contents, &context)
                .and_then(|verdict| {
                    finished::confirm(verdict, known_file, &known, found, &self.scanner.config)
                })
                .map_err(|error| unreadable(&found.path, &error))?;
            verdicts.push((known_index, verdict));
        }
        self.limit_open_files(found_index);
        Ok(verdicts)
    }

    /// Notes that a found file is open, and closes the oldest one above [`MAX_OPEN_FILES`]. Call
    /// this after each use of a file's contents. A step that needs a closed file opens it again.
    pub(super) fn limit_open_files(&mut self, found_index: usize) {
        if self
            .found
            .get(found_index)
            .is_some_and(|found| found.contents.is_some())
            && !self.kept_open.contains(&found_index)
        {
            self.kept_open.push_back(found_index);
        }
        if self.kept_open.len() > MAX_OPEN_FILES
            && let Some(oldest) = self
                .kept_open
                .pop_front()
                .and_then(|oldest| self.found.get_mut(oldest))
        {
            oldest.close();
        }
    }
}
