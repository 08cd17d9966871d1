//! Finds offsets at which rows of a CSV file begin. A line feed may lie inside quotes, and only
//! reading the file from its beginning shows that.

use std::path::Path;

use weir_formats::cut::{CutLimits, Cutter, Window};

use super::blocks::BlockReader;
use super::contents::Contents;
use super::header;
use crate::common::config::FileSourceConfig;

/// The size of one read. A block of this size is still in the processor's cache when it is cut.
const BLOCK_BYTES: usize = 256 * 1024;

/// Cuts a file's rows as its reader would, but keeps only their offsets.
pub(crate) struct RowStarts {
    blocks: BlockReader,
    cutter: Cutter,
    limits: CutLimits,
    /// The offset of the first row that is not cut yet.
    offset: u64,
}

impl RowStarts {
    /// Reads the header. Returns `None` if the file has none that can be read, which its reader
    /// then reports.
    pub(crate) fn open(
        contents: &Contents,
        path: &Path,
        config: &FileSourceConfig,
    ) -> Option<Self> {
        let header = header::of_part(contents, 0, path, config, false).ok()??;
        let offset = header.length as u64;
        let mut blocks = BlockReader::at(contents, offset).ok()?;
        blocks.block_bytes = BLOCK_BYTES;
        let longest = config.max_record();
        Some(Self {
            blocks,
            cutter: config.csv_cutter(header.dialect, &header.names),
            limits: CutLimits {
                bytes: longest,
                records: u32::MAX,
                record_bytes: longest,
                longest,
                ends: false,
            },
            offset,
        })
    }

    /// The start of a row at `aim` or soon after it. Returns `None` if a bad row or an error comes
    /// first, because the rows after that are not certain. The file's reader reports it.
    pub(crate) fn next_from(&mut self, aim: u64) -> Option<u64> {
        while self.offset < aim {
            let window = Window {
                bytes: self.blocks.buffer.window(),
                first: false,
                last: false,
            };
            let taken = self.cutter.cut(window, &self.limits).ok()?.taken;
            self.blocks.buffer.skip(taken);
            self.offset += taken as u64;
            if taken == 0 && !self.blocks.fetch_more().ok()? {
                return None;
            }
        }
        Some(self.offset)
    }
}
