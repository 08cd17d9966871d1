//! Turns the bytes of one split into batches.
//!
//! `open` seeks to the read position. `reader` takes `blocks` of the file from a `buffer`, has
//! [`weir_formats::cut`] find the records, and keeps the position, its `marks` and its `checksum`
//! up to date. `header` handles the first row of a CSV file. `sniff` and `explain` say what is
//! wrong with bad input.

mod blocks;
mod buffer;
pub(super) mod checksum;
mod explain;
pub(super) mod header;
mod marks;
mod open;
mod reader;
pub(super) mod sniff;

pub(super) use blocks::{Blocks, Compression, Fetched, is_broken, remember};
pub(super) use open::{SplitFile, Start, open};
pub(super) use reader::FileReader;

use weir_protocol::SplitId;
use weir_records::schema::Header;

use super::config::FileSourceConfig;
use super::identity::ByteRange;
use super::place::Place;

/// The source, as a reader sees it. The defaults are those of a file that never changes.
pub(super) trait Progress: Send + Sync {
    fn split(&self) -> &SplitId;

    /// Whether a warning with this key is new.
    fn first_time(&self, key: String) -> bool;

    fn range(&self) -> ByteRange {
        ByteRange::WHOLE
    }

    /// The reader has moved.
    fn advance(&self, _place: &Place) {}

    /// The file has grown.
    fn saw(&self, _size: u64) {}

    /// The reader has nothing more for now.
    fn paused(&self, _offset: u64) {}

    /// Whether a last line without a line feed counts as complete.
    fn is_complete(&self, _line: &[u8], _place: &Place) -> bool {
        false
    }

    /// Whether no more will be written to the file.
    fn has_left(&self, _links: u64) -> bool {
        true
    }
}

/// What all readers of a source need to know.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) config: FileSourceConfig,
    /// The first row of a CSV source's first file, once it is known: the header, if there is one.
    pub(super) header: Header,
    pub(super) headers: Headers,
}

/// How the headers of CSV files relate to [`Settings::header`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Headers {
    Equal,
    Any,
    /// The settings are those of one file, whose header differs from the first file's.
    Own,
}

impl Settings {
    /// The header that the sinks do not know from their setup.
    pub(super) fn own_header(&self) -> Option<Header> {
        (self.headers == Headers::Own).then(|| self.header.clone())
    }
}
