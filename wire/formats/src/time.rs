//! Reads times. [`read`] gives an instant. [`Parts`] keeps exactly what was written, for a
//! caller that must not drop an offset or a fraction. [`TimeZone`] has the rules of local time.

mod iso;
mod spellings;
mod zones;

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use chrono::{DateTime, NaiveDate, Timelike};

use crate::Number;

pub use iso::{iso_days, iso_micros};
pub(crate) use spellings::begins_with_other_word;
pub use zones::TimeZone;

/// The years 1 to 9999, in milliseconds since 1970.
pub const YEARS: Range<i64> = -62_135_596_800_000..253_402_300_800_000;
/// The sizes of a count of seconds that is believed without a unit: from March 1973 to the year
/// 2286, and as far before 1970. A day number, a year and a small id lie below.
const PLAUSIBLE_SECONDS: Range<u128> = 100_000_000..10_000_000_000;
const BILLION: i128 = 1_000_000_000;

/// Why a value is no time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Problem {
    /// It has no known spelling, or the calendar lacks it.
    Unreadable,
    /// It is a number whose size tells no unit.
    NeedsUnit,
    /// It is a plausible count of this many milliseconds, but it also spells a date with an hour,
    /// as `2026030112` and `202603011200` do.
    Ambiguous(i64),
    /// It is a spelled time outside the years 1 to 9999.
    Year,
    /// It is a number that lies outside the years 1 to 9999 in the given unit.
    YearInUnit,
}

/// Reads every spelling of [`Parts::parse`] that has a date, RFC 2822, and numbers. `zone` is for
/// text that names none. With a `unit`, every number counts from 1970, also `20260301`. Without
/// one, the size of a number tells its unit. A leap second is the last millisecond of its minute.
#[inline]
pub fn read(text: &[u8], zone: &TimeZone, unit: Option<Unit>) -> Result<Timestamp, Problem> {
    let text = text.trim_ascii();
    let time = match spellings::strict(text).and_then(|parts| parts.timestamp(zone)) {
        Some(time) => time,
        None => read_other(text, zone, unit)?,
    };
    // Go and other languages write a time that was never set as the year 1 or 0.
    let first = YEARS.start - 366 * 86_400_000;
    if (first..YEARS.end).contains(&time.ms) {
        Ok(time)
    } else {
        Err(Problem::Year)
    }
}

#[inline]
fn read_other(text: &[u8], zone: &TimeZone, unit: Option<Unit>) -> Result<Timestamp, Problem> {
    match (Number::parse(text), unit) {
        (Some(number), Some(unit)) => unit.timestamp(&number),
        (number, _) => match (
            Parts::parse(text).and_then(|parts| parts.timestamp(zone)),
            number,
        ) {
            (Some(time), _) => Ok(time),
            (None, Some(number)) => Unit::guess(text, &number)?.timestamp(&number),
            (None, None) => spellings::rfc_2822(text)
                .map(|ms| Timestamp { ms, nanos: 0 })
                .ok_or(Problem::Unreadable),
        },
    }
}

/// An instant. Earlier ones sort first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Timestamp {
    /// Milliseconds since 1970 UTC, rounded down.
    pub ms: i64,
    /// The nanoseconds after that millisecond. Only in a leap second are they a million or more.
    pub nanos: u32,
}

/// A time as it was written. It has a date, a clock, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parts {
    /// A day that the calendar has, in the years 0 to 9999. It displays as `2026-03-01`.
    pub date: Option<NaiveDate>,
    /// The time of day.
    pub clock: Option<Clock>,
    /// Only after a clock.
    pub zone: Option<Zone>,
}

/// What comes first in a date of three numbers that ends with its year.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// `31/01/2026`
    DayFirst,
    /// `01/31/2026`
    MonthFirst,
}

/// A time of day. The default is midnight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Clock {
    /// 0 to 23.
    pub hour: u32,
    /// 0 to 59.
    pub minute: u32,
    /// 0 to 59, or 60 in a leap second.
    pub second: u32,
    /// The fraction of the second, rounded down.
    pub nanos: u32,
    /// Whether the fraction goes on after the nanoseconds, with more than zeros.
    pub is_cut: bool,
}

impl Parts {
    /// Reads the common spellings that mean the same in every country. `01/02/2026` and `CST` do
    /// not.
    ///
    /// * A date is `2026-03-01`, `2026/3/1`, `2026.03.01`, `20260301`, or has its month's English
    ///   name: `01/Mar/2026`, `1 March 2026`, `Sun, Mar 1, 2026`.
    /// * A clock is `12:00`, `12:00:00`, `1:00 PM` or, after a date, `120000`. A fraction follows
    ///   `.` or `,`.
    /// * A zone is `Z`, `UTC`, `GMT`, `+01:00`, `+0100` or `+01`, also after a space.
    #[inline]
    pub fn parse(text: &[u8]) -> Option<Self> {
        Self::parse_in(text, None)
    }

    /// With an order, this also reads `01/02/2026`, `1.2.2026` and `01-02-2026`.
    #[inline]
    pub fn parse_in(text: &[u8], order: Option<Order>) -> Option<Self> {
        spellings::strict(text).or_else(|| spellings::common(text.trim_ascii(), order))
    }

    /// Reads a count since 1970, as a time in UTC. Without a unit, its size must tell a plausible
    /// one.
    pub fn from_number(text: &[u8], unit: Option<Unit>) -> Result<Self, Problem> {
        let number = Number::parse(text.trim_ascii()).ok_or(Problem::Unreadable)?;
        let unit = unit.map_or_else(|| Unit::guess(text.trim_ascii(), &number), Ok)?;
        let time = DateTime::from_timestamp_millis(unit.ms(&number)?).ok_or(Problem::YearInUnit)?;
        let count = number.billionths().ok_or(Problem::YearInUnit)?;
        let per_nano = unit.per_second();
        let nanos = count.div_euclid(per_nano).rem_euclid(BILLION) as u32;
        let is_cut = count % per_nano != 0 || number.decimals() > i64::from(Number::PLACES);
        let clock = Clock {
            hour: time.hour(),
            minute: time.minute(),
            second: time.second(),
            nanos,
            is_cut,
        };
        Ok(Self {
            date: Some(time.date_naive()),
            clock: Some(clock),
            zone: Some(Zone::default()),
        })
    }

    /// Milliseconds since 1970 UTC; `None` without a date. `zone` counts if the text names none.
    #[inline]
    pub fn ms(&self, zone: Zone) -> Option<i64> {
        let clock = self.clock.unwrap_or_default();
        let minutes = i64::from(self.date?.to_epoch_days()) * 1440
            + i64::from(clock.hour * 60 + clock.minute);
        Some(
            (minutes - self.zone.unwrap_or(zone).minutes) * 60_000
                + i64::from((clock.second * 1000 + clock.nanos / 1_000_000).min(59_999)),
        )
    }

    #[inline]
    fn timestamp(&self, zone: &TimeZone) -> Option<Timestamp> {
        let ms = self.ms(Zone::default())?;
        let clock = self.clock.unwrap_or_default();
        let nanos = if clock.second < 60 {
            clock.nanos % 1_000_000
        } else {
            clock.nanos + 1_000_000
        };
        Some(Timestamp {
            ms: if self.zone.is_some() {
                ms
            } else {
                zone.to_utc(ms)
            },
            nanos,
        })
    }
}

/// ISO 8601 with the same parts, such as `2026-03-01T12:00:00.5+01:00`.
impl fmt::Display for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.date.iter().try_for_each(|date| date.fmt(f))?;
        let Some(Clock {
            hour,
            minute,
            second,
            nanos,
            ..
        }) = self.clock
        else {
            return Ok(());
        };
        let fraction = format!(".{nanos:09}");
        let mark = if self.date.is_some() { "T" } else { "" };
        let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
        write!(f, "{mark}{hour:02}:{minute:02}:{second:02}{fraction}")?;
        self.zone.iter().try_for_each(|zone| zone.fmt(f))
    }
}

/// `UTC`, which is the default, or a fixed offset such as `+01:00`. [`TimeZone`] also has names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Zone {
    /// East of UTC.
    pub minutes: i64,
}

impl FromStr for Zone {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        spellings::strict_zone(text.as_bytes()).ok_or_else(|| {
            format!("`{text}` is not a fixed offset. Write `UTC` or for example \"+01:00\"")
        })
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}{:02}:{:02}",
            if self.minutes < 0 { '-' } else { '+' },
            self.minutes.abs() / 60,
            self.minutes.abs() % 60
        )
    }
}

/// The unit of a time that is a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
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
    const ALL: [Self; 4] = [
        Self::Seconds,
        Self::Milliseconds,
        Self::Microseconds,
        Self::Nanoseconds,
    ];

    /// Its spelling in a configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Seconds => "s",
            Self::Milliseconds => "ms",
            Self::Microseconds => "us",
            Self::Nanoseconds => "ns",
        }
    }

    #[inline]
    fn per_second(self) -> i128 {
        1000_i64.pow(self as u32).into()
    }

    #[inline]
    fn ms(self, number: &Number<'_>) -> Result<i64, Problem> {
        self.timestamp(number).map(|time| time.ms)
    }

    #[inline]
    fn timestamp(self, number: &Number<'_>) -> Result<Timestamp, Problem> {
        let count = number.billionths().ok_or(Problem::YearInUnit)?;
        let per_ms = self.per_second() * 1_000_000;
        let ms = i64::try_from(count.div_euclid(per_ms))
            .ok()
            .filter(|ms| YEARS.contains(ms))
            .ok_or(Problem::YearInUnit)?;
        Ok(Timestamp {
            ms,
            nanos: ((count - i128::from(ms) * per_ms) as u64 / self.per_second() as u64) as u32,
        })
    }

    /// The one unit in which the number is a plausible time.
    fn guess(text: &[u8], number: &Number<'_>) -> Result<Self, Problem> {
        let size = number
            .billionths()
            .ok_or(Problem::NeedsUnit)?
            .unsigned_abs();
        let fits = |unit: &Self| {
            PLAUSIBLE_SECONDS.contains(&(size / (unit.per_second() * BILLION).unsigned_abs()))
        };
        let unit = Self::ALL.into_iter().find(fits).ok_or(Problem::NeedsUnit)?;
        if spellings::is_date_with_hour(text) {
            Err(Problem::Ambiguous(unit.ms(number)?))
        } else {
            Ok(unit)
        }
    }
}

impl FromStr for Unit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL
            .into_iter()
            .find(|unit| unit.name() == text)
            .ok_or_else(|| format!("`{text}` is not a unit of time. Write s, ms, us or ns"))
    }
}
