//! Checks whether a column can store a value without changing it.

use weir_formats::time::{Order, Unit};
use weir_formats::{Number, Value, json};

use super::{Column, Domain, Scalar};
use crate::time::{self, Shape};
use crate::{DecimalMark, Misfit, Reason, bytes, number};
use weir_contract::schema::Clock;

/// The reason for rejecting a value of a boolean column.
pub const NO_BOOLEAN: Misfit = Misfit::new("the value is not true, false, 1 or 0", "");
/// The reason for rejecting a value of a UUID column.
pub const NO_UUID: Misfit = Misfit::new("the value is not a UUID", "");
const NO_INTEGER: Misfit = Misfit::new(
    "the value is not an integer in the range of the column's type",
    "",
);
const NO_NULL: Misfit = Misfit::new(
    "a null would become another value",
    "make the type Nullable, or set `missing_fields: default`",
);
const UNKNOWN_FIELD: Misfit = Misfit::new(
    "the struct or the tuple lacks this field",
    "add it, or set `unknown_fields: ignore`",
);
const NO_NUMERAL: Misfit = Misfit::new(
    "the text would lose a leading zero, a sign or a space as a number",
    "",
);

/// The result of checking one value. The error is the reason why the value does not fit.
type Checked = Result<(), Misfit>;

/// A sink's own check of a value that is not nested. The function receives the column's type, the
/// value's text and the result of the shared check, and returns the final result.
pub type Special = fn(Scalar, &[u8], Checked) -> Checked;

/// How records write numbers and times, as the sink's configuration says.
#[derive(Clone, Copy, Debug, Default)]
pub struct Spelling {
    /// The key `time_unit`: the unit of a number in a date or timestamp column.
    pub time_unit: Option<Unit>,
    /// The key `date_order`: whether the day or the month comes first in `01/02/2024`.
    pub date_order: Option<Order>,
    /// The key `decimal_mark`: the decimal separator of numbers that are written as text.
    pub decimal_mark: Option<DecimalMark>,
}

/// Checks values against columns, with the settings of one sink.
#[derive(Clone, Copy, Default)]
pub struct Checker<'a> {
    /// How the records write numbers and times.
    pub spelling: Spelling,
    /// The columns whose values may be rounded. A path such as `items.price` names a nested field.
    pub round: &'a [String],
    /// Whether the checked column stands for a type that the user declared. If false, it is a real
    /// column, and also accepts spellings that only its server can read.
    pub is_declared: bool,
    /// Whether to reject null in a `NOT NULL` column or nested field.
    pub checks_nulls: bool,
    /// Whether to reject an object with a field that the column's struct does not have.
    pub checks_fields: bool,
    /// The sink's own check, which can overrule the shared check of each value that is not nested.
    pub special: Option<Special>,
}

/// Describes why a value does not fit its column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The column's name, followed by the path of the nested field, such as `items.price`.
    pub path: String,
    /// The reason why the value does not fit, worded for the user.
    pub why: Misfit,
}

impl From<Fault> for Reason {
    fn from(Fault { path, why }: Fault) -> Self {
        Self::from(why).in_column(&path)
    }
}

/// The path of a column or nested field, as a linked list on the stack. It becomes a string only
/// for a fault, or to look it up in `round`.
#[derive(Clone, Copy)]
struct FieldPath<'a> {
    name: &'a str,
    parent: Option<&'a FieldPath<'a>>,
}

impl FieldPath<'_> {
    fn text(self) -> String {
        match self.parent {
            Some(parent) => format!("{}.{}", parent.text(), self.name),
            None => self.name.to_owned(),
        }
    }

    fn fault(self, why: impl Into<Misfit>) -> Fault {
        Fault {
            path: self.text(),
            why: why.into(),
        }
    }
}

impl Checker<'_> {
    /// Checks that `column` can store `value` without changing it. For a nested column, a text
    /// value may hold JSON, as a CSV field does.
    pub fn check(&self, column: &Column, value: &Value<'_>) -> Result<(), Fault> {
        let path = FieldPath {
            name: &column.name,
            parent: None,
        };
        self.check_at(path, column, value)
    }

    fn check_at(
        &self,
        path: FieldPath<'_>,
        column: &Column,
        value: &Value<'_>,
    ) -> Result<(), Fault> {
        let text = match value {
            Value::Missing | Value::Null => {
                return require(!(self.checks_nulls && column.not_null), NO_NULL)
                    .map_err(|why| path.fault(why));
            }
            Value::Text(text) => text.as_bytes(),
            Value::Number(text) | Value::Boolean(text) | Value::Nested(text) => text.as_bytes(),
        };
        match &column.domain {
            Domain::Single(scalar) => {
                let rounded = |why| {
                    if self.may_round(path) {
                        self.check_scalar(*scalar, value, text, true)
                    } else {
                        Err(why)
                    }
                };
                let shared = self
                    .check_scalar(*scalar, value, text, false)
                    .or_else(rounded);
                self.special
                    .map_or(shared, |special| special(*scalar, text, shared))
                    .map_err(|why| path.fault(why))
            }
            Domain::List(item) if let Ok(mut items) = json::items(text) => {
                items.try_for_each(|written| self.check_nested(path, item, written))
            }
            Domain::Map(item) if let Ok(mut all) = json::members(text) => {
                all.try_for_each(|(_, written)| self.check_nested(path, item, written))
            }
            Domain::Struct(parts) if let Ok(members) = json::members(text) => {
                self.check_struct(path, parts, members)
            }
            _ if self.is_declared => Err(path.fault(if matches!(column.domain, Domain::List(_)) {
                "the value is not a list"
            } else {
                "the value is not an object"
            })),
            Domain::Struct(parts) if let Ok(items) = json::items(text) => parts
                .iter()
                .zip(items)
                .try_for_each(|(part, written)| self.check_nested(path, part, written)),
            _ => require(
                text.first().is_some_and(|first| b"[{(".contains(first)),
                "the value is not a list or an object",
            )
            .map_err(|why| path.fault(why)),
        }
    }

    fn check_nested(
        &self,
        path: FieldPath<'_>,
        column: &Column,
        written: &str,
    ) -> Result<(), Fault> {
        self.check_at(
            path,
            column,
            &json::value(written).ok_or_else(|| path.fault("the string is not valid Unicode"))?,
        )
    }

    fn check_struct<'v>(
        &self,
        outer: FieldPath<'_>,
        parts: &[Column],
        members: impl Iterator<Item = (impl AsRef<str>, &'v str)>,
    ) -> Result<(), Fault> {
        let mut absent: Vec<_> = parts
            .iter()
            .filter(|part| self.checks_nulls && part.not_null)
            .collect();
        for (index, (name, written)) in members.enumerate() {
            let path = FieldPath {
                name: name.as_ref(),
                parent: Some(&outer),
            };
            // A record's fields usually come in the order of the struct, so try that position
            // first.
            let mut candidates = parts.get(index).into_iter().chain(parts);
            match candidates.find(|part| part.name == path.name) {
                Some(part) => self.check_nested(path, part, written)?,
                None => {
                    require(!self.checks_fields, UNKNOWN_FIELD).map_err(|why| path.fault(why))?
                }
            }
            absent.retain(|part| part.name != path.name);
        }
        match absent.first() {
            Some(part) => {
                let path = FieldPath {
                    name: &part.name,
                    parent: Some(&outer),
                };
                Err(path.fault(NO_NULL))
            }
            None => Ok(()),
        }
    }

    /// Whether `round` names this path, or a column or field that encloses it.
    fn may_round(&self, path: FieldPath<'_>) -> bool {
        !self.round.is_empty()
            && (self.round.contains(&path.text())
                || path.parent.is_some_and(|parent| self.may_round(*parent)))
    }

    fn check_scalar(&self, scalar: Scalar, value: &Value<'_>, text: &[u8], round: bool) -> Checked {
        if matches!(value, Value::Text(_)) {
            number::Guard::new(scalar, round, self.spelling.decimal_mark).check(text, false)?;
        }
        match (scalar, value) {
            (Scalar::Other | Scalar::Json, _) => Ok(()),
            (_, Value::Nested(_)) if self.is_declared => {
                Err("the value is an object or a list".into())
            }
            (Scalar::Text(most), _) => require(
                most.is_none_or(|most| {
                    text.len() <= most || String::from_utf8_lossy(text).chars().count() <= most
                }),
                number::TOO_LONG,
            ),
            (Scalar::Bytes, _) => require(
                !self.is_declared
                    || bytes::from_base64(text)
                        .or_else(|| bytes::from_hex(text))
                        .is_some(),
                "the value is not binary data in base64 or hexadecimal",
            ),
            (Scalar::Boolean, _) => require(boolean(text).is_some(), NO_BOOLEAN),
            (Scalar::Uuid | Scalar::UuidText, _) => require(uuid(text).is_some(), NO_UUID),
            (Scalar::Numeral, _) => require(round || is_numeral(text), NO_NUMERAL),
            (Scalar::Time(clock, decimals), _) => self.check_time(clock, decimals, text, round),
            (_, Value::Text(_)) if self.spelling.decimal_mark.is_some() => self.check_number(
                scalar,
                number::with_point(text, self.spelling.decimal_mark)?.as_bytes(),
                round,
            ),
            _ => self.check_number(scalar, text.trim_ascii(), round),
        }
    }

    /// Checks a number, which has a point as its decimal separator, against a numeric column.
    pub fn check_number(&self, scalar: Scalar, text: &[u8], round: bool) -> Checked {
        let is_nan_or_infinity = || {
            !self.is_declared
                && number::float::<f64>(text, 0, true).is_ok_and(|float| !float.is_finite())
        };
        match (scalar, scalar.range()) {
            (_, Some(range)) => {
                let fits = |round| {
                    number::units(text, 0, round).is_ok_and(|integer| range.contains(&integer))
                };
                if fits(round) || (!self.is_declared && boolean(text).is_some()) {
                    return Ok(());
                }
                Err(if fits(true) {
                    number::ROUNDED
                } else {
                    NO_INTEGER
                })
            }
            (Scalar::Float, _) => number::float::<f32>(text, f32::DIGITS, round).map(drop),
            (Scalar::UnroundedFloat, _) => {
                let double = number::float::<f64>(text, f64::DIGITS, round)?;
                require(
                    round || double.is_nan() || f64::from(double as f32) == double,
                    "the column would round the number",
                )
            }
            (Scalar::Double, _) => number::float::<f64>(text, f64::DIGITS, round).map(drop),
            (Scalar::Decimal(digits, scale), _) if let Some(decimal) = Number::parse(text) => {
                require(
                    decimal.whole_digits() <= (digits - scale).max(0),
                    number::TOO_LARGE,
                )?;
                if round {
                    Ok(())
                } else {
                    number::check_scale(text, scale)
                }
            }
            _ => require(
                Number::parse(text).is_some() || is_nan_or_infinity(),
                number::NO_NUMBER,
            ),
        }
    }

    fn check_time(&self, clock: Clock, decimals: usize, text: &[u8], round: bool) -> Checked {
        // Some servers keep durations in a column for the time of day.
        let may_be_duration = || {
            clock == Clock::TimeOfDay
                && !self.is_declared
                && text.contains(&b':')
                && !text.contains(&b'.')
        };
        if time::infinity(text).is_some() || may_be_duration() {
            return Ok(());
        }
        // A real column may keep more fractional digits than a declared type promises, so a
        // declared type accepts all nine.
        let decimals = if self.is_declared { 9 } else { decimals };
        Shape::of(clock, decimals, round, self.spelling).check(text)
    }
}

fn require(holds: bool, why: impl Into<Misfit>) -> Checked {
    if holds { Ok(()) } else { Err(why.into()) }
}

/// Whether text can be stored as a number without losing a leading zero, a plus sign or a space.
fn is_numeral(text: &[u8]) -> bool {
    let size = text.strip_prefix(b"-").unwrap_or(text);
    // Text like `12E3` is probably a product code. Real numbers look like `1.2E3` or `1E+3`.
    let is_code = size.iter().all(u8::is_ascii_alphanumeric)
        && size.iter().any(u8::is_ascii_alphabetic)
        && Number::parse(size).is_some();
    !Number::is_code(text) && text.trim_ascii() == text && !is_code
}

/// Parses `true`, `false`, `t` and `f` in any case, and `1` and `0`. PostgreSQL exports booleans as
/// `t` and `f`.
#[inline]
pub fn boolean(text: &[u8]) -> Option<bool> {
    match text.trim_ascii() {
        b"false" | b"0" | b"f" | b"F" => Some(false),
        b"true" | b"1" | b"t" | b"T" => Some(true),
        word if word.eq_ignore_ascii_case(b"false") => Some(false),
        word => word.eq_ignore_ascii_case(b"true").then_some(true),
    }
}

/// Parses a UUID in upper or lower case, with or without hyphens and braces.
pub fn uuid(text: &[u8]) -> Option<[u8; 16]> {
    let ([b'{', text @ .., b'}'] | text) = text;
    let digits: Vec<_> = text.iter().copied().filter(|byte| *byte != b'-').collect();
    bytes::from_hex(&digits)?.try_into().ok()
}
