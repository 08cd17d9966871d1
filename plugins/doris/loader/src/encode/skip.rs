//! A fast path that skips JSON lines with a known layout. Most lines differ from the previous one
//! only in their values, so they have the same keys, and no text after their object.
//!
//! The SDK's JSON reader would also validate each value. That is slow, and Doris does it anyway. A
//! test compares this module with that reader.

use weir_sdk::formats::json::Layout;

use crate::encode::nested;
use crate::encode::swar::every;

/// The bytes that the search for the end of a short value reads: a quote and three eight-byte
/// words.
const WINDOW_BYTES: usize = 25;

/// Skips the leading lines that match `layout`, which includes the line feed. Returns their number
/// and the remaining bytes. The search reads ahead, so the last lines of a batch may remain.
#[inline(never)]
pub(crate) fn skip_lines<'a>(layout: &Layout, lines: &'a [u8]) -> (usize, &'a [u8]) {
    let mut count = 0;
    let mut done = 0;
    while let Some(end) = layout.walk(lines, done, |at, ()| value_end(lines, at)) {
        count += 1;
        done = end;
    }
    (count, lines.get(done..).unwrap_or_default())
}

/// The end offset of the JSON value that begins at `at`. Short values are handled without a loop,
/// because in the sandbox each iteration of a loop also checks the time limit.
#[inline(always)]
fn value_end(lines: &[u8], at: usize) -> Option<usize> {
    let value = lines.get(at..)?;
    match short_value(value.first_chunk::<WINDOW_BYTES>()?) {
        0 => Some(lines.len() - skip_value(value)?.len()),
        length => Some(at + length),
    }
}

/// The length of the short number, literal or string without escapes at the start of `value`.
/// Returns 0 for any other value.
#[inline(always)]
fn short_value(value: &[u8]) -> usize {
    let [b'"', text @ ..] = value else {
        return first_end::<false>(value).unwrap_or(0);
    };
    match first_end::<true>(text) {
        Some(end) if text.get(end) == Some(&b'"') => end + 2,
        _ => 0,
    }
}

/// Searches the first 24 bytes for a byte that interrupts a string if `IS_TEXT` is true, or else
/// for one that ends a number or a literal.
#[inline(always)]
fn first_end<const IS_TEXT: bool>(bytes: &[u8]) -> Option<usize> {
    let ([one, two, three, ..], _) = bytes.as_chunks::<8>() else {
        return None;
    };
    if let Some(end) = end_in::<IS_TEXT>(one) {
        return Some(end);
    }
    if let Some(end) = end_in::<IS_TEXT>(two) {
        return Some(8 + end);
    }
    Some(16 + end_in::<IS_TEXT>(three)?)
}

/// Finds the first of eight bytes that interrupts a string if `IS_TEXT` is true, or else the first
/// that ends a number or a literal such as `true`.
#[inline(always)]
fn end_in<const IS_TEXT: bool>(bytes: &[u8; 8]) -> Option<usize> {
    let word = u64::from_le_bytes(*bytes);
    let marks = if IS_TEXT {
        // Find a quote, a backslash or a control character. Flipping one bit maps the quote to the
        // code directly above the control characters, so that one comparison finds both.
        below(word ^ every(b'"' ^ b' '), b'!') | below(word ^ every(b'\\'), 1)
    } else {
        // Find white space, a comma, a quote, a brace or a bracket. Setting one bit turns brackets
        // into braces, so that one comparison finds both.
        below(word, b'-') | (word | every(b'{' ^ b'[')).wrapping_add(every(0x80 - b'{'))
    };
    match marks & every(0x80) {
        0 => None,
        found => Some(found.trailing_zeros() as usize / 8),
    }
}

/// Skips the JSON value at the start of `value`, of any length, and returns the bytes after it.
#[inline(never)]
fn skip_value(value: &[u8]) -> Option<&[u8]> {
    match value {
        [b'"', text @ ..] => skip_text(text),
        [b'{' | b'[', ..] => nested::skip(value),
        _ => skip_to_end::<false>(value),
    }
}

/// Skips the rest of a JSON string, with its closing quote. Returns `None` at a control character,
/// so that it never runs into the next line.
#[inline(always)]
fn skip_text(mut rest: &[u8]) -> Option<&[u8]> {
    loop {
        match skip_to_end::<true>(rest)? {
            [b'"', after @ ..] => return Some(after),
            [b'\\', b' '..=u8::MAX, after @ ..] => rest = after,
            _ => return None,
        }
    }
}

#[inline(always)]
fn skip_to_end<const IS_TEXT: bool>(mut rest: &[u8]) -> Option<&[u8]> {
    loop {
        let (word, after) = rest.split_first_chunk::<8>()?;
        match end_in::<IS_TEXT>(word) {
            Some(end) => return rest.get(end..),
            None => rest = after,
        }
    }
}

/// Sets the top bit of the first byte in `word` that is below `limit`. The borrow of the
/// subtraction can also mark later bytes, so only the first mark is reliable.
#[inline(always)]
fn below(word: u64, limit: u8) -> u64 {
    word.wrapping_sub(every(limit)) & !word
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use serde::de::IgnoredAny;
    use weir_sdk::formats::json;

    use super::*;
    use crate::encode::vector::BLOCK_BYTES;

    const LINE: &str =
        r#"{"id":-17.5, "a key of more than sixteen bytes":"ü \"x\\","n":{"a":["}",{}]},"t":true}"#;

    fn is_skipped(line: &[u8]) -> bool {
        let mut layout = Layout::default();
        let learnt = format!("{LINE}\n");
        layout.learn_members(
            learnt.as_bytes(),
            json::members(learnt.as_bytes())
                .unwrap()
                .map(|(_, value)| value),
        );
        let lines = [line, b"\n", &[b' '; BLOCK_BYTES]].concat();
        let (count, rest) = skip_lines(&layout, &lines);
        assert_eq!(
            count,
            lines
                .strip_suffix(rest)
                .unwrap()
                .iter()
                .filter(|byte| **byte == b'\n')
                .count()
        );
        count > 0 && rest.len() == BLOCK_BYTES
    }

    #[test]
    fn other_values_keep_the_layout() {
        for length in 1..40 {
            for value in [
                "7".repeat(length),
                format!("\"{}\"", "x".repeat(length)),
                format!("\"{}\\\"\"", "x".repeat(length)),
            ] {
                assert!(
                    is_skipped(LINE.replace("-17.5", &value).as_bytes()),
                    "{value}"
                );
            }
        }
        for value in [
            "0",
            "null",
            "12345678901234567",
            r#""""#,
            r#""!#, {日本} \u00e4 \\""#,
            "[]",
            r#"[[1],{"x":"]"}]"#,
        ] {
            assert!(
                is_skipped(
                    LINE.replace("-17.5", value)
                        .replace("true", value)
                        .as_bytes()
                ),
                "{value}"
            );
        }
    }

    #[test]
    fn a_skipped_line_has_the_keys_that_the_shared_reader_finds_and_nothing_behind_them() {
        compare_changed_lines(LINE, is_skipped);
    }

    #[test]
    fn so_has_a_flat_line_at_each_place_in_a_block() {
        for shift in (0..64).step_by(7) {
            let first = format!(
                r#"{{"id":-17.5, "a key of sixteen bytes":"ü {{\"x\\","n":["{}"],"t":true}}"#,
                "x".repeat(shift)
            );
            compare_changed_lines(&first, |line| {
                let first = format!("{first}\n").into_bytes();
                let lines = [&first, line, b"\n", &first.repeat(3)].concat();
                let (count, rest) = crate::encode::flat::skip_lines(&first, &lines);
                assert_eq!(
                    count,
                    lines
                        .strip_suffix(rest)
                        .unwrap()
                        .iter()
                        .filter(|byte| **byte == b'\n')
                        .count()
                );
                count > 1
            });
        }
    }

    fn compare_changed_lines(learnt: &str, is_skipped: impl Fn(&[u8]) -> bool) {
        assert!(is_skipped(learnt.as_bytes()));
        let keys = |line: &[u8]| {
            json::members(line).map(|all| all.map(|(key, _)| key.into_owned()).collect::<Vec<_>>())
        };
        let pieces = [
            "",
            "\"",
            "\\",
            ",",
            "{",
            "}",
            "[",
            "]",
            "\n",
            " ",
            "x",
            "}{",
            r#","z":1"#,
            r#"","z":""#,
            r#"}{"z":1"#,
            "\\\n",
        ];
        for (at, gone, piece) in (0..=learnt.len())
            .flat_map(|at| (0..3).flat_map(move |gone| pieces.map(|piece| (at, gone, piece))))
        {
            let (before, after) = learnt.as_bytes().split_at(at);
            let line = [
                before,
                piece.as_bytes(),
                after.get(gone..).unwrap_or_default(),
            ]
            .concat();
            // A line that does not begin with valid JSON is left to Doris.
            let begins_well = serde_json::Deserializer::from_slice(&line)
                .into_iter::<IgnoredAny>()
                .next()
                .unwrap()
                .is_ok();
            if is_skipped(&line) && begins_well && json::utf8(&line).is_ok() {
                assert_eq!(
                    keys(&line),
                    keys(learnt.as_bytes()),
                    "{}",
                    String::from_utf8_lossy(&line)
                );
            }
        }
    }
}
