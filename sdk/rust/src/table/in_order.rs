//! A fast path for the usual JSON record: an object with exactly the written fields, in their
//! order. With the full parser alone, a sink takes as much CPU as the server.

use weir_formats::json::{self, Layout, quick};

use super::shuffled::value_of;
use super::{Dialect, Mapping, Value, Written};

/// The layouts of such records, without and with a space after each comma. They come from the
/// columns and not from an earlier record, so a record takes the same path in any batch.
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

/// False leaves the record to the full parser, and appends nothing. The server checks the UTF-8 of
/// a record that has only simple values. `text` is a buffer.
pub(super) fn append<D: Dialect>(
    dialect: &D,
    mapping: &Mapping<D::Type>,
    record: &[u8],
    text: &mut Vec<u8>,
    out: &mut Vec<u8>,
) -> bool {
    let (start, mut checked) = (out.len(), None);
    for layout in &mapping.layouts {
        let mut columns = mapping.written.iter();
        let end = layout.walk(record, 0, |at, ()| {
            let column = columns.next()?;
            let (start, takes_json) = (
                at + usize::from(record.get(at) == Some(&b' ')),
                dialect.takes_json(&column.kind),
            );
            let mut as_text = || (*checked.get_or_insert_with(|| json::utf8(record))).ok();
            let first = *record.get(start)?;
            if matches!(first, b'{' | b'[') {
                return Some(start + dialect.nested(&column.kind, as_text()?.get(start..)?, out)?);
            }
            let (end, is_plain) = quick::value(record, start)?;
            let value = match first {
                b'n' => Value::Null,
                b'"' if is_plain && !takes_json => {
                    Value::PlainText(record.get(start + 1..end - 1)?)
                }
                _ if first == b'"' || takes_json => {
                    other_value(as_text()?.get(start..end)?, is_plain, takes_json, text)?
                }
                _ => Value::Literal(record.get(start..end)?),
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

#[inline(never)]
fn other_value<'a>(
    written: &'a str,
    is_plain: bool,
    takes_json: bool,
    text: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    value_of(written, is_plain, takes_json, text)
}

/// The usual [`Dialect::nested`].
#[inline(never)]
pub(crate) fn check_nested<D: Dialect + ?Sized>(
    dialect: &D,
    to: &D::Type,
    json: &str,
    out: &mut Vec<u8>,
) -> Option<usize> {
    let (end, _) = quick::value(json.as_bytes(), 0)?;
    dialect
        .value(to, Value::Json(json.get(..end)?), out)
        .ok()
        .map(|()| end)
}
