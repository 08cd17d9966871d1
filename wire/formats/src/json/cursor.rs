//! Walks into objects and lists, in one pass and without allocations. It checks what it passes.

use std::borrow::Cow;

use super::{quick, space, string, unescape};
use crate::short::is_same;

/// A place in JSON. After a method has found a mistake, and given `None`, it is of no use.
#[derive(Debug)]
pub struct Cursor<'a> {
    text: &'a str,
    /// Never at white space.
    at: usize,
    /// Whether it has just passed an opening bracket.
    has_entered: bool,
}

impl<'a> Cursor<'a> {
    /// Before the value that the text begins with.
    #[inline(always)]
    pub fn new(text: &'a str) -> Self {
        Self::at(text, 0)
    }

    /// As if it had passed so many bytes.
    #[inline(always)]
    pub fn at(text: &'a str, passed: usize) -> Self {
        Self {
            text,
            at: space(text.as_bytes(), passed),
            has_entered: false,
        }
    }

    /// How many bytes it has passed, with the white space behind them.
    #[inline(always)]
    pub fn passed(&self) -> usize {
        self.at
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
        self.has_entered = true;
    }

    /// Call it before each member or item. False passes the `closing` bracket.
    #[inline(always)]
    pub fn has_more(&mut self, closing: u8) -> Option<bool> {
        let mark = self.peek()?;
        let is_first = std::mem::take(&mut self.has_entered);
        if mark == closing || !is_first {
            (mark == closing || mark == b',').then(|| self.go_to(self.at + 1))?;
        }
        Some(mark != closing)
    }

    /// Passes a member's name and its colon. A name that is not Unicode keeps its quotes and
    /// escapes.
    #[inline(always)]
    pub fn name(&mut self) -> Option<Cow<'a, str>> {
        let start = self.at;
        let (inside, has_escapes) = self.written_name()?;
        let end = start + inside.len() + 2;
        if has_escapes {
            self.text.get(start..end).map(unescaped)
        } else {
            self.text.get(start + 1..end - 1).map(Cow::Borrowed)
        }
    }

    /// The same, but it gives the bytes between the quotes, and whether they have escapes.
    #[inline(always)]
    pub fn written_name(&mut self) -> Option<(&'a [u8], bool)> {
        let start = self.at + 1;
        let bytes = self.text.as_bytes();
        let (end, has_escapes) = string(bytes, (self.peek()? == b'"').then_some(start)?).ok()?;
        self.go_to(quick::behind(bytes, end, b':')?);
        Some((bytes.get(start..end - 1)?, has_escapes))
    }

    /// Passes them if they are spelt as `label`, such as `"id":`. Otherwise it stays, and gives
    /// false.
    #[inline(always)]
    pub fn pass_label(&mut self, label: &[u8]) -> bool {
        let end = self.at + label.len();
        let is_there = self
            .text
            .as_bytes()
            .get(self.at..end)
            .is_some_and(|found| is_same(found, label));
        if is_there {
            self.go_to(end);
        }
        is_there
    }

    #[inline(always)]
    fn go_to(&mut self, at: usize) {
        self.at = space(self.text.as_bytes(), at);
    }
}

/// Iterates over the names and values of a JSON object that the caller has already validated. Unlike
/// [`members`](super::members), it reports no error, and parses only the members that are requested.
/// It yields nothing for a value that is not an object.
pub fn valid_members(object: &str) -> impl Iterator<Item = (Cow<'_, str>, &str)> {
    parts(object, *b"{}", |it| Some((it.name()?, it.value()?.0)))
}

/// Like [`valid_members`], for the items of a JSON list.
pub fn valid_items(list: &str) -> impl Iterator<Item = &str> {
    parts(list, *b"[]", |it| Some(it.value()?.0))
}

/// Calls `read` for each member or item between the brackets.
fn parts<'a, T>(
    text: &'a str,
    [opening, closing]: [u8; 2],
    read: impl Fn(&mut Cursor<'a>) -> Option<T>,
) -> impl Iterator<Item = T> {
    let mut cursor = Cursor::new(text);
    let mut has_more = cursor.peek() == Some(opening);
    cursor.enter();
    std::iter::from_fn(move || {
        has_more = has_more && cursor.has_more(closing)?;
        has_more.then(|| read(&mut cursor))?
    })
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

    fn read(cursor: &mut Cursor<'_>) -> Option<Value> {
        let Some(bracket @ (b'{' | b'[')) = cursor.peek() else {
            return Some(cursor.value()?.0.parse().unwrap());
        };
        let mut items = Vec::new();
        let mut members = serde_json::Map::new();
        cursor.enter();
        while bracket == b'[' && cursor.has_more(b']')? {
            items.push(read(cursor)?);
        }
        while bracket == b'{' && cursor.has_more(b'}')? {
            members.insert(
                if cursor.pass_label(br#""b":"#) {
                    "b".into()
                } else {
                    cursor.name()?.into_owned()
                },
                read(cursor)?,
            );
        }
        Some(if bracket == b'[' {
            items.into()
        } else {
            members.into()
        })
    }

    #[test]
    fn it_takes_and_finds_what_serde_does_with_any_spacing_and_any_changed_byte() {
        let text = r#"_{_"a"_:_[_1_,_[_]_,_{_}_,_true_,_{_"\u00e9\""_:_"],}"_}_]_,_""_:_null_,_"b"_:_{_"c"_:_-1.5e3_,_"d":false}_}_"#;
        for text in ["", " ", "\r\n\t"].map(|space| text.replace('_', space)) {
            for (at, removed) in (0..text.len()).flat_map(|at| [(at, 0), (at, 1)]) {
                for added in [
                    "", "{", "}", "[", "]", ",", ":", "\"", "\\", "0", "-", ".", "n", " ",
                ] {
                    let mut text = text.clone();
                    text.replace_range(at..at + removed, added);
                    let mut walker = Cursor::new(&text);
                    let mut skipper = Cursor::new(&text);
                    let expected = text.parse::<Value>().ok();
                    assert_eq!(
                        skipper.value().is_some() && skipper.passed() == text.len(),
                        expected.is_some(),
                        "{text}"
                    );
                    assert_eq!(
                        read(&mut walker).filter(|_| walker.passed() == text.len()),
                        expected,
                        "{text}"
                    );
                }
            }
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
            (&nested(62), true),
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
