//! Rewrites the checked values that ClickHouse would read differently. It trims unquoted CSV text,
//! and refuses `""` and `3.0` as integers. For an empty CSV field without quotes, it stores the
//! column's default, even if the column allows NULL or holds text.

use std::borrow::Cow;

use weir_sdk::formats::{Number, Value, csv, json};
use weir_sdk::table::model::{Column, Scalar};
use weir_sdk::table::number;

/// How a value must be sent.
pub(crate) enum Respelling<'a> {
    /// A CSV field in quotes.
    Quoted(&'a str),
    /// A number without quotes.
    Number(Cow<'a, str>),
    /// A CSV field that is null.
    Null,
    /// JSON with times that have got their offsets.
    Times(String),
}

impl<'a> Respelling<'a> {
    /// Returns `None` if ClickHouse reads the value as the sink does. `cell` is the CSV field that
    /// holds the value, with its quotes.
    pub(crate) fn of(column: &Column, value: &'a Value<'_>, cell: Option<&[u8]>) -> Option<Self> {
        let is_cell = cell.is_some();
        if cell.is_some_and(<[u8]>::is_empty) {
            let is_text = column.domain.scalar() == Some(Scalar::Text(None));
            return match (column.has_default, column.not_null) {
                (true, false) => Some(Self::Null),
                (true, true) if is_text => Some(Self::Quoted("")),
                _ => None,
            };
        }
        let text: &str = match value {
            Value::Text(text) => text,
            Value::Number(text) => text,
            _ => return None,
        };
        let trimmed = text.trim_ascii();
        match column.domain.scalar()? {
            Scalar::Text(_) => (is_cell && (trimmed != text || text.starts_with('\'')))
                .then_some(Self::Quoted(text)),
            _ if text.is_empty() => is_cell.then_some(Self::Null),
            scalar if scalar.range().is_some() && text.contains(['.', 'e', 'E']) => {
                number::integer(trimmed.as_bytes(), true)
                    .map(|integer| Self::Number(integer.into()))
            }
            scalar => (is_cell
                && scalar.is_number()
                && trimmed != text
                && Number::parse(trimmed.as_bytes()).is_some())
            .then_some(Self::Number(trimmed.into())),
        }
    }
}

/// Appends a CSV row. `respelling` gets the index of each field, its value and its text.
pub(crate) fn csv_row(
    row: &[u8],
    respelling: impl for<'a> Fn(usize, &'a Value<'_>, &[u8]) -> Option<Respelling<'a>>,
    out: &mut Vec<u8>,
) {
    for (index, written) in csv::split(csv::without_line_end(row)).flatten().enumerate() {
        let value = csv::value(written);
        match value
            .as_ref()
            .and_then(|value| respelling(index, value, written))
        {
            Some(Respelling::Quoted(text)) => {
                out.extend(format!("\"{}\"", text.replace('"', "\"\"")).bytes())
            }
            Some(Respelling::Number(text)) => out.extend(text.bytes()),
            Some(Respelling::Null) => csv::write(&Value::Null, out),
            Some(Respelling::Times(new)) => {
                csv::write(&json::value(&new).unwrap_or(Value::Null), out)
            }
            None => out.extend_from_slice(written),
        }
        out.push(b',');
    }
    out.pop();
}

/// Appends a JSON object. `respelling` gets the name and the value of each field.
pub(crate) fn object(
    record: &[u8],
    respelling: impl for<'a> Fn(&str, &'a Value<'_>) -> Option<Respelling<'a>>,
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    for (name, written) in json::members(record).into_iter().flatten() {
        json::write_name(&name, out);
        let value = json::value(written);
        match value.as_ref().and_then(|value| respelling(&name, value)) {
            Some(Respelling::Number(text)) => out.extend(text.bytes()),
            Some(Respelling::Times(new)) => out.extend(new.bytes()),
            _ => out.extend(written.bytes()),
        }
    }
    out.push(b'}');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kind::column;

    #[test]
    fn text_keeps_its_spaces_and_numbers_become_plain() {
        let columns = [
            column("a", "Nullable(String)"),
            column("b", "Nullable(Int64)"),
        ];
        for (row, expected) in [
            (" x ,3.0", r#"" x ",3"#),
            (r#","""#, r",\N"),
            (r#""","#, r#""","#),
            (r#"\N," 7""#, r"\N,7"),
            ("x,", "x,"),
        ] {
            let mut out = Vec::new();
            csv_row(
                row.as_bytes(),
                |index, value, cell| Respelling::of(columns.get(index)?, value, Some(cell)),
                &mut out,
            );
            assert_eq!(String::from_utf8_lossy(&out), expected);
        }
        let mut out = Vec::new();
        object(
            br#"{"a":" x","b":1e3}"#,
            |name, value| {
                Respelling::of(
                    columns.iter().find(|column| column.name == name)?,
                    value,
                    None,
                )
            },
            &mut out,
        );
        assert_eq!(out, br#"{"a":" x","b":1000}"#);
    }
}
