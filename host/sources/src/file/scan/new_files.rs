//! Decides what to do with each found file that belongs to no split: read it, wait, or ignore it.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use weir_protocol::question::{Question, SKIP};
use weir_records::source::{BlockCause, SourceError};

use super::contents::leading_nuls;
use super::found::{FoundFile, warn_unreadable};
use super::lookup::FileLookup;
use super::names::{family, is_derived};
use super::rank::FileLocation;
use super::reconciler::{FileTreatment, Reconciler};
use super::scanner::Scanner;
use super::state::PartialFile;
use crate::codes;
use crate::common::config::FileFormat;
use crate::common::errors::unreadable;
use crate::common::identity::FileStamp;
use crate::common::questions::{READ, about_loss};

/// A compressed file without contents has only a header, which may hold a file name.
const MAX_EMPTY_ARCHIVE_BYTES: u64 = 512;

impl Reconciler<'_> {
    /// Handles all files that belong to no known split.
    pub(super) fn new_files(&mut self) -> Result<(), SourceError> {
        if self.scan.found.iter().all(|found| found.owner.is_some()) {
            self.forget_partial();
            return Ok(());
        }
        self.lookup = FileLookup::of(&self.scan);
        for found_index in 0..self.scan.found.len() {
            let Some(found) = self
                .scan
                .found
                .get(found_index)
                .filter(|found| found.owner.is_none() && !found.is_ignored)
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
                    if self.scan.found.get(found_index).is_some_and(|found| {
                        !found.has_plain_twin && found.location != FileLocation::Beyond
                    }) {
                        self.cache.ignored.insert(file);
                    }
                }
                FileTreatment::Old => {}
                FileTreatment::Rotating => self.scan.postpone(found_index),
            }
            self.scan.limit_open_files(found_index);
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
        let Some(found) = self.scan.found.get_mut(found_index) else {
            return Ok(FileTreatment::Later);
        };
        if found.stamp.size > 0 && !(was_passed && found.is_compressed()) {
            found.detect_compression();
        }
        if found.is_compressed() {
            let is_wanted = || {
                scanner
                    .selection
                    .patterns
                    .iter()
                    .any(|pattern| pattern.wants_compressed() && pattern.names(&found.path))
            };
            if follow && was_passed {
                return Ok(FileTreatment::Old);
            }
            if follow && !is_recent && !is_wanted() {
                return self.classify_older(found_index);
            }
            return self.classify_compressed(found_index);
        }
        self.classify_plain(found_index)
    }

    /// Handles a compressed file that is older than the followed files. It may be the history of a
    /// log, or new input, so an operator decides.
    fn classify_older(&mut self, found_index: usize) -> Result<FileTreatment, SourceError> {
        if self.is_empty_archive(found_index)? {
            return Ok(FileTreatment::Old);
        }
        let found = self.scan.found.get(found_index);
        let Some(found) = found.filter(|it| {
            it.location == FileLocation::Named && !it.has_plain_twin && !self.scan.saw_rotation
        }) else {
            return Ok(FileTreatment::Old);
        };
        // Rotation renames the file, so its name is no part of the event.
        let FileStamp {
            size,
            modified_nanos,
            ..
        } = found.stamp;
        let event = format!("old archive of {size} bytes, changed at {modified_nanos}");
        match self.scan.scanner.config.answers.choice(&event) {
            Some(READ) => return self.classify_compressed(found_index),
            Some(_) => return Ok(FileTreatment::Old),
            None => {}
        }
        let message = format!(
            "{} is compressed, and older than the files that Weir follows",
            found.path.display()
        );
        let question = Question::about([event])
            .choice(
                READ,
                "Weir reads these files. If it has delivered their records before, they are \
                 duplicated.",
            )
            .choice(
                SKIP,
                "Weir skips these files, so it does not deliver their records.",
            );
        let error = SourceError::stop(codes::SKIPPED_FILE, message);
        self.unanswered.push(error.asking(question));
        Ok(FileTreatment::Old)
    }

    /// Whether a compressed file has no contents. Rotation also compresses an empty log, which has
    /// never had a split.
    fn is_empty_archive(&mut self, found_index: usize) -> Result<bool, SourceError> {
        let found = self.scan.found.get(found_index);
        let is_small = found.is_some_and(|it| it.stamp.size <= MAX_EMPTY_ARCHIVE_BYTES);
        Ok(is_small
            && self.open(found_index)?
            && self
                .scan
                .found
                .get(found_index)
                .is_some_and(FoundFile::is_empty))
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
        Ok(FileTreatment::Read {
            after: found.skipped_bytes.min(found.stamp.size),
            start,
        })
    }

    /// Opens a file unless the matching already did. Returns false if it is gone or currently
    /// unreadable.
    pub(super) fn open(&mut self, found_index: usize) -> Result<bool, SourceError> {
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

    /// Records a file that has no complete line yet, and returns how long it has been unchanged.
    pub(super) fn note_partial(&mut self, found_index: usize, size: u64) -> Duration {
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

    /// Forgets postponed files that now have a split or are gone. Asks about a file that has
    /// disappeared with unread data.
    fn forget_partial(&mut self) {
        let scanner = self.scan.scanner;
        if !self.scan.listed.problems.is_empty() {
            return;
        }
        let found = || self.scan.found.iter();
        let there: HashMap<u64, bool> = found()
            .map(|it| {
                (
                    it.stamp.inode,
                    it.owner.is_none() && !(it.is_compressed() && it.is_empty()),
                )
            })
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
            found.is_some_and(|is_waiting| *is_waiting)
        });
        let was_compressed = |path: &str| {
            found().any(|found| {
                found.is_compressed() && family(&found.path) == family(Path::new(path))
            })
        };
        // An editor saves a corrected file as a new one. A followed name may be a rotated log's.
        let was_saved_again = |partial: &PartialFile| {
            !scanner.config.follow && found().any(|it| it.path == Path::new(&partial.path))
        };
        lost.retain(|it| !was_compressed(&it.path) && !was_saved_again(it));
        for partial in lost {
            let PartialFile { inode, size, path } = &partial;
            let event = format!("loss of {path} with inode {inode} and size {size}");
            if scanner.config.may_vanish(path) || scanner.config.answers.covers(&event) {
                continue;
            }
            let message = format!("{path} has disappeared before Weir could read its {size} bytes");
            let error = SourceError::stop(codes::LOST_FILE, message);
            self.unanswered.push(error.asking(about_loss(event)));
            scanner.history().partial.insert(*inode, partial);
        }
        let paths: HashSet<&Path> = found().map(|found| &*found.path).collect();
        self.cache.waiting.retain(|path, _| paths.contains(&**path));
    }
}

impl Scanner {
    /// Whether a last line without a line feed counts as complete after being idle for `rested`.
    /// A line that keeps waiting blocks its split.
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
        if rested >= timeouts.unfinished {
            let what = "ends with a line that has no line feed, so Weir waits for one. Append it, \
                        or set `complete_after` to accept such a line after an idle time";
            self.note_blocked(path, BlockCause::Incomplete, what);
        }
        false
    }
}
