//! Spells the dates, times and durations that travel as integers, by ISO 8601. A fraction has as
//! many digits as its unit.

use chrono::{Datelike as _, NaiveDate};

use crate::short::append;
use crate::types::{Clock, Type};

const DAY_SECONDS: i64 = 86_400;
/// The calendar repeats after 400 years.
const CYCLE_DAYS: i64 = 146_097;
/// The number of 1970-01-01, if 0001-01-01 is day 1.
const EPOCH_DAY: i32 = 719_163;

/// Debezium's stand-ins for PostgreSQL's `-infinity` and `infinity`, from its
/// `PostgresValueConverter`. In finer units, it sends the least and the greatest `i64`.
const INFINITE_DAYS: (i64, i64) = (-2_147_472_691, 2_146_033_979);
const INFINITE_TIMESTAMPS: (i64, i64) = (-9_223_372_036_832_400_000, 9_223_372_036_825_200_000);

/// A part of a second, as its number of decimals.
#[derive(Clone, Copy, Debug)]
#[expect(missing_docs, reason = "their names say it")]
pub enum Unit {
    Milli = 3,
    Micro = 6,
    Nano = 9,
}

/// What an integer counts.
#[derive(Clone, Copy, Debug)]
pub(super) enum Temporal {
    Date,
    /// From midnight. MySQL's times can be negative, or longer than a day.
    Time(Unit),
    /// From 1970 in UTC.
    Instant(Unit),
    /// From 1970, without a zone.
    Local(Unit),
    Duration(Unit),
    /// A date that may be infinite.
    DebeziumDate,
    /// A local timestamp that may be infinite.
    DebeziumLocal(Unit),
}

impl Temporal {
    /// By the name of a Kafka Connect schema.
    pub(super) fn of_connect(name: &str) -> Option<Self> {
        Some(match name {
            "org.apache.kafka.connect.data.Date" => Self::Date,
            "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => {
                Self::Time(Unit::Milli)
            }
            "org.apache.kafka.connect.data.Timestamp" => Self::Instant(Unit::Milli),
            "io.debezium.time.Date" => Self::DebeziumDate,
            "io.debezium.time.MicroTime" => Self::Time(Unit::Micro),
            "io.debezium.time.NanoTime" => Self::Time(Unit::Nano),
            "io.debezium.time.Timestamp" => Self::DebeziumLocal(Unit::Milli),
            "io.debezium.time.MicroTimestamp" => Self::DebeziumLocal(Unit::Micro),
            "io.debezium.time.NanoTimestamp" => Self::DebeziumLocal(Unit::Nano),
            "io.debezium.time.MicroDuration" => Self::Duration(Unit::Micro),
            "io.debezium.time.NanoDuration" => Self::Duration(Unit::Nano),
            _ => return None,
        })
    }

    /// By an Avro type and its `logicalType`.
    pub(super) fn of_avro(kind: &str, logical: &str) -> Option<Self> {
        Some(match (kind, logical) {
            ("int", "date") => Self::Date,
            ("int", "time-millis") => Self::Time(Unit::Milli),
            ("long", "time-micros") => Self::Time(Unit::Micro),
            ("long", "timestamp-millis") => Self::Instant(Unit::Milli),
            ("long", "timestamp-micros") => Self::Instant(Unit::Micro),
            ("long", "timestamp-nanos") => Self::Instant(Unit::Nano),
            ("long", "local-timestamp-millis") => Self::Local(Unit::Milli),
            ("long", "local-timestamp-micros") => Self::Local(Unit::Micro),
            ("long", "local-timestamp-nanos") => Self::Local(Unit::Nano),
            _ => return None,
        })
    }

    pub(super) fn kind(self) -> Type {
        Type::time(match self {
            Self::Date | Self::DebeziumDate => Clock::Date,
            Self::Instant(_) => Clock::Utc,
            Self::Local(_) | Self::DebeziumLocal(_) => Clock::Local,
            Self::Time(_) => Clock::TimeOfDay,
            Self::Duration(_) => return Type::String,
        })
    }

    /// Appends a JSON string.
    pub(super) fn write(self, count: i64, out: &mut Vec<u8>) {
        let is_infinite = |(low, high)| count <= low || count >= high;
        let infinity = if count < 0 { "-infinity" } else { "infinity" }.as_bytes();
        out.push(b'"');
        match self {
            Self::DebeziumDate if is_infinite(INFINITE_DAYS) => out.extend_from_slice(infinity),
            Self::DebeziumLocal(_) if is_infinite(INFINITE_TIMESTAMPS) => {
                out.extend_from_slice(infinity)
            }
            Self::Date | Self::DebeziumDate => date(count, out),
            Self::Local(unit) | Self::DebeziumLocal(unit) => timestamp(count, unit, out),
            Self::Instant(unit) => {
                timestamp(count, unit, out);
                out.push(b'Z');
            }
            Self::Time(unit) => {
                out.extend((count < 0).then_some(b'-'));
                clock(count.unsigned_abs(), unit, out);
            }
            Self::Duration(unit) => {
                out.extend_from_slice(if count < 0 { b"PT-" } else { b"PT" });
                padded(count.unsigned_abs() / unit.per_second(), 1, out);
                out.push(b'.');
                padded(count.unsigned_abs() % unit.per_second(), unit as usize, out);
                out.push(b'S');
            }
        }
        out.push(b'"');
    }
}

impl Unit {
    fn per_second(self) -> u64 {
        10_u64.pow(self as u32)
    }

    /// The whole seconds of a count, and the rest. Dividing by a constant is several times as fast.
    fn split(self, count: i64) -> (i64, u64) {
        let by = |size: i64| (count.div_euclid(size), count.rem_euclid(size) as u64);
        match self {
            Self::Milli => by(1_000),
            Self::Micro => by(1_000_000),
            Self::Nano => by(1_000_000_000),
        }
    }
}

/// Appends an instant whose nanoseconds may exceed 64 bits, as a JSON string.
pub(super) fn write_far_instant(days: i64, nanos: i64, out: &mut Vec<u8>) {
    let per_day = DAY_SECONDS * Unit::Nano.per_second().cast_signed();
    out.push(b'"');
    date(days + nanos.div_euclid(per_day), out);
    out.push(b'T');
    clock(nanos.rem_euclid(per_day).unsigned_abs(), Unit::Nano, out);
    out.extend_from_slice(b"Z\"");
}

/// Appends months, days and milliseconds, as a JSON string.
pub(super) fn write_interval(parts: [[u8; 4]; 3], out: &mut Vec<u8>) {
    let [months, days, ms] = parts.map(u32::from_le_bytes);
    out.extend_from_slice(
        format!("\"P{months}M{days}DT{}.{:03}S\"", ms / 1000, ms % 1000).as_bytes(),
    );
}

/// A year outside 0 to 9999 has a sign.
fn date(days: i64, out: &mut Vec<u8>) {
    let in_cycle =
        NaiveDate::from_num_days_from_ce_opt(EPOCH_DAY + days.rem_euclid(CYCLE_DAYS) as i32)
            .unwrap_or_default();
    let year = i64::from(in_cycle.year()) + days.div_euclid(CYCLE_DAYS) * 400;
    if !(0..=9999).contains(&year) {
        out.push(if year < 0 { b'-' } else { b'+' });
    }
    padded(year.unsigned_abs(), 4, out);
    let [month, day] = [in_cycle.month(), in_cycle.day()].map(|it| two_digits(it.into()));
    out.extend([b'-', month[0], month[1], b'-', day[0], day[1]]);
}

fn timestamp(count: i64, unit: Unit, out: &mut Vec<u8>) {
    let (seconds, fraction) = unit.split(count);
    date(seconds.div_euclid(DAY_SECONDS), out);
    out.push(b'T');
    let of_day = seconds.rem_euclid(DAY_SECONDS).unsigned_abs();
    write_clock(of_day, fraction, unit, out);
}

fn clock(count: u64, unit: Unit, out: &mut Vec<u8>) {
    let per_second = unit.per_second();
    write_clock(count / per_second, count % per_second, unit, out);
}

fn write_clock(seconds: u64, fraction: u64, unit: Unit, out: &mut Vec<u8>) {
    padded(seconds / 3600, 2, out);
    let [minute, second] = [seconds / 60 % 60, seconds % 60].map(two_digits);
    out.extend([b':', minute[0], minute[1], b':', second[0], second[1], b'.']);
    padded(fraction, unit as usize, out);
}

fn two_digits(number: u64) -> [u8; 2] {
    [b'0' + (number / 10) as u8, b'0' + (number % 10) as u8]
}

/// Appends a number with at least `width` digits, which is at most 9.
#[inline(always)]
fn padded(number: u64, width: usize, out: &mut Vec<u8>) {
    let mut buffer = itoa::Buffer::new();
    // Behind a leading 1, a short number has exactly `width` digits.
    let one = 10_u64.pow(width as u32);
    let (number, skipped) = if number < one {
        (number + one, 1)
    } else {
        (number, 0)
    };
    append(out, buffer.format(number).as_bytes().split_at(skipped).1);
}
