//! The values that a type of PostgreSQL, MySQL or Doris holds, as far as a change at the source can outgrow it.

use std::ops::RangeInclusive;

use weir_formats::time::Parts;
use weir_formats::{Number, json};

use crate::table::{number, time};

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Room {
    Any,
    Boolean,
    Integer(RangeInclusive<i128>),
    /// Its digits, and how many of them are decimals.
    Decimal(usize, usize),
    Float,
    Number,
    Characters(usize),
    Uuid,
    Date,
    /// With the decimals of its seconds, if the catalogue tells them.
    Timestamp(usize),
    List(Box<Room>),
}

impl Room {
    pub(super) fn of(sql: &str) -> Self {
        if let Some(item) = sql.strip_suffix("[]") {
            return Self::List(Self::of(item).into());
        }
        let sql = sql.to_lowercase();
        let mut words = sql.split(['(', ',', ')', ' ']);
        let (base, sizes): (_, Vec<usize>) = (words.next().unwrap_or_default(), words.filter_map(|size| size.parse().ok()).collect());
        let integer = |bits: u32| {
            Self::Integer(if sql.contains("unsigned") { 0..=(1 << bits) - 1 } else { -1 << (bits - 1)..=(1 << (bits - 1)) - 1 })
        };
        match (base, sizes.as_slice()) {
            ("boolean", _) => Self::Boolean,
            ("tinyint", _) => integer(8),
            ("smallint", _) => integer(16),
            ("mediumint", _) => integer(24),
            ("int" | "integer", _) => integer(32),
            ("bigint", _) => integer(64),
            ("decimal" | "numeric", &[digits, scale]) if scale <= digits => Self::Decimal(digits, scale),
            ("real" | "float", _) => Self::Float,
            ("double" | "decimal" | "numeric", _) => Self::Number,
            ("varchar" | "char" | "character", &[length]) => Self::Characters(length),
            ("uuid", _) => Self::Uuid,
            ("date" | "datev2", _) => Self::Date,
            ("timestamp" | "timestamptz" | "datetime" | "datetimev2", sizes) => Self::Timestamp(sizes.first().copied().unwrap_or(6)),
            _ => Self::Any,
        }
    }

    pub(super) fn holds(&self, text: &str) -> bool {
        let bytes = text.trim().as_bytes();
        let clock = || Some(Parts::parse(time::without_zone_of_day(bytes))?.clock.unwrap_or_default());
        match self {
            Self::Any => true,
            Self::Boolean => ["true", "false", "t", "f", "1", "0"].iter().any(|word| bytes.eq_ignore_ascii_case(word.as_bytes())),
            Self::Integer(range) => Self::Boolean.holds(text) || number::units(bytes, 0, false).is_ok_and(|value| range.contains(&value)),
            Self::Decimal(digits, scale) => Number::parse(bytes).is_some_and(|number| {
                let mut plain = Vec::new();
                number.write(&mut plain);
                let whole = plain.iter().skip_while(|byte| b"-0".contains(byte)).take_while(|byte| byte.is_ascii_digit()).count();
                whole <= digits - scale && number::check_scale(bytes, *scale as i64).is_ok()
            }),
            Self::Float => number::float::<f32>(bytes, f32::DIGITS, false).is_ok(),
            Self::Number => text.trim().parse::<f64>().is_ok(),
            Self::Characters(length) => text.chars().count() <= *length,
            Self::Uuid => bytes.iter().filter(|byte| byte.is_ascii_hexdigit()).count() == 32,
            Self::Date | Self::Timestamp(_) if time::infinity(bytes).is_some() => true,
            Self::Date => clock() == Some(Default::default()),
            Self::Timestamp(decimals) => clock().is_some_and(|clock| clock.nanos % 10_u32.pow(9_u32.saturating_sub(*decimals as u32)) == 0),
            Self::List(item) => json::items(bytes).into_iter().flatten().all(|one| one == "null" || item.holds(one.trim_matches('"'))),
        }
    }
}
