//! A column's type, and the values that it would change in silence: ClickHouse lets integers wrap around, cuts
//! decimals, and guesses at times.

use std::ops::RangeInclusive;

use weir_sdk::formats::json;
use weir_sdk::formats::time::{Parts, Unit};
use weir_sdk::table::{Unknown, number};

use crate::config::{Config, Missing};

pub(crate) struct Kind {
    pub(crate) takes_null: bool,
    base: Base,
}

enum Base {
    Text,
    Integer(RangeInclusive<i128>),
    Decimal(i64),
    Time(Time),
    /// An array, or the values of a map.
    Many(Box<Kind>),
    /// The names are empty if it has none.
    Tuple(Vec<(String, Kind)>),
    Other,
}

#[derive(Clone, Copy)]
enum Time {
    Day,
    /// With the unit in which the server reads a number.
    Instant(Option<Unit>),
}

impl Kind {
    /// From the server's spelling.
    pub(crate) fn of(text: &str) -> Self {
        let (name, inner) = text.strip_suffix(')').and_then(|text| text.split_once('(')).unwrap_or((text, ""));
        let arguments = split(inner, ',');
        let last = arguments.last().copied().unwrap_or_default();
        let bits = |start: &str| name.strip_prefix(start)?.parse::<u32>().ok().filter(|bits| (8..=64).contains(bits));
        let base = match name {
            "LowCardinality" | "SimpleAggregateFunction" => return Self::of(last),
            "Nullable" => Self::of(last).base,
            "Array" | "Map" => Base::Many(Box::new(Self::of(last))),
            "Tuple" => Base::Tuple(arguments.into_iter().map(Self::element).collect()),
            "String" | "FixedString" | "Enum8" | "Enum16" => Base::Text,
            "Decimal" => last.parse().map_or(Base::Other, Base::Decimal),
            "Date" | "Date32" => Base::Time(Time::Day),
            "DateTime" => Base::Time(Time::Instant(Some(Unit::Seconds))),
            "DateTime64" => {
                let units = [('0', Unit::Seconds), ('3', Unit::Milliseconds), ('6', Unit::Microseconds), ('9', Unit::Nanoseconds)];
                Base::Time(Time::Instant(units.into_iter().find_map(|(scale, unit)| inner.starts_with(scale).then_some(unit))))
            }
            _ => {
                let signed = bits("Int").map(|bits| -(1 << (bits - 1))..=(1 << (bits - 1)) - 1);
                bits("UInt").map(|bits| 0..=(1 << bits) - 1).or(signed).map_or(Base::Other, Base::Integer)
            }
        };
        Self { takes_null: matches!(name, "Nullable" | "Variant" | "Dynamic"), base }
    }

    fn element(text: &str) -> (String, Self) {
        match split(text, ' ').as_slice() {
            [name, kind] => (name.trim_matches('`').to_owned(), Self::of(kind)),
            _ => (String::new(), Self::of(text)),
        }
    }

    pub(crate) fn is_text(&self) -> bool {
        matches!(self.base, Base::Text)
    }

    /// The value has no quotes. `None` is null.
    pub(crate) fn check(&self, config: &Config, column: &String, value: Option<&[u8]>) -> Result<(), &'static str> {
        let Some(value) = value else {
            let lost = "a null would become another value; make the type Nullable, or set `missing_fields: default`";
            return (self.takes_null || config.missing_fields == Missing::Default).then_some(()).ok_or(lost);
        };
        let within = |kind: &Self, written: &str| kind.check(config, column, bare(written).map(str::as_bytes));
        let (members, items) = (|| json::members(value).into_iter().flatten(), || json::items(value).into_iter().flatten());
        match &self.base {
            Base::Integer(range) if !matches!(value, b"true" | b"false") => number::units(value, 0, false)
                .ok()
                .filter(|number| range.contains(number))
                .map(drop)
                .ok_or("the value is no integer that fits"),
            Base::Decimal(scale) if !config.round.contains(column) => number::check_scale(value, *scale),
            Base::Time(time) => time.check(value),
            Base::Many(kind) if value.starts_with(b"{") => members().try_for_each(|(_, written)| within(kind, written)),
            Base::Many(kind) => items().try_for_each(|written| within(kind, written)),
            Base::Tuple(elements) if value.starts_with(b"{") => {
                let mut given: std::collections::BTreeMap<_, _> = members().collect();
                elements.iter().try_for_each(|(name, kind)| within(kind, given.remove(name.as_str()).unwrap_or("null")))?;
                let lost = "the tuple lacks a field of the value; add it, or set `unknown_fields: ignore`";
                (given.is_empty() || config.unknown_fields == Unknown::Ignore).then_some(()).ok_or(lost)
            }
            Base::Tuple(elements) => elements.iter().zip(items()).try_for_each(|((_, kind), written)| within(kind, written)),
            _ => Ok(()),
        }
    }
}

/// A JSON value for [`Kind::check`].
pub(crate) fn bare(written: &str) -> Option<&str> {
    (written != "null").then(|| written.trim_matches('"'))
}

/// Splits outside of brackets and quotes.
fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut depth, mut quote, mut is_escaped) = (0, None, false);
    let is_end = |letter| {
        match (letter, quote) {
            _ if std::mem::take(&mut is_escaped) => {}
            ('\\', _) => is_escaped = true,
            (_, Some(_)) => quote = quote.filter(|quote| *quote != letter),
            ('\'' | '`', _) => quote = Some(letter),
            ('(', _) => depth += 1,
            (')', _) => depth -= 1,
            _ => return letter == separator && depth == 0,
        }
        false
    };
    text.split(is_end).map(str::trim).collect()
}

impl Time {
    fn check(self, value: &[u8]) -> Result<(), &'static str> {
        if Parts::from_number(value, Some(Unit::Nanoseconds)).is_err() {
            let unclear = "the value is no valid date, or its order is unclear; write it like 2026-03-01 in a `map` step";
            return Parts::parse(value).and_then(|parts| parts.date).map(drop).ok_or(unclear);
        }
        let fits = match self {
            Self::Day => number::units(value, 0, false).is_ok_and(|days| u16::try_from(days).is_ok()),
            Self::Instant(unit) => {
                value == b"0"
                    || unit.is_some() && Parts::from_number(value, None).is_ok_and(|time| Parts::from_number(value, unit) == Ok(time))
            }
        };
        fits.then_some(()).ok_or("the number does not count in the column's unit; change the column's type, or convert it in a `map` step")
    }
}
