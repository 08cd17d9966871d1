//! File state beyond the ledger's positions: how far each file was ever read, and its state at the
//! latest scan.
//!
//! Each split has two positions. Reading continues at the *decided* position. The *farthest*
//! position ever seen, decided or not, identifies the file and shows how much data it had. The
//! farthest position is kept here for the life of the process, and in the ledger as the
//! [`Sighting`].

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::sync::{Arc, Mutex};

use tokio::time::Instant;
use weir_protocol::SplitId;
use weir_records::source::MAX_SIGHTING_BYTES;

use super::cache::Listing;
use super::decided::{Decided, DecidedPlace};
use super::state::{self, Partial, Sighting};
use super::timeouts::Timeouts;
use crate::common::identity::{FileId, SplitName, Stamp};
use crate::common::position::{Place, VERSION};

/// The part of a file source that outlives its generations. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FileState {
    pub(super) history: Arc<Mutex<History>>,
    pub(crate) timeouts: Timeouts,
}

#[derive(Debug, Default)]
pub(super) struct History {
    pub(super) files: BTreeMap<SplitId, SplitState>,
    /// Files that have no whole line yet, by inode.
    pub(super) partial: BTreeMap<u64, Partial>,
    /// Changes at or after this time, in nanoseconds since 1970, may be unseen.
    pub(super) looked: Option<u64>,
    /// The newest modification time in the latest scan.
    newest: u64,
    /// Whether this process has completed a scan.
    pub(super) has_scanned: bool,
    /// Files kept open in case they are unlinked.
    pub(super) held: BTreeMap<FileId, HeldFile>,
    /// Keys of the warnings already logged.
    pub(super) warned: BTreeSet<String>,
    /// Splits whose positions the next decision may leave out.
    pub(super) offered: BTreeSet<SplitId>,
}

/// The known state of a split's file.
#[derive(Clone, Debug)]
pub(super) struct SplitState {
    pub(super) name: SplitName,
    /// The farthest position, with the file's latest metadata.
    pub(super) place: Arc<Place>,
    /// When the file last grew.
    pub(super) idle_since: Instant,
    /// The offset of an incomplete last line.
    pub(super) partial_line: Option<u64>,
    /// The decompressed size of the compressed file, if a scan has measured it.
    pub(super) length: Option<u64>,
}

impl SplitState {
    pub(super) fn new(name: SplitName, place: Arc<Place>, now: Instant) -> Self {
        Self {
            name: place.locate(name),
            place,
            idle_since: now,
            partial_line: None,
            length: None,
        }
    }

    /// Records a size of the uncompressed file.
    pub(super) fn saw(&mut self, size: u64, now: Instant) {
        if self.place.evidence.largest_size < size {
            let place = Arc::make_mut(&mut self.place);
            place.evidence.largest_size = size;
            place.evidence.has_grown = true;
            self.idle_since = now;
        }
    }

    /// The bytes after the position `read`. A compressed file counts with its size on disk until it
    /// is read to its end.
    pub(super) fn bytes_after(&self, read: Option<&Place>) -> u64 {
        let file = &self.place;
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
    /// When it was last seen to grow.
    pub(super) grew: Instant,
}

impl HeldFile {
    /// Refreshes and returns the size.
    pub(super) fn refresh(&mut self, now: Instant) -> u64 {
        let size = self.file.metadata().map_or(self.size, |meta| meta.len());
        if size != self.size {
            self.size = size;
            self.grew = now;
        }
        size
    }
}

impl History {
    /// Merges the decided positions.
    pub(super) fn learn(&mut self, decided: &Decided, now: Instant) {
        let files = &mut self.files;
        self.offered
            .retain(|split| decided.contains_key(split) || files.remove(split).is_none());
        for (split, DecidedPlace { place, .. }) in decided {
            match self.files.get_mut(split) {
                // Another host may have read further.
                Some(state) if state.place.progress() < place.progress() => {
                    state.name = place.locate(state.name.clone());
                    state.place = place.clone();
                }
                Some(_) => {}
                None => {
                    let Ok(name) = split.as_str().parse() else {
                        continue;
                    };
                    self.files
                        .insert(split.clone(), SplitState::new(name, place.clone(), now));
                }
            }
        }
    }

    /// Collects the undecided state. Omits less important entries if space runs out; those files
    /// are then identified by their older metadata.
    pub(super) fn scan_state(&self, decided: &Decided) -> Sighting {
        let mut sighting = Sighting {
            v: state::VERSION,
            looked: self.looked,
            partial: self.partial.values().cloned().collect(),
            ..Sighting::default()
        };
        let mut room = MAX_SIGHTING_BYTES / 2;
        let mut lesser = Vec::new();
        for (split, state) in &self.files {
            match decided.get(split).map(|decided| &*decided.place) {
                Some(place)
                    if place.progress() >= state.place.progress()
                        && place.evidence.largest_size >= state.place.evidence.largest_size =>
                {
                    if state.place.evidence.is_gone && !place.evidence.is_gone {
                        sighting.gone.insert(split.clone());
                    } else if *state.place != *place && !state.place.evidence.is_gone {
                        lesser.push((split, &state.place));
                    }
                }
                Some(_) | None => {
                    room = room.saturating_sub(Sighting::bytes(split, &state.place));
                    sighting
                        .files
                        .insert(split.clone(), Place::clone(&state.place));
                }
            }
        }
        for (split, place) in lesser {
            let bytes = Sighting::bytes(split, place);
            if bytes <= room {
                room -= bytes;
                sighting.files.insert(split.clone(), Place::clone(place));
            }
        }
        sighting
    }

    /// Merges the observations of an earlier process.
    pub(super) fn recall(&mut self, sighting: Sighting, now: Instant) {
        let is_newer = self.looked < sighting.looked;
        for (split, place) in sighting.files {
            let Ok(name) = split.as_str().parse() else {
                continue;
            };
            let known = self.files.get(&split).map(|state| state.place.progress());
            if known.is_none_or(|known| {
                known < place.progress() || (known == place.progress() && is_newer)
            }) {
                self.files
                    .insert(split, SplitState::new(name, place.into(), now));
            }
        }
        if is_newer {
            for split in &sighting.gone {
                self.mark_gone(split);
            }
            self.looked = sighting.looked;
            self.partial = sighting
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
        listing: &Listing,
        stamp: Stamp,
        now: Instant,
    ) {
        let size = listing.size;
        let path = listing.path.to_string_lossy();
        let Some(state) = self.files.get_mut(split) else {
            return;
        };
        let is_same = |place: &Place| {
            place.evidence.modified_nanos == Some(stamp.changed)
                && place.path == path
                && place.evidence.largest_size == size
                && !place.evidence.is_gone
                && place.version > 1
        };
        if is_same(&state.place) && listing.length.is_none() {
            return;
        }
        let place = Arc::make_mut(&mut state.place);
        place.version = VERSION;
        place.path = path.into_owned();
        place.evidence.inode = (stamp.inode != name.file.inode).then_some(stamp.inode);
        place.evidence.created_nanos = stamp.born;
        place.evidence.modified_nanos = Some(stamp.changed);
        place.evidence.is_gone = false;
        let keeps_length = listing.compressed && place.evidence.largest_size == size;
        if listing.length.is_some() || !keeps_length {
            state.length = listing.length;
        }
        if listing.compressed {
            place.cursor.decompressed_to_end = match listing.length {
                Some(length) => place.cursor.offset >= length,
                None => {
                    place.evidence.compressed
                        && place.cursor.decompressed_to_end
                        && place.evidence.largest_size == size
                }
            };
            place.evidence.largest_size = size;
        } else if place.evidence.compressed {
            place.cursor.decompressed_to_end = false;
            place.evidence.largest_size = size;
        } else if place.evidence.largest_size < size {
            place.evidence.largest_size = size;
            place.evidence.has_grown = true;
            state.idle_since = now;
        }
        place.evidence.compressed = listing.compressed;
    }

    /// Records that a split's file is gone.
    pub(super) fn mark_gone(&mut self, split: &SplitId) {
        if let Some(state) = self
            .files
            .get_mut(split)
            .filter(|state| !state.place.evidence.is_gone)
        {
            Arc::make_mut(&mut state.place).evidence.is_gone = true;
        }
    }

    /// Ends a scan. `newest` is the newest modification time that it saw, and `oldest_open` the
    /// oldest among the files that it postponed.
    pub(super) fn end_scan(&mut self, newest: u64, oldest_open: u64) {
        // The previous scan may have missed changes made while it ran, so its newest time counts
        // only now.
        self.looked = Some(match self.looked {
            Some(looked) => self.newest.min(oldest_open).max(looked),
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
