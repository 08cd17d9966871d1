//! Finds the end of a JSON object or array, in blocks of 64 bytes. Each `u64` here has one bit for
//! each byte of a block. Only the brackets outside of strings are then looked at one by one.
//!
//! Nothing is validated. The result is exact for valid JSON, and Doris refuses all other text.

use crate::encode::vector::{BLOCK_BYTES, positions};

/// Skips the JSON object or array at the start of `rest`, and returns the bytes after it. Returns
/// `None` if it does not end within the line, or within the last whole block of `rest`.
#[inline(always)]
pub(super) fn skip(mut rest: &[u8]) -> Option<&[u8]> {
    let mut strings = Strings::default();
    let mut depth = 0_usize;
    loop {
        let (block, after) = rest.split_first_chunk()?;
        let brackets = positions(block, *b"{}[]") & !strings.find_in(block);
        let mut marks = brackets | positions(block, *b"\n");
        while marks != 0 {
            let at = marks.trailing_zeros() as usize;
            marks &= marks - 1;
            match block.get(at)? {
                b'\n' => return None,
                b'{' | b'[' => depth += 1,
                _ => depth = depth.checked_sub(1)?,
            }
            if depth == 0 {
                return rest.get(at + 1..);
            }
        }
        rest = after;
    }
}

/// Finds the JSON strings in consecutive blocks. A string or an escape can begin in one block and
/// end in a later one.
#[derive(Default)]
struct Strings {
    /// Whether the previous block ended inside a string.
    is_open: bool,
    /// Whether the previous block ended with a backslash that escapes the next byte.
    is_escaping: bool,
}

impl Strings {
    /// Sets a bit for each byte of `block` that is inside a string.
    #[inline(always)]
    fn find_in(&mut self, block: &[u8; BLOCK_BYTES]) -> u64 {
        let quotes = positions(block, *b"\"") & !self.find_escaped(block);
        // A byte is inside a string if the number of quotes up to it is odd. After these steps,
        // each bit is the exclusive or of itself and all lower bits.
        let mut inside = quotes ^ u64::from(self.is_open);
        for shift in [1, 2, 4, 8, 16, 32] {
            inside ^= inside << shift;
        }
        self.is_open = inside.leading_ones() > 0;
        inside
    }

    /// Sets a bit for each byte of `block` that a backslash escapes.
    #[inline(always)]
    fn find_escaped(&mut self, block: &[u8; BLOCK_BYTES]) -> u64 {
        let mut escaped = u64::from(self.is_escaping);
        let mut backslashes = positions(block, *b"\\") & !escaped;
        self.is_escaping = false;
        while backslashes != 0 {
            let first = 1_u64 << backslashes.trailing_zeros();
            escaped |= first << 1;
            backslashes &= !(first | escaped);
            self.is_escaping = first.leading_ones() > 0;
        }
        escaped
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of bytes that `skip` skips at the start of `text`.
    fn length(text: &str) -> Option<usize> {
        let padded = format!("{text}{}", " ".repeat(BLOCK_BYTES));
        skip(padded.as_bytes()).map(|after| padded.len() - after.len())
    }

    #[test]
    fn quotes_escapes_and_brackets_are_read_correctly_at_each_place_in_a_block() {
        let endings = [
            r#""]"#,
            r#"]}"]"#,
            r#"[{"]"#,
            r#"\"]"]"#,
            r#"\\"]"#,
            r#"\\\"]"]"#,
            r#"\\\\","\"",{"]":[[],{}]}]"#,
            r#"ü\u005c",[1,null]]"#,
        ];
        for filler in (0..3 * BLOCK_BYTES).map(|length| "x".repeat(length)) {
            for ending in endings {
                let value = format!(r#"["{filler}{ending}"#);
                assert!(serde_json::from_str::<serde_json::Value>(&value).is_ok());
                let line = format!("{value},\"next\":[\"]\"]}}\n");
                assert_eq!(length(&line), Some(value.len()), "{value}");
            }
        }
    }

    #[test]
    fn a_value_never_continues_in_the_next_line() {
        for filler in (0..2 * BLOCK_BYTES).map(|length| "x".repeat(length)) {
            for ending in ["\n\"]", "\\\n\"]", "\"\n]", "\"", ""] {
                let text = format!("[\"{filler}{ending}");
                assert_eq!(length(&text), None, "{text}");
            }
        }
    }
}
