//! Writes times in ISO 8601, and finds the times that a column would change. The sink cannot leave
//! this to the server: servers guess at `01/02/03`, accept `today`, and silently drop the parts
//! that a column lacks.

use weir_formats::time::{Clock, Order, Parts, Problem, TimeZone, Unit, Zone};
use weir_formats::{Number, short};

use super::Misfit;
use super::model::Spelling;
use super::zone::TableZone;
use weir_contract::schema;

const BAD_DATE: Misfit = Misfit::new(
    "the value does not have a format like 2024-01-31, with an optional time like 23:59:59.123 \
     and a zone like Z or +01:00",
    "convert other formats in a `map` step",
);
const BAD_TIME: Misfit = Misfit::new(
    "the time does not have a format like 23:59:59.123, with an optional zone like Z or +01:00",
    "",
);
const NEEDS_UNIT: Misfit = Misfit::new(
    "the sink needs a unit to read a number as a time",
    "set `time_unit` to s, ms, us or ns",
);
const NEEDS_ORDER: Misfit = Misfit::new(
    "the date starts with its day or its month, and that order differs between countries",
    "set `date_order` to dmy or mdy",
);
const OTHER_ORDER: Misfit = Misfit::new(
    "the order of day and month in the date does not match `date_order`",
    "",
);
const DATE_OR_COUNT: Misfit = Misfit::new(
    "the number may be a date with an hour, or a count since 1970",
    "write a date with minutes and seconds, such as 20240131235900, and set `time_unit` only for \
     a count",
);
const SMALL_NUMBER: Misfit = Misfit::new(
    "the number is not a plausible time",
    "convert a spreadsheet's day number in a `map` step, and set `time_unit` only for a count \
     since 1970",
);
const BAD_UNIT: Misfit = Misfit::new(
    "the time is outside the years 1 to 9999",
    "check `time_unit`",
);
const MAY_BE_DAYS: Misfit = Misfit::new(
    "with this `time_unit`, the number is a time near the start of 1970. If it has another unit, \
     such as days, set that in Parquet's `column_units`, or convert the number in a `map` step. \
     If the time is right, put the column in `round`",
    "",
);
const NO_CLOCK: Misfit = Misfit::roundable(
    "the column keeps only the date, and would drop the time of day",
    "to allow that, put the column in `round`",
);
const NO_ZONE: Misfit = Misfit::new(
    "the column would drop the time zone",
    "use a type with a time zone, or send the time in UTC",
);
const NO_OFFSET: Misfit = Misfit::new(
    "a time of day has no date that could select an offset of `time_zone`",
    "add the offset in a `map` step",
);
const BAD_YEAR: Misfit = Misfit::new("in UTC, the time is outside the years 1 to 9999", "");
const LEAP_SECOND: Misfit = Misfit::roundable(
    "the column cannot keep a leap second",
    "to truncate it, put the column in `round`",
);
/// The reason for rejecting a time whose seconds have more fractional digits than its column keeps.
pub const ROUNDED: Misfit = Misfit::roundable(
    "the time has more decimals than the column keeps, and would be rounded",
    "to allow that, put the column in `round`",
);

/// The format of a date or time column: the parts of a time that it keeps, and the configuration
/// keys that apply to it.
#[derive(Clone, Copy)]
pub struct Shape {
    /// Whether the column keeps the date.
    pub date: bool,
    /// Whether the column keeps the time of day.
    pub clock: bool,
    /// Whether the column needs a time zone. A value without one gets UTC, whatever the session's
    /// zone is.
    pub zone: bool,
    /// The number of fractional digits that the column keeps in its seconds, up to 9.
    pub decimals: usize,
    /// Whether to truncate what the column cannot keep. Unlike rounding, truncation never changes
    /// the date.
    pub round: bool,
    /// The unit of a time that is written as a number since 1970.
    pub unit: Option<Unit>,
    /// The order of day and month in dates such as `01/02/2024`.
    pub order: Option<Order>,
}

impl Shape {
    /// Returns the shape of a time column of the [table model](super::model).
    pub fn of(clock: schema::Clock, decimals: usize, round: bool, spelling: Spelling) -> Self {
        Self {
            date: clock != schema::Clock::TimeOfDay,
            clock: clock != schema::Clock::Date,
            zone: clock == schema::Clock::Utc,
            decimals,
            round,
            unit: spelling.time_unit,
            order: spelling.date_order,
        }
    }

    /// Fails if the value is not a time, or if the column would change it.
    pub fn check(self, value: &[u8]) -> Result<(), Misfit> {
        self.parse_kept(value).map(drop)
    }

    /// Appends the time in ISO 8601. An error is the reason for rejecting the record, and then
    /// nothing is appended. The server must still check the ranges of the month, the day and the
    /// other numbers.
    #[inline]
    pub fn write(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), Misfit> {
        match self.fast_path(value) {
            Some((kept, added)) => {
                short::append(out, kept);
                short::append(out, added.as_bytes());
            }
            None => out.extend_from_slice(self.read(value)?.to_string().as_bytes()),
        }
        Ok(())
    }

    /// Like [`Shape::write`], for a timestamp column without a zone that holds UTC. A time in
    /// another zone is converted.
    #[inline]
    pub fn write_utc(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), Misfit> {
        match self.write(value, out) {
            Err(NO_ZONE) if self.date => {}
            written => return written,
        }
        self.write_shifted(self.with_zone().read(value)?, |utc| utc, out)
    }

    /// Like [`Shape::write_utc`], for a column that holds instants. A time without an offset is
    /// read in `zone`.
    #[inline]
    pub fn write_instant(
        self,
        value: &[u8],
        zone: &TableZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        if zone.is_utc() || !self.clock {
            return self.write_utc(value, out);
        }
        let given = self.with_zone().parse_kept(value)?;
        if given.zone.is_some() {
            return self.write_utc(value, out);
        }
        let zone = zone.require()?;
        if self.date {
            self.write_shifted(given, |local| zone.to_utc(local), out)
        } else if schema::has_first_rules() {
            self.write(value, out)
        } else {
            Err(NO_OFFSET)
        }
    }

    /// Like [`Shape::write`], for a column that holds wall-clock times. A time with an offset is
    /// converted to `zone`.
    #[inline]
    pub fn write_local(
        self,
        value: &[u8],
        zone: &TableZone,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        if zone.is_utc() || !self.date || !self.clock {
            return self.write_utc(value, out);
        }
        let given = self.with_zone().parse_kept(value)?;
        if given.zone.is_none() {
            return self.write(value, out);
        }
        let zone = zone.require()?;
        self.write_shifted(given, |utc| utc + zone.offset_ms(utc), out)
    }

    fn with_zone(self) -> Self {
        Self { zone: true, ..self }
    }

    /// Appends a timestamp after `shift` has changed its milliseconds since 1970.
    fn write_shifted(
        self,
        given: Parts,
        shift: impl FnOnce(i64) -> i64,
        out: &mut Vec<u8>,
    ) -> Result<(), Misfit> {
        let ms = shift(given.ms(Zone::default()).ok_or(BAD_DATE)?);
        let shifted = Parts::from_number(ms.to_string().as_bytes(), Some(Unit::Milliseconds))
            .map_err(|_| BAD_YEAR)?;
        let clock = shifted
            .clock
            .zip(given.clock)
            .map(|(shifted, given)| Clock {
                nanos: given.nanos,
                ..shifted
            });
        let parts = Parts {
            date: shifted.date,
            clock,
            zone: self.zone.then(Zone::default),
        };
        out.extend_from_slice(parts.to_string().as_bytes());
        Ok(())
    }

    /// Whether the value is a time with an offset, or a number since 1970. Returns `None` if it is
    /// not a time.
    pub fn has_offset(self, value: &[u8]) -> Option<bool> {
        let lenient = Self {
            round: true,
            ..self.with_zone()
        };
        Some(lenient.parse_kept(value).ok()?.zone.is_some())
    }

    /// Converts a value to days since 1970, for a column that keeps only the date.
    pub fn days(self, value: &[u8]) -> Result<i32, Misfit> {
        Ok(self
            .parse_kept(value)?
            .date
            .ok_or(BAD_DATE)?
            .to_epoch_days())
    }

    /// Converts a value to microseconds since 1970 UTC, for a column that keeps the date, the time
    /// of day and the zone. A value without a time zone is read in `zone`.
    pub fn micros(self, value: &[u8], zone: &TimeZone) -> Result<i64, Misfit> {
        let parts = self.parse_kept(value)?;
        let ms = parts.ms(Zone::default()).ok_or(BAD_DATE)?;
        let ms = if parts.zone.is_some() {
            ms
        } else {
            zone.to_utc(ms)
        };
        Ok(ms * 1000
            + parts
                .clock
                .map_or(0, |clock| i64::from(clock.nanos / 1000 % 1000)))
    }

    /// Converts a value to microseconds since midnight, for a column that keeps only the time of
    /// day.
    pub fn micros_of_day(self, value: &[u8]) -> Result<i64, Misfit> {
        let Clock {
            hour,
            minute,
            second,
            nanos,
            ..
        } = self.parse_kept(value)?.clock.ok_or(BAD_TIME)?;
        Ok(i64::from((hour * 60 + minute) * 60 + second) * 1_000_000 + i64::from(nanos / 1000))
    }

    /// The fast path for an ISO 8601 value that fits the column. Returns the text to keep and a
    /// suffix to add, or `None` if the value needs the full parser.
    #[inline]
    fn fast_path(self, value: &[u8]) -> Option<(&[u8], &'static str)> {
        let after_date = if self.date {
            skip(value, b"9999-99-99")?
        } else {
            value
        };
        let clock = match after_date {
            [] if self.date => return Some((value, if self.zone { "T00:00Z" } else { "" })),
            [b'T' | b't' | b' ', clock @ ..] if self.date && self.clock => clock,
            _ if self.date => return None,
            clock => clock,
        };
        let rest = skip(clock, b"99:99")?;
        let zone = match skip(rest, b":59") {
            Some([b'.', digits @ ..]) => skip_fraction(digits, self.decimals)?,
            after_seconds => after_seconds.unwrap_or(rest),
        };
        let is_offset = |offset| {
            [&b"99:99"[..], b"99", b"9999"]
                .iter()
                .any(|form| matches!(skip(offset, form), Some([])))
        };
        match zone {
            [] => Some((value, if self.zone { "Z" } else { "" })),
            [b'Z' | b'z'] => Some((
                if self.zone {
                    value
                } else {
                    value.split_last()?.1
                },
                "",
            )),
            [b'+' | b'-', offset @ ..] if self.zone && is_offset(offset) => Some((value, "")),
            _ => None,
        }
    }

    /// Parses a time in any spelling, and returns the parts that the column keeps. A column that
    /// needs a zone gets UTC if the value has none.
    fn read(self, value: &[u8]) -> Result<Parts, Misfit> {
        self.parse_kept(value).map(|parts| Parts {
            zone: self.zone.then(|| parts.zone.unwrap_or_default()),
            ..parts
        })
    }

    /// Parses a time in any spelling, and returns the parts that the column keeps, with the zone as
    /// it was written. Fails if the column would change the time.
    fn parse_kept(self, value: &[u8]) -> Result<Parts, Misfit> {
        let value = without_zone_of_day(value);
        let is_number = self.date && Number::parse(value.trim_ascii()).is_some();
        let Parts {
            date,
            clock,
            zone: written,
        } = match Parts::parse_in(value, self.order)
            .filter(|parts| parts.date.is_some() == self.date)
        {
            _ if is_number && self.unit.is_some() => self.parse_epoch_number(value)?,
            Some(parts) => parts,
            None => return Err(self.why_unreadable(value)),
        };
        let clock = clock.unwrap_or_default();
        let zone = written.unwrap_or_default();
        let nanos = if clock.second > 59 {
            999_999_999
        } else {
            clock.nanos
        };
        let step = 10_u32.pow(9_u32.saturating_sub(self.decimals as u32));
        let kept = Clock {
            second: clock.second.min(59),
            nanos: nanos - nanos % step,
            is_cut: false,
            ..clock
        };
        if !self.clock && !self.round && (clock != Clock::default() || zone.minutes != 0) {
            return Err(NO_CLOCK);
        }
        if self.clock && !self.zone && zone.minutes != 0 {
            return Err(NO_ZONE);
        }
        if kept != clock && !self.round {
            return Err(if clock.second > 59 {
                LEAP_SECOND
            } else {
                ROUNDED
            });
        }
        Ok(Parts {
            date,
            clock: self.clock.then_some(kept),
            zone: written,
        })
    }

    /// Parses a number of `time_unit`s since 1970. A result within 60 days of 1970-01-01 suggests
    /// that the number has a coarser unit, and needs `round`.
    fn parse_epoch_number(self, value: &[u8]) -> Result<Parts, Misfit> {
        const SUSPICIOUS_DAYS: i32 = 60;
        let parts = Parts::from_number(value, self.unit).map_err(|_| BAD_UNIT)?;
        let is_early = value != b"0"
            && parts
                .date
                .is_some_and(|date| date.to_epoch_days().abs() < SUSPICIOUS_DAYS);
        if is_early && !self.round && !schema::has_first_rules() {
            return Err(MAY_BE_DAYS);
        }
        Ok(parts)
    }

    #[cold]
    fn why_unreadable(self, value: &[u8]) -> Misfit {
        let has_order = [Order::DayFirst, Order::MonthFirst]
            .iter()
            .any(|order| Parts::parse_in(value, Some(*order)).is_some());
        match Parts::from_number(value, None) {
            _ if !self.date => BAD_TIME,
            Ok(_) => NEEDS_UNIT,
            Err(Problem::Ambiguous(_)) => DATE_OR_COUNT,
            Err(Problem::Unreadable) if has_order && Parts::parse(value).is_none() => {
                self.order.map_or(NEEDS_ORDER, |_| OTHER_ORDER)
            }
            Err(Problem::Unreadable) => BAD_DATE,
            Err(Problem::NeedsUnit | Problem::Year | Problem::YearInUnit) => SMALL_NUMBER,
        }
    }
}

/// Removes the `Z` from a date such as `2024-02-29Z`, which Debezium's mode `isostring` writes. Any
/// other value is returned unchanged.
pub fn without_zone_of_day(value: &[u8]) -> &[u8] {
    value
        .strip_suffix(b"Z")
        .filter(|day| skip(day, b"9999-99-99") == Some(&[]))
        .unwrap_or(value)
}

/// Returns `infinity` or `-infinity` if the value is PostgreSQL's infinite time, either as that
/// word or as the distant year that Debezium turns it into.
pub fn infinity(value: &[u8]) -> Option<&'static str> {
    let (word, size) = match value {
        [b'-', size @ ..] => ("-infinity", size),
        [b'+', size @ ..] | size => ("infinity", size),
    };
    let is_far = || {
        ["5877611-06-2", "292278994-08-1", "292275055-05-1"]
            .iter()
            .any(|day| size.starts_with(day.as_bytes()))
    };
    let has_sign = size.len() < value.len();
    (size.eq_ignore_ascii_case(b"infinity") || (has_sign && is_far())).then_some(word)
}

/// Skips the fractional digits at the start of `text`, and returns the rest. Returns `None` if a
/// digit after the first `decimals` is not zero.
#[inline]
pub fn skip_fraction(text: &[u8], decimals: usize) -> Option<&[u8]> {
    let (digits, rest) =
        text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count());
    digits
        .iter()
        .skip(decimals)
        .all(|digit| *digit == b'0')
        .then_some(rest)
}

/// Skips a prefix of `text` that matches `form`, and returns the rest. A digit in `form` matches
/// any digit up to itself, so `59` matches a minute.
#[inline(always)]
fn skip<'a>(text: &'a [u8], form: &[u8]) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(form.len())?;
    start
        .iter()
        .zip(form)
        .all(|(byte, most)| {
            if most.is_ascii_digit() {
                (b'0'..=*most).contains(byte)
            } else {
                byte == most
            }
        })
        .then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_in_another_zone_becomes_utc_with_all_its_digits() {
        let shape = Shape {
            date: true,
            clock: true,
            zone: false,
            decimals: 6,
            round: false,
            unit: None,
            order: None,
        };
        for (value, expected) in [
            (
                "1970-01-01T00:30:00.123456+01:00",
                Ok("1969-12-31T23:30:00.123456"),
            ),
            ("2024-02-29T12:00:00Z", Ok("2024-02-29T12:00:00")),
            ("2024-02-29T12:00:00.1234567+01:00", Err(ROUNDED)),
            ("9999-12-31T23:30:00-01:00", Err(BAD_YEAR)),
        ] {
            let mut out = Vec::new();
            assert_eq!(
                shape.write_utc(value.as_bytes(), &mut out).map(|()| &*out),
                expected.map(str::as_bytes),
                "{value}"
            );
        }
    }

    #[test]
    fn a_zone_shifts_only_the_times_that_need_it() -> Result<(), Misfit> {
        let east = TableZone::of_files(Some("+08:00".parse().map_err(|_| "not a zone")?));
        let unknown = TableZone::of_files(None);
        for (clock, value, in_the_east, needs_zone) in [
            (
                schema::Clock::Utc,
                "2026-03-01 04:00:00.5",
                "2026-02-28T20:00:00.5+00:00",
                true,
            ),
            (
                schema::Clock::Utc,
                "2026-03-01",
                "2026-02-28T16:00:00+00:00",
                true,
            ),
            (
                schema::Clock::Utc,
                "2026-03-01T04:00:00Z",
                "2026-03-01T04:00:00Z",
                false,
            ),
            (
                schema::Clock::Local,
                "2026-03-01T20:00:00Z",
                "2026-03-02T04:00:00",
                true,
            ),
            (
                schema::Clock::Local,
                "2026-03-01 20:00:00",
                "2026-03-01 20:00:00",
                false,
            ),
            (schema::Clock::Date, "2026-03-01", "2026-03-01", false),
        ] {
            let shape = Shape::of(clock, 6, false, Spelling::default());
            let write = |zone| {
                let mut out = Vec::new();
                let written = if shape.zone {
                    shape.write_instant(value.as_bytes(), zone, &mut out)
                } else {
                    shape.write_local(value.as_bytes(), zone, &mut out)
                };
                written.map(|()| String::from_utf8_lossy(&out).into_owned())
            };
            assert_eq!(write(&east)?, in_the_east);
            assert_eq!(write(&unknown).is_err(), needs_zone, "{value}");
        }
        Ok(())
    }

    #[test]
    fn the_fast_path_agrees_with_the_shared_reader() {
        let mut compared = 0;
        for (date, clock, zone) in [
            (true, false, false),
            (true, true, false),
            (true, true, true),
            (false, true, false),
            (false, true, true),
        ] {
            let shape = Shape {
                date,
                clock,
                zone,
                decimals: 3,
                round: false,
                unit: None,
                order: None,
            };
            for day in ["", "2024-02-29", "2024-02-29T", "2024-02-29 "] {
                for time in [
                    "",
                    "00:00",
                    "23:59:59",
                    "23:59:60",
                    "10:00:00.1230",
                    "10:00:00.1234",
                ] {
                    for offset in ["", "Z", "+01", "-0130", "+00:00", " UTC"] {
                        let value = format!("{day}{time}{offset}");
                        let Some((kept, added)) = shape.fast_path(value.as_bytes()) else {
                            continue;
                        };
                        let parts = shape.read(value.as_bytes());
                        assert!(
                            parts.is_ok()
                                && parts == shape.read(&[kept, added.as_bytes()].concat()),
                            "{value}"
                        );
                        compared += 1;
                    }
                }
            }
        }
        assert!(compared > 50);
    }
}
