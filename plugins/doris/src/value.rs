//! The values of changes. Doris would silently change some values, and fail a whole load for others.

use std::borrow::Cow;

use weir_sdk::formats::{Number, json};
use weir_sdk::table::{number, time};

use crate::table::Column;

const FRACTION: &str = "the value is no integer that fits, and Doris would drop a fraction; to allow that, set `strict: false`";
const DECIMALS: &str = "the value has more decimals than the column keeps; to let Doris round it, set `strict: false`";
const NO_DECIMAL: &str = "the value is no decimal number; JSON without a schema needs Debezium's `decimal.handling.mode=string`";
const COUNT: &str = "Doris does not read a count since 1970 as a time; convert it in a `map` step";

/// A column's type, as far as it matters here.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Boolean,
    Integer {
        bits: u32,
    },
    Decimal {
        scale: Option<i64>,
    },
    Date,
    Datetime,
    Json,
    /// With its zero as JSON, if the sink knows one.
    Other(Option<&'static str>),
}

impl Kind {
    /// The names are those of FE `PrimitiveType.java`.
    pub(crate) fn of(column: &Column) -> Self {
        match column.kind.as_str() {
            "BOOLEAN" => Self::Boolean,
            "TINYINT" => Self::Integer { bits: 8 },
            "SMALLINT" => Self::Integer { bits: 16 },
            "INT" => Self::Integer { bits: 32 },
            "BIGINT" => Self::Integer { bits: 64 },
            "LARGEINT" => Self::Integer { bits: 128 },
            kind if kind.starts_with("DECIMAL") => Self::Decimal { scale: column.scale },
            "DATE" | "DATEV2" => Self::Date,
            "DATETIME" | "DATETIMEV2" | "TIMESTAMPTZ" => Self::Datetime,
            "FLOAT" | "DOUBLE" => Self::Other(Some("0")),
            "ARRAY" => Self::Other(Some("[]")),
            "JSON" | "JSONB" => Self::Json,
            "MAP" | "STRUCT" | "VARIANT" => Self::Other(Some("{}")),
            "IPV4" => Self::Other(Some(r#""0.0.0.0""#)),
            "IPV6" => Self::Other(Some(r#""::""#)),
            _ => Self::Other((!column.is_no_text()).then_some(r#""""#)),
        }
    }

    /// The JSON that fills a NOT NULL column in a delete.
    pub(crate) fn zero(self) -> Option<&'static str> {
        match self {
            Self::Boolean | Self::Integer { .. } | Self::Decimal { .. } => Some("0"),
            Self::Date => Some(r#""1970-01-01""#),
            Self::Datetime => Some(r#""1970-01-01 00:00:00""#),
            Self::Json => Some("{}"),
            Self::Other(zero) => zero,
        }
    }

    /// Spells a value so that Doris keeps its meaning.
    pub(crate) fn respell(self, written: &str) -> Cow<'_, str> {
        let text = written.trim_matches('"').as_bytes();
        match self {
            // Doris has no infinite times, so they become the ends of its calendar.
            Self::Date | Self::Datetime => match (self, time::infinity(text), time::without_zone_of_day(text)) {
                (Self::Date, Some("infinity"), _) => r#""9999-12-31""#.into(),
                (Self::Date, Some(_), _) => r#""0001-01-01""#.into(),
                (_, Some("infinity"), _) => r#""9999-12-31 23:59:59""#.into(),
                (_, Some(_), _) => r#""0001-01-01 00:00:00""#.into(),
                (_, None, day) if day.len() < text.len() => written.replace('Z', "").into(),
                _ => written.into(),
            },
            // Doris parses a string's contents, and reads `true` as 1. A string that holds JSON stays so.
            Self::Json if matches!(written, "true" | "false") || is_plain_string(written) => {
                serde_json::Value::from(written).to_string().into()
            }
            _ => written.into(),
        }
    }

    /// Checks a JSON value other than `null`. An error is the reason for rejecting the record.
    pub(crate) fn check(self, written: &str) -> Result<(), &'static str> {
        let text = written.trim_matches('"').trim();
        let require = |holds: bool, why| if holds { Ok(()) } else { Err(why) };
        match self {
            Self::Boolean => {
                require(["true", "false", "1", "0"].iter().any(|word| text.eq_ignore_ascii_case(word)), "the value is no boolean")
            }
            Self::Integer { .. } if matches!(written, "true" | "false") => Ok(()),
            Self::Integer { bits } => {
                let whole =
                    text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0')).map_or(text, |parts| parts.0);
                require(whole.parse::<i128>().is_ok_and(|value| matches!(value >> (bits - 1), 0 | -1)), FRACTION)
            }
            Self::Decimal { scale } => {
                require(Number::parse(text.as_bytes()).is_some(), NO_DECIMAL)?;
                require(scale.is_none_or(|scale| number::check_scale(text.as_bytes(), scale).is_ok()), DECIMALS)
            }
            // Text may be a date such as 20240131.
            Self::Date | Self::Datetime => require(written.starts_with('"'), COUNT),
            Self::Json | Self::Other(_) => Ok(()),
        }
    }
}

fn is_plain_string(written: &str) -> bool {
    written.starts_with('"')
        && json::unescape(written.as_bytes()).is_some_and(|text| json::check(text.as_bytes(), json::Depth::Any).is_err())
}
