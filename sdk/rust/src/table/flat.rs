//! A fast path for the usual JSON record: a flat object with exactly the written fields, in their
//! order, and without escapes. With the full parser alone, a sink takes as much CPU as the server.

use weir_formats::json;

use super::{Dialect, Value, Written};

/// `None` leaves the record to the full parser, and the caller removes what was appended. The server
/// checks UTF-8.
pub(super) fn append<D: Dialect>(dialect: &D, columns: &[Written<D::Type>], record: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let (mut rest, mut before) = (record, b'{');
    for column in columns {
        let (key, behind) = string(skip(rest, before)?)?;
        if key != column.field.as_bytes() || dialect.takes_json(&column.kind) {
            return None;
        }
        before = b',';
        let value;
        (value, rest) = match skip(behind, b':')? {
            [b'n', b'u', b'l', b'l', rest @ ..] => (Value::Null, rest),
            text @ [b'"', ..] => string(text).map(|(text, rest)| (Value::PlainText(text), rest))?,
            text => literal(text).map(|(text, rest)| (Value::Literal(text), rest))?,
        };
        dialect.value(&column.kind, value, out).ok()?;
    }
    matches!(rest, b"}").then_some(())
}

/// Skips a mark, and one optional space.
#[inline(always)]
fn skip(text: &[u8], mark: u8) -> Option<&[u8]> {
    match text {
        [first, b' ', rest @ ..] | [first, rest @ ..] if *first == mark => Some(rest),
        _ => None,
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
