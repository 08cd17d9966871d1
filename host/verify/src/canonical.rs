//! Normalizes records before they are compared, because a target prints a row in its own way: with
//! other key order, quotes or number formats.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use weir_config::verify::Refused;
use weir_records::schema::Schema;
use weir_records::{Format, Input};

use crate::samples::Samples;
use crate::table::TestRow;
use crate::typed;

/// JSON that is nested deeper than this is compared as text.
const MAX_DEPTH: usize = 64;

/// Normalizes the records and the target's lines of one run, according to their format and types.
#[derive(Debug)]
pub(crate) struct Normalizer {
    pub(crate) input: Input,
    /// If the config has `types`, the columns to compare. Other fields are ignored.
    columns: Option<Schema>,
}

impl Normalizer {
    pub(crate) fn new(samples: &Samples, refused: Option<&Refused>) -> Self {
        let refused = refused
            .map(|(Refused::Record(record) | Refused::Fields(record))| TestRow::read(record))
            .unwrap_or_default();
        let columns = samples.table().map(|table| table.compared(&refused));
        Self {
            input: samples.input.clone(),
            columns,
        }
    }

    #[cfg(test)]
    pub(crate) fn plain(format: Format) -> Self {
        Self {
            input: Input {
                format,
                columns: Vec::new(),
            },
            columns: None,
        }
    }

    /// The normalized form of a line, or `None` if the line is not a record.
    pub(crate) fn form(&self, line: &[u8]) -> Option<Vec<u8>> {
        let row = self
            .columns
            .as_ref()
            .and_then(|columns| typed::row(columns, line));
        row.map(String::into_bytes)
            .or_else(|| form(&self.input, line))
    }
}

/// The normalized form of a JSON value that has no declared type.
pub(crate) fn of_json(written: &str) -> String {
    serde_json::from_str(written)
        .ok()
        .and_then(|value| json(value, MAX_DEPTH))
        .unwrap_or_else(|| written.to_owned())
}

/// The normalized form of a line without declared types. Returns `None` for an empty line and for a
/// CSV header, which are not records.
fn form(input: &Input, line: &[u8]) -> Option<Vec<u8>> {
    if line.is_empty() {
        return None;
    }
    let changed = match input.format {
        Format::Opaque | Format::Lines => None,
        Format::Json => serde_json::from_slice(line)
            .ok()
            .and_then(|value| json(value, MAX_DEPTH))
            .map(String::into_bytes),
        Format::Csv => match fields(line.strip_suffix(b"\r").unwrap_or(line)) {
            Some(fields)
                if fields
                    .iter()
                    .map(Vec::as_slice)
                    .eq(input.columns.iter().map(String::as_bytes)) =>
            {
                return None;
            }
            fields => fields.map(|fields| {
                fields
                    .iter()
                    .map(|field| quoted(field))
                    .collect::<Vec<_>>()
                    .join(&b',')
            }),
        },
    };
    Some(changed.unwrap_or_else(|| line.to_vec()))
}

/// Normalizes JSON: sorts the keys, and drops white space and null members. Numbers keep all their
/// significant digits.
fn json(value: &RawValue, depth: usize) -> Option<String> {
    let text = value.get();
    let depth = depth.checked_sub(1)?;
    match text.bytes().next()? {
        b'{' => {
            let members: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
            let members = members
                .into_iter()
                .filter(|(_, value)| value.get() != "null");
            let members = members.map(|(key, value)| {
                Some(format!(
                    "{}:{}",
                    serde_json::Value::from(key),
                    json(value, depth)?
                ))
            });
            Some(format!(
                "{{{}}}",
                members.collect::<Option<Vec<_>>>()?.join(",")
            ))
        }
        b'[' => {
            let items: Vec<&RawValue> = serde_json::from_str(text).ok()?;
            Some(format!(
                "[{}]",
                items
                    .into_iter()
                    .map(|item| json(item, depth))
                    .collect::<Option<Vec<_>>>()?
                    .join(",")
            ))
        }
        b'"' => serde_json::from_str::<serde_json::Value>(text)
            .ok()
            .map(|string| string.to_string()),
        b'-' | b'0'..=b'9' => number(text),
        _ => Some(text.to_owned()),
    }
}

/// Normalizes a decimal number to its significant digits and a power of ten, so `347.70` becomes
/// `3477e-1`.
pub(crate) fn number(text: &str) -> Option<String> {
    let (decimal, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = decimal.split_once('.').unwrap_or((decimal, ""));
    let digits = format!("{}{fraction}", whole.trim_start_matches('-'));
    let significant = digits.trim_matches('0');
    if significant.is_empty() {
        return Some("0".to_owned());
    }
    let zeros = digits.len() - digits.trim_end_matches('0').len();
    let exponent =
        i128::from(exponent.parse::<i64>().ok()?) + zeros as i128 - fraction.len() as i128;
    Some(format!(
        "{}{significant}e{exponent}",
        if whole.starts_with('-') { "-" } else { "" }
    ))
}

/// Splits a CSV row into its unquoted values. Returns `None` if a quote is not closed.
fn fields(row: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut fields = Vec::new();
    let mut field = Vec::new();
    let mut inside = false;
    let mut bytes = row.iter().copied().peekable();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' if inside && bytes.next_if_eq(&b'"').is_some() => field.push(byte),
            b'"' if inside || field.is_empty() => inside = !inside,
            b',' if !inside => fields.push(std::mem::take(&mut field)),
            _ => field.push(byte),
        }
    }
    fields.push(field);
    (!inside).then_some(fields)
}

/// Quotes a CSV value in one fixed way. A decimal fraction loses its trailing zeros. Leading zeros
/// stay, because they may be part of a code.
fn quoted(field: &[u8]) -> Vec<u8> {
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    let is_decimal = |text: &&str| {
        text.split_once('.').is_some_and(|(whole, rest)| {
            is_digits(whole.trim_start_matches('-')) && is_digits(rest)
        })
    };
    let short = std::str::from_utf8(field)
        .ok()
        .filter(is_decimal)
        .map(|text| text.trim_end_matches('0').trim_end_matches('.'));
    format!("\"{}\"", short.map_or(field, str::as_bytes).escape_ascii()).into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(format: Format, line: &str) -> Option<Vec<u8>> {
        form(
            &Input {
                format,
                columns: vec!["id".to_owned(), "note".to_owned()],
            },
            line.as_bytes(),
        )
    }

    #[test]
    fn other_spellings_of_a_record_are_equal() {
        for (format, one, other) in [
            (
                Format::Json,
                r#"{"a":1,"b":[{"c":true,"d":"é/"}]}"#,
                r#" { "b": [ {"d": "\u00e9\/", "c": true} ], "a": 1 }"#,
            ),
            (
                Format::Json,
                "[347.70, 1e3, -0.0, 0.05]",
                "[347.7, 1000.00, 0, 5E-2]",
            ),
            (Format::Json, r#"{"a":1}"#, r#"{"a": 1, "b": null}"#),
            (
                Format::Csv,
                "1,one,,2.50,10.0",
                "\"1\",\"one\",\"\",2.5,10\r",
            ),
            (Format::Csv, r#"1,5" nail"#, r#"1,"5"" nail""#),
        ] {
            assert_eq!(of(format, one), of(format, other), "{one} and {other}");
        }
    }

    #[test]
    fn other_values_differ() {
        for (format, one, other) in [
            (Format::Json, "9007199254740993", "9007199254740992"),
            (Format::Json, "0.10000000000000000001", "0.1"),
            (Format::Json, "[1,2]", "[2,1]"),
            (Format::Json, "[null]", "[]"),
            (Format::Json, "-1", "1"),
            (Format::Json, "10", "1"),
            (Format::Json, r#"{"a":4}"#, r#"{"a":"4"}"#),
            (Format::Json, r#"{"a":1}"#, r#"{"a":1}{"a":1}"#),
            (Format::Json, r#""a b""#, r#""ab""#),
            (Format::Csv, "1,007", "1,7"),
            (Format::Csv, "1,100", "1,1"),
            (Format::Csv, "1,\"a,b\"", "1,a,b"),
            (Format::Csv, "1,\"a", "1,a"),
            (Format::Lines, "a", "a\r"),
            (Format::Opaque, "1.0", "1"),
        ] {
            assert_ne!(of(format, one), of(format, other), "{one} and {other}");
        }
    }

    #[test]
    fn empty_lines_and_headers_are_no_records() {
        assert_eq!(
            [of(Format::Lines, ""), of(Format::Csv, "id,\"note\"")],
            [None, None]
        );
        assert!(of(Format::Lines, "id,note").is_some());
    }

    #[test]
    fn very_deep_json_is_compared_as_text() {
        let deep = format!("{}{}", "[".repeat(10_000), "]".repeat(10_000));
        assert_eq!(of(Format::Json, &deep), Some(deep.into_bytes()));
    }
}
