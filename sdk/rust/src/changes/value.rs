//! Reads the values of a change by their types. No integer passes through a float.

use std::borrow::Cow;
use std::collections::BTreeMap;

use weir_formats::json;

use crate::schema::Type;

/// The value of one field of a row. The field's type in the schema chooses the variant. Inside
/// lists and objects, and for a field without a type, the JSON value chooses it.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// A null, which can occur with any type.
    Null,
    /// A value of the type `boolean`.
    Boolean(bool),
    /// A value of the type `int` or `long`, or a time that is written as a number with a unit.
    Integer(i64),
    /// A value of the type `float` or `double`.
    Float(f64),
    /// A string, a decimal, a time, a UUID or encoded bytes. A number that fits neither `Integer`
    /// nor `Float` is also text, so that it loses no digit.
    Text(String),
    /// A value of the type `list`.
    List(Vec<Value>),
    /// A value of the type `map` or `struct`.
    Object(BTreeMap<String, Value>),
}

const NO_NUMBERS: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// Parses raw JSON as a value of the type `kind`. Returns the value and its normalized JSON, or
/// `None` if it does not fit the type.
pub(super) fn typed<'a>(kind: Option<&Type>, written: &'a str) -> Option<(Value, Cow<'a, str>)> {
    let as_written = || Some((untyped(written)?, written.into()));
    let quoted = |text: String| {
        Some((
            Value::Text(text.clone()),
            serde_json::Value::from(text).to_string().into(),
        ))
    };
    let kind = match kind {
        Some(kind) if written != "null" => kind,
        _ => return as_written(),
    };
    let text = text(written);
    match kind {
        Type::Json | Type::Time(..) => as_written(),
        Type::List(_) => written.starts_with('[').then(as_written)?,
        Type::Map(_) | Type::Struct(_) => written.starts_with('{').then(as_written)?,
        _ if written.starts_with(['[', '{']) => None,
        Type::Boolean => {
            boolean(&text).map(|value| (Value::Boolean(value), value.to_string().into()))
        }
        Type::Int | Type::Long => {
            let value = integer(&text)
                .filter(|value| *kind == Type::Long || i32::try_from(*value).is_ok())?;
            Some((Value::Integer(value), value.to_string().into()))
        }
        Type::Float | Type::Double if NO_NUMBERS.contains(&&*text) => {
            Some((Value::Float(text.parse().ok()?), written.into()))
        }
        Type::Float | Type::Double => Some((Value::Float(float(&text)?), text)),
        Type::Decimal(..) | Type::AnyDecimal
            if !is_number(&text) && !NO_NUMBERS.contains(&&*text) =>
        {
            None
        }
        Type::Uuid => quoted(text.to_ascii_lowercase()),
        Type::Decimal(..) | Type::AnyDecimal | Type::String | Type::Bytes | Type::HexBytes => {
            quoted(text.into_owned())
        }
    }
}

/// Parses raw JSON without a type. Returns `None` if a string is not valid Unicode.
pub(super) fn untyped(written: &str) -> Option<Value> {
    Some(match written.as_bytes().first()? {
        b'n' => Value::Null,
        b't' | b'f' => Value::Boolean(written == "true"),
        b'"' => Value::Text(json::unescape(written.as_bytes())?),
        b'[' => Value::List(
            json::items(written.as_bytes())
                .ok()?
                .map(untyped)
                .collect::<Option<_>>()?,
        ),
        b'{' => {
            let members = json::members(written.as_bytes()).ok()?;
            Value::Object(
                members
                    .map(|(name, written)| Some((name.into_owned(), untyped(written)?)))
                    .collect::<Option<_>>()?,
            )
        }
        _ => {
            let number = if written.contains(['.', 'e', 'E']) {
                float(written).map(Value::Float)
            } else {
                integer(written).map(Value::Integer)
            };
            number.unwrap_or_else(|| Value::Text(written.to_owned()))
        }
    })
}

/// Returns a JSON string without its quotes and escapes, and any other value as it is written.
pub(super) fn text(written: &str) -> Cow<'_, str> {
    if let Some(weir_formats::Value::Text(text)) = json::value(written) {
        text
    } else {
        written.into()
    }
}

pub(super) fn boolean(text: &str) -> Option<bool> {
    match &*text.to_ascii_lowercase() {
        "true" | "t" | "1" => Some(true),
        "false" | "f" | "0" => Some(false),
        _ => None,
    }
}

/// Parses an integer, which may have a fraction of only zeros, such as `3.0`.
pub(super) fn integer(text: &str) -> Option<i64> {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    let value = whole.parse().ok()?;
    (is_number(text) && decimals.bytes().all(|digit| digit == b'0')).then_some(value)
}

/// Parses a float, and refuses an integer that would lose a digit. Trailing zeros count as
/// insignificant.
fn float(text: &str) -> Option<f64> {
    let value = text
        .parse::<f64>()
        .ok()
        .filter(|value| is_number(text) && value.is_finite())?;
    let Ok(exact) = text.parse::<i64>() else {
        return Some(value);
    };
    let zeros = text.len() - text.trim_end_matches('0').len();
    ((value as i128 - i128::from(exact)).abs() < 10_i128.pow(zeros as u32)).then_some(value)
}

/// Whether `text` is a number in JSON's grammar.
fn is_number(text: &str) -> bool {
    let is_digit = |letter: char| letter.is_ascii_digit();
    text.trim_start_matches('-').starts_with(is_digit)
        && text.ends_with(is_digit)
        && json::check(text.as_bytes(), json::Depth::Any).is_ok()
}
