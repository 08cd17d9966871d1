//! Turns the bytes of one split of a text file or a text object into batches.
//!
//! `contents` decompresses a file or an object, and `archive` unpacks ZIP archives for it. `reader`
//! reads `blocks` of the contents into a `buffer`, lets [`weir_formats::cut`] decode them and find
//! the records, and keeps the position, its `marks` and its `checksum` up to date. `resume`
//! prepares a reader that starts in the middle of a file. `header` handles the first row of a CSV
//! file, and `row_starts` finds where its ranges can begin. `sniff`, `encodings` and `explain` say
//! what is wrong with bad input.

mod archive;
pub(crate) mod blocks;
mod buffer;
pub(crate) mod checksum;
pub(crate) mod contents;
pub(crate) mod encodings;
mod explain;
pub(crate) mod header;
pub(crate) mod marks;
pub(crate) mod progress;
pub(crate) mod reader;
pub(crate) mod resume;
pub(crate) mod row_starts;
pub(crate) mod settings;
pub(crate) mod sniff;
