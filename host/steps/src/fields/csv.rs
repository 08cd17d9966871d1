//! Reads and writes the fields of one CSV row. `csv-core` does not say whether a field had quotes,
//! and only quotes tell the text `\N` from NULL.

use std::ops::Range;

use super::Value;

const NULL: &str = "\\N";

/// Finds each field, with its quotes.
pub(super) fn split(row: &[u8], columns: usize, spans: &mut Vec<Range<usize>>) -> Result<(), String> {
    // A producer may have sent a row to Kafka with its line end.
    let row = row.strip_suffix(b"\r\n").or_else(|| row.strip_suffix(b"\n")).unwrap_or(row);
    let find = |wanted: u8, from: usize| Some(from + row.get(from..)?.iter().position(|byte| *byte == wanted)?);
    spans.clear();
    let (mut start, mut fields) = (0, 0);
    while start <= row.len() {
        fields += 1;
        let mut quoted_until = start;
        while row.get(quoted_until) == Some(&b'"') {
            quoted_until = find(b'"', quoted_until + 1).ok_or_else(|| format!("the quote of field {fields} is never closed"))? + 1;
        }
        let end = find(b',', quoted_until).unwrap_or(row.len());
        if start < quoted_until && quoted_until < end {
            return Err(format!("field {fields} has text after its closing quote"));
        }
        if fields <= columns {
            spans.push(start..end);
        }
        start = end + 1;
    }
    match columns {
        _ if fields == columns => Ok(()),
        0 => Err("the CSV columns have no names; set `columns` at the source".to_owned()),
        _ => Err(format!("the row has {fields} fields, and the header has {columns}")),
    }
}

/// Decodes a field that [`split`] found; `None` if it is not UTF-8.
pub(super) fn value(field: &[u8]) -> Option<Value<'_>> {
    let field = str::from_utf8(field).ok()?;
    Some(match field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) if quoted.contains('"') => Value::Text(quoted.replace("\"\"", "\"").into()),
        Some(quoted) => Value::Text(quoted.into()),
        None if field == NULL => Value::Null,
        None => Value::Text(field.into()),
    })
}

/// Appends one field.
pub(crate) fn write(value: &Value<'_>, out: &mut Vec<u8>) {
    match value {
        Value::Null => out.extend_from_slice(NULL.as_bytes()),
        Value::Text(text) => write_text(text.as_bytes(), out),
        Value::Number(_) | Value::Boolean(_) => value.write_json(out),
        Value::Nested(_) => {
            let mut json = Vec::new();
            value.write_json(&mut json);
            write_text(&json, out);
        }
    }
}

/// Blank text gets quotes too, because readers skip a blank row.
fn write_text(text: &[u8], out: &mut Vec<u8>) {
    let needs_quotes = text.trim_ascii().is_empty() || text == NULL.as_bytes() || text.iter().any(|byte| b",\"\r\n".contains(byte));
    if !needs_quotes {
        return out.extend_from_slice(text);
    }
    out.push(b'"');
    for byte in text {
        if *byte == b'"' {
            out.push(b'"');
        }
        out.push(*byte);
    }
    out.push(b'"');
}
