//! Reads the values of a change by their types. No integer passes through a float.

use std::borrow::Cow;
use std::collections::BTreeMap;

use weir_formats::json;

use crate::schema::Type;

/// A field of a row. Inside lists and objects, and without a type, the JSON decides.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// In any column.
    Null,
    /// `boolean`
    Boolean(bool),
    /// `int`, `long`, and a time with a unit.
    Integer(i64),
    /// `float` and `double`
    Float(f64),
    /// Also decimals, times, UUIDs and bytes, and a number that fits neither of the above.
    Text(String),
    /// `list`
    List(Vec<Value>),
    /// `map` and `struct`
    Object(BTreeMap<String, Value>),
}

const NO_NUMBERS: [&str; 3] = ["NaN", "Infinity", "-Infinity"];

/// The value, and its JSON in the spelling of its type. `None` if it does not fit.
pub(super) fn typed<'a>(kind: Option<&Type>, written: &'a str) -> Option<(Value, Cow<'a, str>)> {
    let as_written = || Some((untyped(written)?, written.into()));
    let quoted = |text: String| {
        Some((
            Value::Text(text.clone()),
            serde_json::Value::from(text).to_string().into(),
        ))
    };
    let Some(kind) = kind.filter(|_| written != "null") else {
        return as_written();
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

/// `None` for text that is not Unicode.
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

/// A string without its quotes, and any other value as it is written.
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

/// Zeros may follow a point.
pub(super) fn integer(text: &str) -> Option<i64> {
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    whole
        .parse()
        .ok()
        .filter(|_| is_number(text) && decimals.bytes().all(|digit| digit == b'0'))
}

/// Refuses an integer that would lose a digit. Zeros at its end may stand for any digits.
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

/// By JSON's grammar.
fn is_number(text: &str) -> bool {
    let is_digit = |letter: char| letter.is_ascii_digit();
    text.trim_start_matches('-').starts_with(is_digit)
        && text.ends_with(is_digit)
        && json::check(text.as_bytes(), json::Depth::Any).is_ok()
}
