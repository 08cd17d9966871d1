//! Checks a JSON record (RFC 8259), and finds fields in the same pass. With `serde_json`, a value
//! can be kept as written or searched for fields, but not both. A test compares the two parsers.

mod cursor;
mod layout;
pub mod quick;

use std::borrow::Cow;
use std::ops::Range;

use serde::de::IgnoredAny;

pub use crate::search::plain_text;
use crate::short::{append, find, is_ascii, is_same};
use crate::{Value, plain, search};
pub use cursor::{Cursor, valid_items, valid_members};
pub use layout::{Layout, range_in};

/// How many levels of objects and lists a field can reach into.
pub const MAX_DEPTH: usize = 128;
/// The most levels of a [plain](quick::value) value.
const PLAIN_DEPTH: usize = 100;
const NO_OBJECT: &str = "the record is not a JSON object";

/// How deep a record may be nested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    /// At most [`MAX_DEPTH`] levels, as in steps.
    Limited,
    /// As in sinks, where the target decides.
    Any,
}

/// The members of an object to look for.
#[derive(Debug, Default)]
pub(crate) struct Wanted(Vec<Member>);

#[derive(Debug)]
struct Member {
    name: String,
    /// The index of its span.
    index: usize,
    inside: Wanted,
}

impl Wanted {
    /// Returns the index of the path's span.
    pub(crate) fn add(&mut self, path: &[String], spans: &mut Vec<Range<usize>>) -> usize {
        let Some((name, rest)) = path.split_first() else {
            return 0;
        };
        match self.0.iter_mut().find(|member| member.name == *name) {
            Some(member) if rest.is_empty() => member.index,
            Some(member) => member.inside.add(rest, spans),
            None => {
                self.0.push(Member {
                    name: name.clone(),
                    index: spans.len(),
                    inside: Self::default(),
                });
                spans.push(0..0);
                self.add(path, spans)
            }
        }
    }
}

/// The last object that needed a full scan.
#[derive(Debug, Default)]
pub(crate) struct LastObject {
    /// A wanted value has the index of its span.
    layout: Layout<Option<usize>>,
    /// A buffer for the full scan.
    values: Vec<TopValue>,
}

impl LastObject {
    /// Sets the spans if the record has the same layout, and valid values.
    fn fits(&self, record: &[u8], allowed: Depth, spans: &mut [Range<usize>]) -> bool {
        let mut scanner = Scanner {
            spans,
            depth: 1,
            allowed,
            top: &mut Vec::new(),
            is_plain: true,
        };
        let end = self.layout.walk(record, 0, |start, index| {
            let end = scanner.value(record, start, &[]).ok()?;
            if let Some(index) = index {
                scanner.set(*index, start..end);
            }
            Some(end)
        });
        end == Some(record.len())
    }
}

/// Checks that a record is one JSON object, and sets the spans. A missing field gets an empty span.
pub(crate) fn scan_object<'a>(
    record: &'a [u8],
    wanted: &Wanted,
    last: &mut LastObject,
    depth: Depth,
    spans: &mut [Range<usize>],
) -> Result<&'a str, String> {
    spans.fill(0..0);
    if last.fits(record, depth, spans) {
        return Ok(utf8(record)?);
    }
    spans.fill(0..0);
    last.values.clear();
    let text = scan(record, &wanted.0, depth, spans, &mut last.values)?;
    if !record.trim_ascii_start().starts_with(b"{") {
        return Err(NO_OBJECT.to_owned());
    }
    // A layout finds no nested fields.
    if wanted.0.iter().all(|member| member.inside.0.is_empty()) {
        last.layout.learn(record, last.values.drain(..));
    }
    Ok(text)
}

/// Checks that a record is one JSON value.
pub fn check(record: &[u8], depth: Depth) -> Result<(), String> {
    if depth == Depth::Any && quick::is_value(record) {
        return Ok(utf8(record).map(drop)?);
    }
    scan(record, &[], depth, &mut [], &mut Vec::new()).map(|_| ())
}

/// Checks that a record is one object, and gives all its names in order, also repeated ones. Each
/// comes with its value as written, which [`value`] decodes. A name that is not Unicode keeps its
/// escapes.
pub fn members(record: &[u8]) -> Result<impl Iterator<Item = (Cow<'_, str>, &str)>, String> {
    // 25 members take less than 1 KiB, which glibc allocates from its fast per-thread cache.
    let mut all = Vec::with_capacity(25);
    let text = utf8(record)?;
    let is_ordinary = quick::members(text, |name, written, _| {
        let start = name.as_ptr().addr() - record.as_ptr().addr();
        all.push((text.get(start..start + name.len())?.into(), written));
        Some(())
    });
    if is_ordinary.is_none() {
        all = any_members(record)?.collect();
    }
    Ok(all.into_iter())
}

/// Like [`members`], for the objects that the quick parser leaves: an empty one, one with an escape
/// in a name, and invalid ones.
fn any_members(record: &[u8]) -> Result<impl Iterator<Item = (Cow<'_, str>, &str)>, String> {
    let mut gap = 0;
    Ok(
        top_values(record, b"{", NO_OBJECT)?.map(move |(text, span)| {
            let start = std::mem::replace(&mut gap, span.end);
            let before = record.get(start..span.start).unwrap_or_default();
            let is_quote = |byte: &u8| *byte == b'"';
            let quotes = before
                .iter()
                .position(is_quote)
                .zip(before.iter().rposition(is_quote));
            let quoted = quotes
                .and_then(|(first, last)| text.get(start + first..=start + last))
                .unwrap_or_default();
            let name = if let Some(Value::Text(name)) = value(quoted) {
                name
            } else {
                quoted.into()
            };
            (name, text.get(span).unwrap_or_default())
        }),
    )
}

/// Checks that a value is one list, and gives its items as written.
pub fn items(list: &[u8]) -> Result<impl Iterator<Item = &str>, String> {
    Ok(top_values(list, b"[", "the value is not a JSON list")?
        .filter_map(|(text, span)| text.get(span)))
}

fn top_values<'a>(
    json: &'a [u8],
    open: &[u8],
    other: &str,
) -> Result<impl Iterator<Item = (&'a str, Range<usize>)> + use<'a>, String> {
    let mut top = Vec::with_capacity(16);
    let text = scan(json, &[], Depth::Any, &mut [], &mut top)?;
    if json.trim_ascii_start().starts_with(open) {
        Ok(top.into_iter().map(move |(span, _)| (text, span)))
    } else {
        Err(other.to_owned())
    }
}

/// Checks that a record is UTF-8.
#[inline]
pub fn utf8(record: &[u8]) -> Result<&str, &'static str> {
    simdutf8::basic::from_utf8(record).map_err(|_| "the record is not valid UTF-8")
}

fn scan<'a>(
    bytes: &'a [u8],
    wanted: &[Member],
    allowed: Depth,
    spans: &mut [Range<usize>],
    top: &mut Vec<TopValue>,
) -> Result<&'a str, String> {
    let text = utf8(bytes)?;
    let mut scanner = Scanner {
        spans,
        depth: 0,
        allowed,
        top,
        is_plain: true,
    };
    match scanner
        .value(bytes, space(bytes, 0), wanted)
        .map(|end| space(bytes, end))
    {
        Ok(end) if end == bytes.len() => Ok(text),
        _ if scanner.depth > MAX_DEPTH => Err(format!(
            "the record is nested more than {MAX_DEPTH} levels deep"
        )),
        Ok(at) | Err(at) if at < bytes.len() => Err(format!(
            "the record is not valid JSON: see its byte {}",
            at + 1
        )),
        Ok(_) | Err(_) => Err("the record is not valid JSON: it ends too early".to_owned()),
    }
}

/// The offset after a piece of JSON, or the offset of a mistake in it.
type Scanned = Result<usize, usize>;

/// Where a value of the outermost object or list lies, and the index of its span if it is wanted.
type TopValue = (Range<usize>, Option<usize>);

struct Scanner<'a> {
    top: &'a mut Vec<TopValue>,
    spans: &'a mut [Range<usize>],
    depth: usize,
    allowed: Depth,
    is_plain: bool,
}

impl Scanner<'_> {
    #[inline(always)]
    fn value(&mut self, bytes: &[u8], at: usize, wanted: &[Member]) -> Scanned {
        match bytes.get(at) {
            Some(b'"') => self.note(string(bytes, at + 1)),
            Some(b'{') => self.items::<b'}'>(bytes, at + 1, wanted),
            Some(b'[') => self.items::<b']'>(bytes, at + 1, &[]),
            Some(b't') => word(bytes, at, b"true"),
            Some(b'f') => word(bytes, at, b"false"),
            Some(b'n') => word(bytes, at, b"null"),
            _ => self.note(number(bytes, at)),
        }
    }

    /// Takes the end of a string or a number, and whether it is unusual.
    #[inline(always)]
    fn note(&mut self, scanned: Result<(usize, bool), usize>) -> Scanned {
        let (end, is_unusual) = scanned?;
        if is_unusual {
            self.is_plain = false;
        }
        Ok(end)
    }

    /// The rest of an object or a list.
    fn items<const CLOSE: u8>(
        &mut self,
        bytes: &[u8],
        mut at: usize,
        wanted: &[Member],
    ) -> Scanned {
        self.depth += 1;
        if self.depth > PLAIN_DEPTH {
            self.is_plain = false;
            if self.depth > MAX_DEPTH {
                return self.skip_deep(bytes, at - 1);
            }
        }
        at = space(bytes, at);
        if bytes.get(at) != Some(&CLOSE) {
            loop {
                at = space(
                    bytes,
                    if CLOSE == b'}' {
                        self.member(bytes, at, wanted)
                    } else {
                        self.item(bytes, at)
                    }?,
                );
                let Ok(next) = word(bytes, at, b",") else {
                    break;
                };
                at = space(bytes, next);
            }
        }
        self.depth -= 1;
        word(bytes, at, &[CLOSE])
    }

    /// `serde_json` skips a value without recursion, so the stack cannot overflow.
    #[cold]
    fn skip_deep(&mut self, bytes: &[u8], at: usize) -> Scanned {
        if self.allowed == Depth::Limited {
            return Err(at);
        }
        self.depth -= 1;
        let mut values = serde_json::Deserializer::from_slice(bytes.get(at..).ok_or(at)?)
            .into_iter::<IgnoredAny>();
        values
            .next()
            .and_then(Result::ok)
            .map(|_| at + values.byte_offset())
            .ok_or(at)
    }

    #[inline(always)]
    fn item(&mut self, bytes: &[u8], start: usize) -> Scanned {
        let end = self.value(bytes, start, &[])?;
        if self.depth == 1 {
            self.top.push((start..end, None));
        }
        Ok(end)
    }

    #[inline(always)]
    fn member(&mut self, bytes: &[u8], at: usize, wanted: &[Member]) -> Scanned {
        let (after_name, has_escapes) = string(bytes, word(bytes, at, b"\"")?)?;
        let find = |name: &[u8]| {
            wanted
                .iter()
                .find(|member| is_same(member.name.as_bytes(), name))
        };
        let member = match has_escapes {
            true => {
                self.is_plain = false;
                bytes
                    .get(at..after_name)
                    .and_then(unescape)
                    .and_then(|name| find(name.as_bytes()))
            }
            false => bytes.get(at + 1..after_name - 1).and_then(find),
        };
        let start = space(bytes, word(bytes, space(bytes, after_name), b":")?);
        let (index, inside) = member.map_or((None, &[][..]), |member| {
            (Some(member.index), &member.inside.0)
        });
        if !inside.is_empty() {
            self.forget(inside);
        }
        let end = self.value(bytes, start, inside)?;
        if let Some(index) = index {
            self.set(index, start..end);
        }
        if self.depth == 1 {
            self.top.push((start..end, index));
        }
        Ok(end)
    }

    /// Drops the fields of an earlier member with the same name.
    fn forget(&mut self, members: &[Member]) {
        for member in members {
            self.set(member.index, 0..0);
            self.forget(&member.inside.0);
        }
    }

    fn set(&mut self, index: usize, found: Range<usize>) {
        if let Some(span) = self.spans.get_mut(index) {
            *span = found;
        }
    }
}

#[inline(always)]
pub(crate) fn space(bytes: &[u8], at: usize) -> usize {
    // Nearly all JSON has no space, or one.
    match bytes.get(at..) {
        Some([b'!'..=u8::MAX, ..] | []) => at,
        Some([b' ', b'!'..=u8::MAX, ..]) => at + 1,
        _ => more_space(bytes, at),
    }
}

#[inline(never)]
fn more_space(bytes: &[u8], mut at: usize) -> usize {
    while matches!(bytes.get(at), Some(b' ' | b'\t' | b'\r' | b'\n')) {
        at += 1;
    }
    at
}

#[inline(always)]
fn word(bytes: &[u8], at: usize, expected: &[u8]) -> Scanned {
    let end = at + expected.len();
    if bytes.get(at..end) == Some(expected) {
        Ok(end)
    } else {
        Err(at)
    }
}

#[inline(always)]
fn digits(bytes: &[u8], start: usize) -> Scanned {
    let at = search::digits(bytes, start);
    if at > start { Ok(at) } else { Err(at) }
}

/// Also says whether the number is long, or has an exponent.
#[inline(always)]
fn number(bytes: &[u8], start: usize) -> Result<(usize, bool), usize> {
    let at = word(bytes, start, b"-").unwrap_or(start);
    let mut at = word(bytes, at, b"0").or_else(|_| digits(bytes, at))?;
    if bytes.get(at) == Some(&b'.') {
        at = digits(bytes, at + 1)?;
    }
    if matches!(bytes.get(at), Some(b'e' | b'E')) {
        return Ok((
            digits(
                bytes,
                at + 1 + usize::from(matches!(bytes.get(at + 1), Some(b'+' | b'-'))),
            )?,
            true,
        ));
    }
    Ok((at, at - start > plain::DOUBLE_DIGITS))
}

/// The rest of a string, and whether it has escapes.
#[inline(always)]
fn string(bytes: &[u8], at: usize) -> Result<(usize, bool), usize> {
    let at = plain_text(bytes, at);
    if bytes.get(at) == Some(&b'"') {
        Ok((at + 1, false))
    } else {
        escapes(bytes, at).map(|end| (end, true))
    }
}

/// The rest of a string, from its first escape on.
#[inline(never)]
fn escapes(bytes: &[u8], mut at: usize) -> Scanned {
    loop {
        let length = match bytes.get(at..) {
            Some([b'"', ..]) => return Ok(at + 1),
            Some(
                [
                    b'\\',
                    b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't',
                    ..,
                ],
            ) => 2,
            Some([b'\\', b'u', code @ ..])
                if code
                    .get(..4)
                    .is_some_and(|code| code.iter().all(u8::is_ascii_hexdigit)) =>
            {
                6
            }
            _ => return Err(at),
        };
        at = plain_text(bytes, at + length);
    }
}

/// The text of a JSON string; `None` for other JSON, and for half a surrogate pair.
pub fn unescape(quoted: &[u8]) -> Option<String> {
    serde_json::from_slice(quoted).ok()
}

/// Decodes a value that was checked; `None` for text that is not Unicode.
#[inline(always)]
pub fn value(written: &str) -> Option<Value<'_>> {
    let bytes = written.as_bytes();
    Some(match bytes.first() {
        None => Value::Missing,
        Some(b'n') => Value::Null,
        Some(b'"') if plain_text(bytes, 1) + 1 == bytes.len() => {
            Value::Text(written.get(1..bytes.len() - 1)?.into())
        }
        Some(b'"') => Value::Text(unescape(bytes)?.into()),
        Some(b't' | b'f') => Value::Boolean(written),
        Some(b'{' | b'[') => Value::Nested(written),
        Some(_) => Value::Number(written),
    })
}

/// Appends a value on one line. A missing one becomes `null`.
#[inline]
pub fn write(value: &Value<'_>, out: &mut Vec<u8>) {
    match value {
        Value::Missing | Value::Null => out.extend_from_slice(b"null"),
        Value::Text(text) => write_text(text, out),
        Value::Number(written) | Value::Boolean(written) => {
            out.extend_from_slice(written.as_bytes())
        }
        Value::Nested(written) => write_compact(written.as_bytes(), out),
    }
}

/// Appends a record without line feeds, and without a line end. A record that has none is copied
/// unchecked. Any other must be one JSON value, because only then are its line feeds white space.
pub fn write_line(record: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
    if find(record, b'\n').is_some() {
        check(record, Depth::Any)
            .map_err(|reason| format!("a line feed cannot be removed, because {reason}"))?;
        write_compact(record, out);
    } else {
        out.extend_from_slice(record);
    }
    Ok(())
}

/// Appends a JSON string with the fewest escapes.
#[inline]
pub fn write_text(text: &str, out: &mut Vec<u8>) {
    write_checked_text(text.as_bytes(), out);
}

/// Like [`write_text`], for bytes. It appends nothing and returns `None` if they are not UTF-8.
#[inline]
pub fn write_utf8(text: &[u8], out: &mut Vec<u8>) -> Option<()> {
    (is_ascii(text) || utf8(text).is_ok()).then(|| write_checked_text(text, out))
}

/// `text` must be UTF-8.
#[inline(always)]
fn write_checked_text(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    let start = out.len();
    append(out, text);
    // In its new place, a short text has enough bytes before it for a search in one step.
    let end = plain_text(out, start);
    if end < out.len() {
        out.truncate(end);
        write_with_escapes(text.split_at(end - start).1, out);
    }
    out.push(b'"');
}

/// Appends the end of a text, which begins with a character that needs an escape.
#[inline(never)]
fn write_with_escapes(mut text: &[u8], out: &mut Vec<u8>) {
    while let [special, rest @ ..] = text {
        match special {
            b'"' | b'\\' => out.extend_from_slice(&[b'\\', *special]),
            b'\n' => out.extend_from_slice(br"\n"),
            b'\r' => out.extend_from_slice(br"\r"),
            b'\t' => out.extend_from_slice(br"\t"),
            0x08 => out.extend_from_slice(br"\b"),
            0x0c => out.extend_from_slice(br"\f"),
            control => out.extend_from_slice(format!("\\u{control:04x}").as_bytes()),
        }
        let (plain, rest) = rest.split_at(plain_text(rest, 0));
        append(out, plain);
        text = rest;
    }
}

/// Appends valid JSON without its white space.
pub fn write_compact(json: &[u8], out: &mut Vec<u8>) {
    let mut at = space(json, 0);
    while let Some(byte) = json.get(at) {
        let end = if *byte == b'"' {
            string(json, at + 1).map_or(json.len(), |(end, _)| end)
        } else {
            at + 1
        };
        out.extend_from_slice(json.get(at..end).unwrap_or_default());
        at = space(json, end);
    }
}

/// Checks that a record is one object, and appends it without its closing brace, and without white
/// space around its members. `edit` says what becomes of the member with a name.
pub fn write_open_object<'n>(
    record: &[u8],
    out: &mut Vec<u8>,
    mut edit: impl FnMut(&str) -> MemberEdit<'n>,
) -> Result<(), String> {
    // The members that are already written in this way are copied together.
    let mut unchanged = 0..0;
    let copy = |range, out: &mut Vec<u8>| out.extend(record.get(range).unwrap_or_default());
    let mut is_first = true;
    out.push(b'{');
    for (name, written) in members(record)? {
        let new_name = match edit(&name) {
            MemberEdit::Remove => continue,
            MemberEdit::Keep => None,
            MemberEdit::Rename(new_name) => Some(new_name),
        };
        let value = range_in(record, written);
        // A name that is not Unicode still has its quotes, so its length proves nothing.
        let follows_directly =
            value.start - unchanged.end == name.len() + r#","":"#.len() && !name.starts_with('"');
        if std::mem::take(&mut is_first) || new_name.is_some() || !follows_directly {
            copy(unchanged, out);
            write_name(new_name.unwrap_or(&name), out);
            unchanged = value;
        } else {
            unchanged.end = value.end;
        }
    }
    copy(unchanged, out);
    Ok(())
}

/// What [`write_open_object`] does with a member.
#[derive(Clone, Copy, Debug)]
pub enum MemberEdit<'a> {
    /// The member stays as it is.
    Keep,
    /// The member gets this name.
    Rename(&'a str),
    /// The member is left out.
    Remove,
}

/// Appends `"name":` to an open object, after a comma if needed.
pub fn write_name(name: &str, out: &mut Vec<u8>) {
    if out.last() != Some(&b'{') {
        out.push(b',');
    }
    write_text(name, out);
    out.push(b':');
}
