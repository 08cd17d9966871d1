//! Reads the beginning of a file or an object as a run would, for `weir init`: decompressed,
//! unpacked and decoded.

use std::io;
use std::sync::Arc;

use weir_formats::cut::{BYTE_ORDER_MARK, Encoding};
use weir_records::source::SourceError;

use crate::common::config::{FileSourceConfig, is_hidden_member};
use crate::common::errors::{failed, wrong_kind};
use crate::store::{ObjectStore, StoredObject};
use crate::text::blocks::BlockReader;
use crate::text::contents::Contents;
pub use crate::text::encodings::detect_encoding;
use crate::text::sniff;

/// The number of bytes at the start of a file that a sample has.
pub const SAMPLE_BYTES: usize = 256 * 1024;
/// How far a file that begins with ASCII is searched for text that shows its encoding.
const SEARCHED_BYTES: usize = 64 * 1024 * 1024;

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
    /// The value for the source's key `encoding`: the configured one, or else the detected one.
    /// `None` if the file needs no such key.
    pub encoding: Option<String>,
    /// The first line that is not ASCII, decoded. It lets a user check a detected `encoding`.
    pub decoded_line: Option<String>,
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
        let member = contents.member_at(start).map(|member| member.name.clone());
        let is_parquet = kind.is_some() && member.is_none() && bytes.starts_with(b"PAR1");
        let mut sample = Self {
            name: stored.entry.name.clone(),
            member,
            members: Vec::from_iter(
                contents
                    .members()
                    .iter()
                    .filter(|member| !is_hidden_member(&member.name))
                    .map(|member| (member.name.clone(), member.end - member.start)),
            ),
            encoding: None,
            decoded_line: None,
            is_whole: bytes.len() < SAMPLE_BYTES,
            text: bytes,
            is_parquet,
        };
        match kind {
            Some(_) if is_parquet => {}
            Some(kind) => return Err(wrong_kind(&path, kind)),
            None => sample.decode(&first_non_ascii(&mut blocks).map_err(io)?, config),
        }
        Ok(sample)
    }

    /// Converts `text` to UTF-8. `evidence` holds the first lines of the file that are not ASCII.
    fn decode(&mut self, evidence: &[u8], config: &FileSourceConfig) {
        let own = Encoding::of(&self.text).unwrap_or_default();
        let detect = || detect_encoding(evidence).filter(|_| own == Encoding::Utf8);
        self.encoding = config.encoding.clone().or_else(detect);
        let named = self.encoding.as_deref().and_then(Encoding::named);
        self.decoded_line = named.and_then(|named| {
            let text = named.to_utf8(evidence);
            let line = text
                .split(|byte| matches!(byte, b'\n' | b'\r'))
                .find(|line| !line.is_ascii())?;
            Some(String::from_utf8_lossy(line).into_owned())
        });
        let text = named.unwrap_or(own).to_utf8(&self.text);
        self.text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&text).to_vec();
    }
}

/// Skips the ASCII lines of a file, and returns the block that follows them. The result is ASCII if
/// the first [`SEARCHED_BYTES`] are.
fn first_non_ascii(blocks: &mut BlockReader) -> io::Result<Vec<u8>> {
    let mut skipped = 0;
    loop {
        let window = blocks.buffer.window();
        // `is_ascii` checks many bytes at a time, and `position` only one.
        let first = match window.is_ascii() {
            true => None,
            false => window.iter().position(|byte| !byte.is_ascii()),
        };
        let ascii = window
            .get(..first.unwrap_or(window.len()))
            .unwrap_or_default();
        let lines = memchr::memrchr2(b'\n', b'\r', ascii).map(|end| end + 1);
        let length = lines.or(first.map(|_| 0)).unwrap_or(ascii.len());
        blocks.buffer.skip(length);
        skipped += length;
        if !blocks.fetch_more()? || first.is_some() || skipped >= SEARCHED_BYTES {
            return Ok(blocks.buffer.window().to_vec());
        }
    }
}
