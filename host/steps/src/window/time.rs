//! Reads and writes times, as milliseconds since 1970 UTC.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use chrono::{DateTime, NaiveDate};

use super::DAY_MS;
use super::number::Number;
use crate::fields::{Field, Value};

/// The years 1 to 9999.
const TIMES: Range<i64> = -62_135_596_800_000..253_402_300_800_000;

/// Where a record has its time.
///
/// * Text is `YYYY-MM-DD hh:mm:ss`, with a space or `T`. A fraction may follow, and then `Z`, `UTC`,
///   `+01:00`, `+0100` or `+01`. This includes RFC 3339.
/// * A number, also one in text, counts from 1970 UTC and needs a `unit`. It may have a fraction.
/// * Times are rounded down to milliseconds. A leap second is the last millisecond of its minute.
/// * A missing or unreadable time rejects the record, and so does one outside the years 1 to 9999.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventTime {
    /// The field.
    pub field: Field,
    /// The zone of text that names none. It does not move the bounds of windows.
    pub zone: Zone,
    /// The unit of numbers.
    pub unit: Option<Unit>,
}

impl EventTime {
    /// The error continues "the field is VALUE, ".
    pub(super) fn read(&self, value: &Value<'_>) -> Result<i64, &'static str> {
        const UNREADABLE: &str = "but it must be a time such as 2024-01-31T12:00:00Z";
        let text = match value {
            Value::Text(text) => text.as_bytes().trim_ascii(),
            Value::Number(written) => written.as_bytes(),
            Value::Null | Value::Boolean(_) | Value::Nested(_) => return Err(UNREADABLE),
        };
        if let Some(time) = parse(text, self.zone) {
            return if TIMES.contains(&time) { Ok(time) } else { Err("which is outside the years 1 to 9999") };
        }
        let number = Number::parse(text).ok_or(UNREADABLE)?;
        let unit = self.unit.ok_or("and a number needs a unit. Give `time` a `unit`: s, ms, us or ns")?;
        let time = number.billionths().and_then(|count| i64::try_from(count.div_euclid(unit.billionths_per_ms())).ok());
        time.filter(|time| TIMES.contains(time)).ok_or("which is outside the years 1 to 9999. Check the `unit` of `time`")
    }
}

impl fmt::Display for EventTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let zone = if self.zone == Zone::default() { String::new() } else { format!(", zone: \"{}\"", self.zone) };
        let unit = self.unit.map(|unit| format!(", unit: {}", unit.name())).unwrap_or_default();
        if zone.is_empty() && unit.is_empty() { self.field.fmt(f) } else { write!(f, "{{ field: {}{zone}{unit} }}", self.field) }
    }
}

fn parse(text: &[u8], zone: Zone) -> Option<i64> {
    let (date, rest) = text.split_first_chunk()?;
    let (clock, mut rest) = rest.split_first_chunk()?;
    let [y0, y1, y2, y3, b'-', m0, m1, b'-', d0, d1, b' ' | b'T' | b't'] = *date else { return None };
    let date = NaiveDate::from_ymd_opt(decimal([y0, y1, y2, y3], 9999)? as i32, decimal([m0, m1], 12)?, decimal([d0, d1], 31)?)?;
    let [h0, h1, b':', m0, m1, b':', s0, s1] = *clock else { return None };
    let mut ms = decimal([s0, s1], 60)? * 1000;
    if let [b'.', after @ ..] = rest {
        let fraction;
        (fraction, rest) = super::number::split_digits(after);
        let digit = |index| fraction.get(index).copied().unwrap_or(b'0');
        ms += decimal([*fraction.first()?, digit(1), digit(2)], 999)?;
    }
    let zone = if rest.is_empty() { zone } else { Zone::parse(rest.trim_ascii_start())? };
    let minutes = minutes([h0, h1], [m0, m1])? - zone.minutes;
    Some(i64::from(date.to_epoch_days()) * DAY_MS + minutes * 60_000 + i64::from(ms.min(59_999)))
}

fn minutes(hour: [u8; 2], minute: [u8; 2]) -> Option<i64> {
    Some((decimal(hour, 23)? * 60 + decimal(minute, 59)?).into())
}

fn decimal<const N: usize>(digits: [u8; N], most: u32) -> Option<u32> {
    digits.into_iter().try_fold(0, |value, digit| Some(value * 10 + char::from(digit).to_digit(10)?)).filter(|value| *value <= most)
}

/// A time in RFC 3339 and UTC, with milliseconds unless they are zero.
pub fn format_time(ms: i64) -> String {
    match DateTime::from_timestamp_millis(ms) {
        Some(time) => format!("{}T{}Z", time.date_naive(), time.time()),
        None => format!("{ms} ms from 1970"),
    }
}

/// `UTC`, or a fixed offset such as `+01:00`. Named zones are left out, because their rules change
/// from release to release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Zone {
    /// East of UTC.
    minutes: i64,
}

impl Zone {
    fn parse(text: &[u8]) -> Option<Self> {
        let (sign, offset) = match text {
            b"Z" | b"z" | b"UTC" | b"utc" => return Some(Self::default()),
            [b'+', offset @ ..] => (1, offset),
            [b'-', offset @ ..] => (-1, offset),
            _ => return None,
        };
        let offset = match *offset {
            [h0, h1] => minutes([h0, h1], *b"00"),
            [h0, h1, m0, m1] | [h0, h1, b':', m0, m1] => minutes([h0, h1], [m0, m1]),
            _ => None,
        };
        Some(Self { minutes: sign * offset? })
    }
}

impl FromStr for Zone {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::parse(text.as_bytes()).ok_or_else(|| {
            format!(
                "`{text}` is not a fixed offset. Write `UTC` or for example \"+01:00\". \
                 For a named zone, convert the time with `parse_timestamp` in a `map` step"
            )
        })
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{:02}:{:02}", if self.minutes < 0 { '-' } else { '+' }, self.minutes.abs() / 60, self.minutes.abs() % 60)
    }
}

/// The unit of a time that is a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// `s`
    Seconds,
    /// `ms`
    Milliseconds,
    /// `us`
    Microseconds,
    /// `ns`
    Nanoseconds,
}

impl Unit {
    fn name(self) -> &'static str {
        match self {
            Self::Seconds => "s",
            Self::Milliseconds => "ms",
            Self::Microseconds => "us",
            Self::Nanoseconds => "ns",
        }
    }

    fn billionths_per_ms(self) -> i128 {
        match self {
            Self::Seconds => 1_000_000,
            Self::Milliseconds => 1_000_000_000,
            Self::Microseconds => 1_000_000_000_000,
            Self::Nanoseconds => 1_000_000_000_000_000,
        }
    }
}

impl FromStr for Unit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let all = [Self::Seconds, Self::Milliseconds, Self::Microseconds, Self::Nanoseconds];
        all.into_iter().find(|unit| unit.name() == text).ok_or_else(|| format!("`{text}` is not a unit of time. Write s, ms, us or ns"))
    }
}
