//! Turns the default of a source's column into a value that a DDL statement can give to the stored
//! rows.

use weir_formats::{Number, Value, json};

use super::{Checker, Column, Scalar};
use weir_contract::schema::{Clock, Type};

/// Debezium reports a default such as `now()` as the start of 1970, in some time zone.
const PLACEHOLDER_DATES: [&str; 2] = ["1970-01-01", "1969-12-31"];

/// A constant default of a column. A target must quote the text in each variant.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Constant {
    /// True or false.
    Boolean(bool),
    /// A finite number in decimal notation.
    Number(String),
    /// Text, or a UUID.
    Text(String),
    /// A date, a time of day or both, without a zone, as in `2026-03-01 12:00:00`.
    Time(String),
    /// A JSON document.
    Json(String),
}

impl Constant {
    /// Reads the default of a field with the type `kind`, which is `written` as JSON. Returns
    /// `None` if it may stand for a function, if Debezium may have misspelled it, or if `column`
    /// would not hold it unchanged.
    pub(super) fn of(written: &str, kind: &Type, column: &Column) -> Option<Self> {
        let value = json::value(written)?;
        Checker::default().check(column, &value).ok()?;
        let text: &str = match &value {
            Value::Text(text) => text,
            Value::Number(text) | Value::Boolean(text) | Value::Nested(text) => text,
            Value::Missing | Value::Null => return None,
        };
        match kind {
            // Debezium keeps the escapes of MySQL's literal, and the literal's order of a set. It also
            // reads an instant in the wrong zone.
            Type::String if text.contains(['\'', '\\', ',']) => None,
            Type::Json if text.contains(['\'', '\\']) => None,
            Type::Time(Clock::Utc, _) => None,
            Type::Boolean => Some(Self::Boolean(super::boolean(text.as_bytes())?)),
            Type::Json => Some(Self::Json(written.to_owned())),
            Type::String => Some(Self::Text(text.to_owned())),
            Type::Uuid => has_nonzero_digit(text).then(|| Self::Text(text.to_ascii_lowercase())),
            Type::Time(_, None) => constant_time(text).map(Self::Time),
            _ if Column::of("", kind)
                .domain
                .scalar()
                .is_some_and(Scalar::is_number) =>
            {
                Number::parse(text.as_bytes()).map(|_| Self::Number(text.to_owned()))
            }
            _ => None,
        }
    }

    /// The value as text, with 1 and 0 for booleans.
    pub fn text(&self) -> &str {
        match self {
            Self::Boolean(true) => "1",
            Self::Boolean(false) => "0",
            Self::Number(text) | Self::Text(text) | Self::Time(text) | Self::Json(text) => text,
        }
    }
}

/// Rewrites an ISO 8601 time for SQL. Returns `None` for one of Debezium's placeholders, and for a
/// time with an offset, an era or a word.
fn constant_time(text: &str) -> Option<String> {
    let time = text.replace('T', " ");
    let is_plain = time.bytes().enumerate().all(|(index, byte)| match byte {
        b'-' => index == 4 || index == 7,
        _ => byte.is_ascii_digit() || b":. ".contains(&byte),
    });
    let is_placeholder =
        !has_nonzero_digit(&time) || PLACEHOLDER_DATES.iter().any(|date| time.starts_with(date));
    (is_plain && !is_placeholder).then_some(time)
}

/// Debezium reports a function that gives a UUID or a time of day as a value with only zeros.
fn has_nonzero_digit(text: &str) -> bool {
    text.bytes()
        .any(|byte| byte.is_ascii_hexdigit() && byte != b'0')
}
