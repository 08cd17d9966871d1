//! Spells the values of a Parquet column, as the other decoders do. The host reads the files.

pub use super::temporal::Unit;
use super::temporal::{self, Temporal};
use super::{Bytes, describe, scalar};
use crate::types::Type;
use crate::{json, short};

/// The Julian day of 1970-01-01.
const JULIAN_1970: i64 = 2_440_588;
/// The first day of the Gregorian calendar, 1582-10-15, in days since 1970.
const FIRST_GREGORIAN_DAY: i64 = -141_427;

/// What the stored values of a column mean.
#[derive(Clone, Copy, Debug)]
pub enum Meaning {
    /// Just what is stored.
    Plain,
    /// An integer without a sign.
    Unsigned,
    /// UTF-8.
    Text,
    /// JSON text.
    Document,
    /// 16 bytes.
    Uuid,
    /// Months, days and milliseconds.
    Interval,
    /// Its digits, and how many of them are decimals.
    Decimal(i32, i32),
    /// Days since 1970.
    Date,
    /// Since midnight.
    Time(Unit),
    /// Since 1970 in UTC.
    Instant(Unit),
    /// Since 1970, without a zone.
    Local(Unit),
    /// Like `Date`, but days before 1582-10-15 are in the Julian calendar, as older Spark writes.
    JulianDate,
    /// Like `Instant`, with the same calendar.
    JulianInstant(Unit),
    /// A duration in units of this many nanoseconds.
    Duration(u32),
    /// A duration in months.
    Months,
}

impl Meaning {
    /// The type of its JSON. `plain` is that of the stored values.
    pub fn kind(self, plain: Type) -> Type {
        match self {
            Self::Unsigned if plain == Type::Int => Type::Long,
            Self::Unsigned => Type::Decimal(20, 0),
            Self::Text | Self::Interval | Self::Duration(_) | Self::Months => Type::String,
            Self::Document => Type::Json,
            Self::Uuid => Type::Uuid,
            Self::Decimal(digits, scale) => describe::decimal(Some(digits.into()), scale.into()),
            _ => self.temporal().map_or(plain, Temporal::kind),
        }
    }

    /// Appends a stored integer. Extend an unsigned one with zeros.
    #[inline]
    pub fn write_integer(self, value: i64, out: &mut Vec<u8>) -> Result<(), &'static str> {
        let mut digits = itoa::Buffer::new();
        match (self, self.temporal()) {
            (Self::JulianDate, _) => Temporal::Date.write(from_julian(value), out),
            (Self::JulianInstant(unit), _) => {
                let per_day = 86_400 * 10_i64.pow(unit as u32);
                let day = value.div_euclid(per_day);
                let shift = (from_julian(day) - day) * per_day;
                Temporal::Instant(unit).write(value.saturating_add(shift), out);
            }
            (_, Some(temporal)) => temporal.write(value, out),
            // All units get nine decimals, so that equal durations from two files are equal text.
            (Self::Duration(unit_nanos), _) => {
                let nanos = u128::from(value.unsigned_abs()) * u128::from(unit_nanos);
                let sign = if value < 0 { "-" } else { "" };
                let text = format!(
                    "PT{sign}{}.{:09}S",
                    nanos / 1_000_000_000,
                    nanos % 1_000_000_000
                );
                json::write_text(&text, out);
            }
            (Self::Months, _) => json::write_text(&format!("P{value}M"), out),
            (Self::Decimal(_, scale), _) => scalar::write_scaled(
                value < 0,
                digits.format(value.unsigned_abs()),
                scale.into(),
                out,
            )?,
            (Self::Unsigned, _) => {
                short::append(out, digits.format(value.cast_unsigned()).as_bytes())
            }
            _ => short::append(out, digits.format(value).as_bytes()),
        }
        Ok(())
    }

    /// Appends an INT96 timestamp. Spark and Hive mean UTC.
    pub fn write_int96(self, julian_day: i32, nanos: i64, out: &mut Vec<u8>) {
        let day = i64::from(julian_day) - JULIAN_1970;
        let is_julian = matches!(self, Self::JulianInstant(_));
        temporal::write_far_instant(if is_julian { from_julian(day) } else { day }, nanos, out);
    }

    /// Appends stored bytes. After an error, they are appended in base64.
    #[inline]
    pub fn write_bytes(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
        self.write_meant(value, out)
            .inspect_err(|_| Bytes::Base64.write(value, out))
    }

    #[inline]
    fn write_meant(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
        let wrong_length = |_| "its value has the wrong length";
        match self {
            Self::Document if super::checked_json(value).is_ok() => json::write_compact(value, out),
            Self::Text | Self::Document => {
                json::write_utf8(value, out).ok_or("its text is not UTF-8")?
            }
            Self::Decimal(_, scale) => scalar::write_decimal(value, scale.into(), out)?,
            Self::Uuid => json::write_text(
                &crate::spell_uuid(u128::from_be_bytes(value.try_into().map_err(wrong_length)?)),
                out,
            ),
            Self::Interval => {
                temporal::write_interval(value.as_chunks().0.try_into().map_err(wrong_length)?, out)
            }
            _ => Bytes::Base64.write(value, out),
        }
        Ok(())
    }

    #[inline]
    fn temporal(self) -> Option<Temporal> {
        match self {
            Self::Date | Self::JulianDate => Some(Temporal::Date),
            Self::Time(unit) => Some(Temporal::Time(unit)),
            Self::Instant(unit) | Self::JulianInstant(unit) => Some(Temporal::Instant(unit)),
            Self::Local(unit) => Some(Temporal::Local(unit)),
            _ => None,
        }
    }
}

/// Appends a float of 32 or 64 bits.
pub fn write_float<F: Copy + Into<f64> + serde::Serialize>(float: F, out: &mut Vec<u8>) {
    scalar::write_float(float, out);
}

/// Returns the day that has the same year, month and day of the month in the Gregorian calendar as
/// `day` had in the calendar of its time. A leap day that only the Julian calendar has becomes 1
/// March, as in Spark.
fn from_julian(day: i64) -> i64 {
    /// The days from 1 March of the year 0 to 1970, in the Julian calendar.
    const JULIAN_DAYS_TO_1970: i64 = 719_470;
    const FOUR_YEARS: i64 = 1461;
    if day >= FIRST_GREGORIAN_DAY {
        return day;
    }
    // A year that begins in March ends with its leap day.
    let year = (4 * (day + JULIAN_DAYS_TO_1970) + 3).div_euclid(FOUR_YEARS);
    day + 2 - year.div_euclid(100) + year.div_euclid(400)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_days_and_durations_mean_what_their_writer_meant() {
        for (meaning, value, expected) in [
            (Meaning::JulianDate, -719_164, "0001-01-01"),
            (Meaning::JulianDate, -171_595, "1500-03-01"),
            (Meaning::JulianDate, -171_597, "1500-02-28"),
            (Meaning::JulianDate, -141_428, "1582-10-04"),
            (Meaning::JulianDate, -141_427, "1582-10-15"),
            (
                Meaning::JulianInstant(Unit::Milli),
                -719_164 * 86_400_000 + 1,
                "0001-01-01T00:00:00.001Z",
            ),
            (Meaning::Duration(1), 90_000_000_000, "PT90.000000000S"),
            (Meaning::Duration(1000), 90_000_000, "PT90.000000000S"),
            (Meaning::Duration(1_000_000), -1500, "PT-1.500000000S"),
            (Meaning::Months, 14, "P14M"),
        ] {
            let mut out = Vec::new();
            assert_eq!(meaning.write_integer(value, &mut out), Ok(()));
            assert_eq!(String::from_utf8_lossy(&out), format!("\"{expected}\""));
        }
    }
}
