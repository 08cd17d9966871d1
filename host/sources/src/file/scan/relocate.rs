//! Finds the delivered parts of a file after an edit, by their checksums. An edit in one range
//! moves all later ones.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Seek as _, SeekFrom};

use weir_records::source::MAX_RECORD_BYTES;

use super::contents::FileContents;
use super::ranges;
use crate::common::identity::{MAX_TAIL_BYTES, read_at_most, short_hash};
use crate::common::position::{FilePosition, hashed_length};
use crate::text::blocks::push_tail;
use crate::text::checksum;
use crate::text::contents::Compression;

/// The maximum number of offsets at which the checksum of one delivered range is tried. Only a file
/// of identical lines has many offsets that look alike.
const MAX_CHECKSUM_ATTEMPTS: usize = 16;

/// The positions of a file's ranges in its new contents, in the same order. `None` if a delivered
/// byte has changed. `has_multiline_rows` says that a line feed may lie inside a record.
pub(super) fn relocate(
    contents: &FileContents,
    compression: Compression,
    delivered: &[FilePosition],
    has_multiline_rows: bool,
) -> io::Result<Option<Vec<FilePosition>>> {
    let growth = contents.length as i64
        - delivered
            .last()
            .map_or(0, |last| last.evidence.largest_size) as i64;
    let mut moved: Vec<FilePosition> = Vec::new();
    let mut shift = 0;
    for (index, old) in delivered.iter().enumerate() {
        let begins = match moved.last() {
            None => (checksum::of(&contents.file, compression, 0..old.cursor.offset)?
                == old.correction.checksum)
                .then_some(0),
            Some(earlier) => {
                let search = RangeSearch {
                    file: &contents.file,
                    old,
                    lowest: earlier.cursor.offset,
                };
                let is_free = !has_multiline_rows
                    && delivered.iter().skip(index).all(FilePosition::is_unread);
                match search.find(shift, growth)? {
                    None if old.is_unread() => search.choose(is_free)?,
                    found => found,
                }
            }
        };
        let Some(begins) = begins else {
            return Ok(None);
        };
        shift = begins as i64 - old.range.start as i64;
        if let Some(earlier) = moved.last_mut() {
            earlier.range.end = Some(begins);
        }
        let offset = begins + (old.cursor.offset - old.range.start);
        let tail = if begins == 0 && !old.is_unread() {
            old.evidence.tail_hash.clone()
        } else {
            tail(&contents.file, offset)?
        };
        let mut position = old.clone();
        position.cursor.offset = offset;
        position.range.start = begins;
        position.range.end = None;
        position.evidence.tail_hash = tail;
        if begins != 0 {
            position.evidence.mark_hash = None;
        }
        moved.push(position);
    }
    Ok(Some(moved))
}

/// The search for the new start of a range that is not the file's first.
struct RangeSearch<'a> {
    file: &'a File,
    old: &'a FilePosition,
    /// The lowest possible start, which is the end of the previous range's delivered bytes.
    lowest: u64,
}

impl RangeSearch<'_> {
    /// Finds the range's start in the edited file. `shift` is how far the previous range has moved,
    /// and `growth` is how much the whole file has grown. Most edits move this range by one of the
    /// two, so those are tried before a search line by line.
    fn find(&self, shift: i64, growth: i64) -> io::Result<Option<u64>> {
        for begins in [shift, growth]
            .into_iter()
            .filter_map(|shift| self.old.range.start.checked_add_signed(shift))
        {
            if self.begins_at(begins)? {
                return Ok(Some(begins));
            }
        }
        let length = self.old.cursor.offset - self.old.range.start;
        let highest = 2 * self
            .old
            .range
            .start
            .saturating_add_signed(shift)
            .saturating_sub(self.lowest)
            + self.lowest
            + growth.max(0) as u64;
        let mut recent = last_bytes(self.file, self.lowest)?;
        let mut lines = BufReader::new(self.file);
        lines.seek(SeekFrom::Start(self.lowest))?;
        let mut line = Vec::new();
        let mut end = self.lowest;
        let mut tries = 0;
        while end <= highest + length && tries < MAX_CHECKSUM_ATTEMPTS {
            // The tail hash of a short range also covers bytes before the range, which may have
            // changed. So try every line.
            let is_short = (1..MAX_TAIL_BYTES as u64).contains(&length);
            let candidate = if is_short {
                Some(end)
            } else if end >= length && short_hash(&recent) == self.old.evidence.tail_hash {
                Some(end - length)
            } else {
                None
            };
            if let Some(begins) = candidate {
                if self.begins_at(begins)? {
                    return Ok(Some(begins));
                }
                tries += usize::from(!is_short);
            }
            line.clear();
            if lines.read_until(b'\n', &mut line)? == 0 {
                break;
            }
            end += line.len() as u64;
            push_tail(&mut recent, &line);
        }
        Ok(None)
    }

    fn begins_at(&self, begins: u64) -> io::Result<bool> {
        if begins < self.lowest || !ranges::begins_a_record(self.file, begins)? {
            return Ok(false);
        }
        if self.old.is_unread() {
            return Ok(tail(self.file, begins)? == self.old.evidence.tail_hash);
        }
        Ok(checksum::of(
            self.file,
            Compression::None,
            begins..begins + (self.old.cursor.offset - self.old.range.start),
        )? == self.old.correction.checksum)
    }

    /// Chooses a start for a range without delivered records, which can begin at any record. The
    /// range stays near its old offset if `is_free` says that each line is a record, and that no
    /// delivered range follows. Otherwise it begins where the previous range has stopped.
    fn choose(&self, is_free: bool) -> io::Result<Option<u64>> {
        if is_free
            && let Some(begins) = ranges::record_end(
                self.file,
                self.old.range.start.max(self.lowest),
                MAX_RECORD_BYTES,
            )?
        {
            return Ok(Some(begins));
        }
        Ok(ranges::begins_a_record(self.file, self.lowest)?.then_some(self.lowest))
    }
}

fn tail(file: &File, offset: u64) -> io::Result<String> {
    Ok(short_hash(&last_bytes(file, offset)?))
}

fn last_bytes(file: &File, offset: u64) -> io::Result<Vec<u8>> {
    let bytes = hashed_length(0, offset);
    read_at_most(file, offset - bytes as u64, bytes)
}
