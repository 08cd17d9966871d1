//! Rejects a date or a time that lies outside the range of its column. ClickHouse 26.7 and earlier
//! store the first or the last value of the range instead, whatever their settings say.

use std::ops::RangeInclusive;

use weir_sdk::formats::time::{self, Parts, TimeZone, Unit, Zone};
use weir_sdk::formats::{Number, Value, json};
use weir_sdk::schema::Clock;
use weir_table::model::{Column, Domain, Scalar};
use weir_table::zone::ZoneOption;

/// The days since 1970 that a `Date` holds.
pub(crate) const DATE_DAYS: RangeInclusive<i32> = 0..=65_535;
/// The years 1900 to 2299, which `Date32` and `DateTime64` hold unless the server has extended them.
pub(crate) const DATE32_DAYS: RangeInclusive<i32> = -25_567..=120_529;
const MS_PER_DAY: i64 = 86_400_000;

const OUTSIDE_DATE: &str = "the date is outside the range of Date, which is 1970-01-01 to \
                            2149-06-06; change the column's type to Date32";
const OUTSIDE_DATE_TIME: &str = "the time is outside the range of DateTime, which is 1970-01-01 \
                                 to 2106-02-07 in UTC; change the column's type to DateTime64";
const OUTSIDE_YEARS: &str = "the year is outside the range of the column's type, which is 1900 to \
                             2299 on this server; upgrade ClickHouse, or replace the value in a \
                             `map` step";

/// What a server's types hold. Newer servers have extended two types to the years 0 to 9999.
#[derive(serde::Deserialize)]
pub(crate) struct TimeRanges {
    /// The zone in which the server reads a time without an offset, unless its column has a zone.
    pub(crate) server_zone: String,
    /// The years that the server stores for the year 9999.
    last_date32_year: u16,
    last_date_time64_year: u16,
}

impl TimeRanges {
    pub(crate) const QUERY: &str = "SELECT timezone() AS server_zone, \
        toYear(toDate32OrZero('9999-12-31')) AS last_date32_year, \
        toYear(parseDateTime64BestEffortOrZero('9999-12-31 00:00:00', 3, 'UTC')) \
        AS last_date_time64_year";

    /// Checks each date and time in a value. An error is the reason for rejecting the record.
    pub(crate) fn check(&self, column: &Column, value: &Value<'_>) -> Result<(), &'static str> {
        let text = match value {
            Value::Text(text) => text.as_bytes(),
            Value::Number(text) | Value::Nested(text) => text.as_bytes(),
            _ => return Ok(()),
        };
        let nested = |column: &Column, written: &str| {
            json::value(written).map_or(Ok(()), |value| self.check(column, &value))
        };
        match &column.domain {
            Domain::Single(Scalar::Time(clock, _)) => self.check_time(&column.sql, *clock, text),
            Domain::Single(_) => Ok(()),
            domain if !domain.contains(&|scalar| matches!(scalar, Scalar::Time(..))) => Ok(()),
            Domain::List(item) if let Ok(mut items) = json::items(text) => {
                items.try_for_each(|written| nested(item, written))
            }
            Domain::Map(item) if let Ok(mut members) = json::members(text) => {
                members.try_for_each(|(_, written)| nested(item, written))
            }
            Domain::Struct(parts) if let Ok(mut members) = json::members(text) => members
                .try_for_each(|(name, written)| {
                    let part = parts.iter().find(|part| part.name == name);
                    part.map_or(Ok(()), |part| nested(part, written))
                }),
            Domain::Struct(parts) if let Ok(items) = json::items(text) => {
                let mut pairs = parts.iter().zip(items);
                pairs.try_for_each(|(part, written)| nested(part, written))
            }
            _ => Ok(()),
        }
    }

    fn check_time(&self, sql: &str, clock: Clock, text: &[u8]) -> Result<(), &'static str> {
        // Every type holds the years 2000 to 2099.
        if matches!(text, [b'2', b'0', _, _, b'-', ..]) {
            return Ok(());
        }
        let (fits, why) = if sql.contains("Date32") {
            let fits = self.last_date32_year == 9999 || is_day_in(text, &DATE32_DAYS);
            (fits, OUTSIDE_YEARS)
        } else if sql.contains("DateTime64") {
            let fits = self.last_date_time64_year == 9999 || is_day_in(text, &DATE32_DAYS);
            (fits, OUTSIDE_YEARS)
        } else if clock == Clock::Date {
            (is_day_in(text, &DATE_DAYS), OUTSIDE_DATE)
        } else {
            (self.fits_date_time(sql, text), OUTSIDE_DATE_TIME)
        };
        fits.then_some(()).ok_or(why)
    }

    /// A `DateTime` is the number of seconds since 1970 UTC, in 32 bits without a sign.
    fn fits_date_time(&self, sql: &str, text: &[u8]) -> bool {
        let fits = |ms: i64| u32::try_from(ms.div_euclid(1000)).is_ok();
        let read = |zone: &TimeZone| time::read(text, zone, Some(Unit::Seconds)).map(|it| it.ms);
        let Ok(in_utc) = read(&TimeZone::default()) else {
            return false;
        };
        // Loading a zone is slow, and it matters only within a day of the range's ends.
        if fits(in_utc - MS_PER_DAY) && fits(in_utc + MS_PER_DAY) {
            return true;
        }
        // The only quoted text in the type of a timestamp is its zone.
        let name = sql.split('\'').nth(1).unwrap_or(&self.server_zone);
        let zone = ZoneOption::Server.at_server(Some(name));
        fits(zone.known().and_then(|it| read(it).ok()).unwrap_or(in_utc))
    }
}

/// Also true for a number, which the server stores unchanged, and for text that is not a date.
fn is_day_in(text: &[u8], days: &RangeInclusive<i32>) -> bool {
    let parts = Parts::parse(text).filter(|_| Number::parse(text).is_none());
    let written_ms = parts.and_then(|it| Parts { zone: None, ..it }.ms(Zone::default()));
    written_ms.is_none_or(|ms| {
        i32::try_from(ms.div_euclid(MS_PER_DAY)).is_ok_and(|day| days.contains(&day))
    })
}
