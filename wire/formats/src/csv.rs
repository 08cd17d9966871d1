//! Reads and writes the fields of one CSV row. The `csv` crates do not say whether a field had
//! quotes, and only quotes tell the text `\N` from NULL.

use std::borrow::Cow;
use std::ops::Range;

use crate::short::{append, find};
use crate::{Rows, Value, json, search};

const NULL: &[u8] = b"\\N";

/// The reason for a field that begins with a quote and never ends.
pub const OPEN_QUOTE: &str = "a quote is not closed";
/// The reason for a field such as `"a"b`.
pub const AFTER_QUOTE: &str = "a value continues after its closing quote";

/// The content of a CSV field, without its quotes. `None` is NULL, which the host writes as an
/// unquoted `\N`.
pub type Field<'r> = Option<Cow<'r, [u8]>>;

/// Iterates over the fields of one CSV row, which may end in a line break. An error is the reason
/// for rejecting the record, and ends the iteration. Only a field that contains a quote is copied.
#[inline]
pub fn fields(row: &[u8]) -> impl Iterator<Item = Result<Field<'_>, &'static str>> {
    Fields(Split {
        row: without_line_end(row),
        start: 0,
    })
}

/// Removes `\n`, `\r\n` or `\r`. A producer may have sent a row to Kafka with its line end.
#[inline]
pub fn without_line_end(row: &[u8]) -> &[u8] {
    let row = row.strip_suffix(b"\n").unwrap_or(row);
    row.strip_suffix(b"\r").unwrap_or(row)
}

/// The fields as they are written, with their quotes. A line end is part of the last field. A quote
/// is special only at the beginning of a field. An error is the last item.
#[inline]
pub fn split(row: &[u8]) -> impl Iterator<Item = Result<&[u8], &'static str>> {
    Split { row, start: 0 }
}

/// With closures, the compiler would leave a call for each field.
struct Split<'a> {
    row: &'a [u8],
    /// Of the next field. It lies behind the row after the last.
    start: usize,
}

impl<'a> Iterator for Split<'a> {
    type Item = Result<&'a [u8], &'static str>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        let row = self.row;
        let start = self.start;
        let end = match row.get(start..)? {
            quoted @ [b'"', ..] => match skip_quoted(quoted) {
                Ok(rest @ ([] | [b',', ..])) => row.len() - rest.len(),
                other => {
                    self.start = usize::MAX;
                    return Some(other.and(Err(AFTER_QUOTE)));
                }
            },
            _ => search::byte(row, start, b','),
        };
        self.start = end + 1;
        row.get(start..end).map(Ok)
    }
}

struct Fields<'a>(Split<'a>);

impl<'a> Iterator for Fields<'a> {
    type Item = Result<Field<'a>, &'static str>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        Some(match self.0.next()? {
            Ok(written) => Ok(decode(written)),
            Err(reason) => Err(reason),
        })
    }
}

/// Skips the quoted text that a field begins with, if any.
#[inline(always)]
fn skip_quoted(mut rest: &[u8]) -> Result<&[u8], &'static str> {
    while let [b'"', inside @ ..] = rest {
        rest = find(inside, b'"')
            .and_then(|quote| inside.get(quote + 1..))
            .ok_or(OPEN_QUOTE)?;
    }
    Ok(rest)
}

/// Decodes a field that [`split`] found.
#[inline(always)]
pub fn decode(written: &[u8]) -> Field<'_> {
    match written {
        [b'"', inside @ .., b'"'] if find(inside, b'"').is_some() => Some(undouble(inside).into()),
        [b'"', inside @ .., b'"'] => Some(inside.into()),
        NULL => None,
        plain => Some(plain.into()),
    }
}

fn undouble(mut inside: &[u8]) -> Vec<u8> {
    let mut text = Vec::with_capacity(inside.len());
    while let Some((piece, rest)) =
        find(inside, b'"').and_then(|quote| inside.split_at_checked(quote + 1))
    {
        append(&mut text, piece);
        inside = rest.get(1..).unwrap_or_default();
    }
    append(&mut text, inside);
    text
}

/// Decodes a field that [`split`] found; `None` if it is not UTF-8.
#[inline]
pub fn value(written: &[u8]) -> Option<Value<'_>> {
    Some(match decode(written) {
        None => Value::Null,
        Some(Cow::Borrowed(text)) => Value::Text(str::from_utf8(text).ok()?.into()),
        Some(Cow::Owned(text)) => Value::Text(String::from_utf8(text).ok()?.into()),
    })
}

/// Checks the quotes of a record that may hold several rows. In a file, a misplaced quote would
/// join the record with those that follow it.
#[inline]
pub fn check_quotes(record: &[u8]) -> Result<(), &'static str> {
    let mut rest = if find(record, b'"').is_some() {
        record
    } else {
        &[]
    };
    while !rest.is_empty() {
        rest = match skip_quoted(rest)? {
            [b',' | b'\n', next @ ..] | [b'\r', b'\n', next @ ..] => next,
            [] | [b'\r'] => break,
            after if after.len() < rest.len() => return Err(AFTER_QUOTE),
            plain => plain
                .splitn(2, |byte| matches!(byte, b',' | b'\n'))
                .nth(1)
                .unwrap_or_default(),
        };
    }
    Ok(())
}

/// Sets the span of each field that has a column.
pub(crate) fn scan_row(
    row: &[u8],
    columns: usize,
    rows: Rows,
    needed: usize,
    spans: &mut Vec<Range<usize>>,
) -> Result<(), String> {
    let (row, most) = match rows {
        Rows::Loose if columns > 0 => (without_line_end(row), needed),
        // Steps keep a carriage return that no line feed follows, and their output must not change.
        _ => (
            if row.ends_with(b"\n") {
                without_line_end(row)
            } else {
                row
            },
            usize::MAX,
        ),
    };
    spans.clear();
    let mut start = 0;
    let mut fields = 0;
    for written in split(row).take(most) {
        fields += 1;
        let written = written.map_err(|reason| match reason {
            OPEN_QUOTE => format!("the quote of field {fields} is never closed"),
            _ => format!("field {fields} has text after its closing quote"),
        })?;
        if fields <= columns {
            spans.push(start..start + written.len());
        }
        start += written.len() + 1;
    }
    match columns {
        0 => Err("the CSV columns have no names; set `columns` at the source".to_owned()),
        _ if fields == columns || rows == Rows::Loose => Ok(()),
        _ => Err(format!(
            "the row has {fields} fields, and the header has {columns}"
        )),
    }
}

/// Appends one field. An object or a list becomes JSON text.
pub fn write(value: &Value<'_>, out: &mut Vec<u8>) {
    match value {
        Value::Missing | Value::Null => out.extend_from_slice(NULL),
        Value::Text(text) => write_text(text.as_bytes(), out),
        Value::Number(written) | Value::Boolean(written) => {
            out.extend_from_slice(written.as_bytes())
        }
        Value::Nested(written) => {
            let mut compact = Vec::new();
            json::write_compact(written.as_bytes(), &mut compact);
            write_text(&compact, out);
        }
    }
}

/// Blank text gets quotes too, because readers skip a blank row.
fn write_text(text: &[u8], out: &mut Vec<u8>) {
    let needs_quotes = text.trim_ascii().is_empty()
        || text == NULL
        || text.iter().any(|byte| b",\"\r\n".contains(byte));
    if !needs_quotes {
        return out.extend_from_slice(text);
    }
    write_quoted(text, out);
}

/// Appends one field in quotes.
pub fn write_quoted(text: &[u8], out: &mut Vec<u8>) {
    out.push(b'"');
    for byte in text {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}
