//! Walks into the objects and lists of a value that was checked, in one pass and without allocations.

use std::borrow::Cow;

use super::{quick, space, string, unescape};

/// A place in valid JSON. In other text, it gives `None` or nonsense.
#[derive(Debug)]
pub struct Cursor<'a> {
    text: &'a str,
    /// Never at white space.
    at: usize,
}

impl<'a> Cursor<'a> {
    /// Before the outermost value.
    #[inline(always)]
    pub fn new(text: &'a str) -> Self {
        Self { text, at: space(text.as_bytes(), 0) }
    }

    /// The first byte of the next value.
    #[inline(always)]
    pub fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Passes the next value. Gives it as written, and whether it is [plain](quick::value).
    #[inline(always)]
    pub fn value(&mut self) -> Option<(&'a str, bool)> {
        let (end, is_plain) = quick::value(self.text.as_bytes(), self.at)?;
        let written = self.text.get(self.at..end)?;
        self.go_to(end);
        Some((written, is_plain))
    }

    /// Passes the bracket that opens an object or a list.
    #[inline(always)]
    pub fn enter(&mut self) {
        self.go_to(self.at + 1);
    }

    /// Call it before each member or item. False passes the closing bracket.
    #[inline(always)]
    pub fn has_more(&mut self) -> bool {
        let mark = self.peek();
        if matches!(mark, Some(b',' | b'}' | b']')) {
            self.go_to(self.at + 1);
        }
        !matches!(mark, None | Some(b'}' | b']'))
    }

    /// Passes a member's name and its colon. A name that is not Unicode keeps its quotes and escapes.
    #[inline(always)]
    pub fn name(&mut self) -> Option<Cow<'a, str>> {
        let (start, bytes) = (self.at, self.text.as_bytes());
        let (end, has_escapes) = string(bytes, start + 1).ok()?;
        self.go_to(end);
        self.go_to(self.at + 1);
        if has_escapes { self.text.get(start..end).map(unescaped) } else { self.text.get(start + 1..end - 1).map(Cow::Borrowed) }
    }

    #[inline(always)]
    fn go_to(&mut self, at: usize) {
        self.at = space(self.text.as_bytes(), at);
    }
}

#[cold]
fn unescaped(quoted: &str) -> Cow<'_, str> {
    unescape(quoted.as_bytes()).map_or(Cow::Borrowed(quoted), Cow::Owned)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use serde_json::Value;

    use super::*;

    fn read(cursor: &mut Cursor<'_>) -> Value {
        let Some(bracket @ (b'{' | b'[')) = cursor.peek() else { return cursor.value().unwrap().0.parse().unwrap() };
        cursor.enter();
        match bracket {
            b'[' => std::iter::from_fn(|| cursor.has_more().then(|| read(cursor))).collect(),
            _ => std::iter::from_fn(|| cursor.has_more().then(|| (cursor.name().unwrap().into_owned(), read(cursor)))).collect(),
        }
    }

    #[test]
    fn it_finds_what_serde_finds_with_any_spacing() {
        let text = r#"_{_"a"_:_[_1_,_[_]_,_{_}_,_{_"\u00e9\""_:_"],}"_}_]_,_""_:_null_,_"b"_:_{_"c"_:_-1.5e3_}_}_"#;
        for space in ["", " ", "\r\n\t"] {
            let text = text.replace('_', space);
            assert_eq!(read(&mut Cursor::new(&text)), text.parse::<Value>().unwrap());
        }
    }

    #[test]
    fn escapes_long_numbers_and_great_depth_are_not_plain() {
        let nested = |levels: usize| "[".repeat(levels) + &"]".repeat(levels);
        for (value, is_plain) in [
            (r#""é""#, true),
            (r#""\n""#, false),
            (r#"{"\n":1}"#, false),
            ("-1234567.123456", true),
            ("1234567890123456", false),
            ("1E2", false),
            (&nested(90), true),
            (&nested(101), false),
            (&nested(500), false),
        ] {
            for text in [value.to_owned(), format!(r#"{{"a":[true,{value}]}}"#)] {
                assert_eq!(Cursor::new(&text).value(), Some((&*text, is_plain)));
            }
        }
    }
}
