//! Finds a split's file for its reader, and records the reader's progress.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::cache::SplitListing;
use super::contents::FileContents;
use super::matching::Scan;
use super::scanner::Scanner;
use crate::codes;
use crate::common::disk;
use crate::common::errors::unreadable;
use crate::common::identity::{ByteRange, FileStamp, SplitName};
use crate::common::losses::unread;
use crate::common::position::FilePosition;
use crate::common::questions::{about_loss, loss_event};
use crate::tasks::lock;
use crate::text::contents::Compression;
use crate::text::progress::ReadProgress;

const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The link between one split's reader and the scans. It finds the file, and records the reader's
/// progress.
pub(crate) struct Tracker {
    scanner: Arc<Scanner>,
    pub(crate) split: SplitId,
    pub(crate) name: SplitName,
    /// Whether the reader reads records again that a checkpoint covers.
    pub(crate) is_replay: bool,
}

impl Tracker {
    pub(crate) fn new(scanner: Arc<Scanner>, split: SplitId) -> Result<Self, SourceError> {
        let known = scanner
            .history()
            .files
            .get(&split)
            .map(|state| state.name.clone());
        Ok(Self {
            scanner,
            name: known.map_or_else(|| SplitName::of(&split), Ok)?,
            split,
            is_replay: false,
        })
    }

    /// Repeats an attempt to open a followed file for as long as a scan would wait for it, because
    /// a rotation can hide it for a moment. This call blocks.
    pub(crate) fn retry_during_rotation<T>(
        &self,
        attempt: impl Fn() -> Result<T, SourceError>,
    ) -> Result<T, SourceError> {
        let timeouts = &self.scanner.state.timeouts;
        let patience = if self.scanner.config.follow {
            timeouts.missing
        } else {
            Duration::ZERO
        };
        let until = timeouts.now() + patience;
        loop {
            let is_last = timeouts.now() >= until;
            match attempt() {
                Err(error)
                    if !is_last && [codes::LOST_FILE, codes::CHANGED].contains(&error.code) =>
                {
                    std::thread::sleep(RETRY_PAUSE)
                }
                outcome => return outcome,
            }
        }
    }

    /// Finds the file to read at `from`, or at its beginning for `None`. This call blocks.
    pub(crate) fn locate(&self, from: Option<&FilePosition>) -> Result<SplitLocation, SourceError> {
        let listing = lock(&self.scanner.cache).listings.get(&self.split).cloned();
        let farthest = self.scanner.farthest_ever(&self.split);
        let done = from.filter(|from| is_done(from, farthest.as_deref()));
        let is_closed = done.is_some() && listing.as_ref().is_some_and(|listing| listing.vanished);
        if !is_closed
            && let Some(file) = self.find(listing.as_ref(), farthest.as_deref().or(from), from)?
        {
            return Ok(SplitLocation::File {
                file,
                size: listing.map(|listing| listing.size),
                farthest,
            });
        }
        if let Some(done) = done {
            return Ok(SplitLocation::Ended(done.clone().into()));
        }
        let from = from.cloned().unwrap_or_else(|| {
            let path = listing
                .map(|listing| listing.path.display().to_string())
                .or_else(|| Some(farthest.as_ref()?.path.clone()));
            let path = path.unwrap_or_else(|| self.split.to_string());
            let mut beginning = FilePosition::beginning(path, 0, None, false);
            beginning.cursor.offset = self.name.range.from;
            beginning
        });
        let largest = farthest
            .filter(|position| !position.evidence.compressed)
            .map_or(0, |position| position.evidence.largest_size)
            .max(from.evidence.largest_size);
        let (code, what) = match std::fs::metadata(&from.path)
            .is_ok_and(|meta| FileStamp::of(&meta).inode == self.name.file.inode)
        {
            true => (
                codes::CHANGED,
                "no longer contains the data that was read from it",
            ),
            false => (
                codes::LOST_FILE,
                "is missing, and was not found under another name in its folder",
            ),
        };
        Err(self.ask_about(unread(code, what, &from, from.cursor.offset..largest)))
    }

    /// Finds and opens the split's file. Tries the listed path, then the held open file, then a new
    /// scan.
    fn find(
        &self,
        listing: Option<&SplitListing>,
        known: Option<&FilePosition>,
        from: Option<&FilePosition>,
    ) -> Result<Option<SplitFile>, SourceError> {
        let id = &self.name.file;
        if let Some(known) = known {
            let listed = listing.and_then(|at| {
                Some((
                    at.path.clone(),
                    disk::open(&at.path).ok()?,
                    Compression::by_name(&at.path),
                ))
            });
            let held =
                std::iter::once_with(|| self.scanner.history().held.get(id)?.file.try_clone().ok())
                    .flatten();
            for (path, file, compression) in listed
                .into_iter()
                .chain(held.map(|file| (known.path().into(), file, Compression::None)))
            {
                let checked = self
                    .check(path.clone(), file, compression, known, from)
                    .map_err(|error| unreadable(&path, &error))?;
                if checked.is_some() {
                    return Ok(checked);
                }
            }
        }
        let mut scan = Scan::new(&self.scanner)?;
        let stamps = lock(&self.scanner.cache).stamps.clone();
        scan.only(id, &stamps);
        scan.match_all(&stamps)?;
        let Some(found) = scan
            .known
            .first()
            .and_then(|known| scan.found.get(known.matched?.0))
        else {
            return Ok(None);
        };
        match found.reopen() {
            Ok((file, stamp)) => Ok(Some(SplitFile {
                path: found.path.clone(),
                file,
                stamp,
                compression: found.compression,
            })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unreadable(&found.path, &error)),
        }
    }

    /// Checks that this is still the file that the scan found. An uncompressed file must also match
    /// at the farthest position, `known`, so that re-reading gives the same data.
    fn check(
        &self,
        path: PathBuf,
        file: File,
        by_name: Compression,
        known: &FilePosition,
        from: Option<&FilePosition>,
    ) -> io::Result<Option<SplitFile>> {
        let meta = file.metadata()?;
        let stamp = FileStamp::of(&meta);
        let is_own = stamp.inode == known.evidence.inode.unwrap_or(self.name.file.inode)
            && (known.evidence.created_nanos.is_none()
                || known.evidence.created_nanos == stamp.created_nanos);
        if !meta.is_file() || !is_own {
            return Ok(None);
        }
        let compression = match by_name {
            Compression::None if !known.evidence.compressed => by_name,
            _ => Compression::of_file(&file, &path)?,
        };
        if compression == Compression::None {
            let contents = FileContents::plain(file.try_clone()?, stamp.size);
            for position in [known].into_iter().chain(from) {
                let proof = contents.check_hashes(&self.name.file, position)?;
                if !proof.begins || !proof.tail {
                    return Ok(None);
                }
            }
        } else if known.evidence.largest_size > stamp.size {
            return Ok(None);
        }
        Ok(Some(SplitFile {
            path,
            file,
            stamp,
            compression,
        }))
    }
}

impl ReadProgress for Tracker {
    fn split(&self) -> &SplitId {
        &self.split
    }

    fn is_replay(&self) -> bool {
        self.is_replay
    }

    fn range(&self) -> ByteRange {
        self.name.range
    }

    /// Records the reader's position. Replays of older data are ignored.
    fn advance(&self, position: &FilePosition) {
        let mut progress = lock(&self.scanner.progress);
        match progress.get_mut(&self.split) {
            Some(known) if known.progress() > position.progress() => {}
            Some(known) => known.clone_from(position),
            None => drop(progress.insert(self.split.clone(), position.clone())),
        }
        drop(progress);
        let mut history = self.scanner.history();
        let Some(state) = history
            .files
            .get_mut(&self.split)
            .filter(|state| state.position.progress() <= position.progress())
        else {
            return;
        };
        let known = Arc::make_mut(&mut state.position);
        known.cursor.offset = position.cursor.offset;
        known.cursor.record = position.cursor.record;
        known.cursor.line = position.cursor.line;
        known
            .evidence
            .tail_hash
            .clone_from(&position.evidence.tail_hash);
        known
            .evidence
            .mark_hash
            .clone_from(&position.evidence.mark_hash);
        known.correction.checksum = position.correction.checksum;
        known
            .correction
            .ending
            .take_if(|ending| ending.size <= position.cursor.offset);
        known.cursor.unterminated = position.cursor.unterminated;
        known.cursor.in_oversized_record = position.cursor.in_oversized_record;
        if known.evidence.compressed == position.evidence.compressed {
            known.cursor.decompressed_to_end = position.cursor.decompressed_to_end;
            known.evidence.largest_size = known
                .evidence
                .largest_size
                .max(position.evidence.largest_size);
        } else if known.evidence.compressed {
            // The reader still has the plain file open.
            known.cursor.decompressed_to_end = state
                .length
                .is_some_and(|length| position.cursor.offset >= length);
        }
    }

    /// Records the size that the reader saw for an uncompressed file.
    fn saw(&self, size: u64) {
        if let Some(state) = self
            .scanner
            .history()
            .files
            .get_mut(&self.split)
            .filter(|state| !state.position.evidence.compressed)
        {
            state.saw(size, self.scanner.state.timeouts.now());
        }
    }

    /// Records that the reader waits at `offset`, because no complete line follows yet.
    fn paused(&self, offset: u64) {
        if let Some(state) = self.scanner.history().files.get_mut(&self.split) {
            state.partial_line = Some(offset);
        }
    }

    /// Whether the last line of a growing file, which begins at `position`, counts as complete. It
    /// must have been idle long enough, or have been accepted before.
    fn is_complete(&self, line: &[u8], position: &FilePosition) -> bool {
        let state = self
            .scanner
            .history()
            .files
            .get(&self.split)
            .map(|state| (state.position.cursor.offset, state.idle_since));
        let was_taken = state
            .is_some_and(|(farthest, _)| farthest >= position.cursor.offset + line.len() as u64);
        let idle = state.map_or(Duration::ZERO, |(_, since)| {
            self.scanner
                .state
                .timeouts
                .now()
                .saturating_duration_since(since)
        });
        was_taken || self.scanner.is_complete(line, position.path(), idle)
    }

    /// Whether the file is unlinked or missing, and is no longer kept open for late writes.
    fn has_left(&self, links: u64) -> bool {
        !self.scanner.holds(&self.name.file)
            && (links == 0
                || self
                    .scanner
                    .farthest_ever(&self.split)
                    .is_some_and(|position| position.evidence.is_gone))
    }

    /// Asks the question that the next scan would ask. If the loss is accepted, the pipeline only
    /// restarts, and that scan skips the data.
    fn ask_about(&self, loss: SourceError) -> SourceError {
        let Some(position) = self.scanner.farthest_ever(&self.split) else {
            return loss;
        };
        if loss.code == codes::LOST_FILE && self.scanner.config.may_vanish(&position.path) {
            return SourceError {
                retry: !self.is_replay,
                ..loss
            };
        }
        loss.asking(about_loss(loss_event(
            &self.split,
            position.evidence.largest_size,
        )))
    }

    /// Returns true only the first time for each key, so that a warning is logged once.
    fn first_time(&self, key: String) -> bool {
        self.scanner.first_time(key)
    }
}

/// Whether `from` is past all the data ever seen in the file.
fn is_done(from: &FilePosition, farthest: Option<&FilePosition>) -> bool {
    let is_at_end = match farthest {
        Some(farthest) if farthest.evidence.compressed => {
            farthest.cursor.offset <= from.cursor.offset
                && (farthest.cursor.decompressed_to_end || from.cursor.decompressed_to_end)
        }
        Some(farthest) => {
            farthest.cursor.offset <= from.cursor.offset
                && farthest.evidence.largest_size <= from.cursor.offset
        }
        None => from.read_to_the_end(),
    };
    from.cursor.offset > 0 && is_at_end
}

/// Where a split's reader finds its data.
pub(crate) enum SplitLocation {
    /// The split's file is open. `size` is the size that the scan listed, and `farthest` is the
    /// farthest position ever read.
    File {
        file: SplitFile,
        size: Option<u64>,
        farthest: Option<Arc<FilePosition>>,
    },
    /// The file was read to its end at this position, and is gone.
    Ended(Box<FilePosition>),
}

/// A split's file, open and identified.
pub(crate) struct SplitFile {
    pub(crate) path: PathBuf,
    pub(crate) file: File,
    pub(crate) stamp: FileStamp,
    pub(crate) compression: Compression,
}
