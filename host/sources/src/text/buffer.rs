//! The read buffer. Bytes taken from a block become a batch without a copy; the rest moves to the
//! next block.

use bytes::{Bytes, BytesMut};
use weir_formats::cut::CutLimits;
use weir_records::source::MAX_BATCH_BYTES;

use crate::common::position::FilePosition;

/// The smallest size of one read, and the maximum of unconsumed bytes unless one record is longer.
pub(super) const BLOCK_BYTES: usize = 256 * 1024;

/// The number of unread bytes from which blocks grow to the size of a batch. With fewer, allocating
/// larger blocks costs more than the saved system calls.
const LONG_READ_BYTES: u64 = 8 * 1024 * 1024;

/// The size of the next read. Each batch has a fixed cost, so a long read uses blocks as large as a
/// whole batch. That pays only if the limit on records lets a batch fill up, because the rest of a
/// block is scanned and moved again.
pub(super) fn block_bytes(limits: &CutLimits, position: &FilePosition) -> usize {
    let unread = if position.evidence.compressed {
        u64::MAX
    } else {
        position
            .evidence
            .largest_size
            .saturating_sub(position.cursor.offset)
    };
    let record_bytes = position
        .cursor
        .offset
        .saturating_sub(position.first_byte())
        .checked_div(position.cursor.record)
        .unwrap_or(0);
    let is_worth_it = match limits.bytes {
        ..=BLOCK_BYTES => false,
        // Only a sink whose calls are costly asks for batches above `MAX_BATCH_BYTES`, so large
        // blocks pay off sooner.
        bytes if bytes > MAX_BATCH_BYTES => unread > BLOCK_BYTES as u64,
        bytes => {
            unread > LONG_READ_BYTES
                && record_bytes.saturating_mul(limits.records.into()) >= bytes as u64
        }
    };
    if is_worth_it {
        limits.bytes
    } else {
        BLOCK_BYTES
    }
}

const CACHE_LINE_BYTES: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct ReadBuffer {
    block: Bytes,
    start: usize,
    end: usize,
}

impl ReadBuffer {
    /// The bytes that were read but not yet consumed.
    pub(crate) fn window(&self) -> &[u8] {
        self.block.get(self.start..self.end).unwrap_or_default()
    }

    /// Consumes the first `length` bytes and returns `part` of them.
    pub(super) fn take(&mut self, length: usize, part: std::ops::Range<usize>) -> Bytes {
        let end = (self.start + part.end).min(self.end);
        let begin = (self.start + part.start).min(end);
        let bytes = self.block.slice(begin..end);
        self.skip(length);
        bytes
    }

    /// Consumes the first `length` bytes.
    pub(crate) fn skip(&mut self, length: usize) {
        self.start = (self.start + length).min(self.end);
    }

    /// Discards all but the first `length` bytes.
    pub(super) fn keep(&mut self, length: usize) {
        self.end = self.end.min(self.start + length);
    }

    /// Appends at most `more` bytes from the file offset `offset`. `read` returns the number of
    /// bytes that it wrote. An error leaves the window unchanged.
    pub(super) fn fill<E>(
        &mut self,
        offset: u64,
        more: usize,
        read: impl FnOnce(&mut [u8]) -> Result<usize, E>,
    ) -> Result<usize, E> {
        let carried = self.window().len();
        let (mut block, start) = self.space(
            carried + more + CACHE_LINE_BYTES,
            offset.wrapping_sub(carried as u64),
        );
        let free = start + carried;
        let got = read(block.get_mut(free..free + more).unwrap_or_default());
        self.block = block.freeze();
        self.start = start;
        self.end = free + got.as_ref().map_or(0, |got| (*got).min(more));
        got
    }

    /// Frees all memory except the unconsumed bytes. Used for idle readers.
    pub(super) fn shrink(&mut self) {
        self.block = Bytes::copy_from_slice(self.window());
        self.start = 0;
        self.end = self.block.len();
    }

    /// Returns a block of at least `size` bytes that contains the window, and the window's start in
    /// it. `offset` is the window's file offset. Reuses the old block if no batch refers to it,
    /// because it is still in the CPU cache.
    fn space(&mut self, size: usize, offset: u64) -> (BytesMut, usize) {
        let window = self.start..self.end;
        match std::mem::take(&mut self.block).try_into_mut() {
            Ok(mut block) if (size..=2 * size.max(BLOCK_BYTES)).contains(&block.len()) => {
                let start = aligned_start(&block, offset);
                block.copy_within(window, start);
                (block, start)
            }
            held => {
                let held = held.map_or_else(|held| held, BytesMut::freeze);
                let mut block = BytesMut::zeroed(size);
                let start = aligned_start(&block, offset);
                let carried = held.get(window).unwrap_or_default();
                if let Some(front) = block.get_mut(start..start + carried.len()) {
                    front.copy_from_slice(carried);
                }
                (block, start)
            }
        }
    }
}

/// The first index in the block with the same cache-line alignment that `offset` has in the page
/// cache.
///
/// AMD's Zen 3 copies five times more slowly if the destination is 1 to 31 bytes after the source,
/// modulo 4096. With records of 2^n bytes, every read would hit that case.
fn aligned_start(block: &[u8], offset: u64) -> usize {
    (offset as usize).wrapping_sub(block.as_ptr().addr()) % CACHE_LINE_BYTES
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_grows_to_a_batch_only_for_a_long_read_that_fills_it() {
        const MIB: usize = 1 << 20;
        for (bytes, records, record_bytes, unread, expected) in [
            (MIB, 65_536, 100, 100 * MIB, MIB),
            (MIB, 65_536, 100, 2 * MIB, BLOCK_BYTES),
            (MIB, 65_536, 8, 100 * MIB, BLOCK_BYTES),
            (MIB, 1000, 100, 100 * MIB, BLOCK_BYTES),
            (8192, 65_536, 100, 100 * MIB, BLOCK_BYTES),
            (4 * MIB, 1000, 100, 2 * MIB, 4 * MIB),
            (4 * MIB, 65_536, 100, 1000, BLOCK_BYTES),
        ] {
            let limits = CutLimits {
                bytes,
                records,
                record_bytes: bytes,
                longest: bytes,
                ends: false,
            };
            let record = 10;
            let offset = 10 * record_bytes;
            let position =
                FilePosition::beginning(String::new(), offset + unread as u64, None, false).with(
                    |position| {
                        position.cursor.record = record;
                        position.cursor.offset = offset;
                    },
                );
            assert_eq!(
                block_bytes(&limits, &position),
                expected,
                "{limits:?}, {position:?}"
            );
        }
    }

    #[test]
    fn no_read_lands_1_to_31_bytes_behind_its_place_in_the_page_and_no_byte_changes() {
        let byte = |offset: usize| (offset % 251) as u8;
        let mut buffer = ReadBuffer::default();
        let mut read = 0;
        let mut taken = 0;
        let mut batch = None;
        for round in 0..5000 {
            let filled = buffer.fill(read as u64, 97, |space| {
                assert!(
                    !(1..32).contains(&(space.as_ptr().addr().wrapping_sub(read) % 4096)),
                    "round {round}"
                );
                for (slot, offset) in space.iter_mut().zip(read..) {
                    *slot = byte(offset);
                }
                Ok::<_, ()>(space.len())
            });
            read += filled.unwrap_or_default();
            assert_eq!(buffer.window(), (taken..read).map(byte).collect::<Vec<_>>());
            let length = buffer.window().len() - round % 50;
            // A batch that is still held forces a new block.
            let bytes = buffer.take(length, 0..length);
            batch = batch.is_none().then_some(bytes);
            taken += length;
        }
    }
}
