//! Rewrites the checked values that ClickHouse would read differently. It trims unquoted CSV text,
//! and refuses `""` and `3.0` as integers. An empty CSV field without quotes is left as it is, so
//! that ClickHouse stores the column's default.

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
    /// An empty CSV field for a column that has no empty value.
    Empty,
}

impl<'a> Respelling<'a> {
    /// Returns `None` if ClickHouse reads the value as the sink does.
    pub(crate) fn of(column: &Column, value: &'a Value<'_>, is_cell: bool) -> Option<Self> {
        let text: &str = match value {
            Value::Text(text) => text,
            Value::Number(text) => text,
            _ => return None,
        };
        let trimmed = text.trim_ascii();
        match column.domain.scalar()? {
            Scalar::Text(_) => (is_cell && (trimmed != text || text.starts_with('\'')))
                .then_some(Self::Quoted(text)),
            _ if text.is_empty() => is_cell.then_some(Self::Empty),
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

/// Appends a CSV row. `columns` has the column of each field, if the table has one.
pub(crate) fn csv_row<'a>(
    row: &[u8],
    mut columns: impl Iterator<Item = Option<&'a Column>>,
    out: &mut Vec<u8>,
) {
    for written in csv::split(csv::without_line_end(row)).flatten() {
        let value = csv::value(written);
        let pair = columns.next().flatten().zip(value.as_ref());
        match pair.and_then(|(column, value)| Respelling::of(column, value, true)) {
            Some(Respelling::Quoted(text)) => {
                out.extend(format!("\"{}\"", text.replace('"', "\"\"")).bytes())
            }
            Some(Respelling::Number(text)) => out.extend(text.bytes()),
            Some(Respelling::Empty) if !written.is_empty() => csv::write(&Value::Null, out),
            Some(Respelling::Empty) | None => out.extend_from_slice(written),
        }
        out.push(b',');
    }
    out.pop();
}

/// Appends a JSON object. `column` finds the column of a field.
pub(crate) fn object<'a>(
    record: &[u8],
    column: impl Fn(&str) -> Option<&'a Column>,
    out: &mut Vec<u8>,
) {
    out.push(b'{');
    for (name, written) in json::members(record).into_iter().flatten() {
        json::write_name(&name, out);
        let value = json::value(written);
        let pair = column(&name).zip(value.as_ref());
        match pair.and_then(|(column, value)| Respelling::of(column, value, false)) {
            Some(Respelling::Number(text)) => out.extend(text.bytes()),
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
            csv_row(row.as_bytes(), columns.iter().map(Some), &mut out);
            assert_eq!(String::from_utf8_lossy(&out), expected);
        }
        let mut out = Vec::new();
        object(
            br#"{"a":" x","b":1e3}"#,
            |name| columns.iter().find(|column| column.name == name),
            &mut out,
        );
        assert_eq!(out, br#"{"a":" x","b":1000}"#);
    }
}
