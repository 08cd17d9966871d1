//! Detects files of an unexpected type from their first bytes.

use std::path::Path;

use serde::de::IgnoredAny;
use weir_formats::cut::{BYTE_ORDER_MARK, Encoding, begins_joined, begins_list};
use weir_records::source::SourceError;

use super::archive::WORKBOOK;
use super::contents::{SNIFFED_BYTES, has_control_bytes};
use super::encodings;
use crate::common::config::FileSourceConfig;
use crate::common::errors::wrong_kind;
use crate::common::identity::MAX_HEAD_BYTES;

/// Magic bytes of binary formats, each with a description and a remedy. The first three appear only
/// after a file has been decompressed once.
const NO_TEXT: [(&[u8], &str); 14] = [
    (
        b"\x1f\x8b",
        "it is gzip data inside a compressed file. Decompress the outer layer",
    ),
    (
        b"\x28\xb5\x2f\xfd",
        "it is zstd data inside a compressed file. Decompress the outer layer",
    ),
    (
        b"PK\x03\x04",
        "it is a ZIP archive or an `.xlsx` workbook inside a compressed file. Unpack it, and save \
         a workbook's sheet as CSV",
    ),
    (b"BZh", "it is a bzip2 file. Decompress it with `bunzip2`"),
    (b"\xfd7zXZ", "it is an xz file. Decompress it with `unxz`"),
    (
        b"\x04\x22\x4d\x18",
        "it is an LZ4 file. Decompress it with `unlz4`",
    ),
    (b"7z\xbc\xaf", "it is a 7z archive. Unpack it with `7z x`"),
    (b"Rar!\x1a", "it is a RAR archive. Unpack it"),
    (b"\x82SNAPPY", "it is a Snappy file. Decompress it"),
    (b"\xd0\xcf\x11\xe0", WORKBOOK),
    (
        b"PAR1",
        "it is a Parquet file. Write `format: parquet`, and unpack the file if it is in an archive or compressed as a whole",
    ),
    (b"Obj\x01", "it is an Avro file. Convert it to JSON lines"),
    (
        b"SQLite format 3\0",
        "it is a SQLite database. Export the table as CSV",
    ),
    (b"%PDF-", "it is a PDF document"),
];
/// Where a tar archive has its magic bytes, and those bytes.
const TAR: (usize, &[u8]) = (257, b"ustar");

/// Returns the description and remedy for a binary file.
pub(crate) fn no_text(beginning: &[u8]) -> Option<&'static str> {
    let first = beginning.get(..SNIFFED_BYTES).unwrap_or(beginning);
    let is_invalid = str::from_utf8(first).is_err_and(|error| error.error_len().is_some());
    // A column may well be called `PAR1`.
    let is_binary = is_invalid || has_control_bytes(first) || first.starts_with(b"%PDF-");
    if let Some((_, what)) = NO_TEXT
        .iter()
        .find(|(magic, _)| is_binary && first.starts_with(magic))
    {
        return Some(what);
    }
    let is_utf16 =
        Encoding::Utf8.or_marked(first) != Some(Encoding::Utf8) || encodings::has_wide_start(first);
    let has_nul = first.contains(&0) && !is_utf16;
    if has_nul
        && beginning
            .get(TAR.0..)
            .is_some_and(|rest| rest.starts_with(TAR.1))
    {
        return Some("it is a tar archive. Unpack it with `tar xf`");
    }
    // NULs at the very beginning are the trace of a truncated log.
    (has_nul && is_invalid && !first.starts_with(&[0; 8])).then_some("it is binary data, not text")
}

/// Fails if a file's first bytes show that it is no text, or not in the configured encoding.
pub(super) fn require_text(
    first: &[u8],
    config: &FileSourceConfig,
    path: &Path,
) -> Result<(), SourceError> {
    let encoding = config.encoding();
    encodings::refuse_other_mark(first, encoding, path)?;
    match no_text(first) {
        Some(kind) if encoding.utf16_order().is_none() => Err(wrong_kind(path, kind)),
        _ => Ok(()),
    }
}

/// Returns a description and remedy if the file contains JSON, but not one value per line.
pub(crate) fn no_json_lines(beginning: &[u8]) -> Option<&'static str> {
    let text = beginning.strip_prefix(BYTE_ORDER_MARK).unwrap_or(beginning);
    let line = text
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii)
        .find(|line| !line.is_empty())?;
    let is_cut = || serde_json::from_slice::<IgnoredAny>(line).is_err_and(|error| error.is_eof());
    if matches!(line, b"[" | b"{") || (line.first() == Some(&b'[') && is_cut()) {
        return Some(
            "it holds JSON that spans several lines, but a record must be one line. For objects \
             or a list of them, set `detect: true`. Or write each value on a line: `jq -c '.[]' \
             FILE` for a list, `jq -c . FILE` for other values",
        );
    }
    let is_value =
        |text: &[u8]| text.starts_with(b"{") && serde_json::from_slice::<IgnoredAny>(text).is_ok();
    if line
        .split(|byte| *byte == b'\r')
        .take(2)
        .filter(|text| is_value(text))
        .count()
        == 2
    {
        return Some(
            "its lines end in carriage returns alone. Convert them: `tr '\\r' '\\n' < FILE`",
        );
    }
    None
}

/// Whether the file is cut as a JSON list. `None`: more bytes are needed. Only its head and its
/// first value count, so that every reader gets the same answer.
pub(crate) fn is_list(beginning: &[u8], config: &FileSourceConfig) -> Option<bool> {
    if config.items.is_some() || !config.detects_lists() {
        return Some(config.items.is_some());
    }
    let encoding = config.encoding().or_marked(beginning)?;
    let within = |most: usize, begins: fn(&[u8]) -> Option<bool>| {
        let first = beginning.get(..most).unwrap_or(beginning);
        begins(&encoding.to_utf8(first)).or((first.len() == most).then_some(false))
    };
    Some(
        within(MAX_HEAD_BYTES, begins_list)?
            || within(config.max_record().saturating_add(1), begins_joined)?,
    )
}

/// Whether the only line so far begins a list of objects. The end of a long list may be unread.
pub(super) fn is_one_list(beginning: &[u8]) -> bool {
    let text = beginning
        .strip_prefix(BYTE_ORDER_MARK)
        .unwrap_or(beginning)
        .trim_ascii();
    text.strip_prefix(b"[")
        .is_some_and(|rest| rest.trim_ascii_start().starts_with(b"{") && !rest.contains(&b'\n'))
}

/// Whether the first non-blank line, if any, is a JSON value.
pub(super) fn begins_with_json(beginning: &[u8]) -> bool {
    let text = beginning.strip_prefix(BYTE_ORDER_MARK).unwrap_or(beginning);
    let line = text
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii)
        .find(|line| !line.is_empty());
    line.is_none_or(|line| serde_json::from_slice::<IgnoredAny>(line).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_that_are_no_text_are_named() {
        for (first, word) in [
            (b"\x1f\x8b\x08\0".as_slice(), "gzip"),
            (b"PK\x03\x04\x14\0", "xlsx"),
            (b"PAR1\x15\x04\x15", "Parquet"),
        ] {
            assert!(
                no_text(first).is_some_and(|what| what.contains(word)),
                "{word}"
            );
        }
        for text in [
            "",
            "id,name\n",
            "PAR1,PAR2\n1,2\n",
            "PK,name\n1,a\n",
            "Object,name\n",
        ] {
            assert_eq!(no_text(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn a_single_list_of_objects_is_told_from_lines_of_lists() {
        for text in ["[{},{}]", "\u{feff}\n[ {} ]\r\n", "[{},{\"id"] {
            assert!(is_one_list(text.as_bytes()), "{text}");
        }
        for text in ["", "[1,2]\n", "[{}]\n[{}]\n", "{\"a\":[{}]}\n"] {
            assert!(!is_one_list(text.as_bytes()), "{text}");
        }
    }

    #[test]
    fn json_over_several_lines_is_named_and_lines_are_not() {
        for text in [
            "[\n  {\"id\": 1}\n]\n",
            "{\n  \"id\": 1\n}\n",
            "\n[{\"id\":1},\n{\"id\":2}]\n",
            "{\"id\":1}\r{\"id\":2}\r",
        ] {
            assert!(no_json_lines(text.as_bytes()).is_some(), "{text}");
        }
        for text in [
            "",
            "{\"id\":1}\n{\"id\":2}\n",
            "[1,2]\n",
            "{\"a\":\n",
            "no json\n",
            "{\"id\":1}\r\n{\"id\":2}\r\n",
            "7",
        ] {
            assert_eq!(no_json_lines(text.as_bytes()), None, "{text}");
            assert_eq!(
                begins_with_json(text.as_bytes()),
                !text.starts_with("{\"a\":\n") && !text.starts_with("no"),
                "{text}"
            );
        }
    }
}
