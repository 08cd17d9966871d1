//! Handles files that belong to no known split: it creates the splits of new files, and ignores old
//! ones.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::contents::{decompressed_head, leading_nuls};
use super::found::{FoundFile, warn_unreadable};
use super::history::SplitState;
use super::known::{KnownFile, KnownSplit};
use super::lookup::FileLookup;
use super::names::{family, is_derived};
use super::ranges;
use super::rank::{Ambiguity, FileLocation, MatchRank};
use super::reconciler::{FileTreatment, Reconciler};
use super::scanner::Scanner;
use super::state::PartialFile;
use crate::codes;
use crate::common::config::{FileFormat, Identity};
use crate::common::errors::unreadable;
use crate::common::identity::{
    ByteRange, FileId, Head, MAX_HEAD_BYTES, SplitName, read_at_most, short_hash,
};
use crate::common::position::{FilePosition, SplitRange, hashed_length};
use crate::text::blocks::Compression;

/// A file is not divided if it is smaller than the total size of all files, divided by this many
/// files for each lane. With that many files, the lanes finish at about the same time anyway, and
/// one decision could not list all the ranges.
const FILES_PER_LANE: u64 = 4;

impl Reconciler<'_> {
    /// Handles all files that belong to no known split.
    pub(super) fn new_files(&mut self) -> Result<(), SourceError> {
        if self.scan.found.iter().all(|found| found.owner.is_some()) {
            self.forget_partial();
            return Ok(());
        }
        self.lookup = FileLookup::of(&self.scan);
        let mut older = Vec::new();
        for found_index in 0..self.scan.found.len() {
            let Some(found) = self
                .scan
                .found
                .get(found_index)
                .filter(|found| found.owner.is_none())
            else {
                continue;
            };
            let file = found.disk_id();
            let treatment = self.classify(found_index)?;
            if let Some(found) = self.scan.found.get(found_index) {
                let file = found.path.display();
                let modified_nanos = found.stamp.modified_nanos;
                let size = found.stamp.size;
                tracing::debug!(%file, changed = modified_nanos, size, judged = ?treatment, "found a file that belongs to no known split");
            }
            match treatment {
                FileTreatment::Read { after, start } => self.begin(found_index, after, start)?,
                FileTreatment::Later => {
                    let Some(found) = self.scan.found.get(found_index) else {
                        continue;
                    };
                    self.oldest_open = self.oldest_open.min(found.stamp.modified_nanos);
                    let inode = found.stamp.inode;
                    let size = found.stamp.size;
                    let path = found.path.display().to_string();
                    if !found.has_plain_twin {
                        self.scan
                            .scanner
                            .history()
                            .partial
                            .entry(inode)
                            .or_insert(PartialFile { inode, size, path });
                    }
                }
                FileTreatment::Old if !self.scan.saw_rotation => {
                    let Some(found) = self.scan.found.get(found_index).filter(|found| {
                        !found.has_plain_twin && found.location != FileLocation::Beyond
                    }) else {
                        continue;
                    };
                    if self.cache.ignored.insert(file) && found.location == FileLocation::Named {
                        older.push(found.path.display().to_string());
                    }
                }
                FileTreatment::Old => {}
                FileTreatment::Rotating => self.scan.postpone(found_index),
            }
            self.scan.limit_open_files(found_index);
        }
        let is_new = |path: &String| self.scan.scanner.first_time(format!("history {path}"));
        older.retain(is_new);
        if let Some(first) = older.first() {
            tracing::warn!(
                files = older.len(), %first,
                "compressed files are left out: they are older than the followed data. To read them, use a pipeline without `follow`"
            );
        }
        self.forget_partial();
        Ok(())
    }

    /// Decides how to handle a found file that belongs to no split.
    fn classify(&mut self, found_index: usize) -> Result<FileTreatment, SourceError> {
        let scanner = self.scan.scanner;
        let follow = scanner.config.follow;
        let Some(found) = self
            .scan
            .found
            .get(found_index)
            .filter(|found| !found.is_postponed)
        else {
            return Ok(FileTreatment::Rotating);
        };
        let (scanned_until, was_partial) = {
            let history = scanner.history();
            (
                history.scanned_until,
                history.partial.contains_key(&found.stamp.inode),
            )
        };
        let is_recent =
            scanned_until.is_some_and(|scanned_until| found.stamp.modified_nanos >= scanned_until);
        let was_passed = self.cache.ignored.contains(&found.disk_id());
        if found.location != FileLocation::Named {
            // The file may have been created and rotated between two scans.
            let is_rotated = follow
                && found.location == FileLocation::Beside
                && is_derived(&found.path)
                && !scanner.excludes(&found.path);
            if !is_rotated || was_passed || (!is_recent && !was_partial) {
                let came_after_listing = follow && scanner.includes(&found.path);
                return Ok(if came_after_listing {
                    FileTreatment::Rotating
                } else {
                    FileTreatment::Old
                });
            }
        }
        if self.withheld_paths.contains(&found.path)
            || self.withheld_inodes.contains(&found.stamp.inode)
        {
            return Ok(FileTreatment::Later);
        }
        if found.is_compressed() {
            let is_wanted = || {
                scanner
                    .selection
                    .patterns
                    .iter()
                    .any(|pattern| pattern.wants_compressed() && pattern.names(&found.path))
            };
            if follow && (was_passed || (!is_recent && !is_wanted())) {
                return Ok(FileTreatment::Old);
            }
            return self.classify_compressed(found_index);
        }
        self.classify_plain(found_index)
    }

    /// Decides how to handle a new uncompressed file that the source is meant to read.
    fn classify_plain(&mut self, found_index: usize) -> Result<FileTreatment, SourceError> {
        let scanner = self.scan.scanner;
        let follow = scanner.config.follow;
        if self
            .scan
            .found
            .get(found_index)
            .is_some_and(|found| found.stamp.size == 0)
        {
            self.note_partial(found_index, 0);
            return Ok(FileTreatment::Later);
        }
        if !self.open(found_index)? {
            return Ok(FileTreatment::Later);
        }
        if self.has_compressed_split(found_index) || self.awaits_restore(found_index)? {
            return Ok(FileTreatment::Later);
        }
        if let Some(known) = self.classify_copy(found_index)? {
            return Ok(known);
        }
        self.warn_of_ambiguity(found_index);
        let Some(found) = self.scan.found.get(found_index) else {
            return Ok(FileTreatment::Later);
        };
        let was_known = |known_index: &usize| {
            self.scan
                .known
                .get(*known_index)
                .is_some_and(|known_file| known_file.inode() == found.stamp.inode)
        };
        let mut start = 0;
        if (follow || found.candidates.iter().any(was_known))
            && let Some(contents) = &found.contents
        {
            start = leading_nuls(&contents.file, contents.length)
                .map_err(|error| unreadable(&found.path, &error))?;
            if start == contents.length {
                return Ok(FileTreatment::Later);
            }
        }
        let continues = found
            .ambiguity
            .is_some_and(|(ambiguity, _)| ambiguity == Ambiguity::OlderState)
            && scanner.config.identity == Identity::Content;
        Ok(FileTreatment::Read {
            after: if continues { found.stamp.size } else { 0 },
            start,
        })
    }

    /// Opens a file unless the matching already did. Returns false if it is gone or currently
    /// unreadable.
    fn open(&mut self, found_index: usize) -> Result<bool, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self
            .scan
            .found
            .get_mut(found_index)
            .filter(|found| !found.is_unavailable)
        else {
            return Ok(false);
        };
        if found.contents.is_some() {
            return Ok(true);
        }
        match found.open(&BTreeSet::new()) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.scan.postpone(found_index);
                Ok(false)
            }
            Err(error) if scanner.config.follow => {
                warn_unreadable(scanner, &found.path, &error);
                Ok(false)
            }
            Err(error) => Err(unreadable(&found.path, &error)),
        }
    }

    /// Logs the choice made for a file that resembles a known file without a certain match.
    pub(super) fn warn_of_ambiguity(&self, found_index: usize) {
        let Some(found) = self.scan.found.get(found_index) else {
            return;
        };
        let Some((ambiguity, known_index)) = found.ambiguity else {
            return;
        };
        let Some(known_split) = self
            .scan
            .known
            .get(known_index)
            .filter(|known_file| known_file.matched.is_none())
            .and_then(KnownFile::last)
        else {
            return;
        };
        let file = found.path.display();
        let split = &known_split.split;
        let content = "If it is the old one, set `identity: content`";
        match ambiguity {
            Ambiguity::SameContents => {
                tracing::warn!(%file, %split, "the file was recreated with the same contents; it is read again as a new file. {content}");
            }
            Ambiguity::SameBanner => {
                tracing::warn!(%file, %split, "the file is new and begins with all the data read from the previous file; it is read from its beginning. {content}");
            }
            Ambiguity::OlderState if self.scan.scanner.config.identity == Identity::Content => {
                tracing::warn!(%file, %split, "an older state of the file is back; reading continues at its end");
            }
            Ambiguity::OlderState => {
                tracing::warn!(%file, %split, "an older state of the file is back; it is read again as a new file. {content}");
            }
            Ambiguity::Edited => tracing::warn!(
                %file, %split, read = known_split.position.cursor.offset,
                "the file begins like one that was read, but differs from it before the read position; it is read from its beginning, \
                 so the sinks get its unchanged records twice"
            ),
            Ambiguity::Rewritten => {}
        }
    }

    /// Starts a new split at `after`. The earlier bytes were read as another split.
    pub(super) fn begin_after(
        &mut self,
        found_index: usize,
        after: u64,
        start: u64,
    ) -> Result<(), SourceError> {
        if self.open(found_index)? {
            self.begin(found_index, after, start)?;
            self.scan.limit_open_files(found_index);
        }
        Ok(())
    }

    /// Creates the splits of a new file.
    fn begin(&mut self, found_index: usize, after: u64, start: u64) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some(head) = self.head(found_index, start)? else {
            return Ok(());
        };
        let Some(found) = self.scan.found.get(found_index) else {
            return Ok(());
        };
        // If the file was emptied meanwhile, its head and its size belong to different contents.
        if found.contents.as_ref().is_some_and(|contents| {
            contents
                .file
                .metadata()
                .is_ok_and(|now| now.len() < found.stamp.size)
        }) {
            self.scan.postpone(found_index);
            return Ok(());
        }
        let inode = found.stamp.inode;
        let id = self.new_file_id(found, head);
        let io = |error| unreadable(&found.path, &error);
        let ranges = self.divide(found, after).map_err(io)?;
        let waited = self
            .cache
            .waiting
            .get(&found.path)
            .filter(|(stamp, _)| (stamp.inode, stamp.size) == (inode, found.stamp.size));
        let idle_since = waited.map_or(self.scan.now, |(_, since)| *since);
        let mut splits = Vec::new();
        for range in ranges {
            let name = SplitName {
                file: id.clone(),
                range,
            };
            let split = SplitId::try_from(name.to_string()).map_err(|error| {
                SourceError::stop(
                    codes::UNREADABLE,
                    format!("{}: {error}", found.path.display()),
                )
            })?;
            let position = first_position(found, range, after, start).map_err(io)?;
            let state = SplitState::new(name.clone(), position.clone().into(), idle_since);
            scanner.history().files.insert(split.clone(), state);
            splits.push(KnownSplit {
                split,
                name,
                position: position.into(),
            });
        }
        let known_index = self.scan.known.len();
        self.lookup
            .inodes
            .entry(inode)
            .or_default()
            .push(known_index);
        self.scan.known.push(KnownFile {
            id,
            splits,
            matched: Some((found_index, MatchRank::Itself)),
            was_cut: false,
            is_hidden: false,
        });
        if let Some(found) = self.scan.found.get_mut(found_index) {
            found.owner = Some(known_index);
            found.ambiguity = None;
        }
        self.found(known_index, found_index)
    }

    /// Builds an id for a new file that no known file has.
    fn new_file_id(&self, found: &FoundFile, head: Head) -> FileId {
        let inode = found.stamp.inode;
        let namesakes = self
            .lookup
            .inodes
            .get(&inode)
            .into_iter()
            .flatten()
            .filter_map(|known_index| self.scan.known.get(*known_index));
        let namesakes = namesakes.filter(|known_file| known_file.id.head == head);
        let free = namesakes
            .map(|known_file| known_file.id.incarnation.saturating_add(1))
            .max()
            .unwrap_or(0);
        let seconds = found
            .stamp
            .created_nanos
            .unwrap_or(found.stamp.modified_nanos)
            / 1_000_000_000;
        FileId {
            inode,
            head,
            incarnation: free.max(u32::try_from(seconds).unwrap_or(u32::MAX)),
        }
    }

    /// Divides a new file into ranges, if it is large enough and may be read by several lanes.
    /// `after` is the offset at which its reading begins.
    fn divide(&self, found: &FoundFile, after: u64) -> io::Result<Vec<ByteRange>> {
        let scanner = self.scan.scanner;
        if let Some(contents) = &found.contents
            && scanner.may_cut()
            && !found.is_compressed()
            && after == 0
        {
            let smallest_divided = self.lookup.bytes / (u64::from(scanner.lanes) * FILES_PER_LANE);
            if found.stamp.size >= smallest_divided
                && ranges::has_lines(&contents.first(0)?, &scanner.config)
            {
                return ranges::cut(
                    &contents.file,
                    found.stamp.size,
                    scanner.lanes,
                    scanner.config.max_record(),
                );
            }
        }
        Ok(vec![ByteRange::WHOLE])
    }

    /// The first line of a new file, for its split id. Returns `None` if a followed file has no
    /// complete line yet.
    fn head(&mut self, found_index: usize, start: u64) -> Result<Option<Head>, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self.scan.found.get(found_index) else {
            return Ok(None);
        };
        let io = |error| unreadable(&found.path, &error);
        if found.compression != Compression::None {
            if let Some(contents) = &found.contents {
                return Ok(Some(Head::of_whole(&contents.first(start).map_err(io)?)));
            }
            let (file, _) = found.reopen().map_err(io)?;
            let raw = read_at_most(&file, 0, MAX_HEAD_BYTES).map_err(io)?;
            // A decompression error is reported when the file is read.
            return Ok(Some(
                decompressed_head(file, found.compression).unwrap_or_else(|_| Head::of_whole(&raw)),
            ));
        }
        let Some(contents) = &found.contents else {
            return Ok(None);
        };
        let first = contents.first(start).map_err(io)?;
        let head = Head::first_line(&first);
        if head.is_some() || !scanner.config.follow {
            return Ok(Some(head.unwrap_or_else(|| Head::of_whole(&first))));
        }
        let path = found.path.clone();
        let rested = self.note_partial(found_index, first.len() as u64);
        Ok(scanner
            .is_complete(&first, &path, rested)
            .then(|| Head::of_whole(&first)))
    }

    /// Records a file that has no complete line yet, and returns how long it has been unchanged.
    fn note_partial(&mut self, found_index: usize, size: u64) -> Duration {
        let now = self.scan.now;
        let Some(found) = self.scan.found.get(found_index) else {
            return Duration::ZERO;
        };
        let partial = PartialFile {
            inode: found.stamp.inode,
            size,
            path: found.path.display().to_string(),
        };
        self.scan
            .scanner
            .history()
            .partial
            .insert(partial.inode, partial);
        let entry = self
            .cache
            .waiting
            .entry(found.path.clone())
            .or_insert((found.stamp, now));
        if (entry.0.inode, entry.0.size) != (found.stamp.inode, found.stamp.size) {
            *entry = (found.stamp, now);
        }
        now.duration_since(entry.1)
    }

    /// Forgets postponed files that now have a split or are gone. Warns if a file disappeared with
    /// unread data.
    fn forget_partial(&mut self) {
        let scanner = self.scan.scanner;
        if !self.scan.listed.problems.is_empty() {
            return;
        }
        let found = || self.scan.found.iter();
        let there: HashMap<u64, bool> = found()
            .map(|found| (found.stamp.inode, found.owner.is_none()))
            .collect();
        let mut lost = Vec::new();
        scanner.history().partial.retain(|inode, partial| {
            let found = there.get(inode);
            if found.is_none() && self.scan.saw_rotation {
                return true;
            }
            if found.is_none() && partial.size > 0 {
                lost.push(partial.clone());
            }
            found.is_some_and(|has_no_split| *has_no_split)
        });
        let was_compressed = |path: &str| {
            found().any(|found| {
                found.is_compressed() && family(&found.path) == family(Path::new(path))
            })
        };
        for PartialFile { path, size, .. } in lost
            .into_iter()
            .filter(|partial| !was_compressed(&partial.path))
        {
            tracing::warn!(file = %path, bytes = size, "the file disappeared before it was read: it had no line feed yet, or had just been found");
        }
        let paths: HashSet<&Path> = found().map(|found| &*found.path).collect();
        self.cache.waiting.retain(|path, _| paths.contains(&**path));
    }
}

impl Scanner {
    /// Whether a last line without a line feed counts as complete after being idle for `rested`.
    /// Warns once about a line that keeps waiting.
    pub(super) fn is_complete(&self, line: &[u8], path: &Path, rested: Duration) -> bool {
        let timeouts = &self.state.timeouts;
        if let Some(after) = self.config.complete_after {
            return rested >= after.0;
        }
        let is_closed = || {
            let line = line.trim_ascii();
            matches!(line.first(), Some(b'{' | b'['))
                && serde_json::from_slice::<serde::de::IgnoredAny>(line).is_ok()
        };
        if self.config.format == FileFormat::Json && rested >= timeouts.closed && is_closed() {
            return true;
        }
        if rested >= timeouts.unfinished
            && self.first_time(format!("unfinished {}", path.display()))
        {
            tracing::warn!(file = %path.display(), "the last line has no line feed yet, so Weir waits for one. Set `complete_after` to accept such a line after an idle time");
        }
        false
    }
}

/// The position at which a range of a new file begins. The bytes before `after` were read as
/// another split, and `start` is the number of leading NULs.
fn first_position(
    found: &FoundFile,
    range: ByteRange,
    after: u64,
    start: u64,
) -> io::Result<FilePosition> {
    let size = if found.is_compressed() {
        found.stamp.size
    } else {
        range.clamp(found.stamp.size)
    };
    let mut position = FilePosition::beginning(
        found.path.display().to_string(),
        size,
        found.stamp.created_nanos,
        found.is_compressed(),
    );
    position.evidence.modified_nanos = Some(found.stamp.modified_nanos);
    position.range = SplitRange {
        start: range.from,
        end: None,
        leading_nuls: start,
        already_read_to: after,
    };
    position.cursor.offset = position.first_byte();
    if let Some(contents) = &found.contents
        && position.cursor.offset > start
        && !position.evidence.compressed
    {
        let bytes = hashed_length(start, position.cursor.offset);
        position.evidence.tail_hash = short_hash(&read_at_most(
            &contents.file,
            position.cursor.offset - bytes as u64,
            bytes,
        )?);
    }
    Ok(position)
}
