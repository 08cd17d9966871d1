//! File state beyond the ledger's positions: how far each file was ever read, and its state at the
//! latest scan.
//!
//! Each split has two positions. Reading continues at the *decided* position. The *farthest*
//! position ever seen, decided or not, identifies the file and shows how much data it had. The
//! farthest position is kept here for the life of the process, and in the ledger as part of the
//! [`ScanState`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::sync::{Arc, Mutex};

use tokio::time::Instant;
use weir_protocol::SplitId;
use weir_records::source::MAX_SCAN_STATE_BYTES;

use super::cache::SplitListing;
use super::decided::{DecidedPosition, DecidedPositions};
use super::state::{self, PartialFile, ScanState};
use super::timeouts::ScanTimeouts;
use crate::common::identity::{FileId, FileStamp, SplitName};
use crate::common::position::{FilePosition, VERSION};

/// The part of a file source that outlives its generations. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FileState {
    pub(super) history: Arc<Mutex<FileHistory>>,
    pub(crate) timeouts: ScanTimeouts,
}

/// What this process knows about the files of one source, across generations.
#[derive(Debug, Default)]
pub(super) struct FileHistory {
    pub(super) files: BTreeMap<SplitId, SplitState>,
    /// Files that have no whole line yet, by inode.
    pub(super) partial: BTreeMap<u64, PartialFile>,
    /// The scans have seen all changes before this time, in nanoseconds since 1970.
    pub(super) scanned_until: Option<u64>,
    /// The newest modification time in the latest scan.
    newest: u64,
    /// Whether this process has completed a scan.
    pub(super) has_scanned: bool,
    /// Files kept open in case they are unlinked.
    pub(super) held: BTreeMap<FileId, HeldFile>,
    /// Keys of the warnings already logged.
    pub(super) warned: BTreeSet<String>,
    /// Splits whose positions the next decision may leave out.
    pub(super) offered_to_forget: BTreeSet<SplitId>,
}

/// The known state of a split's file.
#[derive(Clone, Debug)]
pub(super) struct SplitState {
    pub(super) name: SplitName,
    /// The farthest position, with the file's latest metadata.
    pub(super) position: Arc<FilePosition>,
    /// When the file last grew.
    pub(super) idle_since: Instant,
    /// The offset of an incomplete last line.
    pub(super) partial_line: Option<u64>,
    /// The decompressed size of the compressed file, if a scan has measured it.
    pub(super) length: Option<u64>,
}

impl SplitState {
    pub(super) fn new(name: SplitName, position: Arc<FilePosition>, now: Instant) -> Self {
        Self {
            name: position.locate(name),
            position,
            idle_since: now,
            partial_line: None,
            length: None,
        }
    }

    /// Records a size of the uncompressed file.
    pub(super) fn saw(&mut self, size: u64, now: Instant) {
        if self.position.evidence.largest_size < size {
            let position = Arc::make_mut(&mut self.position);
            position.evidence.largest_size = size;
            position.evidence.has_grown = true;
            self.idle_since = now;
        }
    }

    /// The bytes after the position `read`. A compressed file counts with its size on disk until it
    /// is read to its end.
    pub(super) fn bytes_after(&self, read: Option<&FilePosition>) -> u64 {
        let file = &self.position;
        let range = self.name.range;
        let offset = read.map_or(
            range
                .from
                .max(file.range.leading_nuls)
                .max(file.range.already_read_to),
            |read| read.cursor.offset,
        );
        if file.cursor.decompressed_to_end && offset >= file.cursor.offset {
            return 0;
        }
        if file.evidence.compressed {
            file.evidence.largest_size
        } else {
            range
                .clamp(file.evidence.largest_size)
                .saturating_sub(offset)
        }
    }
}

/// A followed file that is kept open, so that data written after it is unlinked can still be read.
#[derive(Debug)]
pub(super) struct HeldFile {
    pub(super) file: File,
    pub(super) size: u64,
    /// When the file was last seen to change its size.
    pub(super) grew: Instant,
}

impl HeldFile {
    /// Reads the file's current size, notes the time if it has changed, and returns the size.
    pub(super) fn refresh(&mut self, now: Instant) -> u64 {
        let size = self.file.metadata().map_or(self.size, |meta| meta.len());
        if size != self.size {
            self.size = size;
            self.grew = now;
        }
        size
    }
}

impl FileHistory {
    /// Merges the decided positions into the history, and drops the splits that a decision has
    /// forgotten.
    pub(super) fn merge_decided(&mut self, decided: &DecidedPositions, now: Instant) {
        let files = &mut self.files;
        self.offered_to_forget
            .retain(|split| decided.contains_key(split) || files.remove(split).is_none());
        for (split, DecidedPosition { position, .. }) in decided {
            match self.files.get_mut(split) {
                // Another host may have read further.
                Some(state) if state.position.progress() < position.progress() => {
                    state.name = position.locate(state.name.clone());
                    state.position = position.clone();
                }
                Some(_) => {}
                None => {
                    let Ok(name) = split.as_str().parse() else {
                        continue;
                    };
                    self.files
                        .insert(split.clone(), SplitState::new(name, position.clone(), now));
                }
            }
        }
    }

    /// Collects the state that the decided positions lack. Omits less important entries if space
    /// runs out; those files are then identified by their older metadata.
    pub(super) fn scan_state(&self, decided: &DecidedPositions) -> ScanState {
        let mut scan_state = ScanState {
            v: state::VERSION,
            scanned_until: self.scanned_until,
            partial: self.partial.values().cloned().collect(),
            ..ScanState::default()
        };
        let mut room = MAX_SCAN_STATE_BYTES / 2;
        let mut lesser = Vec::new();
        for (split, state) in &self.files {
            match decided.get(split).map(|decided| &*decided.position) {
                Some(position)
                    if position.progress() >= state.position.progress()
                        && position.evidence.largest_size
                            >= state.position.evidence.largest_size =>
                {
                    if state.position.evidence.is_gone && !position.evidence.is_gone {
                        scan_state.gone.insert(split.clone());
                    } else if *state.position != *position && !state.position.evidence.is_gone {
                        lesser.push((split, &state.position));
                    }
                }
                Some(_) | None => {
                    room = room.saturating_sub(ScanState::bytes(split, &state.position));
                    scan_state
                        .files
                        .insert(split.clone(), FilePosition::clone(&state.position));
                }
            }
        }
        for (split, position) in lesser {
            let bytes = ScanState::bytes(split, position);
            if bytes <= room {
                room -= bytes;
                scan_state
                    .files
                    .insert(split.clone(), FilePosition::clone(position));
            }
        }
        scan_state
    }

    /// Merges the scan state that an earlier process stored in the ledger.
    pub(super) fn recall(&mut self, scan_state: ScanState, now: Instant) {
        let is_newer = self.scanned_until < scan_state.scanned_until;
        for (split, position) in scan_state.files {
            let Ok(name) = split.as_str().parse() else {
                continue;
            };
            let known = self
                .files
                .get(&split)
                .map(|state| state.position.progress());
            if known.is_none_or(|known| {
                known < position.progress() || (known == position.progress() && is_newer)
            }) {
                self.files
                    .insert(split, SplitState::new(name, position.into(), now));
            }
        }
        if is_newer {
            for split in &scan_state.gone {
                self.mark_gone(split);
            }
            self.scanned_until = scan_state.scanned_until;
            self.partial = scan_state
                .partial
                .into_iter()
                .map(|partial| (partial.inode, partial))
                .collect();
        }
    }

    /// Records that a scan found the split's file.
    pub(super) fn found(
        &mut self,
        split: &SplitId,
        name: &SplitName,
        listing: &SplitListing,
        stamp: FileStamp,
        now: Instant,
    ) {
        let size = listing.size;
        let path = listing.path.to_string_lossy();
        let Some(state) = self.files.get_mut(split) else {
            return;
        };
        let is_same = |position: &FilePosition| {
            position.evidence.modified_nanos == Some(stamp.modified_nanos)
                && position.evidence.inode.unwrap_or(name.file.inode) == stamp.inode
                && position.evidence.created_nanos == stamp.created_nanos
                && position.path == path
                && position.evidence.largest_size == size
                && !position.evidence.is_gone
                && position.version > 1
        };
        if is_same(&state.position) && listing.length.is_none() {
            return;
        }
        let position = Arc::make_mut(&mut state.position);
        position.version = VERSION;
        position.path = path.into_owned();
        position.evidence.inode = (stamp.inode != name.file.inode).then_some(stamp.inode);
        position.evidence.created_nanos = stamp.created_nanos;
        position.evidence.modified_nanos = Some(stamp.modified_nanos);
        position.evidence.is_gone = false;
        let keeps_length = listing.compressed && position.evidence.largest_size == size;
        if listing.length.is_some() || !keeps_length {
            state.length = listing.length;
        }
        if listing.compressed {
            position.cursor.decompressed_to_end = match listing.length {
                Some(length) => position.cursor.offset >= length,
                None => {
                    position.evidence.compressed
                        && position.cursor.decompressed_to_end
                        && position.evidence.largest_size == size
                }
            };
            position.evidence.largest_size = size;
        } else if position.evidence.compressed {
            position.cursor.decompressed_to_end = false;
            position.evidence.largest_size = size;
        } else if position.evidence.largest_size < size {
            position.evidence.largest_size = size;
            position.evidence.has_grown = true;
            state.idle_since = now;
        }
        position.evidence.compressed = listing.compressed;
    }

    /// Records that a split's file is gone.
    pub(super) fn mark_gone(&mut self, split: &SplitId) {
        if let Some(state) = self
            .files
            .get_mut(split)
            .filter(|state| !state.position.evidence.is_gone)
        {
            Arc::make_mut(&mut state.position).evidence.is_gone = true;
        }
    }

    /// Ends a scan. `newest` is the newest modification time that it saw, and `oldest_open` the
    /// oldest among the files that it postponed.
    pub(super) fn end_scan(&mut self, newest: u64, oldest_open: u64) {
        // The previous scan may have missed changes made while it ran, so its newest time counts
        // only now.
        self.scanned_until = Some(match self.scanned_until {
            Some(scanned_until) => self.newest.min(oldest_open).max(scanned_until),
            None => newest + 1,
        });
        self.newest = newest;
        self.has_scanned = true;
    }
}

#[cfg(test)]
impl FileState {
    /// Forgets everything, as a new process does.
    pub(crate) fn restart(&mut self) {
        self.history = Arc::default();
    }

    pub(crate) fn held_files(&self) -> usize {
        crate::tasks::lock(&self.history).held.len()
    }
}
