//! Rows in which a quote is ordinary text, as databases write them.
//!
//! The escapes are those of PostgreSQL's text format. MySQL also puts a backslash before a real
//! separator or line feed, and ClickHouse before an apostrophe.

use std::borrow::Cow;

use memchr::memchr3;

use super::super::{Dialect, ProblemKind, Quoting};
use super::row::{NULL, push_quoted};
use super::rows::Row;

/// Finds the end of the first row. At the end of a file, a row needs no line end.
pub(super) fn row(bytes: &[u8], last: bool, dialect: &Dialect) -> Row {
    let mut length = 0;
    let mut fields = 1;
    loop {
        length += field_length(
            bytes.get(length..).unwrap_or_default(),
            dialect,
            dialect.line_end(),
        );
        match bytes.get(length) {
            Some(byte) if *byte == dialect.separator => (length, fields) = (length + 1, fields + 1),
            Some(_) => {
                return Row::Whole {
                    length: length + 1,
                    fields,
                };
            }
            // The last byte is a backslash, or a line end that a backslash has escaped.
            None if length > bytes.len() || bytes.last() == Some(&dialect.line_end()) => {
                return Row::Open { quoted: true };
            }
            None if last => return Row::Whole { length, fields },
            None => return Row::Open { quoted: false },
        }
    }
}

/// The bytes before the first separator or `end` that is not escaped. One more than there are, if
/// the last byte begins an escape.
fn field_length(bytes: &[u8], dialect: &Dialect, end: u8) -> usize {
    let escape = if dialect.quoting == Quoting::Backslashes {
        b'\\'
    } else {
        end
    };
    let mut at = 0;
    while let Some(rest) = bytes.get(at..) {
        let Some(found) = memchr3(dialect.separator, end, escape, rest) else {
            return bytes.len();
        };
        if rest.get(found) != Some(&b'\\') {
            return at + found;
        }
        at += found + 2;
    }
    at
}

/// The fields of a row without its end, still escaped.
pub(super) fn fields<'a>(row: &'a [u8], dialect: &'a Dialect) -> impl Iterator<Item = &'a [u8]> {
    let mut next = Some(row);
    std::iter::from_fn(move || {
        let rest = next?;
        let length = field_length(rest, dialect, dialect.separator);
        next = rest.get(length + 1..);
        Some(rest.get(..length).unwrap_or(rest))
    })
}

/// Appends a row as the sinks take it, without its end.
pub(super) fn push_row(
    out: &mut Vec<u8>,
    row: &[u8],
    dialect: &Dialect,
) -> Result<(), ProblemKind> {
    for (index, field) in fields(row, dialect).enumerate() {
        if index > 0 {
            out.push(b',');
        }
        if field == NULL || (dialect.null.as_deref() == Some(field) && dialect.has_null_at(index)) {
            out.extend_from_slice(NULL);
            continue;
        }
        let value = value(field, dialect)?;
        if row.is_empty()
            || *value == *NULL
            || value
                .iter()
                .any(|byte| matches!(byte, b'"' | b',' | b'\n' | b'\r'))
        {
            push_quoted(out, &value);
        } else {
            out.extend_from_slice(&value);
        }
    }
    Ok(())
}

/// Resolves a field's escapes. An unknown escape is an error: such a file was probably written
/// without escapes, and then the `\t` in `C:\temp` is no tab.
pub(super) fn value<'a>(field: &'a [u8], dialect: &Dialect) -> Result<Cow<'a, [u8]>, ProblemKind> {
    if dialect.quoting == Quoting::None || !field.contains(&b'\\') {
        return Ok(field.into());
    }
    let mut value = Vec::with_capacity(field.len());
    let mut rest = field;
    loop {
        let byte;
        (byte, rest) = match rest {
            [b'\\', b'b', rest @ ..] => (0x08, rest),
            [b'\\', b'f', rest @ ..] => (0x0c, rest),
            [b'\\', b'n', rest @ ..] => (b'\n', rest),
            [b'\\', b'r', rest @ ..] => (b'\r', rest),
            [b'\\', b't', rest @ ..] => (b'\t', rest),
            [b'\\', b'v', rest @ ..] => (0x0b, rest),
            [b'\\', b'x', digits @ ..] => number(digits, 16, 2)?,
            [
                b'\\',
                byte @ (b'\\' | b'\'' | b'"' | b'\n' | b'\r'),
                rest @ ..,
            ] => (*byte, rest),
            [b'\\', byte, rest @ ..] if *byte == dialect.separator => (*byte, rest),
            [b'\\', digits @ ..] => number(digits, 8, 3)?,
            [byte, rest @ ..] => (*byte, rest),
            [] => return Ok(value.into()),
        };
        value.push(byte);
    }
}

/// Reads a byte from one to `most` digits, and returns it with the remaining bytes.
fn number(bytes: &[u8], radix: u32, most: usize) -> Result<(u8, &[u8]), ProblemKind> {
    let digits = bytes
        .iter()
        .take(most)
        .map_while(|byte| char::from(*byte).to_digit(radix));
    let (count, number) = digits.fold((0, 0), |(count, number), digit| {
        (count + 1, number * radix + digit)
    });
    u8::try_from(number)
        .ok()
        .zip(bytes.get(count..))
        .filter(|_| count > 0)
        .ok_or(ProblemKind::BadEscape)
}
