//! File state beyond the ledger's positions: how far each file was ever read, and its state at the
//! latest scan.
//!
//! Each split has two positions. Reading continues at the *decided* position. The *farthest*
//! position ever seen, decided or not, identifies the file and shows how much data it had. The
//! farthest position is kept here for the life of the process, and in the ledger as the
//! [`Sighting`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use weir_protocol::SplitId;

use super::discover::Known;
use super::held::Held;
use super::identity::{FileId, Stamp};
use super::place::Place;
use super::ranges::SplitName;
use super::sighting::{Partial, Sighting};

/// Shared by all clones. The configuration holds it, so it outlives each generation's source.
#[derive(Clone, Debug, Default)]
pub(super) struct Memory(Arc<Mutex<Remembered>>);

#[derive(Debug, Default)]
pub(super) struct Remembered {
    pub(super) files: BTreeMap<SplitId, Trace>,
    /// Files that have no whole line yet, by inode.
    pub(super) partial: BTreeMap<u64, Partial>,
    /// Changes at or after this time, in nanoseconds since 1970, may be unseen.
    pub(super) looked: Option<u64>,
    /// The newest modification time in the latest scan.
    newest: u64,
    /// Whether this process has completed a scan.
    pub(super) has_looked: bool,
    /// Files kept open in case they are unlinked.
    pub(super) held: BTreeMap<FileId, Held>,
    /// Keys of the warnings already logged.
    told: BTreeSet<String>,
    /// Splits whose positions the next decision may leave out.
    pub(super) offered: BTreeSet<SplitId>,
}

/// The known state of a split's file.
#[derive(Clone, Debug)]
pub(super) struct Trace {
    pub(super) name: SplitName,
    /// The farthest position, with the file's latest metadata.
    pub(super) place: Arc<Place>,
    /// When the file last grew.
    pub(super) rests_since: Instant,
    /// The offset of an incomplete last line.
    pub(super) dangles: Option<u64>,
}

impl Trace {
    pub(super) fn new(name: SplitName, place: Place, now: Instant) -> Self {
        Self { name, place: Arc::new(place), rests_since: now, dangles: None }
    }

    /// The bytes after the position `read`. A compressed file counts with its size on disk until it
    /// is read to its end.
    fn bytes_after(&self, read: Option<&Place>) -> u64 {
        let (file, range) = (&self.place, self.name.range);
        let offset = read.map_or(range.from.max(file.start).max(file.after), |read| read.offset);
        if file.gone || file.whole && offset >= file.offset {
            return 0;
        }
        if file.compressed { file.seen } else { range.clamp(file.seen).saturating_sub(offset) }
    }
}

/// A file's state in one scan.
#[derive(Clone, Debug)]
pub(super) struct Facts {
    pub(super) path: String,
    /// Size and times, on disk.
    pub(super) stamp: Stamp,
    /// The decompressed size, if known.
    pub(super) length: Option<u64>,
    pub(super) compressed: bool,
}

impl Memory {
    pub(super) fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The farthest position of a split.
    pub(super) fn place(&self, split: &SplitId) -> Option<Arc<Place>> {
        self.lock().files.get(split).map(|trace| trace.place.clone())
    }

    /// Records a reader's progress. Replays of older data are ignored.
    pub(super) fn read(&self, split: &SplitId, place: &Place) {
        let mut all = self.lock();
        let Some(trace) = all.files.get_mut(split).filter(|trace| trace.place.offset <= place.offset) else { return };
        let known = Arc::make_mut(&mut trace.place);
        known.offset = place.offset;
        known.record = place.record;
        known.line = place.line;
        known.tail.clone_from(&place.tail);
        known.mark.clone_from(&place.mark);
        known.unterminated = place.unterminated;
        known.within = place.within;
        if known.compressed == place.compressed {
            known.whole = place.whole;
            known.seen = known.seen.max(place.seen);
        }
    }

    /// Records the size that a reader saw for an uncompressed file.
    pub(super) fn saw(&self, split: &SplitId, size: u64, now: Instant) {
        let mut all = self.lock();
        let grown = |trace: &&mut Trace| !trace.place.compressed && trace.place.seen < size;
        let Some(trace) = all.files.get_mut(split).filter(grown) else { return };
        let known = Arc::make_mut(&mut trace.place);
        known.seen = size;
        known.grew = true;
        trace.rests_since = now;
    }

    /// Records that a reader found at most an incomplete line after `from`.
    pub(super) fn dangles(&self, split: &SplitId, from: Option<u64>) {
        if let Some(trace) = self.lock().files.get_mut(split) {
            trace.dangles = from;
        }
    }

    /// The time since the split's file last grew.
    pub(super) fn rested(&self, split: &SplitId, now: Instant) -> Duration {
        self.lock().files.get(split).map_or(Duration::ZERO, |trace| now.saturating_duration_since(trace.rests_since))
    }

    /// Whether the file is kept open.
    pub(super) fn holds(&self, file: &FileId) -> bool {
        self.lock().held.contains_key(file)
    }

    /// Returns true only the first time for each key.
    pub(super) fn tell_once(&self, what: String) -> bool {
        self.lock().told.insert(what)
    }
}

impl Remembered {
    /// Merges the decided positions.
    pub(super) fn learn(&mut self, decided: &Known, now: Instant) {
        let files = &mut self.files;
        self.offered.retain(|split| decided.contains_key(split) || files.remove(split).is_none());
        for (split, (name, place)) in decided {
            match self.files.get_mut(split) {
                // Another host may have read further.
                Some(trace) if trace.place.offset < place.offset => trace.place = Arc::new(place.clone()),
                Some(_) => {}
                None => {
                    self.files.insert(split.clone(), Trace::new(name.clone(), place.clone(), now));
                }
            }
        }
    }

    /// Merges the observations of an earlier process.
    pub(super) fn recall(&mut self, sighting: Sighting, now: Instant) {
        let is_newer = self.looked < sighting.looked;
        for (split, place) in sighting.files {
            let Ok(name) = split.as_str().parse() else { continue };
            let known = self.files.get(&split).map(|trace| trace.place.offset);
            if known.is_none_or(|offset| offset < place.offset || offset == place.offset && is_newer) {
                self.files.insert(split, Trace::new(name, place, now));
            }
        }
        for split in sighting.gone {
            if let Some(trace) = self.files.get_mut(&split).filter(|_| is_newer) {
                Arc::make_mut(&mut trace.place).gone = true;
            }
        }
        if is_newer {
            self.looked = sighting.looked;
            self.partial = sighting.partial.into_iter().map(|partial| (partial.inode, partial)).collect();
        }
    }

    /// Records that a scan found the split's file.
    pub(super) fn found(&mut self, split: &SplitId, name: &SplitName, facts: &Facts, now: Instant) {
        let size = if facts.compressed { facts.stamp.size } else { name.range.clamp(facts.stamp.size) };
        let Some(trace) = self.files.get_mut(split) else { return };
        let is_same = |place: &Place| {
            place.changed == Some(facts.stamp.changed) && place.path == facts.path && place.seen == size && !place.gone && place.v > 1
        };
        if is_same(&trace.place) && facts.length.is_none() {
            return;
        }
        let place = Arc::make_mut(&mut trace.place);
        place.v = Place::beginning(String::new(), 0, None, false).v;
        place.path.clone_from(&facts.path);
        place.inode = (facts.stamp.inode != name.file.inode).then_some(facts.stamp.inode);
        place.born = facts.stamp.born;
        place.changed = Some(facts.stamp.changed);
        place.gone = false;
        if facts.compressed {
            place.whole = match facts.length {
                Some(length) => place.offset >= length,
                None => place.compressed && place.whole && place.seen == size,
            };
            place.seen = size;
        } else if place.compressed {
            place.whole = false;
            place.seen = size;
        } else if place.seen < size {
            place.seen = size;
            place.grew = true;
            trace.rests_since = now;
        }
        place.compressed = facts.compressed;
    }

    /// Ends a scan. `newest` is the newest modification time that it saw, and `oldest_open` the
    /// oldest among the files that it postponed.
    pub(super) fn end_look(&mut self, newest: u64, oldest_open: u64) {
        // The previous scan may have missed changes made while it ran, so its newest time counts
        // only now.
        self.looked = Some(match self.looked {
            Some(looked) => self.newest.min(oldest_open).max(looked),
            None => newest + 1,
        });
        self.newest = newest;
        self.has_looked = true;
    }
}

/// How far each split has been read in this generation, decided or not.
#[derive(Clone, Debug, Default)]
pub(super) struct Progress(Arc<Mutex<BTreeMap<SplitId, Place>>>);

impl Progress {
    /// Records a reader's progress. Replays of older data are ignored.
    pub(super) fn note(&self, split: &SplitId, place: &Place) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match all.get_mut(split) {
            Some(known) if known.offset > place.offset => {}
            Some(known) => known.clone_from(place),
            None => {
                all.insert(split.clone(), place.clone());
            }
        }
    }

    /// The bytes that this generation still has to read.
    pub(super) fn unread_bytes(&self, memory: &Remembered, decided: &Known) -> u64 {
        let read = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let position = |split| read.get(split).or_else(|| decided.get(split).map(|(_, place)| place));
        memory.files.iter().map(|(split, trace)| trace.bytes_after(position(split))).sum()
    }

    /// How far a split has been read.
    pub(super) fn of(&self, split: &SplitId) -> Option<Place> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(split).cloned()
    }
}
