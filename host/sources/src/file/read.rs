//! Turns the bytes of one split into batches.
//!
//! `open` seeks to the read position. `reader` takes `blocks` of the file from a `buffer`, has
//! [`weir_formats::cut`] find the records, and keeps the position and its `marks` up to date.
//! `header` handles the first row of a CSV file. `sniff` and `explain` say what is wrong with bad
//! input.

mod blocks;
mod buffer;
mod explain;
pub(super) mod header;
mod marks;
mod open;
mod reader;
pub(super) mod sniff;

pub(super) use blocks::{Blocks, Compression, Fetched, is_broken, remember};
pub(super) use open::{SplitFile, Start, open};

use super::config::FileSourceConfig;

/// What all readers of a source need to know.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) config: FileSourceConfig,
    /// The first row of a CSV source's first file, once it is known: the header, if there is one.
    pub(super) header: Vec<String>,
}
