//! Says whether a column holds a value as it is.

use std::fmt;

use weir_formats::time::{Order, Unit};
use weir_formats::{Number, Value, json};

use super::{Column, Domain, Scalar};
use crate::schema::Clock;
use crate::table::time::{self, Shape};
use crate::table::{DecimalMark, bytes, number};

const NO_INTEGER: &str = "the value is no integer that fits";
const NO_NULL: &str =
    "a null would become another value; make the type Nullable, or set `missing_fields: default`";
const NO_PART: &str =
    "the struct or the tuple lacks this field; add it, or set `unknown_fields: ignore`";
const NO_NUMERAL: &str = "the text would lose a leading zero, a sign or a space as a number";

type Checked = Result<(), &'static str>;

/// A sink's own rule for the text of a single value. It gets the shared rule's result.
pub type Special = fn(Scalar, &[u8], Checked) -> Checked;

/// How records write numbers and times. These are the sink's keys of the same names.
#[derive(Clone, Copy, Debug, Default)]
#[expect(missing_docs, reason = "the keys describe them")]
pub struct Spelling {
    pub time_unit: Option<Unit>,
    pub date_order: Option<Order>,
    pub decimal_mark: Option<DecimalMark>,
}

/// The rules for the values of one sink.
#[derive(Clone, Copy, Default)]
pub struct Checker<'a> {
    /// How to read text.
    pub spelling: Spelling,
    /// The columns, and the paths into them, whose values may be rounded.
    pub round: &'a [String],
    /// Whether the column stands for a declared type. A real one also takes what only its server
    /// can read.
    pub is_declared: bool,
    /// Whether a column or a part that refuses null does so here.
    pub checks_nulls: bool,
    /// Whether a struct refuses fields that it lacks.
    pub checks_fields: bool,
    /// It has the last word.
    pub special: Option<Special>,
}

/// Why a value does not fit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The column, and the fields inside it, such as `items.price`.
    pub path: String,
    /// The reason.
    pub why: &'static str,
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "column {}: {}", self.path, self.why)
    }
}

/// A name, and the path around it.
#[derive(Clone, Copy)]
struct Path<'a>(&'a str, Option<&'a Path<'a>>);

impl Path<'_> {
    fn text(self) -> String {
        self.1.map_or_else(
            || self.0.to_owned(),
            |outer| format!("{}.{}", outer.text(), self.0),
        )
    }

    fn fault(self, why: &'static str) -> Fault {
        Fault {
            path: self.text(),
            why,
        }
    }
}

impl Checker<'_> {
    /// Text may hold the JSON of a nested value, as in CSV.
    pub fn check(&self, column: &Column, value: &Value<'_>) -> Result<(), Fault> {
        self.at(Path(&column.name, None), column, value)
    }

    fn at(&self, path: Path<'_>, column: &Column, value: &Value<'_>) -> Result<(), Fault> {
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
                        self.single(*scalar, value, text, true)
                    } else {
                        Err(why)
                    }
                };
                let shared = self.single(*scalar, value, text, false).or_else(rounded);
                self.special
                    .map_or(shared, |special| special(*scalar, text, shared))
                    .map_err(|why| path.fault(why))
            }
            Domain::List(item) if let Ok(mut items) = json::items(text) => {
                items.try_for_each(|written| self.part(path, item, written))
            }
            Domain::Map(item) if let Ok(mut all) = json::members(text) => {
                all.try_for_each(|(_, written)| self.part(path, item, written))
            }
            Domain::Struct(parts) if let Ok(members) = json::members(text) => {
                self.fields(path, parts, members)
            }
            _ if self.is_declared => Err(path.fault(if matches!(column.domain, Domain::List(_)) {
                "the value is no list"
            } else {
                "the value is no object"
            })),
            Domain::Struct(parts) if let Ok(items) = json::items(text) => parts
                .iter()
                .zip(items)
                .try_for_each(|(part, written)| self.part(path, part, written)),
            _ => require(
                text.first().is_some_and(|first| b"[{(".contains(first)),
                "the value is no list or object",
            )
            .map_err(|why| path.fault(why)),
        }
    }

    fn part(&self, path: Path<'_>, column: &Column, written: &str) -> Result<(), Fault> {
        self.at(
            path,
            column,
            &json::value(written).ok_or_else(|| path.fault("the string is not valid Unicode"))?,
        )
    }

    fn fields<'v>(
        &self,
        outer: Path<'_>,
        parts: &[Column],
        members: impl Iterator<Item = (impl AsRef<str>, &'v str)>,
    ) -> Result<(), Fault> {
        let mut absent: Vec<_> = parts
            .iter()
            .filter(|part| self.checks_nulls && part.not_null)
            .collect();
        for (index, (name, written)) in members.enumerate() {
            let path = Path(name.as_ref(), Some(&outer));
            // Fields usually come in the order of the parts.
            match parts
                .get(index)
                .into_iter()
                .chain(parts)
                .find(|part| part.name == path.0)
            {
                Some(part) => self.part(path, part, written)?,
                None => require(!self.checks_fields, NO_PART).map_err(|why| path.fault(why))?,
            }
            absent.retain(|part| part.name != path.0);
        }
        absent.first().map_or(Ok(()), |part| {
            Err(Path(&part.name, Some(&outer)).fault(NO_NULL))
        })
    }

    fn may_round(&self, path: Path<'_>) -> bool {
        !self.round.is_empty()
            && (self.round.contains(&path.text())
                || path.1.is_some_and(|outer| self.may_round(*outer)))
    }

    fn single(&self, scalar: Scalar, value: &Value<'_>, text: &[u8], round: bool) -> Checked {
        match (scalar, value) {
            (Scalar::Other | Scalar::Json, _) => Ok(()),
            (_, Value::Nested(_)) if self.is_declared => Err("the value is an object or a list"),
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
                "the value is no bytes",
            ),
            (Scalar::Boolean, _) => require(
                boolean(text).is_some(),
                "the value is not true, false, 1 or 0",
            ),
            (Scalar::Uuid | Scalar::UuidText, _) => {
                require(uuid(text).is_some(), "the value is not a UUID")
            }
            (Scalar::Numeral, _) => require(round || is_numeral(text), NO_NUMERAL),
            (Scalar::Time(clock, decimals), _) => self.time(clock, decimals, text, round),
            (_, Value::Text(_)) if self.spelling.decimal_mark.is_some() => self.number(
                scalar,
                number::with_point(text, self.spelling.decimal_mark)?.as_bytes(),
                round,
            ),
            _ => self.number(scalar, text.trim_ascii(), round),
        }
    }

    fn number(&self, scalar: Scalar, text: &[u8], round: bool) -> Checked {
        let is_word = || {
            !self.is_declared
                && number::float::<f64>(text, 0, true).is_ok_and(|float| !float.is_finite())
        };
        match (scalar, scalar.range()) {
            (_, Some(range)) => {
                let fits =
                    number::units(text, 0, round).is_ok_and(|integer| range.contains(&integer));
                require(
                    fits || !self.is_declared && boolean(text).is_some(),
                    NO_INTEGER,
                )
            }
            (Scalar::Float, _) => number::float::<f32>(text, f32::DIGITS, round).map(drop),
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
                Number::parse(text).is_some() || is_word(),
                number::NO_NUMBER,
            ),
        }
    }

    fn time(&self, clock: Clock, decimals: usize, text: &[u8], round: bool) -> Checked {
        // Some servers keep durations in a column for the time of day.
        if time::infinity(text).is_some()
            || clock == Clock::TimeOfDay
                && !self.is_declared
                && text.contains(&b':')
                && !text.contains(&b'.')
        {
            return Ok(());
        }
        // A column may keep more than a declared type promises.
        let decimals = if self.is_declared { 9 } else { decimals };
        Shape::of(clock, decimals, round, self.spelling).check(text)
    }
}

fn require(holds: bool, why: &'static str) -> Checked {
    if holds { Ok(()) } else { Err(why) }
}

fn is_numeral(text: &[u8]) -> bool {
    let size = text.strip_prefix(b"-").unwrap_or(text);
    // Codes look like `12E3`, and numbers like `1.2E3` or `1E+3`.
    let is_code = size.iter().all(u8::is_ascii_alphanumeric)
        && size.iter().any(u8::is_ascii_alphabetic)
        && Number::parse(size).is_some();
    !matches!(size, [b'+', ..] | [b'0', b'0'..=b'9', ..]) && text.trim_ascii() == text && !is_code
}

/// Reads a boolean. `t` and `f` are how PostgreSQL exports them.
#[inline]
pub fn boolean(text: &[u8]) -> Option<bool> {
    match text.trim_ascii() {
        b"false" | b"0" | b"f" | b"F" => Some(false),
        b"true" | b"1" | b"t" | b"T" => Some(true),
        word if word.eq_ignore_ascii_case(b"false") => Some(false),
        word => word.eq_ignore_ascii_case(b"true").then_some(true),
    }
}

/// Reads a UUID in either case, with or without hyphens and braces.
pub fn uuid(text: &[u8]) -> Option<[u8; 16]> {
    let ([b'{', text @ .., b'}'] | text) = text;
    let digits: Vec<_> = text.iter().copied().filter(|byte| *byte != b'-').collect();
    bytes::from_hex(&digits)?.try_into().ok()
}
