//! A fast path for the usual JSON record: a flat object with exactly the written fields, in their
//! order, and without escapes. With the full parser alone, a sink takes as much CPU as the server.

use weir_formats::json::{self, Layout};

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

/// False leaves the record to the full parser, and appends nothing. The server checks UTF-8.
pub(super) fn append<D: Dialect>(dialect: &D, mapping: &Mapping<D::Type>, record: &[u8], out: &mut Vec<u8>) -> bool {
    let start = out.len();
    for layout in &mapping.flat {
        let mut columns = mapping.written.iter();
        let end = layout.walk(record, 0, |at, ()| {
            let column = columns.next().filter(|column| !dialect.takes_json(&column.kind))?;
            let (value, rest) = first_value(record.get(at..)?)?;
            dialect.value(&column.kind, value, out).ok().map(|()| record.len() - rest.len())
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
    Some(text.split_at(text.len() - rest.len()))
}

/// Skips one or more digits.
#[inline(always)]
fn digits(text: &[u8]) -> Option<&[u8]> {
    text.get(text.iter().position(|byte| !byte.is_ascii_digit()).filter(|count| *count > 0)?..)
}
