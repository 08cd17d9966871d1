//! Detects a file's encoding, and refuses a file that is evidently not in the configured one.
//!
//! Nearly every byte is valid in a legacy encoding, so UTF-8 text would be converted to garbage
//! without any error. Legacy text, in turn, is almost never valid UTF-8 by chance.

use std::path::Path;

use weir_formats::cut::Encoding;
use weir_records::source::SourceError;

use super::blocks::BlockReader;
use super::contents::{Contents, guess_encoding};
use crate::codes;
use crate::common::errors::failed;

/// The number of bytes from the first line with non-ASCII text on that a guess examines.
const GUESSED_BYTES: usize = 64 * 1024;
/// Text is damaged UTF-8, rather than legacy text, if it has this many valid non-ASCII characters
/// for each invalid sequence.
const VALID_PER_INVALID: usize = 4;
/// The lowest byte that begins a UTF-8 character of three or four bytes.
const WIDE_LEAD: u8 = 0xe0;

/// Guesses the value for the source's key `encoding` from a file's first bytes, which may end
/// within a character. Returns `None` for ASCII, UTF-8 and UTF-16, which need no such key.
pub fn detect_encoding(beginning: &[u8]) -> Option<String> {
    if encoding_rs::Encoding::for_bom(beginning).is_some()
        || Encoding::of(beginning)? != Encoding::Utf8
    {
        return None;
    }
    let rest = from_first_non_ascii_line(beginning)?;
    if valid_utf8(rest).is_some() {
        return None;
    }
    let chunks = || rest.utf8_chunks();
    let invalid = chunks().filter(|chunk| !chunk.invalid().is_empty()).count();
    let valid = chunks()
        .flat_map(|chunk| chunk.valid().chars())
        .filter(|letter| !letter.is_ascii());
    if valid.count() >= VALID_PER_INVALID * invalid {
        return None;
    }
    let end = rest.iter().position(|byte| !byte.is_ascii())? + GUESSED_BYTES;
    Some(
        guess_encoding(rest.get(..end).unwrap_or(rest))
            .name()
            .to_ascii_lowercase(),
    )
}

/// The bytes from the start of the first line that is not ASCII.
fn from_first_non_ascii_line(bytes: &[u8]) -> Option<&[u8]> {
    let first = bytes.iter().position(|byte| !byte.is_ascii())?;
    bytes.get(memchr::memrchr(b'\n', bytes.get(..first)?).map_or(0, |feed| feed + 1)..)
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

/// Fails if a file's first bytes show another encoding than the one that the user named.
pub(super) fn refuse_other_mark(
    first: &[u8],
    encoding: Encoding,
    path: &Path,
) -> Result<(), SourceError> {
    let Encoding::Named(configured) = encoding else {
        return Ok(());
    };
    let what = match encoding_rs::Encoding::for_bom(first) {
        Some((marked, _)) if marked != configured => {
            format!("it begins with the byte order mark of {}", marked.name())
        }
        None if encoding.utf16_order().is_none()
            && matches!(Encoding::of(first), Some(Encoding::Utf16 { .. })) =>
        {
            "its text is UTF-16".to_owned()
        }
        _ => return Ok(()),
    };
    Err(other_encoding(path, &what, configured))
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
             now UTF-8 or UTF-16. Otherwise convert this file to that encoding, or skip it with \
             `exclude` and read it with a separate pipeline",
            path.display(),
            configured.name()
        ),
    )
}

/// Suggests an `encoding` for a file that is not UTF-8, with a decoded line by which the user can
/// check the guess.
pub(super) fn suggestion(beginning: &[u8]) -> Option<String> {
    const SHOWN_CHARACTERS: usize = 60;
    let name = detect_encoding(beginning)?;
    let line = from_first_non_ascii_line(beginning)?
        .split(|byte| matches!(byte, b'\n' | b'\r'))
        .next()?;
    let text = Encoding::named(&name)?.to_utf8(line);
    let shown = String::from_iter(
        String::from_utf8_lossy(&text)
            .chars()
            .take(SHOWN_CHARACTERS),
    );
    Some(format!("With `encoding: {name}`, it reads {shown:?}"))
}
