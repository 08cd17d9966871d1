//! Handles files that belong to no known split: it creates the splits of new files, and ignores old
//! ones.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::contents::{leading_nuls, packed_head};
use super::found::{FoundFile, warn_unreadable};
use super::history::SplitState;
use super::known::{KnownFile, Part};
use super::lookup::Tables;
use super::names::{family, is_derived};
use super::ranges;
use super::rank::{Doubt, Location, Rank};
use super::reconciler::{Reconciler, Treatment};
use super::scanner::Scanner;
use super::state::Partial;
use crate::codes;
use crate::common::config::{FileFormat, Identity};
use crate::common::errors::unreadable;
use crate::common::identity::{
    ByteRange, FileId, Head, MAX_HEAD_BYTES, SplitName, read_at_most, short_hash,
};
use crate::common::position::{Place, SplitRange, before};
use crate::text::blocks::Compression;

/// With more equal-sized files per lane than this, files are not split. The lanes then finish at
/// about the same time anyway, and one decision could not list all the ranges.
const FILES_A_LANE: u64 = 4;

impl Reconciler<'_> {
    /// Handles all files that belong to no known split.
    pub(super) fn new_files(&mut self) -> Result<(), SourceError> {
        if self.scan.found.iter().all(|found| found.owner.is_some()) {
            self.forget_partial();
            return Ok(());
        }
        self.tables = Tables::of(&self.scan);
        let mut older = Vec::new();
        for at in 0..self.scan.found.len() {
            let Some(found) = self
                .scan
                .found
                .get(at)
                .filter(|found| found.owner.is_none())
            else {
                continue;
            };
            let file = found.disk_id();
            let treatment = self.classify(at)?;
            if let Some(found) = self.scan.found.get(at) {
                let file = found.path.display();
                let changed = found.stamp.changed;
                let size = found.stamp.size;
                tracing::debug!(%file, changed, size, judged = ?treatment, "found a file that belongs to no known split");
            }
            match treatment {
                Treatment::Read { after, start } => self.begin(at, after, start)?,
                Treatment::Later => {
                    let Some(found) = self.scan.found.get(at) else {
                        continue;
                    };
                    self.oldest_open = self.oldest_open.min(found.stamp.changed);
                    let inode = found.stamp.inode;
                    let size = found.stamp.size;
                    let path = found.path.display().to_string();
                    if !found.is_twin {
                        self.scan
                            .scanner
                            .history()
                            .partial
                            .entry(inode)
                            .or_insert(Partial { inode, size, path });
                    }
                }
                Treatment::Old if !self.scan.saw_rotation => {
                    let Some(found) = self
                        .scan
                        .found
                        .get(at)
                        .filter(|found| !found.is_twin && found.location != Location::Beyond)
                    else {
                        continue;
                    };
                    if self.catalog.passed_over.insert(file) && found.location == Location::Named {
                        older.push(found.path.display().to_string());
                    }
                }
                Treatment::Old => {}
                Treatment::Rotating => self.scan.postpone(at),
            }
            self.scan.put_aside(at);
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

    fn classify(&mut self, at: usize) -> Result<Treatment, SourceError> {
        let scanner = self.scan.scanner;
        let follow = scanner.config.follow;
        let Some(found) = self.scan.found.get(at).filter(|found| !found.is_postponed) else {
            return Ok(Treatment::Rotating);
        };
        let (looked, was_partial) = {
            let history = scanner.history();
            (
                history.looked,
                history.partial.contains_key(&found.stamp.inode),
            )
        };
        let is_recent = looked.is_some_and(|looked| found.stamp.changed >= looked);
        let was_passed = self.catalog.passed_over.contains(&found.disk_id());
        if found.location != Location::Named {
            // The file may have been created and rotated between two scans.
            let is_rotated = follow
                && found.location == Location::Beside
                && is_derived(&found.path)
                && !scanner.excludes(&found.path);
            if !is_rotated || was_passed || (!is_recent && !was_partial) {
                let came_after_listing = follow && scanner.includes(&found.path);
                return Ok(if came_after_listing {
                    Treatment::Rotating
                } else {
                    Treatment::Old
                });
            }
        }
        if self.withheld_paths.contains(&found.path)
            || self.withheld_inodes.contains(&found.stamp.inode)
        {
            return Ok(Treatment::Later);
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
                return Ok(Treatment::Old);
            }
            return self.classify_compressed(at);
        }
        self.classify_plain(at)
    }

    /// Decides how to handle a new uncompressed file that the source is meant to read.
    fn classify_plain(&mut self, at: usize) -> Result<Treatment, SourceError> {
        let scanner = self.scan.scanner;
        let follow = scanner.config.follow;
        if self
            .scan
            .found
            .get(at)
            .is_some_and(|found| found.stamp.size == 0)
        {
            self.note_partial(at, 0);
            return Ok(Treatment::Later);
        }
        if !self.open(at)? {
            return Ok(Treatment::Later);
        }
        if self.has_packed_split(at) || self.awaits_restore(at)? {
            return Ok(Treatment::Later);
        }
        if let Some(known) = self.classify_copy(at)? {
            return Ok(known);
        }
        self.warn_doubt(at);
        let Some(found) = self.scan.found.get(at) else {
            return Ok(Treatment::Later);
        };
        let was_known = |number: &usize| {
            self.scan
                .known
                .get(*number)
                .is_some_and(|group| group.inode() == found.stamp.inode)
        };
        let mut start = 0;
        if (follow || found.candidates.iter().any(was_known))
            && let Some(contents) = &found.contents
        {
            start = leading_nuls(&contents.file, contents.length)
                .map_err(|error| unreadable(&found.path, &error))?;
            if start == contents.length {
                return Ok(Treatment::Later);
            }
        }
        let goes_on = found
            .doubt
            .is_some_and(|(doubt, _)| doubt == Doubt::OlderState)
            && scanner.config.identity == Identity::Content;
        Ok(Treatment::Read {
            after: if goes_on { found.stamp.size } else { 0 },
            start,
        })
    }

    /// Opens a file unless the matching already did. Returns false if it is gone or currently
    /// unreadable.
    fn open(&mut self, at: usize) -> Result<bool, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self.scan.found.get_mut(at).filter(|found| !found.waits) else {
            return Ok(false);
        };
        if found.contents.is_some() {
            return Ok(true);
        }
        match found.open(&BTreeSet::new()) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                self.scan.postpone(at);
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
    pub(super) fn warn_doubt(&self, at: usize) {
        let Some(found) = self.scan.found.get(at) else {
            return;
        };
        let Some((doubt, number)) = found.doubt else {
            return;
        };
        let Some(part) = self
            .scan
            .known
            .get(number)
            .filter(|group| group.matched.is_none())
            .and_then(KnownFile::last)
        else {
            return;
        };
        let file = found.path.display();
        let split = &part.split;
        let content = "If it is the old one, set `identity: content`";
        match doubt {
            Doubt::SameWords => {
                tracing::warn!(%file, %split, "the file was recreated with the same contents; it is read again as a new file. {content}");
            }
            Doubt::SameBanner => {
                tracing::warn!(%file, %split, "the file is new and begins with all the data read from the previous file; it is read from its beginning. {content}");
            }
            Doubt::OlderState if self.scan.scanner.config.identity == Identity::Content => {
                tracing::warn!(%file, %split, "an older state of the file is back; reading continues at its end");
            }
            Doubt::OlderState => {
                tracing::warn!(%file, %split, "an older state of the file is back; it is read again as a new file. {content}");
            }
            Doubt::Edited => tracing::warn!(
                %file, %split, read = part.place.cursor.offset,
                "the file begins like one that was read, but differs from it before the read position; it is read from its beginning, \
                 so the sinks get its unchanged records twice"
            ),
            Doubt::Rewritten => {}
        }
    }

    /// Starts a new split at `after`. The earlier bytes were read as another split.
    pub(super) fn begin_after(
        &mut self,
        at: usize,
        after: u64,
        start: u64,
    ) -> Result<(), SourceError> {
        if self.open(at)? {
            self.begin(at, after, start)?;
            self.scan.put_aside(at);
        }
        Ok(())
    }

    /// Creates the splits of a new file.
    fn begin(&mut self, at: usize, after: u64, start: u64) -> Result<(), SourceError> {
        let scanner = self.scan.scanner;
        let Some(head) = self.head(at, start)? else {
            return Ok(());
        };
        let Some(found) = self.scan.found.get(at) else {
            return Ok(());
        };
        // If the file was emptied meanwhile, its head and its size belong to different contents.
        if found.contents.as_ref().is_some_and(|contents| {
            contents
                .file
                .metadata()
                .is_ok_and(|now| now.len() < found.stamp.size)
        }) {
            self.scan.postpone(at);
            return Ok(());
        }
        let inode = found.stamp.inode;
        let id = self.new_file_id(found, head);
        let io = |error| unreadable(&found.path, &error);
        let ranges = self.divide(found, after).map_err(io)?;
        let waited = self
            .catalog
            .waiting
            .get(&found.path)
            .filter(|(stamp, _)| (stamp.inode, stamp.size) == (inode, found.stamp.size));
        let idle_since = waited.map_or(self.scan.now, |(_, since)| *since);
        let mut parts = Vec::new();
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
            let place = first_position(found, range, after, start).map_err(io)?;
            let state = SplitState::new(name.clone(), place.clone().into(), idle_since);
            scanner.history().files.insert(split.clone(), state);
            parts.push(Part {
                split,
                name,
                place: place.into(),
            });
        }
        let number = self.scan.known.len();
        self.tables.inodes.entry(inode).or_default().push(number);
        self.scan.known.push(KnownFile {
            id,
            parts,
            matched: Some((at, Rank::Itself)),
            was_cut: false,
            is_hidden: false,
        });
        if let Some(found) = self.scan.found.get_mut(at) {
            found.owner = Some(number);
            found.doubt = None;
        }
        self.found(number, at)
    }

    /// Builds an id for a new file that no known file has.
    fn new_file_id(&self, found: &FoundFile, head: Head) -> FileId {
        let inode = found.stamp.inode;
        let namesakes = self
            .tables
            .inodes
            .get(&inode)
            .into_iter()
            .flatten()
            .filter_map(|number| self.scan.known.get(*number));
        let namesakes = namesakes.filter(|group| group.id.head == head);
        let free = namesakes
            .map(|group| group.id.incarnation.saturating_add(1))
            .max()
            .unwrap_or(0);
        let seconds = found.stamp.born.unwrap_or(found.stamp.changed) / 1_000_000_000;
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
            let smallest_divided = self.tables.bytes / (u64::from(scanner.lanes) * FILES_A_LANE);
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

    /// The head of a new file. `None`: a followed file has no complete line yet.
    fn head(&mut self, at: usize, start: u64) -> Result<Option<Head>, SourceError> {
        let scanner = self.scan.scanner;
        let Some(found) = self.scan.found.get(at) else {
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
                packed_head(file, found.compression).unwrap_or_else(|_| Head::of_whole(&raw)),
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
        let rested = self.note_partial(at, first.len() as u64);
        Ok(scanner
            .is_complete(&first, &path, rested)
            .then(|| Head::of_whole(&first)))
    }

    /// Records a file that has no complete line yet, and returns how long it has been unchanged.
    fn note_partial(&mut self, at: usize, size: u64) -> Duration {
        let now = self.scan.now;
        let Some(found) = self.scan.found.get(at) else {
            return Duration::ZERO;
        };
        let partial = Partial {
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
            .catalog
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
        let is_packed = |path: &str| {
            found().any(|found| {
                found.is_compressed() && family(&found.path) == family(Path::new(path))
            })
        };
        for Partial { path, size, .. } in
            lost.into_iter().filter(|partial| !is_packed(&partial.path))
        {
            tracing::warn!(file = %path, bytes = size, "the file disappeared before it was read: it had no line feed yet, or had just been found");
        }
        let paths: HashSet<&Path> = found().map(|found| &*found.path).collect();
        self.catalog
            .waiting
            .retain(|path, _| paths.contains(&**path));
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
) -> io::Result<Place> {
    let size = if found.is_compressed() {
        found.stamp.size
    } else {
        range.clamp(found.stamp.size)
    };
    let mut place = Place::beginning(
        found.path.display().to_string(),
        size,
        found.stamp.born,
        found.is_compressed(),
    );
    place.evidence.modified_nanos = Some(found.stamp.changed);
    place.range = SplitRange {
        start: range.from,
        end: None,
        leading_nuls: start,
        already_read_to: after,
    };
    place.cursor.offset = place.first_byte();
    if let Some(contents) = &found.contents
        && place.cursor.offset > start
        && !place.evidence.compressed
    {
        let bytes = before(start, place.cursor.offset);
        place.evidence.tail_hash = short_hash(&read_at_most(
            &contents.file,
            place.cursor.offset - bytes as u64,
            bytes,
        )?);
    }
    Ok(place)
}
