//! Checks a value against its column, and spells it so that Doris keeps its meaning. The SDK's
//! checker has the rules.

mod nested;
mod time;

use weir_sdk::formats::time::TimeZone;
use weir_sdk::formats::{Number, Value, json};
use weir_sdk::table::model::{Checker, Column, Scalar, Spelling, boolean};
use weir_sdk::table::number;

use crate::error::warn_once;
use crate::table::{Kind, Shape};

const NO_DECIMAL: &str = "the value is no decimal number; JSON without a schema needs Debezium's \
                          `decimal.handling.mode=string`";
const TOO_LONG: &str = "the value is too long for the column, which counts bytes";

/// Which faults reject a record. Doris fails the load for an invalid value, and changes one that
/// only does not fit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rigour {
    None,
    /// An invalid item of a nested value. Doris would store NULL, also in strict mode.
    Items,
    /// Also those of booleans and exact numbers, and a number as a time.
    Changes,
    All,
}

/// The rules for the values of one column.
pub(crate) struct Speller<'a> {
    pub(crate) spelling: Spelling,
    pub(crate) round: &'a [String],
    pub(crate) rigour: Rigour,
    /// The load's zone, if its offset changes.
    pub(crate) zone: Option<&'a TimeZone>,
    /// Whether its times are those of a wall clock, whatever zone they name.
    pub(crate) is_local: bool,
}

impl Speller<'_> {
    /// Appends the value as JSON. An error is the reason for rejecting the record.
    pub(crate) fn write(
        &self,
        column: &str,
        kind: &Kind,
        value: &Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        match kind.shape {
            Shape::Single(scalar) => {
                let other = self.single(column, kind, scalar, value, false)?;
                json::write(
                    other
                        .map(|text| Value::Text(text.into()))
                        .as_ref()
                        .unwrap_or(value),
                    out,
                );
                Ok(())
            }
            _ => self.write_nested(column, kind, value, out),
        }
    }

    /// The text to send instead of the value, if any.
    fn single(
        &self,
        path: &str,
        kind: &Kind,
        scalar: Scalar,
        value: &Value<'_>,
        is_item: bool,
    ) -> Result<Option<String>, String> {
        let Some(text) = text_of(value) else {
            return Ok(None);
        };
        let is_within = |outer: &String| {
            path.strip_prefix(outer.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let Err(why) = self.check(kind, scalar, value, self.round.iter().any(is_within)) else {
            return Ok(self.respell(kind, scalar, value, text));
        };
        let is_valid = self.check(kind, scalar, value, true).is_ok();
        let rejects = match (self.rigour, scalar) {
            (Rigour::None, _) => false,
            (Rigour::All, _) => true,
            _ if is_item => !is_valid,
            (Rigour::Changes, Scalar::Boolean | Scalar::Signed(_) | Scalar::Decimal(..)) => true,
            (Rigour::Changes, Scalar::Time(..)) => !matches!(value, Value::Text(_)),
            _ => false,
        };
        if rejects {
            return Err(format!("column {path}: {why}"));
        }
        if is_valid {
            warn_of_change(path, kind);
        }
        Ok(None)
    }

    fn check(
        &self,
        kind: &Kind,
        scalar: Scalar,
        value: &Value<'_>,
        may_round: bool,
    ) -> Result<(), &'static str> {
        let text = text_of(value).unwrap_or_default();
        let round = may_round.then(String::new);
        let checker = Checker {
            spelling: self.spelling,
            round: round.as_slice(),
            ..Checker::default()
        };
        let shared = checker
            .check(&Column::new("", "", scalar), value)
            .map_err(|fault| fault.why);
        match scalar {
            Scalar::Text(Some(most)) if text.len() > most => Err(TOO_LONG),
            Scalar::Decimal(..) if kind.is_integer() && boolean(text.as_bytes()).is_some() => {
                Ok(())
            }
            Scalar::Decimal(..) if self.spelling.decimal_mark.is_some() => shared,
            Scalar::Decimal(..) if Number::parse(text.trim().as_bytes()).is_none() => {
                Err(NO_DECIMAL)
            }
            Scalar::Decimal(..) if kind.is_integer() && text.parse::<i128>().is_err() => {
                number::units(text.trim().as_bytes(), 0, may_round).map(drop)
            }
            Scalar::Time(..) if shared.is_err() && time::has_named_zone(text) => Ok(()),
            _ => shared,
        }
    }

    fn respell(
        &self,
        kind: &Kind,
        scalar: Scalar,
        value: &Value<'_>,
        text: &str,
    ) -> Option<String> {
        let is_json = || json::check(text.as_bytes(), json::Depth::Any).is_ok();
        match (scalar, value) {
            // Doris reads JSON's `true` as 1.
            (Scalar::Text(_) | Scalar::Json, Value::Boolean(_)) => Some(text.to_owned()),
            // It parses a string's contents. So a string that holds JSON becomes that document.
            (Scalar::Json, Value::Text(_)) if !is_json() => {
                Some(serde_json::Value::from(text).to_string())
            }
            (Scalar::Time(clock, decimals), _) => self.time(kind, clock, decimals, text.as_bytes()),
            (Scalar::Boolean, _) if !matches!(text, "true" | "false" | "0" | "1") => {
                boolean(text.as_bytes()).map(|it| it.to_string())
            }
            (_, Value::Text(_)) if scalar.is_number() && self.spelling.decimal_mark.is_some() => {
                let plain = number::with_point(text.as_bytes(), self.spelling.decimal_mark).ok()?;
                if kind.is_integer() {
                    integer(&plain)
                } else {
                    Some(plain)
                }
            }
            (_, Value::Text(_) | Value::Number(_))
                if kind.is_integer() && !is_plain_integer(text) =>
            {
                integer(text)
            }
            _ => None,
        }
    }
}

fn warn_of_change(path: &str, kind: &Kind) {
    warn_once(format!(
        "Doris changes some values for the column {path}, which is {}. Widen it, allow that with \
         `round: [{path}]`, or let the sink check each value with `exact: true`",
        kind.sql
    ));
}

fn text_of<'a>(value: &'a Value<'_>) -> Option<&'a str> {
    match value {
        Value::Missing | Value::Null => None,
        Value::Text(text) => Some(text),
        Value::Number(text) | Value::Boolean(text) | Value::Nested(text) => Some(text),
    }
}

/// Doris drops a fraction, and reads no exponent.
fn is_plain_integer(text: &str) -> bool {
    text.strip_suffix(".0")
        .unwrap_or(text)
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'-')
}

fn integer(text: &str) -> Option<String> {
    boolean(text.as_bytes())
        .map(|it| u8::from(it).to_string())
        .or_else(|| number::integer(text.trim().as_bytes(), true))
}
