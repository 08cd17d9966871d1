//! The fast path for JSON lines. Most lines differ from the one before only in their values, and
//! then have the same keys and nothing behind their object. The shared reader also validates each
//! value, which the benchmark cannot afford and Doris does anyway. A test compares the two.

use weir_sdk::formats::json::Layout;

/// Room for a quote and three words of a value.
const WINDOW_BYTES: usize = 25;

/// Skips the lines of a layout, which includes the line feed. Returns their number and the other
/// bytes. It reads ahead, so it may leave the last lines.
#[inline(never)]
pub(crate) fn skip_lines<'a>(layout: &Layout, lines: &'a [u8]) -> (usize, &'a [u8]) {
    let (mut count, mut done) = (0, 0);
    while let Some(end) = layout.walk(lines, done, |at, ()| value_end(lines, at)) {
        (count, done) = (count + 1, end);
    }
    (count, lines.get(done..).unwrap_or_default())
}

/// A short value needs no inner loop. In the sandbox, each turn of a loop also checks the time
/// limit.
#[inline(always)]
fn value_end(lines: &[u8], at: usize) -> Option<usize> {
    let value = lines.get(at..)?;
    match short_value(value.first_chunk::<WINDOW_BYTES>()?) {
        0 => Some(lines.len() - skip_value(value)?.len()),
        length => Some(at + length),
    }
}

/// The length of a short number, word or string without escapes. 0 for any other value.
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

/// Searches three words.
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

/// Finds the first of eight bytes that interrupts a string, or that ends a number or a word.
#[inline(always)]
fn end_in<const IS_TEXT: bool>(bytes: &[u8; 8]) -> Option<usize> {
    let word = u64::from_le_bytes(*bytes);
    let marks = match IS_TEXT {
        // A quote, a backslash or a control character. Flipping one bit puts the quote directly
        // above those.
        true => below(word ^ every(b'"' ^ b' '), b'!') | below(word ^ every(b'\\'), 1),
        // White space, a comma, a quote, a brace or a bracket. Setting one bit makes braces of
        // brackets.
        false => below(word, b'-') | (word | every(b'{' ^ b'[')).wrapping_add(every(0x80 - b'{')),
    };
    match marks & every(0x80) {
        0 => None,
        found => Some(found.trailing_zeros() as usize / 8),
    }
}

#[inline(never)]
fn skip_value(value: &[u8]) -> Option<&[u8]> {
    match value {
        [b'"', text @ ..] => skip_text(text),
        [b'{' | b'[', ..] => skip_nested(value),
        _ => skip_to_end::<false>(value),
    }
}

/// Skips the rest of a string. It must not pass a line feed.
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

fn skip_nested(mut rest: &[u8]) -> Option<&[u8]> {
    let mut depth = 0_usize;
    loop {
        let (byte, after) = rest.split_first()?;
        rest = after;
        match byte {
            b'"' => rest = skip_text(rest)?,
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth == 1 => return Some(rest),
            b'}' | b']' => depth -= 1,
            b'\n' => return None,
            _ => {}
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

/// Sets the top bit of the first byte below `limit`. The borrow can mark only later bytes.
#[inline(always)]
fn below(word: u64, limit: u8) -> u64 {
    word.wrapping_sub(every(limit)) & !word
}

/// Repeats a byte eight times.
#[inline(always)]
pub(crate) const fn every(byte: u8) -> u64 {
    u64::from_le_bytes([byte; 8])
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use serde::de::IgnoredAny;
    use weir_sdk::formats::json;

    use super::*;

    const LINE: &str =
        r#"{"id":-17.5, "a key of more than sixteen bytes":"ü \"x\\","n":{"a":["}",{}]},"t":true}"#;

    fn is_skipped(line: &[u8]) -> bool {
        let (mut layout, learnt) = (Layout::default(), format!("{LINE}\n"));
        layout.learn_members(
            learnt.as_bytes(),
            json::members(learnt.as_bytes())
                .unwrap()
                .map(|(_, value)| value),
        );
        let lines = [line, b"\n", &[b' '; WINDOW_BYTES]].concat();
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
        count > 0 && rest.len() == WINDOW_BYTES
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
                let (count, rest) = crate::flat::skip_lines(&first, &lines);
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
