//! Acts on the results of a scan. A known file is continued, awaited or reported as missing. Any
//! other file is new, old or a copy.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use weir_protocol::SplitId;

use super::blocks::Compression;
use super::contents::Contents;
use super::discover::{Catalog, Known, Listing, farthest, split_name};
use super::explain;
use super::held::Held;
use super::look::{Look, Part};
use super::memory::Facts;
use super::newcomers::Tables;
use super::place::Place;
use super::ranges::{self, ByteRange};
use super::rank::{Doubt, Lies, Rank};
use super::spots::unreadable;
use crate::codes;
use weir_records::source::SourceError;

pub(super) struct Judge<'a> {
    pub(super) look: Look<'a>,
    pub(super) known: &'a Known,
    pub(super) catalog: &'a mut Catalog,
    /// Splits that may have unread data, with their sort keys.
    order: Vec<(Turn, Vec<SplitId>)>,
    wait: Option<Duration>,
    /// Paths and inodes of awaited files. A file that now has one of them is not read until the
    /// wait ends.
    pub(super) withheld: (BTreeSet<PathBuf>, BTreeSet<u64>),
    pub(super) tables: Tables,
    /// The oldest modification time among the files left for a later scan.
    pub(super) oldest_open: u64,
}

/// The read order. A renamed file was probably rotated, so it is older than the file that now has
/// its name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Turn {
    Rotated { changed: u64 },
    InOrder { spot: usize },
}

impl<'a> Judge<'a> {
    pub(super) fn new(look: Look<'a>, known: &'a Known, catalog: &'a mut Catalog) -> Self {
        Self {
            look,
            known,
            catalog,
            order: Vec::new(),
            wait: None,
            withheld: Default::default(),
            tables: Tables::default(),
            oldest_open: u64::MAX,
        }
    }

    /// Goes through the files that were read or found before.
    pub(super) fn known_files(&mut self) -> Result<(), SourceError> {
        for number in 0..self.look.groups.len() {
            let Some(group) = self.look.groups.get(number) else { continue };
            let Some((at, rank)) = group.home else {
                if !group.is_hidden {
                    self.nowhere(number)?;
                }
                continue;
            };
            let Some(spot) = self.look.spots.get(at) else { continue };
            let there = spot.length().unwrap_or(spot.stamp.size);
            tracing::trace!(file = %spot.path.display(), split = %group.id, ?rank, "found");
            let was_held = spot.stamp.inode != group.inode() && self.look.shared.config.memory.holds(&group.id);
            if was_held && self.reads_through_handle(number, there) {
                continue;
            }
            match rank {
                Rank::Shrunk => self.shrunk(number, at)?,
                Rank::EndLost => self.end_lost(number, at)?,
                Rank::ReadAlready if !self.has_unread(number) => self.tell_read_already(number, at),
                Rank::ReadAlready if self.goes_back(number, at)? => {}
                Rank::ReadAlready => self.nowhere(number)?,
                _ => self.found(number, at)?,
            }
            if was_held {
                self.let_go(number);
            }
        }
        Ok(())
    }

    /// Warns that a file is shorter than the part already read. Either the reader got more through
    /// its open file, or a power cut lost the rest.
    fn tell_read_already(&self, number: usize, at: usize) {
        let (Some(group), Some(spot)) = (self.look.groups.get(number), self.look.spots.get(at)) else { return };
        let (file, memory) = (spot.path.display(), &self.look.shared.config.memory);
        if let Some(part) = group.last().filter(|part| memory.tell_once(format!("shorter {}", part.split))) {
            tracing::warn!(%file, split = %part.split, read = part.place.offset, "the file is shorter than the part that was read before its rotation; it is not read again");
        }
    }

    /// Lists a file once more, so that its reader reads any new data and closes it.
    fn let_go(&mut self, number: usize) {
        let Some(group) = self.look.groups.get(number) else { return };
        for part in &group.parts {
            if let Some(listing) = self.catalog.listings.get_mut(&part.split).filter(|listing| !listing.vanished) {
                listing.vanished = true;
                self.order.push((Turn::Rotated { changed: part.place.changed.unwrap_or_default() }, vec![part.split.clone()]));
            }
        }
    }

    /// Returns the splits to read, and the time until another scan may resolve unclear files.
    pub(super) fn end(mut self) -> (Vec<SplitId>, Option<Duration>) {
        self.catalog.stamps.clear();
        for spot in &self.look.spots {
            let group = spot.owner.and_then(|number| self.look.groups.get(number));
            if let Some((group, (_, rank))) = group.and_then(|group| Some((group, group.home?)))
                && rank != Rank::EndLost
            {
                self.catalog.stamps.insert(spot.path.clone(), (spot.stamp, group.id.clone(), rank));
            }
        }
        self.order.sort();
        (self.order.into_iter().flat_map(|(_, splits)| splits).collect(), self.wait)
    }

    /// Requests another scan after at most `time`.
    pub(super) fn wait_for(&mut self, time: Duration) {
        self.wait = Some(self.wait.map_or(time, |wait| wait.min(time)));
    }

    /// Lists a known file that the scan found.
    pub(super) fn found(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let shared = self.look.shared;
        let (Some(group), Some(spot)) = (self.look.groups.get(number), self.look.spots.get(at)) else { return Ok(()) };
        self.catalog.missing.remove(&group.id);
        let Some(last) = group.last() else { return Ok(()) };
        if shared.excludes(&spot.path) && shared.excludes(last.place.path()) {
            return Ok(());
        }
        if let Some((Doubt::Rewritten, owner)) = spot.doubt
            && owner == number
        {
            tracing::warn!(
                file = %spot.path.display(), split = %last.split,
                "the file was rewritten with the same contents; it is not read again. To read it again, create a new file"
            );
        }
        let facts = Facts {
            path: spot.path.display().to_string(),
            stamp: spot.stamp,
            length: spot.length().filter(|_| spot.is_compressed()),
            compressed: spot.is_compressed(),
        };
        let was_renamed = last.place.path().file_name() != spot.path.file_name();
        let turn = match spot.lies {
            Lies::Named if !was_renamed => Turn::InOrder { spot: at },
            _ => Turn::Rotated { changed: spot.stamp.changed },
        };
        for part in &group.parts {
            shared.config.memory.lock().found(&part.split, &part.name, &facts, self.look.now);
            let listing = Listing::new(&part.name, &facts);
            match self.catalog.listings.get_mut(&part.split) {
                Some(listed) if shared.config.follow => *listed = listing,
                // A bounded source reads a file up to its size when it was first found.
                Some(listed) => *listed = Listing { size: listed.size, ..listing },
                None => {
                    self.catalog.listings.insert(part.split.clone(), listing);
                }
            }
            if part.name.range != ByteRange::WHOLE && !self.known.contains_key(&part.split) {
                let begins = std::fs::File::open(&spot.path).and_then(|file| {
                    let meta = file.metadata()?;
                    ranges::beginning(&file, &meta, facts.path.clone(), part.name.range)
                });
                let begins = begins.map_err(|error| unreadable(&spot.path, &error))?;
                self.catalog.beginnings.insert(part.split.clone(), begins.encode());
            }
        }
        self.order.push((turn, group.parts.iter().map(|part| part.split.clone()).collect()));
        Ok(())
    }

    /// The position at which reading of a part continues.
    fn standing(&self, part: &Part) -> Place {
        let standing = farthest(&part.split, self.look.shared, self.known).unwrap_or_else(|| part.place.at_beginning());
        Place { path: part.place.path.clone(), ..standing }
    }

    /// The bytes of a part that were seen but not read.
    fn unread(&self, part: &Part) -> Option<Range<u64>> {
        let (place, standing) = (&part.place, self.standing(part));
        if place.compressed {
            let is_whole = standing.offset >= place.offset && (place.whole || standing.whole);
            return (!is_whole).then_some(standing.offset..place.offset.max(standing.offset));
        }
        (standing.offset < place.seen).then_some(standing.offset..place.seen)
    }

    fn has_unread(&self, number: usize) -> bool {
        self.look.groups.get(number).is_some_and(|group| group.parts.iter().any(|part| self.unread(part).is_some()))
    }

    /// Whether `abandon` lists the split. Warns once.
    fn is_abandoned(&self, part: &Part) -> bool {
        let shared = self.look.shared;
        let abandoned = shared.abandoned(&part.split);
        if abandoned && shared.config.memory.tell_once(format!("abandoned {}", part.split)) {
            tracing::warn!(split = %part.split, path = %part.place.path, "the unread rest of this split is skipped, as configured in `abandon`");
        }
        abandoned
    }

    /// Whether a file was rewritten, without `follow`, before any of it was decided. Users do that
    /// to fix a reported error, so the file is read from its beginning.
    fn is_mended(&self, number: usize) -> bool {
        let Some(group) = self.look.groups.get(number).filter(|group| !self.look.shared.config.follow && group.parts.len() == 1) else {
            return false;
        };
        let Some(part) = group.last().filter(|part| !self.known.contains_key(&part.split)) else { return false };
        let is_mended = group.was_cut || self.look.spots.iter().any(|spot| spot.owner.is_none() && spot.path == part.place.path());
        if is_mended {
            tracing::warn!(file = %part.place.path, split = %part.split, "the file was changed before any of its records were delivered; it is read from its beginning");
        }
        is_mended
    }

    /// Whether it is too early to report the file as missing. Meanwhile, files with its name or
    /// inode are not read.
    fn waits_for(&mut self, number: usize) -> bool {
        let Some(group) = self.look.groups.get(number) else { return false };
        let since = *self.catalog.missing.entry(group.id.clone()).or_insert(self.look.now);
        let left = self.look.shared.config.patience.missing.saturating_sub(self.look.now.duration_since(since));
        // The file may be in a folder that could not be listed.
        if left.is_zero() && self.look.listed.problems.is_empty() {
            return false;
        }
        if let Some(part) = group.last() {
            self.withheld.0.insert(part.place.path().to_owned());
            self.withheld.1.insert(group.inode());
        }
        self.wait_for(left);
        true
    }

    /// Handles a known file that the scan did not find.
    fn nowhere(&mut self, number: usize) -> Result<(), SourceError> {
        let shared = self.look.shared;
        let Some(group) = self.look.groups.get(number) else { return Ok(()) };
        let (was_gone, was_cut, id) = (group.is_gone(), group.was_cut, group.id.clone());
        let has_unread = self.has_unread(number);
        let was_held = shared.config.memory.holds(&id);
        if was_gone && !has_unread && !was_held {
            return Ok(());
        }
        if self.reads_through_handle(number, 0) {
            return Ok(());
        }
        let Some(group) = self.look.groups.get(number) else { return Ok(()) };
        let grew = group.parts.iter().any(|part| part.place.grew);
        if has_unread && self.is_mended(number) {
            // No decision names the split, so it can be forgotten.
            let mut memory = shared.config.memory.lock();
            if let Some(group) = self.look.groups.get(number) {
                memory.files.retain(|_, trace| trace.name.file != group.id);
            }
            return Ok(());
        }
        if (has_unread || grew) && !was_held && self.waits_for(number) {
            return Ok(());
        }
        let Some(group) = self.look.groups.get(number) else { return Ok(()) };
        for part in &group.parts {
            let Some(unread) = self.unread(part) else { continue };
            if self.is_abandoned(part) {
                continue;
            }
            let (code, what) = match was_cut {
                true => (codes::TRUNCATED, "was cut short or overwritten in place"),
                false if group.parts.len() > 1 => {
                    (codes::LOST_FILE, "was read in ranges and is missing; if it was compressed, decompress it in the same folder")
                }
                false => (codes::LOST_FILE, "is missing, and was not found under another name in its folder"),
            };
            return Err(named(&part.split, explain::unread(code, what, &self.standing(part), unread)));
        }
        if let Some(part) = group.last() {
            let (file, split, read) = (&part.place.path, &part.split, part.place.offset);
            if was_cut && (shared.config.follow || grew) {
                tracing::warn!(
                    %file, %split, read,
                    "the file was cut short or overwritten after Weir had read all the data that it saw; it is read from its beginning. \
                     Data appended just before that may be lost unnoticed; rotate by rename instead"
                );
            } else if grew && self.look.is_first && !has_unread {
                tracing::warn!(%file, %split, read, "the file was growing and is now gone; it may have had more data after this byte");
            }
        }
        let mut memory = shared.config.memory.lock();
        for part in &group.parts {
            if let Some(trace) = memory.files.get_mut(&part.split) {
                Arc::make_mut(&mut trace.place).gone = true;
            }
        }
        drop(memory);
        self.catalog.missing.remove(&id);
        if shared.config.follow {
            self.let_go(number);
        }
        Ok(())
    }

    /// Handles a file that has lost unread data.
    fn shrunk(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let size = self.look.spots.get(at).map_or(0, |spot| spot.stamp.size);
        let follow = self.look.shared.config.follow;
        let Some(group) = self.look.groups.get(number) else { return Ok(()) };
        for part in &group.parts {
            let lost = part.name.range.clamp(size).max(part.name.range.from)..part.place.seen;
            let is_decided = follow || self.known.contains_key(&part.split);
            let is_open = lost.start < lost.end && is_decided && self.unread(part).is_some();
            if !is_open || self.is_abandoned(part) {
                continue;
            }
            let error = named(&part.split, explain::unread(codes::TRUNCATED, "was cut short", &self.standing(part), lost));
            return if self.waits_for(number) { Ok(()) } else { Err(error) };
        }
        self.found(number, at)
    }

    /// Handles a file that was truncated while no host ran, for example by a power cut. Its
    /// remaining data was already read.
    fn end_lost(&mut self, number: usize, at: usize) -> Result<(), SourceError> {
        let (Some(group), Some(spot)) = (self.look.groups.get(number), self.look.spots.get(at)) else { return Ok(()) };
        let size = spot.stamp.size;
        let Some(part) = group.last() else { return Ok(()) };
        let start = part.place.start;
        tracing::warn!(
            file = %spot.path.display(), split = %part.split, read = part.place.offset, size,
            "the file has lost its end, for example in a power cut, including data that was already read; reading continues at its current end"
        );
        if self.goes_back(number, at)? {
            return Ok(());
        }
        // Data appended from now on becomes a new split, because record numbers never decrease.
        if let Some(group) = self.look.groups.get_mut(number) {
            group.home = None;
            group.was_cut = true;
        }
        if let Some(spot) = self.look.spots.get_mut(at) {
            spot.owner = None;
        }
        self.begin_after(at, size, start)
    }

    /// Rewinds in a file that has lost read data but still contains all decided data. The lost data
    /// counts as never seen. Returns false if decided data is missing too.
    fn goes_back(&mut self, number: usize, at: usize) -> Result<bool, SourceError> {
        let (Some(group), Some(spot)) = (self.look.groups.get(number), self.look.spots.get(at)) else { return Ok(false) };
        let Some(part) = group.last().filter(|part| group.parts.len() == 1 && part.place.after == 0) else { return Ok(false) };
        let standing = self.standing(part);
        let contents = std::fs::File::open(&spot.path).and_then(|file| match spot.compression {
            Compression::None => Ok(Contents::plain(file, spot.stamp.size)),
            compression => Contents::decompress(&spot.path, file, compression, &[standing.offset].into()),
        });
        let Ok(contents) = contents else { return Ok(false) };
        let proof = contents.proof(&group.id, &standing).map_err(|error| unreadable(&spot.path, &error))?;
        if !proof.begins || !proof.tail || standing.offset > contents.length {
            return Ok(false);
        }
        let place = Place { seen: contents.length, grew: true, gone: false, ..standing };
        tracing::warn!(
            file = %spot.path.display(), split = %part.split, read = part.place.offset, size = contents.length,
            "the file has lost data that was read but not yet delivered; reading restarts after the delivered data"
        );
        if let Some(trace) = self.look.shared.config.memory.lock().files.get_mut(&part.split) {
            trace.place = Arc::new(place);
        }
        self.found(number, at)?;
        Ok(true)
    }

    /// Continues reading through the held open file while it may yield more data. `there` is the
    /// size of another file that matches the split.
    fn reads_through_handle(&mut self, number: usize, there: u64) -> bool {
        let shared = self.look.shared;
        let now = self.look.now;
        let Some(group) = self.look.groups.get(number) else { return false };
        let Some(part) = group.last() else { return false };
        let mut memory = shared.config.memory.lock();
        let decided = self.known.get(&part.split).map_or(0, |(_, place)| place.offset);
        // The remaining bytes may be a last line that will never be completed.
        let dangles = memory.files.get(&part.split).and_then(|trace| trace.dangles);
        let Some(held) = memory.held.get_mut(&group.id) else { return false };
        let size = held.look(now);
        let is_busy = decided < size && dangles != Some(decided) || now.duration_since(held.grew) < shared.config.patience.quiet;
        let is_intact = || {
            let file = held.file.try_clone().map(|file| Contents::plain(file, size));
            file.and_then(|contents| contents.proof(&group.id, &part.place)).is_ok_and(|proof| proof.begins && proof.tail)
        };
        if group.was_cut || size < part.place.offset || size < there || !is_busy || !is_intact() {
            memory.held.remove(&group.id);
            return false;
        }
        if let Some(trace) = memory.files.get_mut(&part.split).filter(|trace| trace.place.seen < size) {
            let place = Arc::make_mut(&mut trace.place);
            (place.seen, place.grew) = (size, true);
            trace.rests_since = now;
        }
        if there == 0 && now.duration_since(*self.catalog.missing.entry(group.id.clone()).or_insert(now)) >= shared.config.patience.missing
        {
            // From now on, a file with the same name or beginning is a different file.
            for part in &group.parts {
                if let Some(trace) = memory.files.get_mut(&part.split) {
                    Arc::make_mut(&mut trace.place).gone = true;
                }
            }
        }
        drop(memory);
        if let Some(listing) = self.catalog.listings.get_mut(&part.split) {
            (listing.size, listing.vanished, listing.compressed) = (size, false, false);
        } else {
            let listing = Listing { path: part.place.path().to_owned(), size, length: None, compressed: false, vanished: false };
            self.catalog.listings.insert(part.split.clone(), listing);
        }
        self.order.push((Turn::Rotated { changed: part.place.changed.unwrap_or_default() }, vec![part.split.clone()]));
        true
    }

    /// Keeps the most recently modified files open.
    pub(super) fn hold_open(&mut self) {
        let shared = self.look.shared;
        if !shared.config.follow {
            return;
        }
        let mut newest: Vec<(u64, usize, usize)> = Vec::new();
        for (number, group) in self.look.groups.iter().enumerate() {
            let Some((at, Rank::Itself | Rank::Beside)) = group.home else { continue };
            if let Some(spot) = self.look.spots.get(at).filter(|spot| !spot.is_compressed()) {
                newest.push((spot.stamp.changed, at, number));
            }
        }
        newest.sort_unstable_by(|one, other| other.cmp(one));
        let mut memory = shared.config.memory.lock();
        let homed: BTreeSet<_> = newest.iter().filter_map(|(_, _, number)| Some(&self.look.groups.get(*number)?.id)).collect();
        let room = shared.config.patience.held.saturating_sub(memory.held.keys().filter(|id| !homed.contains(id)).count());
        for (_, _, number) in newest.iter().skip(room) {
            if let Some(group) = self.look.groups.get(*number) {
                memory.held.remove(&group.id);
            }
        }
        for (_, at, number) in newest.into_iter().take(room) {
            let (Some(spot), Some(group)) = (self.look.spots.get_mut(at), self.look.groups.get(number)) else { continue };
            let size = spot.stamp.size;
            if let Some(held) = memory.held.get_mut(&group.id) {
                held.look(self.look.now);
                continue;
            }
            let file = spot.contents.take().map_or_else(|| std::fs::File::open(&spot.path), |contents| Ok(contents.file));
            let is_it =
                |file: &std::fs::File| file.metadata().is_ok_and(|meta| super::identity::Stamp::of(&meta).inode == spot.stamp.inode);
            if let Some(file) = file.ok().filter(is_it) {
                memory.held.insert(group.id.clone(), Held::new(file, size, self.look.now));
            }
        }
    }
}

/// Adds the split id to an error, because the user needs it for `abandon`.
fn named(split: &SplitId, error: SourceError) -> SourceError {
    debug_assert!(split_name(split).is_ok());
    SourceError { message: format!("{} (split {split})", error.message), ..error }
}
