//! Reads a CSV row. The `csv` crates do not say whether a field had quotes, which tells NULL from
//! the text `\N`.

use super::{NULL, put};
use crate::mapping::{Mapping, Use};

const TOO_MANY: &str = "the row has more fields than the header";

pub(super) fn append(mapping: &Mapping, header: &[Use], row: &[u8], unquoted: &mut Vec<u8>, out: &mut Vec<u8>) -> Result<(), String> {
    let mut next = Some(row.strip_suffix(b"\r").unwrap_or(row));
    let mut columns = mapping.written.iter();
    for usage in header {
        let (value, rest) = field(next.ok_or("the row has fewer fields than the header")?, unquoted)?;
        next = match rest {
            [] => None,
            [b',', rest @ ..] => Some(rest),
            _ => return Err("a value continues after its closing quote".into()),
        };
        match usage {
            Use::Write => match (columns.next().ok_or(TOO_MANY)?, value) {
                (column, Some(value)) => put(column, value, out)?,
                (_, None) => out.extend_from_slice(NULL),
            },
            Use::ExpectEmpty if value.is_some_and(|value| !value.is_empty()) => return Err("a column without a name has a value".into()),
            Use::ExpectEmpty | Use::Ignore => {}
        }
    }
    columns.for_each(|_| out.extend_from_slice(NULL));
    next.map_or(Ok(()), |_| Err(TOO_MANY.into()))
}

/// Splits off the first value. `None` is NULL.
#[inline]
fn field<'r: 'v, 'v>(row: &'r [u8], unquoted: &'v mut Vec<u8>) -> Result<(Option<&'v [u8]>, &'r [u8]), &'static str> {
    let until = |bytes: &'r [u8], end: u8| bytes.split_at(bytes.iter().position(|byte| *byte == end).unwrap_or(bytes.len()));
    let Some(mut inside) = row.strip_prefix(b"\"") else {
        let (value, rest) = until(row, b',');
        return Ok(((!matches!(value, b"\\N")).then_some(value), rest));
    };
    unquoted.clear();
    loop {
        let (part, rest) = until(inside, b'"');
        unquoted.extend_from_slice(part);
        match rest {
            [] => return Err("a quote is not closed"),
            [_, b'"', rest @ ..] => inside = rest,
            [_, rest @ ..] => return Ok((Some(unquoted), rest)),
        }
        unquoted.push(b'"');
    }
}
