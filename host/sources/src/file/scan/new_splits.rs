//! Creates the splits of a new file: its id, its ranges and their first positions.

use std::io;

use weir_protocol::SplitId;
use weir_records::source::SourceError;

use super::contents::decompressed_head;
use super::found::FoundFile;
use super::history::SplitState;
use super::known::{KnownFile, KnownSplit};
use super::ranges;
use super::rank::MatchRank;
use super::reconciler::Reconciler;
use crate::codes;
use crate::common::errors::unreadable;
use crate::common::identity::{
    ByteRange, FileId, Head, MAX_HEAD_BYTES, SplitName, read_at_most, short_hash,
};
use crate::common::position::{FilePosition, SplitRange, hashed_length};
use crate::text::contents::{Compression, Contents};
use crate::text::row_starts::RowStarts;

/// A file is not divided if it is smaller than the total size of all files, divided by this many
/// files for each lane. With that many files, the lanes finish at about the same time anyway, and
/// one decision could not list all the ranges.
const FILES_PER_LANE: u64 = 4;

impl Reconciler<'_> {
    /// Creates the splits of a new file.
    pub(super) fn begin(
        &mut self,
        found_index: usize,
        after: u64,
        start: u64,
    ) -> Result<(), SourceError> {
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
            is_finished: false,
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
        let config = &scanner.config;
        let size = found.stamp.size;
        let smallest_divided = self.lookup.bytes / (u64::from(scanner.lanes) * FILES_PER_LANE);
        let may_divide = scanner.may_cut()
            && !found.is_compressed()
            && after == 0
            && size >= smallest_divided.max(2 * ranges::MIN_RANGE_BYTES);
        let file = match &found.contents {
            Some(contents) if may_divide && ranges::has_lines(&contents.first(0)?, config) => {
                &contents.file
            }
            _ => return Ok(vec![ByteRange::WHOLE]),
        };
        if !config.has_multiline_rows() {
            let line_start = |from| ranges::record_end(file, from, config.max_record());
            return ranges::cut(size, scanner.lanes, line_start);
        }
        let contents = Contents::of_file(file.try_clone()?.into(), Compression::None)?;
        let mut rows = RowStarts::open(&contents, &found.path, config);
        ranges::cut(size, scanner.lanes, |from| {
            match rows.as_mut().and_then(|rows| rows.next_from(from)) {
                // Later scans recognise a range by the line feed before it, which a file with
                // carriage returns as line ends lacks.
                Some(start) if ranges::begins_a_record(file, start)? => Ok(Some(start)),
                _ => Ok(None),
            }
        })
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
