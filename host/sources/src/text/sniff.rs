//! Detects files of an unexpected type from their first bytes.

use serde::de::IgnoredAny;
use weir_formats::cut::{BYTE_ORDER_MARK, Encoding, begins_list};

use crate::common::config::FileSourceConfig;
use crate::common::identity::MAX_HEAD_BYTES;

/// Magic bytes of binary formats, each with a description and a remedy.
const NO_TEXT: [(&[u8], &str); 10] = [
    (
        b"\x1f\x8b",
        "it is a gzip file. Give it a name that ends in `.gz`, and Weir decompresses it",
    ),
    (
        b"\x28\xb5\x2f\xfd",
        "it is a zstd file. Give it a name that ends in `.zst`, and Weir decompresses it",
    ),
    (b"BZh", "it is a bzip2 file. Decompress it with `bunzip2`"),
    (b"\xfd7zXZ", "it is an xz file. Decompress it with `unxz`"),
    (
        b"PK\x03\x04",
        "it is a ZIP archive, or a spreadsheet such as `.xlsx`. Unpack it, or save the sheet as \
         CSV",
    ),
    (
        b"\xd0\xcf\x11\xe0",
        "it is a spreadsheet in an old format, such as `.xls`. Save the sheet as CSV",
    ),
    (b"PAR1", "it is a Parquet file. Write `format: parquet`"),
    (b"Obj\x01", "it is an Avro file. Convert it to JSON lines"),
    (
        b"SQLite format 3\0",
        "it is a SQLite database. Export the table as CSV",
    ),
    (b"%PDF-", "it is a PDF document"),
];

/// Returns the description and remedy for a known binary format.
pub(crate) fn no_text(first: &[u8]) -> Option<&'static str> {
    let found = NO_TEXT
        .iter()
        .find(|(beginning, _)| first.starts_with(beginning));
    found.map(|(_, what)| *what)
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

/// Whether the file is cut as a JSON list. `None`: more bytes are needed. Only its head counts, so
/// that every reader gets the same answer.
pub(crate) fn is_list(beginning: &[u8], config: &FileSourceConfig) -> Option<bool> {
    if config.items.is_some() || !config.detects_lists() {
        return Some(config.items.is_some());
    }
    let head = beginning.get(..MAX_HEAD_BYTES).unwrap_or(beginning);
    begins_list(&Encoding::of(head)?.to_utf8(head))
        .or((head.len() == MAX_HEAD_BYTES).then_some(false))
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
        for text in ["", "id,name\n", "PK,name\n1,a\n", "Object,name\n"] {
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
