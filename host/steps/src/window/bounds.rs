//! Finds the window of a time. The windows cover all times without a gap or an overlap, whatever
//! the clocks of their zone do.

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use chrono::{Datelike, NaiveDate};
use weir_formats::time::{TimeZone, YEARS};

use super::MAX_DAYS;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// The last Monday of 1969.
const MONDAY_MS: i64 = -3 * DAY_MS;
const MAX_WEEKS: u32 = MAX_DAYS as u32 / 7;
const MAX_MONTHS: u32 = 12;

/// The length of a window, by the clocks of its zone.
///
/// A window of more than an hour grows or shrinks when the clocks change, so a day can have 23 or
/// 25 hours. A shorter one ends at the change, so a repeated hour has windows of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Every {
    /// Whole milliseconds, counted from midnight of 1 January 1970, which was a Thursday.
    Fixed(Duration),
    /// Weeks that start on a Monday.
    Weeks(u32),
    /// Months of the calendar, counted from January 1970.
    Months(u32),
}

impl Every {
    pub(super) fn check(self) -> Result<(), String> {
        match self {
            Self::Fixed(length)
                if length.is_zero()
                    || length > Duration::from_hours(24 * MAX_DAYS)
                    || length.subsec_nanos() % 1_000_000 > 0 =>
            {
                Err(format!(
                    "`every` must be whole milliseconds, from 1ms to {MAX_DAYS}d"
                ))
            }
            Self::Fixed(_) | Self::Weeks(1..=MAX_WEEKS) | Self::Months(1..=MAX_MONTHS) => Ok(()),
            Self::Weeks(_) => Err(format!("`every` must be from 1w to {MAX_WEEKS}w")),
            Self::Months(_) => Err(format!("`every` must be from 1mo to {MAX_MONTHS}mo")),
        }
    }

    pub(super) fn bounds(self, zone: &TimeZone, time: i64) -> Range<i64> {
        // A long `wait` gives times that no calendar has.
        let time = time.clamp(2 * YEARS.start, 2 * YEARS.end);
        let offset = zone.offset_ms(time);
        let mut local = self.local_bounds(time + offset);
        if local.end - local.start <= HOUR_MS {
            let start = local.start - offset;
            let end = local.end - offset;
            return zone.change_between(start, time).unwrap_or(start)
                ..zone.change_between(time, end).unwrap_or(end);
        }
        loop {
            let bounds = zone.first_at(local.start)..zone.first_at(local.end);
            if time < bounds.end {
                return bounds;
            }
            // The clocks went back into a window that had ended.
            local = self.local_bounds(local.end);
        }
    }

    fn local_bounds(self, local: i64) -> Range<i64> {
        let (origin, length) = match self {
            Self::Fixed(length) => (0, ms(length)),
            Self::Weeks(weeks) => (MONDAY_MS, i64::from(weeks.max(1)) * 7 * DAY_MS),
            Self::Months(months) => return months_around(local, months.max(1).cast_signed()),
        };
        let start = local - (local - origin).rem_euclid(length);
        start..start + length
    }
}

fn ms(length: Duration) -> i64 {
    i64::try_from(length.as_millis()).unwrap_or(i64::MAX).max(1)
}

fn months_around(local: i64, months: i32) -> Range<i64> {
    let date = NaiveDate::from_epoch_days(local.div_euclid(DAY_MS) as i32).unwrap_or_default();
    let month = (date.year() - 1970) * 12 + date.month0().cast_signed();
    let start_of = |month: i32| {
        let first = NaiveDate::from_ymd_opt(
            1970 + month.div_euclid(12),
            month.rem_euclid(12).cast_unsigned() + 1,
            1,
        );
        i64::from(first.unwrap_or_default().to_epoch_days()) * DAY_MS
    };
    let first = month - month.rem_euclid(months);
    start_of(first)..start_of(first + months)
}

/// One spelling for each length. It is part of a window's durable definition.
impl fmt::Display for Every {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Fixed(length) => {
                let units = [(DAY_MS, "d"), (HOUR_MS, "h"), (60_000, "m"), (1000, "s")];
                let (size, unit) = units
                    .into_iter()
                    .find(|(size, _)| ms(length) % size == 0)
                    .unwrap_or((1, "ms"));
                write!(f, "{}{unit}", ms(length) / size)
            }
            Self::Weeks(weeks) => write!(f, "{weeks}w"),
            Self::Months(months) => write!(f, "{months}mo"),
        }
    }
}
