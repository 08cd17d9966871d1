//! Reads one file's bytes in order, and decompresses them if needed. Calls may block, except
//! `fetch_cached`.

use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use super::buffer::{BLOCK_BYTES, ReadBuffer};
use super::contents::{Compression, Contents};
use crate::common::identity::{
    MAX_TAIL_BYTES, read_at_most, read_cached_at, read_full_at, short_hash,
};

enum BlockInput {
    Plain(Arc<File>),
    /// A decompressor or a download, which can only be read in order.
    Stream(Box<dyn Read + Send + Sync>),
}

/// An open file and its buffer of unconsumed bytes.
pub(crate) struct BlockReader {
    input: BlockInput,
    pub(crate) contents: Contents,
    /// The end of the member of a ZIP archive at which a fetch reports the end of the file.
    pub(super) member_end: Option<u64>,
    pub(crate) buffer: ReadBuffer,
    /// The size of one read, in bytes.
    pub(super) block_bytes: usize,
    /// The first byte that has not been read.
    next: u64,
    /// The offset at which reading stops. `None`: the end of the file.
    pub(super) end: Option<u64>,
    /// The last bytes before `next`, as they were read.
    recent: Vec<u8>,
    /// The expected bytes at `next`. While `recent` is still empty, they reveal that the file was
    /// replaced.
    pub(crate) ahead: Vec<u8>,
}

/// The result of one attempt to read more bytes.
#[derive(Debug)]
pub(crate) enum Fetched {
    /// More bytes were read. `size` is the file's size on disk.
    More { size: u64 },
    /// End of file, at least for now. `size` is the size on disk, `links` the number of hard links.
    Nothing { size: u64, links: u64 },
    /// The file was truncated or overwritten. `size` is its current size, and `unread` a size seen
    /// before the change.
    Replaced { size: u64, unread: u64 },
    /// The compressed data ends too early or is damaged.
    Broken(io::Error),
}

impl BlockReader {
    /// Opens a file at its beginning.
    pub(crate) fn open(file: File, compression: Compression, end: Option<u64>) -> io::Result<Self> {
        let file = Arc::new(file);
        let contents = Contents::of_file(file.clone(), compression)?;
        let input = match compression {
            Compression::None => BlockInput::Plain(file),
            _ => BlockInput::Stream(contents.stream(0)?),
        };
        Ok(Self::new(input, contents, end))
    }

    /// Opens contents as a stream that begins at `offset`.
    pub(crate) fn at(contents: &Contents, offset: u64) -> io::Result<Self> {
        let input = BlockInput::Stream(contents.stream(offset)?);
        Ok(Self {
            next: offset,
            ..Self::new(input, contents.clone(), None)
        })
    }

    /// Opens the part that begins at `start`, as if it were the whole file.
    pub(crate) fn of_part(contents: &Contents, start: u64) -> io::Result<Self> {
        Ok(Self {
            member_end: contents.member_at(start).map(|member| member.end),
            ..Self::at(contents, start)?
        })
    }

    fn new(input: BlockInput, contents: Contents, end: Option<u64>) -> Self {
        Self {
            input,
            contents,
            member_end: None,
            buffer: ReadBuffer::default(),
            block_bytes: BLOCK_BYTES,
            next: 0,
            end,
            recent: Vec::new(),
            ahead: Vec::new(),
        }
    }

    /// Like `fetch`, for a caller that does not follow the file. Returns false at the end.
    pub(crate) fn fetch_more(&mut self) -> io::Result<bool> {
        match self.fetch()? {
            Fetched::More { .. } => Ok(true),
            Fetched::Nothing { .. } | Fetched::Replaced { .. } => Ok(false),
            Fetched::Broken(error) => Err(error),
        }
    }

    /// Seeks to an offset that was reached before. Returns false if the bytes before it have
    /// changed.
    pub(crate) fn seek_to(
        &mut self,
        offset: u64,
        tail: &str,
        tail_bytes: usize,
    ) -> io::Result<bool> {
        let before = match &mut self.input {
            BlockInput::Plain(file) => {
                read_at_most(file, offset.saturating_sub(tail_bytes as u64), tail_bytes)?
            }
            BlockInput::Stream(decoder) => skip(decoder, offset, tail_bytes)?,
        };
        if before.len() != tail_bytes || short_hash(&before) != tail {
            return Ok(false);
        }
        self.next = offset;
        self.recent = before;
        Ok(true)
    }

    /// Whether the bytes come from a decompressor or a download.
    pub(super) fn is_stream(&self) -> bool {
        matches!(self.input, BlockInput::Stream(_))
    }

    /// Whether the buffer holds less than a batch of `batch_bytes`, and less than a block.
    pub(super) fn runs_low(&self, batch_bytes: usize) -> bool {
        self.buffer.window().len() < batch_bytes.min(self.block_bytes)
    }

    /// The last bytes before the read offset.
    pub(super) fn recent(&self) -> &[u8] {
        &self.recent
    }

    /// The first byte that has not been read.
    pub(super) fn next(&self) -> u64 {
        self.next
    }

    /// Fills the buffer up to one block. If it already holds a block, reads up to the same amount
    /// again.
    pub(crate) fn fetch(&mut self) -> io::Result<Fetched> {
        let room = self.room();
        match &mut self.input {
            BlockInput::Plain(_) => self.fetch_plain(room, read_full_at),
            BlockInput::Stream(decoder) => Ok(Self::fetched(
                &mut self.buffer,
                &mut self.next,
                room,
                decoder,
            )),
        }
    }

    /// Like `fetch`, but never waits for the disk. Returns `None` and changes nothing if that is
    /// impossible.
    pub(super) fn fetch_cached(&mut self) -> Option<Fetched> {
        match &self.input {
            BlockInput::Plain(_) => self
                .fetch_inside_bound()
                .or_else(|| self.fetch_plain(self.room(), read_cached_at).ok()),
            BlockInput::Stream(_) => None,
        }
    }

    /// Reads a block that lies well before `end`, with two system calls instead of four. The file's
    /// size does not matter there, and the check after the read alone proves that the bytes belong
    /// to this file. Returns `None` and changes nothing after any surprise.
    fn fetch_inside_bound(&mut self) -> Option<Fetched> {
        let BlockInput::Plain(file) = &self.input else {
            return None;
        };
        let next = self.next;
        let room = self.room();
        if self.end?.saturating_sub(next) <= room as u64 {
            return None;
        }
        let read = |space: &mut [u8]| {
            if read_cached_at(file, next, space)? < room
                || !has_bytes_before(file, next, &self.recent, read_cached_at)?
            {
                return Err(io::Error::from(io::ErrorKind::InvalidData));
            }
            push_tail(&mut self.recent, space);
            Ok(room)
        };
        self.next += self.buffer.fill(next, room, read).ok()? as u64;
        Some(Fetched::More { size: self.next })
    }

    fn room(&self) -> usize {
        let held = self.buffer.window().len();
        let room = if held < self.block_bytes {
            self.block_bytes - held
        } else {
            held
        };
        self.member_end.map_or(room, |end| {
            end.saturating_sub(self.next).min(room as u64) as usize
        })
    }

    fn fetch_plain(&mut self, room: usize, read_at: ReadAt) -> io::Result<Fetched> {
        let BlockInput::Plain(file) = &self.input else {
            return Ok(Fetched::Nothing { size: 0, links: 0 });
        };
        let (end, sample) = if self.recent.is_empty() {
            (self.next + self.ahead.len() as u64, &self.ahead)
        } else {
            (self.next, &self.recent)
        };
        // Read the size before comparing the sample, so that a matching sample also proves that the
        // size belongs to the same contents.
        let meta = file.metadata()?;
        let size = meta.len();
        if !has_bytes_before(file, end, sample, read_at)? || size < self.next {
            return Ok(Fetched::Replaced { size, unread: 0 });
        }
        let there = self
            .end
            .unwrap_or(u64::MAX)
            .min(size)
            .saturating_sub(self.next);
        let more = room.min(usize::try_from(there).unwrap_or(usize::MAX));
        let next = self.next;
        let held = self.buffer.window().len();
        let bytes = if more > 0 {
            self.buffer
                .fill(next, more, |space| read_at(file, next, space))?
        } else {
            0
        };
        // Check again. If the file was overwritten during the read, the new bytes are invalid and
        // the old ones are lost.
        match has_bytes_before(file, end, sample, read_at) {
            Ok(true) => {}
            Ok(false) => {
                self.buffer.keep(held);
                return Ok(Fetched::Replaced { size, unread: size });
            }
            Err(error) => {
                self.buffer.keep(held);
                return Err(error);
            }
        }
        self.next += bytes as u64;
        push_tail(
            &mut self.recent,
            self.buffer.window().get(held..).unwrap_or_default(),
        );
        Ok(if bytes > 0 {
            Fetched::More { size }
        } else {
            Fetched::Nothing {
                size,
                links: meta.nlink(),
            }
        })
    }

    fn fetched(
        buffer: &mut ReadBuffer,
        next: &mut u64,
        room: usize,
        decoder: &mut impl Read,
    ) -> Fetched {
        let read = buffer.fill(*next, room, |space| {
            let mut got = 0;
            while let Some(rest) = space.get_mut(got..).filter(|rest| !rest.is_empty()) {
                match decoder.read(rest) {
                    Ok(0) => break,
                    Ok(more) => got += more,
                    Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(got)
        });
        match read {
            Ok(0) => Fetched::Nothing { size: 0, links: 1 },
            Ok(bytes) => {
                *next += bytes as u64;
                Fetched::More { size: 0 }
            }
            Err(error) => Fetched::Broken(error),
        }
    }
}

/// Fills a buffer from an offset, stopping at the end of the file.
type ReadAt = fn(&File, u64, &mut [u8]) -> io::Result<usize>;

/// Whether the file still has the bytes `before` just before `offset`.
fn has_bytes_before(file: &File, offset: u64, before: &[u8], read_at: ReadAt) -> io::Result<bool> {
    let mut space = [0; MAX_TAIL_BYTES];
    let space = space.get_mut(..before.len()).unwrap_or_default();
    let got = read_at(file, offset.saturating_sub(before.len() as u64), space)?;
    Ok(space.get(..got) == Some(before))
}

/// Decompresses up to `offset` and returns the last bytes before it, or fewer if the data ends
/// early.
fn skip(decoder: &mut impl Read, offset: u64, tail_bytes: usize) -> io::Result<Vec<u8>> {
    let far = offset.saturating_sub(tail_bytes as u64);
    let skipped = io::copy(&mut decoder.take(far), &mut io::sink())?;
    let mut before = Vec::new();
    if skipped == far {
        decoder.take(tail_bytes as u64).read_to_end(&mut before)?;
    }
    Ok(before)
}

/// Appends `bytes` to `recent`, and keeps only the last `MAX_TAIL_BYTES`.
pub(crate) fn push_tail(recent: &mut Vec<u8>, bytes: &[u8]) {
    let news = bytes
        .get(bytes.len().saturating_sub(MAX_TAIL_BYTES)..)
        .unwrap_or(bytes);
    let keep = MAX_TAIL_BYTES - news.len();
    recent.drain(..recent.len().saturating_sub(keep));
    recent.extend_from_slice(news);
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_replaced_between_two_blocks_gives_none_of_its_new_bytes() {
        for new in [vec![b'b'; 4 * BLOCK_BYTES], vec![b'a'; 10]] {
            let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
            std::fs::write(&path, vec![b'a'; 4 * BLOCK_BYTES]).unwrap();
            let end = Some(4 * BLOCK_BYTES as u64);
            let mut blocks =
                BlockReader::open(File::open(&path).unwrap(), Compression::None, end).unwrap();
            let mut fetch = || {
                blocks
                    .fetch_cached()
                    .unwrap_or_else(|| blocks.fetch().unwrap())
            };
            assert!(matches!(fetch(), Fetched::More { .. }));
            std::fs::write(&path, new).unwrap();
            assert!(matches!(fetch(), Fetched::Replaced { .. }));
            assert!(blocks.buffer.window() == vec![b'a'; BLOCK_BYTES]);
        }
    }
}
