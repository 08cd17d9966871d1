//! Writes values in COPY's text format. Unlike in its CSV format, a row is always one line, so the
//! server's line number names the record.

#[cfg(test)]
mod tests;

use weir_sdk::table::{Dialect, Value};

use crate::value::Type;

pub(crate) struct CopyText;

impl Dialect for CopyText {
    type Type = Type;

    fn takes_json(&self, to: &Type) -> bool {
        to.is_json()
    }

    #[inline(always)]
    fn value(&self, to: &Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        match value {
            Value::Cell([]) if to.empty_is_null => out.extend_from_slice(b"\\N"),
            Value::Null => out.extend_from_slice(b"\\N"),
            Value::PlainText(text) | Value::Literal(text) => to.check(text).map(|()| out.extend_from_slice(text))?,
            Value::Cell(text) | Value::Text(text) => to.check(text).and_then(|()| escape(text, out))?,
            Value::Json(text) if to.is_json() => escape(text.as_bytes(), out)?,
            Value::Json(_) => return Err("a nested value needs a column of type json or jsonb".into()),
        }
        out.push(b'\t');
        Ok(())
    }

    fn end_row(&self, out: &mut Vec<u8>) {
        out.pop();
        out.push(b'\n');
    }
}

#[inline]
fn escape(mut value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
    loop {
        let (plain, rest) = value.split_at(value.iter().position(|byte| *byte <= b'\r' || *byte == b'\\').unwrap_or(value.len()));
        out.extend_from_slice(plain);
        let Some((special, rest)) = rest.split_first() else { return Ok(()) };
        match special {
            0 => return Err("PostgreSQL cannot store NUL"),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\\' => out.extend_from_slice(b"\\\\"),
            other => out.push(*other),
        }
        value = rest;
    }
}
