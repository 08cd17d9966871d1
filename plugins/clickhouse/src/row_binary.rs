//! Checks JSON values and encodes them as `RowBinaryWithNamesAndTypes`. That costs the sink and the
//! server much less than JSON does.
//!
//! The encoder takes only ordinary values, which the checks in `text_rows` would accept as they
//! are. At any other value it gives up, and the sink checks and sends the whole part as JSON.

mod encoding;

use std::cell::Cell;

use weir_table::{Dialect, Mapping, Reason, Value};

use crate::columns::InsertColumn;
pub(crate) use encoding::Encoding;
use encoding::{write_length, write_text};

pub(crate) const FORMAT: &str = "RowBinaryWithNamesAndTypes";
const UNUSUAL: &str = "the value needs the checks for text";

/// Writes the rows of one insert. Its header has the fields of the first record, and all columns that
/// are NULL without a field. ClickHouse fills the other columns with their defaults.
pub(crate) struct BinaryRows<'a> {
    /// Whether a row has NULL or a zero for a missing field. That is wrong if the column has since
    /// got a DEFAULT, which the server's check of the header would not notice.
    pub(crate) has_missing_field: &'a Cell<bool>,
}

impl Dialect for BinaryRows<'_> {
    type Type = InsertColumn;

    fn takes_json(&self, _: &InsertColumn) -> bool {
        false
    }

    #[inline(always)]
    fn value(&self, to: &InsertColumn, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        match value {
            Value::Null if !to.column.not_null => encoding_of(to).and_then(|it| it.write_zero(out)),
            Value::Null | Value::Default | Value::Unused => self.write_missing(to, value, out),
            value => encoding_of(to).and_then(|encoding| encoding.write_value(value, out)),
        }
        .ok_or_else(|| UNUSUAL.into())
    }

    fn nested(&self, to: &InsertColumn, json: &str, out: &mut Vec<u8>) -> Option<usize> {
        encoding_of(to)?.write_json(json, 0, out)
    }

    fn mark(&self, _: bool, _: &mut Vec<u8>) {}

    fn end_row(&self, _: &mut Vec<u8>) {}
}

impl BinaryRows<'_> {
    /// Writes the column's default if that is a zero, or else leaves the column out of the insert. A
    /// null comes here only for a column that cannot hold it.
    #[inline(never)]
    fn write_missing(&self, to: &InsertColumn, value: Value<'_>, out: &mut Vec<u8>) -> Option<()> {
        let is_allowed = match value {
            Value::Unused => true,
            Value::Null => to.takes_null_as_missing,
            _ => !to.is_required,
        };
        is_allowed.then_some(())?;
        let takes_zero = match &to.encoding {
            Some(Encoding::Nullable(_) | Encoding::Array(_) | Encoding::Map(_)) => true,
            Some(Encoding::Enum { .. }) | None => false,
            Some(_) => matches!(value, Value::Unused),
        };
        if takes_zero && to.defaults_to_zero {
            self.has_missing_field.set(true);
            return encoding_of(to)?.write_zero(out);
        }
        let may_leave_out = !matches!(value, Value::Null) && to.is_in_header.get() != Some(true);
        may_leave_out.then(|| to.is_in_header.set(Some(false)))
    }
}

/// The encoding for a value of the column, unless an earlier row has left the column out.
#[inline(always)]
fn encoding_of(to: &InsertColumn) -> Option<&Encoding> {
    let is_left_out = to.is_in_header.get() == Some(false);
    to.is_in_header.set(Some(!is_left_out));
    to.encoding.as_ref().filter(|_| !is_left_out)
}

/// Returns the header for the rows that were written since the last call. Returns `None` if they have
/// no column, because such a row has no bytes, and would be lost.
pub(crate) fn take_header(mapping: &Mapping<InsertColumn>) -> Option<Vec<u8>> {
    let columns = mapping.written.iter().map(|written| &written.kind);
    let columns = Vec::from_iter(columns.filter(|it| it.is_in_header.take() == Some(true)));
    let mut header = Vec::new();
    write_length(columns.len(), &mut header);
    for to in &columns {
        write_text(to.column.name.as_bytes(), &mut header);
    }
    for to in &columns {
        write_text(to.column.sql.as_bytes(), &mut header);
    }
    (!columns.is_empty()).then_some(header)
}
