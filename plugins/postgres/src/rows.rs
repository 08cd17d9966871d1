//! Writes values in COPY's text format. Unlike in its CSV format, a row is always one line, so the
//! server's line number names the record.

#[cfg(test)]
mod tests;

use weir_sdk::formats::json::plain_text;
use weir_table::Reason;
use weir_table::{Dialect, Value, zone};

use crate::value::Type;

pub(crate) const NULL: &[u8] = b"\\N";
/// The placeholder for a column's default, until `defaults` replaces it. No value contains NUL.
pub(crate) const GAP: &[u8] = b"\0";
/// Like [`GAP`], for a default that also replaces the stored value in an upsert.
pub(crate) const REPLACING_GAP: &[u8] = b"\0\0";

pub(crate) struct CopyText;

impl Dialect for CopyText {
    type Type = Type;

    fn takes_json(&self, to: &Type) -> bool {
        to.is_json()
    }

    #[inline(always)]
    fn value(&self, to: &Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason> {
        to.loss.map_or(Ok(()), |loss| loss.check(value))?;
        if let Value::PlainText(text) | Value::Cell(text) | Value::Text(text) = value {
            to.guard.check(text, matches!(value, Value::Cell(_)))?;
        }
        let start = out.len();
        match value {
            Value::Cell([]) if to.empty_is_null => out.extend_from_slice(NULL),
            Value::Null if to.has_null_document => out.extend_from_slice(b"null"),
            Value::Null | Value::Unused => out.extend_from_slice(NULL),
            Value::Default => out.extend_from_slice(GAP),
            Value::PlainText(text) | Value::Cell(text) | Value::Text(text)
                if to.has_marks(text) =>
            {
                to.write_marked(text, out)
                    .and_then(|()| escape(out, start))?;
            }
            Value::PlainText(text)
            | Value::Literal(text)
            | Value::Cell(text)
            | Value::Text(text) => {
                to.write(text, out)?;
                if matches!(value, Value::Cell(_) | Value::Text(_)) || to.adds_backslashes() {
                    escape(out, start)?;
                }
            }
            Value::Json(text) => to.write_json(text, out).and_then(|()| escape(out, start))?,
        }
        out.push(b'\t');
        Ok(())
    }

    fn default(&self, _: &Type, out: &mut Vec<u8>) -> Result<(), Reason> {
        out.extend_from_slice(REPLACING_GAP);
        out.push(b'\t');
        Ok(())
    }

    fn set_field_type(&self, to: &Type, kind: Option<&weir_sdk::schema::Type>) {
        to.set_local(kind.is_some_and(zone::is_local));
    }

    fn mark(&self, is_delete: bool, out: &mut Vec<u8>) {
        out.extend_from_slice(if is_delete { b"t\t" } else { b"f\t" });
    }

    fn end_row(&self, out: &mut Vec<u8>) {
        out.pop();
        out.push(b'\n');
    }
}

/// Escapes the value that begins at `start`.
#[inline]
pub(crate) fn escape(out: &mut Vec<u8>, start: usize) -> Result<(), weir_table::Misfit> {
    let start = plain_text(out, start);
    let Some(plain) = out
        .split_at(start)
        .1
        .iter()
        .position(|byte| *byte <= b'\r' || *byte == b'\\')
    else {
        return Ok(());
    };
    for byte in out.split_off(start + plain) {
        match byte {
            0 => return Err("PostgreSQL cannot store NUL".into()),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\\' => out.extend_from_slice(b"\\\\"),
            other => out.push(other),
        }
    }
    Ok(())
}
