//! The CRC-32 of all bytes that a split has read. After a user has edited a file, it proves that
//! those bytes are unchanged.

use std::fs::File;
use std::io;
use std::ops::Range;

use super::blocks::BlockReader;
use super::buffer::BLOCK_BYTES;
use super::contents::{Compression, Contents};
use crate::common::identity::read_at_most;

/// Extends the checksum `sum` with `bytes`. The checksum of no bytes is 0.
pub(crate) fn add(sum: u32, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new_with_initial(sum);
    hasher.update(bytes);
    hasher.finalize()
}

/// Computes the checksum of a range of a file. Returns `None` if the file ends too early.
pub(crate) fn of(
    file: &File,
    compression: Compression,
    range: Range<u64>,
) -> io::Result<Option<u32>> {
    let mut blocks = match compression {
        Compression::None => None,
        _ => {
            let contents = Contents::of_file(file.try_clone()?.into(), compression)?;
            Some(BlockReader::at(&contents, range.start)?)
        }
    };
    let mut sum = 0;
    let mut next = range.start;
    while next < range.end {
        let most = (range.end - next).min(BLOCK_BYTES as u64) as usize;
        let bytes = match &mut blocks {
            None => read_at_most(file, next, most)?,
            Some(blocks) => decompress(blocks, most)?,
        };
        if bytes.is_empty() {
            return Ok(None);
        }
        sum = add(sum, &bytes);
        next += bytes.len() as u64;
    }
    Ok(Some(sum))
}

fn decompress(blocks: &mut BlockReader, most: usize) -> io::Result<Vec<u8>> {
    blocks.fetch_more()?;
    let window = blocks.buffer.window();
    let bytes = window.get(..most).unwrap_or(window).to_vec();
    blocks.buffer.skip(bytes.len());
    Ok(bytes)
}
