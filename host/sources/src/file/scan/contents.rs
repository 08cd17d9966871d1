//! The parts of a file that a scan compares: its first line, and the bytes before known positions.
//! For a compressed file, these refer to the decompressed data.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;

use super::rank::HashMatches;
use crate::common::identity::{FileId, Head, MAX_HEAD_BYTES, read_at_most, short_hash};
use crate::common::position::{FilePosition, hashed_length};
use crate::text::blocks::{BlockReader, push_tail};
use crate::text::contents::Compression;

/// The size of one read in the search for the end of a file's leading NULs.
const SEARCHED_BYTES: usize = 256 * 1024;

/// An open file whose bytes a scan can compare with the hashes of a position.
#[derive(Debug)]
pub(super) struct FileContents {
    pub(super) file: File,
    /// The decompressed size in bytes.
    pub(super) length: u64,
    decoded: Option<DecompressedSamples>,
}

/// Samples taken while a file was decompressed.
#[derive(Debug, Default)]
struct DecompressedSamples {
    /// The number of leading NULs.
    nuls: u64,
    /// The first bytes after the NULs.
    first: Vec<u8>,
    /// The bytes before each requested offset.
    before: BTreeMap<u64, Vec<u8>>,
}

impl FileContents {
    pub(super) fn plain(file: File, size: u64) -> Self {
        Self {
            file,
            length: size,
            decoded: None,
        }
    }

    /// Decompresses all of a compressed file, and records the bytes before each offset in `ends`.
    /// An error of kind `InvalidData` or `UnexpectedEof` means corrupt data.
    pub(super) fn new(
        file: File,
        size: u64,
        compression: Compression,
        ends: &BTreeSet<u64>,
    ) -> io::Result<Self> {
        if compression == Compression::None {
            return Ok(Self::plain(file, size));
        }
        let mut blocks = BlockReader::open(file.try_clone()?, compression, None)?;
        let mut decoded = DecompressedSamples::default();
        let mut recent = Vec::new();
        let mut length = 0;
        while blocks.fetch_more()? {
            let bytes = blocks.buffer.window();
            let nuls = if decoded.first.is_empty() {
                bytes.iter().take_while(|byte| **byte == 0).count()
            } else {
                0
            };
            decoded.nuls += nuls as u64;
            let room = MAX_HEAD_BYTES.saturating_sub(decoded.first.len());
            decoded.first.extend(bytes.iter().skip(nuls).take(room));
            let next = length + bytes.len() as u64;
            for end in ends.range(length + 1..=next) {
                let mut window = recent.clone();
                push_tail(
                    &mut window,
                    bytes.get(..(end - length) as usize).unwrap_or(bytes),
                );
                decoded.before.insert(*end, window);
            }
            push_tail(&mut recent, bytes);
            length = next;
            let all = bytes.len();
            blocks.buffer.skip(all);
        }
        Ok(Self {
            file,
            length,
            decoded: Some(decoded),
        })
    }

    /// Returns up to [`MAX_HEAD_BYTES`] bytes of the contents, from the offset `start` on.
    pub(super) fn first(&self, start: u64) -> io::Result<Vec<u8>> {
        match &self.decoded {
            Some(decoded) if decoded.nuls == start => Ok(decoded.first.clone()),
            Some(_) => Ok(Vec::new()),
            None => read_at_most(&self.file, start, MAX_HEAD_BYTES),
        }
    }

    /// The number of NULs at the start of a compressed file's contents. It is 0 for an uncompressed
    /// file.
    pub(super) fn decompressed_nuls(&self) -> u64 {
        self.decoded.as_ref().map_or(0, |decoded| decoded.nuls)
    }

    /// Returns `bytes` bytes before `end`, or `None` if they are not available.
    pub(super) fn before(&self, end: u64, bytes: usize) -> io::Result<Option<Vec<u8>>> {
        if end > self.length {
            return Ok(None);
        }
        if bytes == 0 {
            return Ok(Some(Vec::new()));
        }
        match &self.decoded {
            Some(decoded) => {
                let noted = decoded.before.get(&end);
                Ok(noted
                    .and_then(|noted| noted.get(noted.len().checked_sub(bytes)?..))
                    .map(<[u8]>::to_vec))
            }
            None => read_at_most(&self.file, end - bytes as u64, bytes)
                .map(|found| (found.len() == bytes).then_some(found)),
        }
    }

    /// Compares the contents with the hashes of a split's position.
    pub(super) fn check_hashes(
        &self,
        id: &FileId,
        position: &FilePosition,
    ) -> io::Result<HashMatches> {
        let begins = if position.has_old_head() {
            id.head
                .begins(&read_at_most(&self.file, 0, MAX_HEAD_BYTES)?)
        } else {
            position
                .evidence
                .head
                .as_ref()
                .unwrap_or(&id.head)
                .begins(&self.first(position.range.leading_nuls)?)
        };
        if !begins {
            return Ok(HashMatches::default());
        }
        let tail = self
            .before(position.cursor.offset, position.tail_bytes())?
            .is_some_and(|bytes| short_hash(&bytes) == position.evidence.tail_hash);
        let mark = match (position.mark_end(), &position.evidence.mark_hash) {
            (Some(end), Some(mark)) => self
                .before(end, hashed_length(position.range.leading_nuls, end))?
                .is_some_and(|bytes| short_hash(&bytes) == *mark),
            _ => false,
        };
        Ok(HashMatches { begins, tail, mark })
    }

    /// Whether this file is a prefix of `other`. Compares only the first bytes, the last bytes and
    /// some in the middle.
    pub(super) fn is_beginning_of(&self, other: &Self) -> io::Result<bool> {
        if self.length > other.length
            || self.first(0)?
                != read_at_most(&other.file, 0, MAX_HEAD_BYTES.min(self.length as usize))?
        {
            return Ok(false);
        }
        for end in [self.length / 2, self.length] {
            let bytes = hashed_length(0, end);
            if self.before(end, bytes)? != other.before(end, bytes)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The offsets at which the hashes of `position` end. A compressed file must be sampled there.
pub(super) fn sampled_offsets(position: &FilePosition) -> impl Iterator<Item = u64> {
    [Some(position.cursor.offset), position.mark_end()]
        .into_iter()
        .flatten()
}

/// The head of a compressed file's contents, even if the file is incomplete.
pub(super) fn decompressed_head(file: File, compression: Compression) -> io::Result<Head> {
    let mut blocks = BlockReader::open(file, compression, None)?;
    let _ = blocks.fetch()?;
    Ok(Head::of_whole(blocks.buffer.window()))
}

/// Counts leading NULs. They appear when a file is truncated and its writer continues at the old
/// offset.
pub(super) fn leading_nuls(file: &File, size: u64) -> io::Result<u64> {
    if read_at_most(file, 0, 1)? != [0] {
        return Ok(0);
    }
    let mut at = first_data(file).min(size);
    loop {
        let bytes = read_at_most(file, at, SEARCHED_BYTES)?;
        match bytes.iter().position(|byte| *byte != 0) {
            Some(behind) => return Ok(at + behind as u64),
            None if bytes.is_empty() => return Ok(size),
            None => at += bytes.len() as u64,
        }
    }
}

/// The end of the file's leading hole, if the file system reports it.
#[cfg(target_os = "linux")]
fn first_data(file: &File) -> u64 {
    rustix::fs::seek(file, rustix::fs::SeekFrom::Data(0)).unwrap_or(0)
}

#[cfg(not(target_os = "linux"))]
fn first_data(_: &File) -> u64 {
    0
}
