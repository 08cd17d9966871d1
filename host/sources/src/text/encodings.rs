//! Refuses a file that is evidently not in the configured encoding. Weir never guesses an encoding.
//!
//! Nearly every byte is valid in a legacy encoding, so UTF-8 text would be converted to garbage
//! without any error. Legacy text, in turn, is almost never valid UTF-8 by chance.

use std::path::Path;

use weir_formats::cut::Encoding;
use weir_records::source::SourceError;

use super::blocks::BlockReader;
use super::contents::Contents;
use crate::codes;
use crate::common::errors::failed;

/// The lowest byte that begins a UTF-8 character of three or four bytes.
const WIDE_LEAD: u8 = 0xe0;

/// The most characters of a line that a message shows.
const SHOWN_CHARACTERS: usize = 60;

/// Quotes the line of `bytes` that has the first byte which is not UTF-8.
pub(super) fn invalid_line(bytes: &[u8]) -> String {
    let mut lines = bytes.split(|byte| matches!(byte, b'\n' | b'\r'));
    let line = lines.find(|line| str::from_utf8(line).is_err());
    format!("{:?}", excerpt(line.unwrap_or_default()))
}

/// The part of the first line around its first invalid byte, or else around its first character that
/// is not ASCII.
pub fn excerpt(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let line = text.lines().next().unwrap_or_default().chars();
    let invalid = line
        .clone()
        .position(|it| it == char::REPLACEMENT_CHARACTER);
    let first = invalid.or_else(|| line.clone().position(|it| !it.is_ascii()));
    let shown = line.skip(
        first
            .unwrap_or_default()
            .saturating_sub(SHOWN_CHARACTERS / 2),
    );
    shown.take(SHOWN_CHARACTERS).collect()
}

/// Whether every second one of a file's first bytes is NUL, as in UTF-16 without a byte order mark.
pub fn has_wide_start(first: &[u8]) -> bool {
    matches!(
        first,
        [1..=255, 0, 1..=255, 0, ..] | [0, 1..=255, 0, 1..=255, ..]
    )
}

/// Whether an error says that a file is in another encoding than the source expects.
pub(crate) fn is_about_encoding(error: &SourceError) -> bool {
    [codes::BAD_UTF8, codes::BAD_ENCODING].contains(&error.code)
}

/// The bytes up to their last complete character, if they are UTF-8.
fn valid_utf8(bytes: &[u8]) -> Option<&[u8]> {
    match simdutf8::compat::from_utf8(bytes) {
        Ok(_) => Some(bytes),
        Err(error) if error.error_len().is_none() => bytes.get(..error.valid_up_to()),
        Err(_) => None,
    }
}

/// The legacy encoding that `encoding` names, if it names one.
pub(super) fn legacy(encoding: Encoding) -> Option<&'static encoding_rs::Encoding> {
    match encoding {
        Encoding::Named(named)
            if named != encoding_rs::UTF_8 && encoding.utf16_order().is_none() =>
        {
            Some(named)
        }
        _ => None,
    }
}

/// What some bytes of a file say about the file being UTF-8.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Utf8Evidence {
    /// The bytes are ASCII.
    None,
    /// The bytes are not UTF-8, so the file is not.
    Against,
    /// The bytes are UTF-8, but only the whole file can prove that it is.
    For,
}

impl Utf8Evidence {
    pub(super) fn in_bytes(bytes: &[u8]) -> Self {
        match valid_utf8(bytes) {
            Some(valid) if valid.is_ascii() => Self::None,
            Some(_) => Self::For,
            None => Self::Against,
        }
    }
}

/// Fails if the part at `start` has non-ASCII text, all of which is UTF-8. Reads up to the first
/// byte that is not. This call blocks.
pub(super) fn refuse_utf8(
    contents: &Contents,
    start: u64,
    configured: &'static encoding_rs::Encoding,
    path: &Path,
) -> Result<(), SourceError> {
    let io = |error| failed(path, &error);
    // Some common characters of two bytes are also UTF-8, such as the GB18030 character for
    // "female". In such an encoding, only longer UTF-8 characters are evidence.
    let lowest = if configured.is_single_byte() {
        0x80
    } else {
        WIDE_LEAD
    };
    let mut blocks = BlockReader::of_part(contents, start).map_err(io)?;
    let mut is_utf8 = false;
    while blocks.fetch_more().map_err(io)? {
        let Some(valid) = valid_utf8(blocks.buffer.window()) else {
            return Ok(());
        };
        is_utf8 |= valid.iter().any(|byte| *byte >= lowest);
        let length = valid.len();
        blocks.buffer.skip(length);
    }
    if is_utf8 {
        return Err(other_encoding(path, "its text is valid UTF-8", configured));
    }
    Ok(())
}

/// Fails if a file's first bytes show another encoding than the configured one.
pub(super) fn refuse_other_mark(
    first: &[u8],
    encoding: Encoding,
    path: &Path,
) -> Result<(), SourceError> {
    match (encoding, encoding_rs::Encoding::for_bom(first)) {
        (Encoding::Named(configured), Some((marked, _))) if marked != configured => {
            let what = format!("it begins with the byte order mark of {}", marked.name());
            Err(other_encoding(path, &what, configured))
        }
        _ if encoding.utf16_order().is_none() && has_wide_start(first) => {
            let message = format!(
                "{} has a NUL in every second byte. If it is UTF-16 without a byte order mark, set \
                 the source's `encoding` to `utf-16le`, or to `utf-16be` if the first byte is NUL",
                path.display()
            );
            Err(SourceError::stop(codes::BAD_UTF8, message))
        }
        _ => Ok(()),
    }
}

fn other_encoding(
    path: &Path,
    what: &str,
    configured: &'static encoding_rs::Encoding,
) -> SourceError {
    SourceError::stop(
        codes::BAD_ENCODING,
        format!(
            "{} is not in {}, the source's `encoding`: {what}. Remove `encoding` if the files are \
             now UTF-8, or have a byte order mark. Otherwise convert this file to that encoding, or skip it with \
             `exclude` and read it with a separate pipeline",
            path.display(),
            configured.name()
        ),
    )
}
