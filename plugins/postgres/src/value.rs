//! Finds values that the server would accept but change. It leaves invalid values to the server.

#[cfg(test)]
mod tests;
mod time;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::Number;
use weir_sdk::table::number;

use crate::sql::MAX_NAME_BYTES;
use crate::table::Column;

type Checked = Result<(), &'static str>;

/// Modifiers of lengths and numbers count the four bytes of a value's header.
const HEADER: i32 = 4;
/// The upper half of the modifier of an interval that keeps all its fields.
const ALL_FIELDS: i32 = 0x7fff;
const MAX_DECIMALS: usize = 6;
/// Sessions use the C locale.
const MONEY_SCALE: i64 = 2;
const TOO_LONG: &str = "the value is too long for the column";

pub(crate) struct Type {
    rule: Rule,
    is_list: bool,
    /// The type has no empty value, so an empty CSV field can only mean NULL.
    pub(crate) empty_is_null: bool,
}

#[derive(Clone, Copy)]
enum Rule {
    Any,
    Json,
    Characters(usize),
    Bytes(usize),
    Scale(i64),
    Money,
    Real,
    Double,
    Time(time::Shape),
    Interval { decimals: usize },
}

impl Type {
    pub(crate) fn of(column: &Column) -> Result<Self, Error> {
        let modifier = column.kind.modifier;
        let decimals = usize::from(modifier as u16).min(MAX_DECIMALS);
        let rule = match column.kind.base.as_str() {
            "json" | "jsonb" => Rule::Json,
            "varchar" | "bpchar" if modifier >= HEADER => Rule::Characters((modifier - HEADER) as usize),
            "name" => Rule::Bytes(MAX_NAME_BYTES),
            "char" => Rule::Bytes(1),
            // The scale is a signed number in the lowest 11 bits.
            "numeric" if modifier >= HEADER => Rule::Scale(i64::from((modifier - HEADER) << 21 >> 21)),
            "money" => Rule::Money,
            "float4" => Rule::Real,
            "float8" => Rule::Double,
            base @ ("date" | "time" | "timetz" | "timestamp" | "timestamptz") => Rule::Time(time::Shape {
                date: !matches!(base, "time" | "timetz"),
                time: base != "date",
                zone: base.ends_with("tz"),
                decimals,
            }),
            "interval" if modifier < 0 || modifier >> 16 == ALL_FIELDS => Rule::Interval { decimals },
            "interval" | "record" => {
                return Err(refused(format!("the type of column {:?} may change values unseen; use another type, or `omit`", column.name)));
            }
            _ => Rule::Any,
        };
        let empty_is_null = match rule {
            _ if column.kind.is_list => true,
            Rule::Any => matches!(column.kind.base.as_str(), "int2" | "int4" | "int8" | "numeric" | "bool" | "uuid"),
            Rule::Characters(_) | Rule::Bytes(_) => false,
            Rule::Json | Rule::Scale(_) | Rule::Money | Rule::Real | Rule::Double | Rule::Time(_) | Rule::Interval { .. } => true,
        };
        Ok(Self { rule, is_list: column.kind.is_list, empty_is_null })
    }

    pub(crate) fn is_json(&self) -> bool {
        matches!(self.rule, Rule::Json) && !self.is_list
    }

    #[inline]
    pub(crate) fn check(&self, value: &[u8]) -> Checked {
        match self.rule {
            Rule::Any | Rule::Json => Ok(()),
            rule if self.is_list => rule.check_list(value),
            rule => rule.check(value),
        }
    }
}

impl Rule {
    fn check(self, value: &[u8]) -> Checked {
        match self {
            // The server itself refuses any excess but spaces.
            Self::Characters(most) if value.ends_with(b" ") && String::from_utf8_lossy(value).chars().count() > most => Err(TOO_LONG),
            Self::Bytes(most) if value.len() > most => Err(TOO_LONG),
            Self::Any | Self::Json | Self::Characters(_) | Self::Bytes(_) => Ok(()),
            Self::Scale(scale) => number::check_scale(value, scale),
            // The server reads an empty amount as 0, and `1,5` as 15.
            Self::Money if Number::parse(value.trim_ascii()).is_none() => Err("the amount is not a plain number, such as 1234.50"),
            Self::Money => number::check_scale(value, MONEY_SCALE),
            Self::Real => number::check_float::<f32>(value, f32::DIGITS),
            Self::Double => number::check_float::<f64>(value, f64::DIGITS),
            Self::Time(shape) => shape.check(value),
            Self::Interval { decimals } => {
                value.split(|byte| *byte == b'.').skip(1).try_for_each(|rest| time::fraction(rest, decimals).map(drop))
            }
        }
    }

    /// Checks each element of an array or a range.
    fn check_list(self, list: &[u8]) -> Checked {
        let is_text = matches!(self, Self::Characters(_) | Self::Bytes(_));
        let (mut element, mut quoted, mut bytes) = (Vec::new(), false, list.iter());
        while let Some(byte) = bytes.next() {
            match byte {
                b'\\' if is_text => element.extend(bytes.next()),
                b'"' if is_text => quoted = !quoted,
                // In numbers and times these are never data, however deeply ranges are nested.
                b'\\' | b'"' => {}
                b' ' if !quoted && element.is_empty() => {}
                _ if !quoted && (b"{},".contains(byte) || (!is_text && b"[]()".contains(byte))) => {
                    if !["", "null", "empty"].iter().any(|word| element.eq_ignore_ascii_case(word.as_bytes())) {
                        self.check(&element)?;
                    }
                    element.clear();
                }
                _ => element.push(*byte),
            }
        }
        Ok(())
    }
}
