//! One scan of all files. It ranks every plausible pair of a known and a found file, and
//! takes the most certain matches first. Each split gets one file.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::io::ErrorKind;
use std::path::PathBuf;

use tokio::time::Instant;
use weir_records::source::SourceError;

use super::cache::Stamps;
use super::candidates::Index;
use super::compare::{knows_birth, of_all_parts, unchanged_compressed};
use super::contents::asked;
use super::found::{self, FoundFile, Wanted, links, warn_unreadable};
use super::known::{KnownFile, Part};
use super::names::family;
use super::ranges;
use super::rank::{Context, Location, Rank, Verdict};
use super::scanner::Scanner;
use crate::codes;
use crate::common::errors::{is_broken, stop, unreadable};
use crate::common::identity::{FileId, read_at_most};
use crate::common::pattern::Listed;
use crate::text::blocks::Compression;

/// Maximum number of files that a scan keeps open for its later steps.
const MAX_OPEN_FILES: usize = 64;

/// The state of one scan.
pub(super) struct Scan<'a> {
    pub(super) scanner: &'a Scanner,
    pub(super) now: Instant,
    pub(super) is_first: bool,
    /// In the order of their ids. New files are appended after the matching.
    pub(super) known: Vec<KnownFile>,
    pub(super) found: Vec<FoundFile>,
    pub(super) listed: Listed,
    /// Files have moved during this scan, so it may have missed some.
    pub(super) saw_rotation: bool,
    /// Whether creation times are reliable, per device.
    births: BTreeMap<u64, bool>,
    /// The found files that may be open, oldest first.
    kept_open: VecDeque<usize>,
}

impl<'a> Scan<'a> {
    /// Lists the matching paths and the known files.
    pub(super) fn new(scanner: &'a Scanner) -> Result<Self, SourceError> {
        let listed = scanner.list()?;
        if let Some((path, error)) = listed.problems.first() {
            warn_unreadable(scanner, path, error);
        }
        let found::Collected {
            found,
            saw_rotation,
        } = found::named(scanner, &listed)?;
        let (known, is_first) = {
            let history = scanner.history();
            let mut files: BTreeMap<&FileId, Vec<Part>> = BTreeMap::new();
            for (split, state) in &history.files {
                let part = Part {
                    split: split.clone(),
                    name: state.name.clone(),
                    place: state.place.clone(),
                };
                files
                    .entry(&state.name.file)
                    .or_insert_with(|| Vec::with_capacity(1))
                    .push(part);
            }
            let group = |(id, mut parts): (&FileId, Vec<Part>)| {
                parts.sort_by_key(|part| {
                    (part.name.range.from, part.name.range.to.unwrap_or(u64::MAX))
                });
                KnownFile {
                    id: id.clone(),
                    parts,
                    matched: None,
                    was_cut: false,
                    is_hidden: false,
                }
            };
            (
                files.into_iter().map(group).collect::<Vec<_>>(),
                !history.has_scanned,
            )
        };
        for group in &known {
            if !ranges::are_complete(group.parts.iter().map(|part| part.name.range)) {
                return Err(stop(
                    codes::BAD_POSITION,
                    format!(
                        "the ledger does not hold positions of all ranges of {}",
                        group.id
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
            births: BTreeMap::new(),
            kept_open: VecDeque::new(),
        })
    }

    /// Keeps only one known file, in order to open its split, and the found files that may be it.
    pub(super) fn only(&mut self, id: &FileId, before: &Stamps) {
        self.known.retain(|group| group.id == *id);
        self.found.retain(|found| {
            before
                .get(&found.path)
                .is_none_or(|(stamp, other, _)| other == id || stamp.inode != found.stamp.inode)
        });
    }

    /// Matches found files to known files. `before` holds the results of the previous scan.
    pub(super) fn match_all(&mut self, before: &Stamps) -> Result<(), SourceError> {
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

    /// A file that is unchanged since the previous scan keeps its match.
    fn match_unchanged(&mut self, before: &Stamps, from: usize) {
        for (at, found) in self.found.iter_mut().enumerate().skip(from) {
            let Some((_, id, rank)) = before
                .get(&found.path)
                .filter(|(stamp, ..)| *stamp == found.stamp)
            else {
                continue;
            };
            let Ok(number) = self.known.binary_search_by(|group| group.id.cmp(id)) else {
                continue;
            };
            if let Some(group) = self
                .known
                .get_mut(number)
                .filter(|group| group.matched.is_none())
            {
                group.matched = Some((at, *rank));
                found.owner = Some(number);
            }
        }
    }

    fn by_inode(&self) -> HashMap<u64, Vec<usize>> {
        let mut inodes: HashMap<u64, Vec<usize>> = HashMap::new();
        for (number, group) in self.known.iter().enumerate() {
            inodes.entry(group.inode()).or_default().push(number);
        }
        inodes
    }

    /// Matches files by inode, which is the strongest evidence.
    fn match_own(
        &mut self,
        inodes: &HashMap<u64, Vec<usize>>,
        from: usize,
    ) -> Result<(), SourceError> {
        for at in from..self.found.len() {
            let Some(found) = self.found.get_mut(at).filter(|found| found.owner.is_none()) else {
                continue;
            };
            let known = inodes
                .get(&found.stamp.inode)
                .into_iter()
                .flatten()
                .copied();
            found.candidates = known
                .filter(|number| {
                    self.known
                        .get(*number)
                        .is_some_and(|group| group.matched.is_none())
                })
                .collect();
            if found.candidates.is_empty() || found.stamp.size == 0 {
                continue;
            }
            let sure = self
                .verdicts(at, false)?
                .into_iter()
                .filter(|(_, verdict)| verdict.is.is_some_and(|rank| rank >= Rank::Beside));
            if let Some((number, verdict)) =
                sure.max_by_key(|(number, verdict)| (verdict.is, self.proven(*number)))
            {
                self.match_one(at, number, verdict);
            }
        }
        Ok(())
    }

    /// Adds nearby files that do not match the patterns but may be rotated files.
    fn search_beside(&mut self) {
        let follow = self.scanner.config.follow;
        let mut wanted = Wanted::default();
        for group in self.known.iter().filter(|group| group.matched.is_none()) {
            let part = match group.last() {
                Some(part) if !group.is_gone() => part,
                _ => {
                    if follow {
                        wanted.inodes.insert(group.inode());
                    }
                    continue;
                }
            };
            wanted.inodes.insert(group.inode());
            for path in links(part.place.path()) {
                wanted.families.insert(family(&path));
            }
            wanted.add_folders(part.place.path(), &self.listed.folders);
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
            wanted.folders.insert(folder.clone(), Location::Beside);
        }
        let beside = found::beside(&wanted, &self.found);
        self.saw_rotation |= beside.saw_rotation;
        self.found.extend(beside.found);
    }

    /// Finds the files that were copied, compressed or replaced.
    fn match_others(&mut self) -> Result<(), SourceError> {
        self.pass_over_packed_twins();
        if self.known.iter().all(|group| group.matched.is_some()) {
            return Ok(());
        }
        let index = Index::of(&self.known, &self.found);
        let mut pairs = Vec::new();
        for at in 0..self.found.len() {
            let is_open = |found: &&mut FoundFile| {
                found.owner.is_none() && found.stamp.size > 0 && !found.waits
            };
            let Some(found) = self.found.get_mut(at).filter(is_open) else {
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
                self.verdicts(at, false)?
                    .into_iter()
                    .map(|(number, verdict)| (at, number, verdict)),
            );
        }
        self.match_pairs(pairs);
        self.mark_cut();
        // For a truncated file, accept a partial copy too.
        let mut pairs = Vec::new();
        for at in 0..self.found.len() {
            let Some(found) = self.found.get(at).filter(|found| found.owner.is_none()) else {
                continue;
            };
            let is_cut = |number: &usize| {
                self.known
                    .get(*number)
                    .is_some_and(|group| group.matched.is_none() && group.was_cut)
            };
            if found.candidates.iter().any(is_cut) && !found.waits {
                pairs.extend(
                    self.verdicts(at, true)?
                        .into_iter()
                        .map(|(number, verdict)| (at, number, verdict)),
                );
            }
        }
        self.match_pairs(pairs);
        Ok(())
    }

    /// Ignores a compressed file while its uncompressed original exists. The compressed file may be
    /// incomplete, and the original is better evidence.
    fn pass_over_packed_twins(&mut self) {
        let plain: BTreeSet<PathBuf> = self
            .found
            .iter()
            .filter(|found| !found.is_compressed())
            .map(|found| found.path.clone())
            .collect();
        for found in self.found.iter_mut().filter(|found| found.owner.is_none()) {
            found.is_twin = found.plain_path().is_some_and(|path| plain.contains(&path));
            found.waits |= found.is_twin;
        }
    }

    /// Marks the known files whose inode exists but is empty or has different contents.
    fn mark_cut(&mut self) {
        let there: HashMap<u64, &FoundFile> = self
            .found
            .iter()
            .map(|found| (found.stamp.inode, found))
            .collect();
        for group in self
            .known
            .iter_mut()
            .filter(|group| group.matched.is_none())
        {
            let born = group
                .last()
                .and_then(|part| part.place.evidence.created_nanos);
            let Some(found) = there.get(&group.inode()) else {
                continue;
            };
            if found.stamp.born.is_none() || born.is_none() || found.stamp.born == born {
                group.is_hidden = found.waits && !found.is_twin;
                group.was_cut |= !group.is_hidden;
            }
        }
    }

    /// Takes the most certain matches first, one file per split.
    fn match_pairs(&mut self, mut pairs: Vec<(usize, usize, Verdict)>) {
        let key = |(at, number, verdict): &(usize, usize, Verdict)| {
            let place = self
                .known
                .get(*number)
                .and_then(KnownFile::last)
                .map(|part| &part.place);
            let found = self.found.get(*at);
            let same_path = place
                .zip(found)
                .is_some_and(|(place, found)| place.path() == found.path);
            let apart = place
                .and_then(|place| place.evidence.modified_nanos)
                .zip(found)
                .map_or(u64::MAX, |(then, found)| then.abs_diff(found.stamp.changed));
            (
                std::cmp::Reverse(verdict.is),
                !same_path,
                std::cmp::Reverse(self.proven(*number)),
                apart,
            )
        };
        pairs.sort_by_cached_key(key);
        for (at, number, verdict) in pairs {
            if let Some(group) = self.known.get_mut(number) {
                group.was_cut |= verdict.was;
            }
            self.match_one(at, number, verdict);
        }
    }

    fn match_one(&mut self, at: usize, number: usize, verdict: Verdict) {
        let (Some(found), Some(group)) = (self.found.get_mut(at), self.known.get_mut(number))
        else {
            return;
        };
        if found.owner.is_some() || group.matched.is_some() {
            return;
        }
        if let Some(rank) = verdict.is {
            group.matched = Some((at, rank));
            found.owner = Some(number);
        }
        if let Some(doubt) = verdict.doubt {
            found.doubt = Some((doubt, number));
        }
    }

    /// How many bytes of a file are known.
    fn proven(&self, number: usize) -> u64 {
        self.known
            .get(number)
            .and_then(KnownFile::last)
            .map_or(0, |part| part.place.cursor.offset)
    }

    /// Compares a found file with each of its candidates.
    fn verdicts(
        &mut self,
        at: usize,
        cut_short: bool,
    ) -> Result<Vec<(usize, Verdict)>, SourceError> {
        let Some(found) = self.found.get_mut(at) else {
            return Ok(Vec::new());
        };
        let open = |number: &&usize| {
            self.known
                .get(**number)
                .is_some_and(|group| group.matched.is_none())
        };
        let known: Vec<(usize, &KnownFile)> = found
            .candidates
            .iter()
            .filter(open)
            .filter_map(|number| Some((*number, self.known.get(*number)?)))
            .collect();
        let births = &mut self.births;
        let device = found.device;
        let knows_birth = *births
            .entry(device)
            .or_insert_with(|| knows_birth(&found.path));
        if !found.is_compressed()
            && known.iter().any(|(_, group)| {
                group
                    .last()
                    .is_some_and(|part| part.place.evidence.compressed)
            })
        {
            // It may have been renamed.
            let first = found
                .reopen()
                .and_then(|(file, _)| read_at_most(&file, 0, 4));
            found.compression =
                first.map_or(Compression::None, |first| Compression::by_content(&first));
        }
        if let Some(number) = unchanged_compressed(found, &known) {
            return Ok(vec![(
                number,
                Verdict {
                    is: Some(Rank::Itself),
                    was: false,
                    doubt: None,
                },
            )]);
        }
        if found.contents.is_none() {
            let ends = known
                .iter()
                .flat_map(|(_, group)| &group.parts)
                .flat_map(|part| asked(&part.place))
                .collect();
            match found.open(&ends) {
                Ok(()) => {}
                Err(error) if is_broken(&error) && found.is_compressed() => {
                    found.waits = true;
                    return Ok(Vec::new());
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    self.postpone(at);
                    return Ok(Vec::new());
                }
                Err(error) if self.scanner.config.follow || found.location != Location::Named => {
                    warn_unreadable(self.scanner, &found.path, &error);
                    found.waits = true;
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
        for (number, group) in known {
            let leads_to: Vec<PathBuf> = group
                .last()
                .map(|part| links(part.place.path()).skip(1).collect())
                .unwrap_or_default();
            let identity = self.scanner.config.identity;
            let context = Context {
                identity,
                first_scan: self.is_first,
                cut_short: cut_short && group.was_cut,
                knows_birth,
                leads_to: &leads_to,
            };

            let verdict = of_all_parts(group, &seen, contents, &context)
                .map_err(|error| unreadable(&found.path, &error))?;
            verdicts.push((number, verdict));
        }
        self.put_aside(at);
        Ok(verdicts)
    }

    /// Call this after each use of a file's contents. It closes the oldest file above the limit. A
    /// step that needs that file opens it again.
    pub(super) fn put_aside(&mut self, at: usize) {
        if self
            .found
            .get(at)
            .is_some_and(|found| found.contents.is_some())
            && !self.kept_open.contains(&at)
        {
            self.kept_open.push_back(at);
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
