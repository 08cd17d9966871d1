//! A fast path for the usual JSON record: an object with exactly the written fields, in their
//! order. With the full parser alone, a sink takes as much CPU as the server.

use weir_formats::json::{self, Layout, quick};

use super::shuffled::value_of;
use super::{Dialect, Mapping, Value, Written};

/// The layouts of such records, without and with a space after each comma. They come from the columns
/// and not from an earlier record, so a record takes the same path in any batch.
pub(super) fn layouts<T>(columns: &[Written<T>]) -> [Layout; 2] {
    [",", ", "].map(|comma| {
        let (mut layout, mut text, mut values) = (Layout::default(), Vec::new(), Vec::new());
        for column in columns {
            text.extend_from_slice(if text.is_empty() { "{" } else { comma }.as_bytes());
            json::write_text(&column.field, &mut text);
            text.extend_from_slice(b":0");
            values.push((text.len() - 1..text.len(), ()));
        }
        text.push(b'}');
        layout.learn(&text, values);
        layout
    })
}

/// False leaves the record to the full parser, and appends nothing. The server checks the UTF-8 of a record
/// that has only simple values. `text` is a buffer.
pub(super) fn append<D: Dialect>(dialect: &D, mapping: &Mapping<D::Type>, record: &[u8], text: &mut Vec<u8>, out: &mut Vec<u8>) -> bool {
    let (start, mut checked) = (out.len(), None);
    for layout in &mapping.layouts {
        let mut columns = mapping.written.iter();
        let end = layout.walk(record, 0, |at, ()| {
            let column = columns.next()?;
            let takes_json = dialect.takes_json(&column.kind);
            let (value, end) = match if takes_json { None } else { first_value(record.get(at..)?) } {
                Some((value, rest)) => (value, record.len() - rest.len()),
                None => other_value((*checked.get_or_insert_with(|| json::utf8(record))).ok()?, at, takes_json, text)?,
            };
            dialect.value(&column.kind, value, out).ok().map(|()| end)
        });
        if end == Some(record.len()) {
            return true;
        }
        out.truncate(start);
    }
    false
}

/// Skips one optional space.
#[inline(always)]
fn first_value(text: &[u8]) -> Option<(Value<'_>, &[u8])> {
    let ([b' ', text @ ..] | text) = text;
    match text {
        [b'n', b'u', b'l', b'l', rest @ ..] => Some((Value::Null, rest)),
        [b'"', ..] => string(text).map(|(text, rest)| (Value::PlainText(text), rest)),
        _ => literal(text).map(|(text, rest)| (Value::Literal(text), rest)),
    }
}

/// Any value, and its end.
#[inline(never)]
fn other_value<'a>(record: &'a str, at: usize, takes_json: bool, text: &'a mut Vec<u8>) -> Option<(Value<'a>, usize)> {
    let start = at + usize::from(record.as_bytes().get(at) == Some(&b' '));
    let (end, is_plain) = quick::value(record.as_bytes(), start)?;
    Some((value_of(record.get(start..end)?, is_plain, takes_json, text)?, end))
}

/// Only a string without escapes.
#[inline(always)]
fn string(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let [b'"', text @ ..] = text else { return None };
    match text.split_at_checked(json::plain_text(text, 0))? {
        (inside, [b'"', rest @ ..]) => Some((inside, rest)),
        _ => None,
    }
}

#[inline(always)]
fn literal(text: &[u8]) -> Option<(&[u8], &[u8])> {
    let rest = match text {
        [b't', b'r', b'u', b'e', ..] => return text.split_at_checked(4),
        [b'f', b'a', b'l', b's', b'e', ..] => return text.split_at_checked(5),
        [b'-', b'0', rest @ ..] | [b'0', rest @ ..] => rest,
        [b'-', whole @ ..] | whole => digits(whole)?,
    };
    let rest = if let [b'.', fraction @ ..] = rest { digits(fraction)? } else { rest };
    (!matches!(rest, [b'e' | b'E', ..])).then(|| text.split_at(text.len() - rest.len()))
}

/// Skips one or more digits.
#[inline(always)]
fn digits(text: &[u8]) -> Option<&[u8]> {
    text.get(text.iter().position(|byte| !byte.is_ascii_digit()).filter(|count| *count > 0)?..)
}
