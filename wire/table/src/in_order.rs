//! A fast path for the usual JSON record: an object with exactly the written fields, in the order
//! of the columns. With the full parser alone, a sink uses as much CPU as the database server.

use weir_formats::json::{self, Layout, quick};

use super::{Dialect, Mapping, Value, Written, value_of};

/// Builds the two layouts that the fast path accepts: without and with a space after each comma.
/// They come from the columns and not from an earlier record, so a record takes the same path in
/// any batch.
pub(super) fn layouts<T>(columns: &[Written<T>]) -> [Layout; 2] {
    let names = || columns.iter().map(|column| (column.field.as_str(), ()));
    [",", ", "].map(|comma| Layout::of_names(names(), comma))
}

/// Appends the record's values if it matches one of the mapping's layouts. Otherwise this appends
/// nothing and returns false, and the caller must use a slower path. `text` is a scratch buffer.
///
/// If a record has only simple values, its UTF-8 is left for the server to check.
pub(super) fn append<D: Dialect>(
    dialect: &D,
    mapping: &Mapping<D::Type>,
    record: &[u8],
    text: &mut Vec<u8>,
    out: &mut Vec<u8>,
) -> bool {
    let start = out.len();
    let mut checked = None;
    for layout in &mapping.layouts {
        let mut columns = mapping.written.iter();
        let end = layout.walk(record, 0, |at, ()| {
            let column = columns.next()?;
            let start = at + usize::from(record.get(at) == Some(&b' '));
            let takes_json = dialect.takes_json(&column.kind);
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

/// Calls [`value_of`] without inlining it, which keeps the loop for simple values small.
#[inline(never)]
fn other_value<'a>(
    written: &'a str,
    is_plain: bool,
    takes_json: bool,
    text: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    value_of(written, is_plain, takes_json, text)
}

/// The default implementation of [`Dialect::nested`]: validates the object or list at the start of
/// `json`, and passes it to [`Dialect::value`].
#[inline(never)]
pub fn check_nested<D: Dialect + ?Sized>(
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
