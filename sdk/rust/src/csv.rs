//! Reads the fields of a CSV record. The `csv` crates do not say whether a field had quotes, and
//! only quotes tell the text `\N` from NULL.

use std::borrow::Cow;

/// A field without its quotes. `None` is NULL, which the host writes as an unquoted `\N`.
pub type Field<'r> = Option<Cow<'r, [u8]>>;

/// The fields of one row, which may end in a line end. An error is a reason to reject the record,
/// and is the last item. Only a field with a quote inside is copied.
pub fn fields(row: &[u8]) -> impl Iterator<Item = Result<Field<'_>, &'static str>> {
    let row = row.strip_suffix(b"\n").unwrap_or(row);
    let mut next = Some(row.strip_suffix(b"\r").unwrap_or(row));
    std::iter::from_fn(move || {
        Some(first_field(next.take()?).and_then(|(field, rest)| {
            next = match rest {
                [] => None,
                [b',', rest @ ..] => Some(rest),
                _ => return Err("a value continues after its closing quote"),
            };
            Ok(field)
        }))
    })
}

/// Returns the first field and the bytes after it.
#[inline]
fn first_field(row: &[u8]) -> Result<(Field<'_>, &[u8]), &'static str> {
    let Some(mut inside) = row.strip_prefix(b"\"") else {
        let (value, rest) = until(row, b',');
        return Ok(((!matches!(value, b"\\N")).then_some(value.into()), rest));
    };
    let mut before = Vec::new();
    loop {
        match until(inside, b'"') {
            (_, []) => return Err("a quote is not closed"),
            (part, [_, b'"', rest @ ..]) => {
                before.extend_from_slice(part);
                before.push(b'"');
                inside = rest;
            }
            (part, [_, rest @ ..]) if before.is_empty() => return Ok((Some(part.into()), rest)),
            (part, [_, rest @ ..]) => {
                before.extend_from_slice(part);
                return Ok((Some(before.into()), rest));
            }
        }
    }
}

#[inline]
fn until(bytes: &[u8], end: u8) -> (&[u8], &[u8]) {
    bytes.split_at(bytes.iter().position(|byte| *byte == end).unwrap_or(bytes.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(row: &str) -> Vec<String> {
        let show = |field: Field<'_>| field.map_or("NULL".to_owned(), |text| String::from_utf8_lossy(&text).into_owned());
        fields(row.as_bytes()).map(|field| field.map_or_else(|why| format!("error: {why}"), show)).collect()
    }

    #[test]
    fn quotes_are_removed_and_tell_text_from_null() {
        assert_eq!(shown(""), [""]);
        assert_eq!(shown("1,,\r\n"), ["1", "", ""]);
        assert_eq!(shown(r#"\N,"\N",\\N,"""#), ["NULL", r"\N", r"\\N", ""]);
        assert_eq!(shown("\"a,\"\"b\"\"\r\n\",\"\"\"\",5\" nail\n"), ["a,\"b\"\r\n", "\"", "5\" nail"]);
    }

    #[test]
    fn a_misplaced_quote_ends_the_row() {
        assert_eq!(shown("1,\"a,2"), ["1", "error: a quote is not closed"]);
        assert_eq!(shown("\"a\"b,2"), ["error: a value continues after its closing quote"]);
    }
}
