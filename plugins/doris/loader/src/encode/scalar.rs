//! Checks a scalar value against its column's type, and rewrites it where Doris would otherwise
//! misread it. The table layer's [`Checker`] has the rules for what fits a type.

use weir_sdk::formats::{Number, Value, json};
use weir_sdk::schema::table::has_first_rules;
use weir_table::model::{Checker, Column, Scalar, Spelling, boolean};
use weir_table::time::infinity;
use weir_table::{Misfit, Reason, number};

use crate::encode::time::{self, TimeWriter};
use crate::table::kind::DorisType;

const NO_DECIMAL: Misfit = Misfit::new(
    "the value is not a decimal number",
    "JSON without a schema needs Debezium's `decimal.handling.mode=string`",
);
const INFINITE: Misfit = Misfit::roundable(
    "Doris has no infinite times",
    "to store the first or the last day of its calendar instead, put the column in `round`",
);
const TOO_LONG: Misfit = Misfit::new(
    "the value is too long for the column, whose length is measured in bytes",
    "",
);

/// Which faulty values make the sink reject a record. If the sink lets a value pass, Doris fails
/// the load for an invalid one, and rounds or cuts a valid one that does not fit. Only the
/// [first rules](has_first_rules) have the levels below `All`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strictness {
    /// The sink rejects no value.
    None,
    /// The sink rejects only an invalid item in a nested value, for which Doris would store NULL
    /// even in strict mode.
    Items,
    /// The level for change streams. The sink rejects invalid items of nested values, booleans,
    /// integers and decimals that do not fit, and a number in a time column that does not fit.
    Changes,
    /// The sink rejects every value that does not fit its column exactly.
    All,
}

/// Checks and writes the values of one column.
pub(crate) struct ValueWriter<'a> {
    pub(crate) spelling: Spelling,
    /// The columns and nested fields whose values may be rounded: the key `round`.
    pub(crate) round: &'a [String],
    pub(crate) strictness: Strictness,
    /// The key of this name.
    pub(crate) reads_escaped_quotes: bool,
    /// Whether the field has the type `json`, so that a string is never a document.
    pub(crate) is_json: bool,
    /// The rules for the column's dates and times.
    pub(crate) times: TimeWriter<'a>,
}

impl ValueWriter<'_> {
    /// Checks a scalar value. Returns the text to send in its place, or `None` to send it
    /// unchanged. `is_item` says that the value is inside a nested one. An error is the reason for
    /// rejecting the record.
    pub(super) fn check_scalar(
        &self,
        path: &str,
        kind: &DorisType,
        scalar: Scalar,
        value: &Value<'_>,
        is_item: bool,
    ) -> Result<Option<String>, Reason> {
        let Some(text) = text_of(value) else {
            return Ok(None);
        };
        let is_within = |outer: &String| {
            path.strip_prefix(outer.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let Err(why) = self.check(kind, scalar, value, self.round.iter().any(is_within)) else {
            if matches!(scalar, Scalar::Time(..)) {
                self.times
                    .check_zone(kind, self.spelling, text)
                    .map_err(|why| Reason::from(why).in_column(path))?;
            }
            let times = if is_item {
                self.times.for_item()
            } else {
                self.times
            };
            return Ok(self.respell(kind, scalar, (value, text), times));
        };
        let rejects = match (self.strictness, scalar) {
            (Strictness::None, _) => false,
            (Strictness::All, _) => true,
            _ if is_item => self.check(kind, scalar, value, true).is_err(),
            (Strictness::Changes, Scalar::Boolean | Scalar::Signed(_) | Scalar::Decimal(..)) => {
                true
            }
            (Strictness::Changes, Scalar::Time(..)) => !matches!(value, Value::Text(_)),
            _ => false,
        };
        if rejects {
            return Err(Reason::from(why).in_column(path));
        }
        Ok(None)
    }

    /// Checks that a value fits the type `scalar`, with Doris's deviations from the shared rules.
    fn check(
        &self,
        kind: &DorisType,
        scalar: Scalar,
        value: &Value<'_>,
        may_round: bool,
    ) -> Result<(), Misfit> {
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
            Scalar::Time(..)
                if !may_round && infinity(text.as_bytes()).is_some() && !has_first_rules() =>
            {
                Err(INFINITE)
            }
            Scalar::Time(..) if shared.is_err() && time::has_named_zone(text) => Ok(()),
            _ => shared,
        }
    }

    /// Rewrites a valid value that Doris would misread. Returns `None` if it can be sent unchanged.
    fn respell(
        &self,
        kind: &DorisType,
        scalar: Scalar,
        (value, text): (&Value<'_>, &str),
        times: TimeWriter<'_>,
    ) -> Option<String> {
        let is_json = || json::check(text.as_bytes(), json::Depth::Any).is_ok();
        match (scalar, value) {
            // Doris would store JSON's `true` as 1, so send it as a string.
            (Scalar::Text(_) | Scalar::Json, Value::Boolean(_)) => Some(text.to_owned()),
            // For a JSON column, Doris parses the contents of a string. A string that holds JSON
            // becomes that document, and any other string needs a second pair of quotes.
            (Scalar::Json, Value::Text(_)) if self.is_json || !is_json() => {
                Some(serde_json::Value::from(text).to_string())
            }
            (Scalar::Time(clock, decimals), _) => {
                times.rewrite(kind, clock, decimals, self.spelling, text.as_bytes())
            }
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

pub(super) fn text_of<'a>(value: &'a Value<'_>) -> Option<&'a str> {
    match value {
        Value::Missing | Value::Null => None,
        Value::Text(text) => Some(text),
        Value::Number(text) | Value::Boolean(text) | Value::Nested(text) => Some(text),
    }
}

/// Whether Doris reads `text` correctly as an integer. Doris drops a fraction, and cannot read an
/// exponent.
fn is_plain_integer(text: &str) -> bool {
    text.strip_suffix(".0")
        .unwrap_or(text)
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'-')
}

/// Rewrites a boolean, or a number in any notation, as a plain integer.
fn integer(text: &str) -> Option<String> {
    boolean(text.as_bytes())
        .map(|it| u8::from(it).to_string())
        .or_else(|| number::integer(text.trim().as_bytes(), true))
}
