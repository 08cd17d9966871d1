//! Normalizes each value according to its declared type, so that rows are compared by value and not
//! by how a database client prints them.

use std::collections::BTreeMap;

use data_encoding::{BASE64, HEXLOWER_PERMISSIVE};
use weir_formats::time::{Parts, Unit, Zone};
use weir_formats::types::counts;
use weir_formats::{Number, Value, json};
use weir_records::schema::{Schema, Type};

use crate::canonical;

/// The normalized form of a row's `columns`, without other fields and without nulls. Returns `None`
/// if the line is not a JSON object.
pub(crate) fn row(columns: &Schema, line: &[u8]) -> Option<String> {
    let mut respelled = Vec::new();
    counts::respell(line, columns, None, &mut respelled);
    object(&respelled, |name| Some(columns.get(name)?.kind.as_ref()))
}

/// The normalized form of a JSON object. `type_of` returns `None` for a member to ignore, and
/// `Some(None)` for a member without a type.
fn object<'t>(
    written: &[u8],
    type_of: impl Fn(&str) -> Option<Option<&'t Type>>,
) -> Option<String> {
    let members = json::members(written)
        .ok()?
        .filter(|(_, written)| *written != "null");
    let forms: BTreeMap<_, _> = members
        .filter_map(|(name, written)| type_of(&name).map(|kind| (name, form(kind, written))))
        .collect();
    Some(format!("{forms:?}"))
}

/// The normalized form of a value. A value without a type, or one that is invalid for its type, is
/// normalized as plain JSON.
fn form(kind: Option<&Type>, written: &str) -> String {
    kind.and_then(|kind| of_type(kind, written))
        .unwrap_or_else(|| canonical::of_json(written))
}

/// The normalized form of a value of the type `kind`, or `None` if the value is invalid for it. A
/// database client may print any value as a string.
fn of_type(kind: &Type, written: &str) -> Option<String> {
    let text = match json::value(written)? {
        Value::Missing | Value::Null => return None,
        Value::Nested(nested) if let Some(inner) = unwrapped(kind, nested) => {
            return of_type(kind, inner);
        }
        Value::Text(text) => text,
        Value::Number(written) | Value::Boolean(written) | Value::Nested(written) => written.into(),
    };
    match kind {
        Type::Boolean => match &*text {
            "true" | "t" | "1" => Some(true.to_string()),
            "false" | "f" | "0" => Some(false.to_string()),
            _ => None,
        },
        Type::Int | Type::Long | Type::Decimal(..) | Type::AnyDecimal => {
            Number::parse(text.as_bytes()).and_then(|_| canonical::number(&text))
        }
        Type::Float => text
            .parse::<f32>()
            .ok()
            .filter(|float| is_as_written(f64::from(*float), &text))
            .map(|float| float.to_string()),
        Type::Double => text
            .parse::<f64>()
            .ok()
            .filter(|float| is_as_written(*float, &text))
            .map(|float| float.to_string()),
        Type::String => Some(format!("{text:?}")),
        Type::Bytes => bytes(text.strip_prefix("\\x"), &text),
        Type::HexBytes => bytes(Some(text.trim_start_matches("\\x")), &text),
        Type::Uuid => Some(text.to_ascii_lowercase()),
        Type::Json => json::check(text.as_bytes(), json::Depth::Any)
            .ok()
            .map(|()| canonical::of_json(&text)),
        Type::Time(..) => time(&text),
        Type::List(inner) => Some(format!(
            "{:?}",
            Vec::from_iter(
                json::items(text.as_bytes())
                    .ok()?
                    .map(|item| form(Some(inner), item))
            )
        )),
        Type::Map(inner) => object(text.as_bytes(), |_| Some(Some(inner))),
        Type::Struct(fields) => object(text.as_bytes(), |name| {
            Some(
                fields
                    .iter()
                    .find(|(own, _)| own == name)
                    .map(|(_, kind)| kind),
            )
        }),
    }
}

/// Takes a value out of MongoDB's Extended JSON, which prints a scalar as `{"$numberLong": "1"}`
/// and bytes as `{"$binary": {"base64": …}}`.
fn unwrapped<'w>(kind: &Type, nested: &'w str) -> Option<&'w str> {
    let (name, inner) = json::members(nested.as_bytes()).ok()?.next()?;
    (!kind.is_nested() && *kind != Type::Json && (name.starts_with('$') || name == "base64"))
        .then_some(inner)
}

/// Whether `text` parsed without overflow. A number that is too large for its type must not equal
/// an infinity.
fn is_as_written(float: f64, text: &str) -> bool {
    float.is_finite() || !text.contains(|letter: char| letter.is_ascii_digit())
}

/// The normalized form of bytes that are given as hexadecimal `digits`, or else as `base64`.
fn bytes(digits: Option<&str>, base64: &str) -> Option<String> {
    let bytes = digits
        .and_then(|digits| HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok())
        .or_else(|| BASE64.decode(base64.as_bytes()).ok())?;
    Some(format!("{bytes:?}"))
}

/// The normalized form of a date or time. A time without a zone counts as UTC, a date as its
/// midnight, and a number as milliseconds since 1970.
fn time(text: &str) -> Option<String> {
    let counted = || Parts::from_number(text.as_bytes(), Some(Unit::Milliseconds)).ok();
    let parts = counted().or_else(|| Parts::parse(text.as_bytes()))?;
    let clock = parts.clock.unwrap_or_default();
    Some(parts.ms(Zone::default()).map_or_else(
        || format!("{clock:?}"),
        |ms| format!("{ms} ms {} ns", clock.nanos % 1_000_000),
    ))
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use weir_records::schema::Column;

    use super::*;

    fn are_equal(kind: &str, one: &str, other: &str) -> bool {
        let columns = Schema::from(vec![Column::declare("a", kind).unwrap()]);
        row(&columns, format!(r#"{{"a":{one}}}"#).as_bytes())
            == row(&columns, format!(r#"{{"_id":7,"a":{other}}}"#).as_bytes())
    }

    #[test]
    fn other_spellings_of_a_value_are_equal() {
        for (kind, one, other) in [
            ("boolean", "true", "1"),
            (
                "long",
                "9223372036854775807",
                r#"{"$numberLong": "9223372036854775807"}"#,
            ),
            ("decimal(6,2)", r#""0.5""#, "0.50"),
            ("float", "0.1", "0.10000000149011612"),
            ("double", r#""NaN""#, r#"{"$numberDouble":"NaN"}"#),
            ("bytes", r#""AP8=""#, r#""\\x00ff""#),
            (
                "bytes",
                r#""AP8=""#,
                r#"{"$binary":{"base64":"AP8=","subType":"00"}}"#,
            ),
            (
                "uuid",
                r#""0190A3F2-7B1C-7D4E-8F00-0123456789AB""#,
                r#""0190a3f2-7b1c-7d4e-8f00-0123456789ab""#,
            ),
            ("bytes(hex)", r#""00FF10""#, r#""AP8Q""#),
            ("timestamp(s)", "1772366400", r#""2026-03-01 12:00:00""#),
            ("date(days)", "19782", r#""2024-02-29""#),
            (
                "date",
                r#""1969-12-31""#,
                r#"{"$date":{"$numberLong":"-86400000"}}"#,
            ),
            (
                "timestamp",
                r#""2024-03-01T00:30:00.5+01:00""#,
                r#""2024-02-29 23:30:00.500000""#,
            ),
            ("time", r#""12:00:00""#, r#""12:00:00.000000""#),
            ("json", r#"{"a":[1],"b":2}"#, r#""{\"b\": 2, \"a\": [1]}""#),
            (
                "list<struct<n long>>",
                r#"[{"n":1},null]"#,
                r#"[{"n":"1"}, null]"#,
            ),
            ("map<int>", r#"{"a":1,"b":null}"#, r#""{\"a\":1}""#),
            ("int", r#""twelve""#, r#""twelve""#),
        ] {
            assert!(are_equal(kind, one, other), "{kind}: {one} and {other}");
        }
    }

    #[test]
    fn changed_values_differ() {
        for (kind, one, other) in [
            ("boolean", "5", "true"),
            ("int", "1.5", "1"),
            ("int", r#""twelve""#, "0"),
            ("long", "9007199254740993", "9007199254740992"),
            ("float", "1e39", r#""Infinity""#),
            ("double", "0.30000000000000004", "0.3"),
            ("string", r#""01067""#, "1067"),
            ("string", r#""""#, "null"),
            ("date", r#""2026-03-01T12:00:00""#, r#""2026-03-01""#),
            (
                "timestamp",
                r#""2024-03-01T00:30:00.123456Z""#,
                r#""2024-03-01T00:30:00.123Z""#,
            ),
            (
                "local_timestamp",
                r#""2026-03-01T12:00:00+01:00""#,
                r#""2026-03-01T12:00:00""#,
            ),
            ("bytes(hex)", r#""00FF10""#, r#""MDBGRjEw""#),
            ("timestamp(s)", "1772366400", r#""1970-01-21 12:19:26.4""#),
            ("list<int>", "[1,null]", "[1]"),
            ("list<int>", "[]", "null"),
            ("struct<city string>", r#"{"town":"Bern"}"#, "{}"),
        ] {
            assert!(!are_equal(kind, one, other), "{kind}: {one} and {other}");
        }
    }
}
