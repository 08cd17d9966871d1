//! Handles files that belong to no known split: new files, old files to ignore, and copies of data
//! already read.

use std::collections::{HashMap, HashSet};
use std::ffi::OsString;
use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use weir_protocol::SplitId;

use super::blocks::{Compression, is_broken};
use super::config::{FileFormat, Identity};
use super::contents::{Contents, leading_nuls, packed_head};
use super::cut::Encoding;
use super::header::broken;
use super::identity::{FileId, Head, MAX_HEAD_BYTES, read_at_most, short_hash};
use super::judge::Judge;
use super::look::{Group, Look, Part};
use super::memory::Trace;
use super::names::{family, is_derived};
use super::place::{Place, before};
use super::ranges::{self, SplitName};
use super::rank::{Doubt, Lies, Rank};
use super::sighting::Partial;
use super::spots::{tell_unreadable, unreadable};
use crate::codes;
use weir_records::source::SourceError;

/// With more equal-sized files per lane than this, files are not split. The lanes then finish at
/// about the same time anyway, and one decision could not list all the ranges.
const FILES_A_LANE: u64 = 4;

/// The number of identical bytes that proves a copy.
const COPY_BYTES: u64 = 256;

/// Lookup tables over all files, used for each new file.
#[derive(Debug, Default)]
pub(super) struct Tables {
    /// The known files, by the inode in their id.
    inodes: HashMap<u64, Vec<usize>>,
    /// The found files by name.
    names: HashMap<OsString, Vec<usize>>,
    /// The total size of the files that match the patterns.
    bytes: u64,
}

impl Tables {
    pub(super) fn of(look: &Look<'_>) -> Self {
        let mut tables = Self::default();
        for (number, group) in look.groups.iter().enumerate() {
            tables.inodes.entry(group.id.inode).or_default().push(number);
        }
        for (at, spot) in look.spots.iter().enumerate() {
            if let Some(name) = spot.path.file_name() {
                tables.names.entry(name.to_owned()).or_default().push(at);
            }
            tables.bytes += if spot.lies == Lies::Named { spot.stamp.size } else { 0 };
        }
        tables
    }
}

/// How to handle a file that belongs to no split.
#[derive(Debug)]
enum Newcomer {
    /// Read it from offset `after`. `start` is the number of leading NULs.
    Read { after: u64, start: u64 },
    /// Leave it for a later scan.
    Later,
    /// Ignore it permanently.
    Old,
}

impl Judge<'_> {
    /// Handles all files that belong to no known split.
    pub(super) fn new_files(&mut self) -> Result<(), SourceError> {
        if self.look.spots.iter().all(|spot| spot.owner.is_some()) {
            self.forget_partial();
            return Ok(());
        }
        self.tables = Tables::of(&self.look);
        let mut history = Vec::new();
        for at in 0..self.look.spots.len() {
            let Some(spot) = self.look.spots.get(at).filter(|spot| spot.owner.is_none()) else { continue };
            let file = (spot.device, spot.stamp.inode);
            let judged = self.judge(at)?;
            if let Some(spot) = self.look.spots.get(at) {
                let (file, changed, size) = (spot.path.display(), spot.stamp.changed, spot.stamp.size);
                tracing::debug!(%file, changed, size, ?judged, "found a file that belongs to no known split");
            }
            match judged {
                Newcomer::Read { after, start } => self.begin(at, after, start)?,
                Newcomer::Later => {
                    let Some(spot) = self.look.spots.get(at) else { continue };
                    self.oldest_open = self.oldest_open.min(spot.stamp.changed);
                    let (inode, size, path) = (spot.stamp.inode, spot.stamp.size, spot.path.display().to_string());
                    if !spot.is_twin {
                        self.look.shared.config.memory.lock().partial.entry(inode).or_insert(Partial { inode, size, path });
                    }
                }
                Newcomer::Old => {
                    let Some(spot) = self.look.spots.get(at) else { continue };
                    if self.catalog.passed_over.insert(file) && spot.lies == Lies::Named {
                        history.push(spot.path.display().to_string());
                    }
                }
            }
            self.look.put_aside(at);
        }
        let is_new = |path: &String| self.look.shared.config.memory.tell_once(format!("history {path}"));
        history.retain(is_new);
        if let Some(first) = history.first() {
            tracing::warn!(
                files = history.len(), %first,
                "compressed files are left out: they are older than the followed data. To read them, use a pipeline without `follow`"
            );
        }
        self.forget_partial();
        Ok(())
    }

    fn judge(&mut self, at: usize) -> Result<Newcomer, SourceError> {
        let shared = self.look.shared;
        let follow = shared.config.follow;
        let Some(spot) = self.look.spots.get(at) else { return Ok(Newcomer::Later) };
        let (looked, was_partial) = {
            let memory = shared.config.memory.lock();
            (memory.looked, memory.partial.contains_key(&spot.stamp.inode))
        };
        let is_recent = looked.is_some_and(|looked| spot.stamp.changed >= looked);
        let was_passed = self.catalog.passed_over.contains(&(spot.device, spot.stamp.inode));
        if spot.lies != Lies::Named {
            // The file may have been created and rotated between two scans.
            let is_rotated = follow && spot.lies == Lies::Beside && is_derived(&spot.path) && !shared.excludes(&spot.path);
            if !is_rotated || was_passed || !is_recent && !was_partial {
                return Ok(Newcomer::Old);
            }
        }
        if self.withheld.0.contains(&spot.path) || self.withheld.1.contains(&spot.stamp.inode) {
            return Ok(Newcomer::Later);
        }
        if spot.is_compressed() {
            let is_wanted = || shared.patterns.iter().any(|pattern| pattern.wants_compressed() && pattern.names(&spot.path));
            if follow && (was_passed || !is_recent && !is_wanted()) {
                return Ok(Newcomer::Old);
            }
            return self.judge_compressed(at);
        }
        if spot.stamp.size == 0 {
            self.note_partial(at, 0);
            return Ok(Newcomer::Later);
        }
        if !self.open(at)? {
            return Ok(Newcomer::Later);
        }
        if let Some(known) = self.judge_copy(at)? {
            return Ok(known);
        }
        self.tell_doubt(at);
        let Some(spot) = self.look.spots.get(at) else { return Ok(Newcomer::Later) };
        let was_known = |number: &usize| self.look.groups.get(*number).is_some_and(|group| group.inode() == spot.stamp.inode);
        let mut start = 0;
        if (follow || spot.candidates.iter().any(was_known))
            && let Some(contents) = &spot.contents
        {
            start = leading_nuls(&contents.file, contents.length).map_err(|error| unreadable(&spot.path, &error))?;
            if start == contents.length {
                return Ok(Newcomer::Later);
            }
        }
        let goes_on = spot.doubt.is_some_and(|(doubt, _)| doubt == Doubt::OlderState) && shared.config.identity == Identity::Content;
        Ok(Newcomer::Read { after: if goes_on { spot.stamp.size } else { 0 }, start })
    }

    /// Opens a file unless the matching already did. Returns false if it is gone or currently
    /// unreadable.
    fn open(&mut self, at: usize) -> Result<bool, SourceError> {
        let shared = self.look.shared;
        let Some(spot) = self.look.spots.get_mut(at).filter(|spot| !spot.waits) else { return Ok(false) };
        if spot.contents.is_some() {
            return Ok(true);
        }
        let opened = File::open(&spot.path).and_then(|file| Ok((file.metadata()?, file)));
        match opened {
            Ok((meta, file)) if super::identity::Stamp::of(&meta).inode == spot.stamp.inode => {
                spot.stamp = super::identity::Stamp::of(&meta);
                spot.contents = Some(Contents::plain(file, meta.len()));
                Ok(true)
            }
            // Another file has its name by now.
            Ok(_) => {
                self.wait_for(Duration::ZERO);
                Ok(false)
            }
            Err(error) if error.kind() == ErrorKind::NotFound && shared.config.follow => Ok(false),
            Err(error) if shared.config.follow => {
                tell_unreadable(shared, &spot.path, &error);
                Ok(false)
            }
            Err(error) => Err(unreadable(&spot.path, &error)),
        }
    }

    /// Handles a new compressed file. With `follow`, it is read only once it is complete.
    fn judge_compressed(&mut self, at: usize) -> Result<Newcomer, SourceError> {
        let shared = self.look.shared;
        let read = Ok(Newcomer::Read { after: 0, start: 0 });
        let Some(spot) = self.look.spots.get(at) else { return read };
        if spot.is_twin {
            if !shared.config.follow && shared.config.memory.tell_once(format!("twin {}", spot.path.display())) {
                tracing::warn!(file = %spot.path.display(), "the compressed file is left out as long as its plain file is there");
            }
            return Ok(Newcomer::Later);
        }
        if !shared.config.follow {
            self.tell_doubt(at);
            if spot.stamp.size == 0 {
                return Err(broken(&spot.path, &std::io::Error::new(ErrorKind::UnexpectedEof, "it is empty")));
            }
            return read;
        }
        if spot.contents.is_none() {
            let file = File::open(&spot.path);
            match file.and_then(|file| Contents::decompress(&spot.path, file, spot.compression, &Default::default())) {
                Ok(contents) => {
                    if let Some(spot) = self.look.spots.get_mut(at) {
                        spot.contents = Some(contents);
                    }
                }
                Err(error) if is_broken(&error) => {}
                Err(error) => {
                    tell_unreadable(shared, &spot.path, &error);
                    return Ok(Newcomer::Later);
                }
            }
        }
        if let Some(contents) = self.look.spots.get(at).and_then(|spot| spot.contents.as_ref()) {
            if contents.length == 0 {
                return Ok(Newcomer::Old);
            }
            let start = contents.packed_nuls();
            self.tell_doubt(at);
            return Ok(Newcomer::Read { after: 0, start });
        }
        if self.still_waits(at, shared.config.patience.packed) {
            return Ok(Newcomer::Later);
        }
        let Some(spot) = self.look.spots.get(at) else { return read };
        // A split whose file is missing may need this one.
        let relative = |group: &Group| {
            group.home.is_none() && !group.is_gone() && group.last().is_some_and(|part| family(part.place.path()) == family(&spot.path))
        };
        if self.look.groups.iter().any(relative) {
            return Err(broken(
                &spot.path,
                &std::io::Error::new(ErrorKind::UnexpectedEof, "it ends too early, and has not changed for a while"),
            ));
        }
        if shared.config.memory.tell_once(format!("broken {}", spot.path.display())) {
            tracing::warn!(file = %spot.path.display(), "left out: it cannot be decompressed to its end, and has not changed for a while");
        }
        Ok(Newcomer::Later)
    }

    /// Whether the file has been unchanged for less than `patience`.
    fn still_waits(&mut self, at: usize, patience: Duration) -> bool {
        let now = self.look.now;
        let Some(spot) = self.look.spots.get(at) else { return false };
        let entry = self.catalog.waiting.entry(spot.path.clone()).or_insert((spot.stamp, now));
        if entry.0 != spot.stamp {
            *entry = (spot.stamp, now);
        }
        let left = patience.saturating_sub(now.duration_since(entry.1));
        if !left.is_zero() {
            self.wait_for(left);
        }
        !left.is_zero()
    }

    /// Checks for a copy of an existing log. Copy-and-truncate rotation empties the log soon after
    /// the copy; a backup does not.
    fn judge_copy(&mut self, at: usize) -> Result<Option<Newcomer>, SourceError> {
        let shared = self.look.shared;
        let Some(spot) = self.look.spots.get(at).filter(|spot| is_derived(&spot.path)) else { return Ok(None) };
        let size = spot.stamp.size;
        let originals = self.tables.names.get(&OsString::from(family(&spot.path))).into_iter().flatten();
        let original =
            originals.filter_map(|other| self.look.spots.get(*other)).find(|other| !other.is_compressed() && other.stamp.size >= size);
        // A copy is made after its original.
        let is_younger = |original: &&super::spots::Spot| spot.stamp.born.is_none() || spot.stamp.born > original.stamp.born;
        let Some(original) = original.filter(is_younger) else { return Ok(None) };
        let opened = File::open(&original.path).and_then(|file| Ok(Contents::plain(file.try_clone()?, file.metadata()?.len())));
        let (Ok(whole), Some(copy)) = (opened, &spot.contents) else { return Ok(None) };
        if !copy.is_beginning_of(&whole).map_err(|error| unreadable(&spot.path, &error))? {
            return Ok(None);
        }
        let (file, has_birth) = (spot.path.display().to_string(), spot.stamp.born.is_some());
        let from = original.path.display().to_string();
        let is_copy = match shared.config.identity {
            Identity::File => return Ok(None),
            Identity::Content => true,
            Identity::Auto if self.still_waits(at, shared.config.patience.copied) => return Ok(Some(Newcomer::Later)),
            Identity::Auto => size >= COPY_BYTES && has_birth,
        };
        let done = if is_copy { "it is not read" } else { "it is read as a new file" };
        tracing::warn!(%file, "the file is identical to the beginning of {from}; {done}. Set `identity: content` to skip such files, or `identity: file` to read them");
        Ok(is_copy.then_some(Newcomer::Read { after: size, start: 0 }))
    }

    /// Logs the choice made for a file that resembles a known file without a certain match.
    fn tell_doubt(&self, at: usize) {
        let Some(spot) = self.look.spots.get(at) else { return };
        let Some((doubt, number)) = spot.doubt else { return };
        let Some(part) = self.look.groups.get(number).filter(|group| group.home.is_none()).and_then(Group::last) else { return };
        let (file, split) = (spot.path.display(), &part.split);
        let content = "If it is the old one, set `identity: content`";
        match doubt {
            Doubt::SameWords => {
                tracing::warn!(%file, %split, "the file was recreated with the same contents; it is read again as a new file. {content}");
            }
            Doubt::SameBanner => {
                tracing::warn!(%file, %split, "the file is new and begins with all the data read from the previous file; it is read from its beginning. {content}");
            }
            Doubt::OlderState if self.look.shared.config.identity == Identity::Content => {
                tracing::warn!(%file, %split, "an older state of the file is back; reading continues at its end");
            }
            Doubt::OlderState => {
                tracing::warn!(%file, %split, "an older state of the file is back; it is read again as a new file. {content}");
            }
            Doubt::Edited => tracing::warn!(
                %file, %split, read = part.place.offset,
                "the file begins like one that was read, but differs from it before the read position; it is read from its beginning"
            ),
            Doubt::Rewritten => {}
        }
    }

    /// Starts a new split at `after`. The earlier bytes were read as another split.
    pub(super) fn begin_after(&mut self, at: usize, after: u64, start: u64) -> Result<(), SourceError> {
        if self.open(at)? {
            self.begin(at, after, start)?;
            self.look.put_aside(at);
        }
        Ok(())
    }

    /// Creates the splits of a new file.
    fn begin(&mut self, at: usize, after: u64, start: u64) -> Result<(), SourceError> {
        let shared = self.look.shared;
        let Some(head) = self.head(at, start)? else { return Ok(()) };
        let Some(spot) = self.look.spots.get(at) else { return Ok(()) };
        let inode = spot.stamp.inode;
        let namesakes = self.tables.inodes.get(&inode).into_iter().flatten().filter_map(|number| self.look.groups.get(*number));
        let namesakes = namesakes.filter(|group| group.id.head == head);
        let free = namesakes.map(|group| group.id.incarnation.saturating_add(1)).max().unwrap_or(0);
        let seconds = spot.stamp.born.unwrap_or(spot.stamp.changed) / 1_000_000_000;
        let id = FileId { inode, head, incarnation: free.max(u32::try_from(seconds).unwrap_or(u32::MAX)) };
        let mut ranges = vec![ranges::ByteRange::WHOLE];
        let io = |error| unreadable(&spot.path, &error);
        if let Some(contents) = spot.contents.as_ref().filter(|_| shared.may_cut() && !spot.is_compressed() && after == 0) {
            let cut_from = self.tables.bytes / (u64::from(shared.lanes) * FILES_A_LANE);
            // In UTF-16, a line feed is two bytes, and each of them also occurs in other
            // characters.
            let has_line_feeds =
                shared.config.format == FileFormat::Lines || Encoding::of(&contents.first(0).map_err(io)?) == Some(Encoding::Utf8);
            if spot.stamp.size >= cut_from && has_line_feeds {
                ranges = ranges::cut(&contents.file, spot.stamp.size, shared.lanes, shared.config.max_record()).map_err(io)?;
            }
        }
        let waited = self.catalog.waiting.get(&spot.path).filter(|(stamp, _)| (stamp.inode, stamp.size) == (inode, spot.stamp.size));
        let rests_since = waited.map_or(self.look.now, |(_, since)| *since);
        let mut parts = Vec::new();
        for range in ranges {
            let name = SplitName { file: id.clone(), range };
            let split = SplitId::try_from(name.to_string())
                .map_err(|error| SourceError::stop(codes::UNREADABLE, format!("{}: {error}", spot.path.display())))?;
            let size = if spot.is_compressed() { spot.stamp.size } else { range.clamp(spot.stamp.size) };
            let beginning = Place::beginning(spot.path.display().to_string(), size, spot.stamp.born, spot.is_compressed());
            let mut place = Place { changed: Some(spot.stamp.changed), start, after, begins: range.from, ..beginning };
            place.offset = place.first_byte();
            if let Some(contents) = spot.contents.as_ref().filter(|_| place.offset > start && !place.compressed) {
                let bytes = before(start, place.offset);
                place.tail = short_hash(&read_at_most(&contents.file, place.offset - bytes as u64, bytes).map_err(io)?);
            }
            let trace = Trace::new(name.clone(), place.clone(), rests_since);
            shared.config.memory.lock().files.insert(split.clone(), trace);
            parts.push(Part { split, name, place: place.into() });
        }
        let number = self.look.groups.len();
        self.tables.inodes.entry(inode).or_default().push(number);
        self.look.groups.push(Group { id, parts, home: Some((at, Rank::Itself)), was_cut: false, is_hidden: false });
        if let Some(spot) = self.look.spots.get_mut(at) {
            spot.owner = Some(number);
            spot.doubt = None;
        }
        self.found(number, at)
    }

    /// The head of a new file. `None`: a followed file has no complete line yet.
    fn head(&mut self, at: usize, start: u64) -> Result<Option<Head>, SourceError> {
        let shared = self.look.shared;
        let Some(spot) = self.look.spots.get(at) else { return Ok(None) };
        let io = |error| unreadable(&spot.path, &error);
        if spot.compression != Compression::None {
            if let Some(contents) = &spot.contents {
                return Ok(Some(Head::of_whole(&contents.first(start).map_err(io)?)));
            }
            let file = File::open(&spot.path).map_err(io)?;
            let raw = read_at_most(&file, 0, MAX_HEAD_BYTES).map_err(io)?;
            // A decompression error is reported when the file is read.
            return Ok(Some(packed_head(&spot.path, file, spot.compression).unwrap_or_else(|_| Head::of_whole(&raw))));
        }
        let Some(contents) = &spot.contents else { return Ok(None) };
        let first = contents.first(start).map_err(io)?;
        let head = Head::first_line(&first);
        if head.is_some() || !shared.config.follow {
            return Ok(Some(head.unwrap_or_else(|| Head::of_whole(&first))));
        }
        let path = spot.path.clone();
        let rested = self.note_partial(at, first.len() as u64);
        Ok(shared.is_complete(&first, &path, rested).then(|| Head::of_whole(&first)))
    }

    /// Records a file that has no complete line yet, and returns how long it has been unchanged.
    fn note_partial(&mut self, at: usize, size: u64) -> Duration {
        let now = self.look.now;
        let Some(spot) = self.look.spots.get(at) else { return Duration::ZERO };
        let partial = Partial { inode: spot.stamp.inode, size, path: spot.path.display().to_string() };
        self.look.shared.config.memory.lock().partial.insert(partial.inode, partial);
        let entry = self.catalog.waiting.entry(spot.path.clone()).or_insert((spot.stamp, now));
        if (entry.0.inode, entry.0.size) != (spot.stamp.inode, spot.stamp.size) {
            *entry = (spot.stamp, now);
        }
        now.duration_since(entry.1)
    }

    /// Forgets postponed files that now have a split or are gone. Warns if a file disappeared with
    /// unread data.
    fn forget_partial(&mut self) {
        let shared = self.look.shared;
        if !self.look.listed.problems.is_empty() {
            return;
        }
        let spots = || self.look.spots.iter();
        let there: HashMap<u64, bool> = spots().map(|spot| (spot.stamp.inode, spot.owner.is_none())).collect();
        let mut lost = Vec::new();
        shared.config.memory.lock().partial.retain(|inode, partial| {
            let found = there.get(inode);
            if found.is_none() && partial.size > 0 {
                lost.push(partial.clone());
            }
            found.is_some_and(|has_no_split| *has_no_split)
        });
        let is_packed = |path: &str| spots().any(|spot| spot.is_compressed() && family(&spot.path) == family(Path::new(path)));
        for Partial { path, size, .. } in lost.into_iter().filter(|partial| !is_packed(&partial.path)) {
            tracing::warn!(file = %path, bytes = size, "the file disappeared before it was read: it had no line feed yet, or had just been found");
        }
        let paths: HashSet<&Path> = spots().map(|spot| &*spot.path).collect();
        self.catalog.waiting.retain(|path, _| paths.contains(&**path));
    }
}

impl super::shared::Shared {
    /// Whether a last line without a line feed counts as complete after being idle for `rested`.
    /// Warns once about a line that keeps waiting.
    pub(super) fn is_complete(&self, line: &[u8], path: &Path, rested: Duration) -> bool {
        let patience = &self.config.patience;
        if let Some(after) = self.config.complete_after {
            return rested >= after.0;
        }
        let is_closed = || {
            let line = line.trim_ascii();
            matches!(line.first(), Some(b'{' | b'[')) && serde_json::from_slice::<serde::de::IgnoredAny>(line).is_ok()
        };
        if self.config.format == FileFormat::Json && rested >= patience.closed && is_closed() {
            return true;
        }
        if rested >= patience.unfinished && self.config.memory.tell_once(format!("unfinished {}", path.display())) {
            tracing::warn!(file = %path.display(), "the last line has no line feed yet, so Weir waits for one. Set `complete_after` to accept such a line after an idle time");
        }
        false
    }
}
