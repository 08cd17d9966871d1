//! Converts a CSV row.

use super::{NULL, put};
use crate::mapping::{Mapping, Use};

const TOO_MANY: &str = "the row has more fields than the header";

pub(super) fn append(mapping: &Mapping, header: &[Use], row: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
    let (mut fields, mut columns) = (weir_sdk::csv::fields(row), mapping.written.iter());
    for usage in header {
        let value = fields.next().ok_or("the row has fewer fields than the header")??;
        match usage {
            Use::Write => match (columns.next().ok_or(TOO_MANY)?, value) {
                (column, Some(value)) if !(value.is_empty() && column.kind.empty_is_null) => put(column, &value, out)?,
                _ => out.extend_from_slice(NULL),
            },
            Use::ExpectEmpty if value.is_some_and(|value| !value.is_empty()) => return Err("a column without a name has a value".into()),
            Use::ExpectEmpty | Use::Ignore => {}
        }
    }
    columns.for_each(|_| out.extend_from_slice(NULL));
    fields.next().map_or(Ok(()), |_| Err(TOO_MANY.into()))
}
