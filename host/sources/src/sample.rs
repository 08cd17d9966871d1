//! Reads the beginning of a file or an object as a run would, for `weir init`: decompressed,
//! unpacked and decoded.

use std::sync::Arc;

use weir_formats::cut::BYTE_ORDER_MARK;
pub use weir_formats::cut::Encoding;
use weir_records::source::SourceError;

use crate::common::config::{FileSourceConfig, is_hidden_member};
use crate::common::errors::{failed, wrong_kind};
use crate::store::{ObjectStore, StoredObject};
use crate::text::blocks::BlockReader;
use crate::text::contents::Contents;
pub use crate::text::encodings::{excerpt, has_wide_start};
use crate::text::sniff;

/// The number of bytes at the start of a file that a sample has.
pub const SAMPLE_BYTES: usize = 256 * 1024;

/// The beginning of one file or object, or of one member of a ZIP archive.
#[derive(Debug)]
pub struct FileSample {
    /// The file's path, or the object's URL.
    pub name: String,
    /// The member's name, if the file is a ZIP archive.
    pub member: Option<String>,
    /// The names and decompressed sizes of all members of that archive that are neither empty nor
    /// hidden.
    pub members: Vec<(String, u64)>,
    /// Up to [`SAMPLE_BYTES`] of the file as UTF-8, without a byte order mark. Invalid bytes stay
    /// invalid. A Parquet file has its own bytes here.
    pub text: Vec<u8>,
    /// Whether `text` is the entire file or member.
    pub is_whole: bool,
    /// Whether the file is a Parquet file.
    pub is_parquet: bool,
}

impl FileSample {
    /// Samples the files of a store in name order, and each selected member of an archive, until
    /// `judge` returns something. A binary file other than Parquet is an error. This call blocks.
    pub(crate) fn find_in_store<T>(
        store: &Arc<dyn ObjectStore>,
        config: &FileSourceConfig,
        mut judge: impl FnMut(Self) -> Option<T>,
    ) -> Result<Option<T>, SourceError> {
        for entry in store.list()? {
            let stored = StoredObject {
                store: store.clone(),
                entry,
            };
            let contents = stored.peek()?;
            for start in contents
                .selected_parts(config)
                .map_err(|error| failed(stored.name(), &error))?
            {
                if let Some(found) = judge(Self::of_part(&stored, &contents, start, config)?) {
                    return Ok(Some(found));
                }
            }
        }
        Ok(None)
    }

    fn of_part(
        stored: &StoredObject,
        contents: &Contents,
        start: u64,
        config: &FileSourceConfig,
    ) -> Result<Self, SourceError> {
        let path = contents.show_part(stored.name(), start);
        let io = |error| failed(&path, &error);
        let mut blocks = BlockReader::of_part(contents, start).map_err(io)?;
        while blocks.buffer.window().len() < SAMPLE_BYTES && blocks.fetch_more().map_err(io)? {}
        let window = blocks.buffer.window();
        let bytes = window.get(..SAMPLE_BYTES).unwrap_or(window).to_vec();
        let kind = sniff::no_text(&bytes).filter(|_| config.encoding().utf16_order().is_none());
        let member = contents
            .member_at(start)
            .map(|member| member.name_in(config));
        let is_parquet = kind.is_some() && member.is_none() && bytes.starts_with(b"PAR1");
        if let Some(kind) = kind.filter(|_| !is_parquet) {
            return Err(wrong_kind(&path, kind));
        }
        let text = config
            .encoding()
            .or_marked(&bytes)
            .unwrap_or_default()
            .to_utf8(&bytes);
        let members = contents
            .members()
            .iter()
            .filter(|it| !is_hidden_member(&it.name));
        Ok(Self {
            name: stored.entry.name.clone(),
            member,
            members: members
                .map(|it| (it.name_in(config), it.end - it.start))
                .collect(),
            is_whole: bytes.len() < SAMPLE_BYTES,
            text: text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&text).to_vec(),
            is_parquet,
        })
    }
}
