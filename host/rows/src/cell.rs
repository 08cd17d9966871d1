//! A checked value, and its one form in a column's buffer and in JSON.

use std::borrow::Cow;
use std::io::Write as _;

use chrono::DateTime;
use data_encoding::BASE64;
use weir_contract::schema::Clock;
use weir_formats::json;

pub(crate) const MICROS_PER_DAY: i64 = 86_400_000_000;

/// A value that its column holds unchanged.
pub(crate) enum Cell<'a> {
    Boolean(bool),
    /// A value of a signed or an unsigned column.
    Integer(i128),
    /// A number in JSON's syntax.
    Decimal(Cow<'a, [u8]>),
    Float(f32),
    Double(f64),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    /// A valid JSON value, which may have spaces and line feeds.
    Json(&'a [u8]),
    /// Microseconds since 1970, or since midnight for a time of day.
    Time(Clock, i64),
}

impl Cell<'_> {
    /// Appends the bytes that the value has in a column's buffer. A boolean gets a whole byte here.
    pub(crate) fn write_binary(&self, out: &mut Vec<u8>) {
        match self {
            Self::Boolean(truth) => out.push((*truth).into()),
            // The lowest 64 bits are right for both signed and unsigned columns.
            Self::Integer(integer) => out.extend((*integer as u64).to_le_bytes()),
            Self::Float(float) => out.extend(float.to_le_bytes()),
            Self::Double(double) => out.extend(double.to_le_bytes()),
            Self::Text(text) => out.extend_from_slice(text.as_bytes()),
            Self::Decimal(bytes) | Self::Bytes(bytes) => out.extend_from_slice(bytes),
            Self::Json(document) => json::write_compact(document, out),
            Self::Time(Clock::Date, micros) => {
                out.extend((micros.div_euclid(MICROS_PER_DAY) as i32).to_le_bytes());
            }
            Self::Time(_, micros) => out.extend(micros.to_le_bytes()),
        }
    }

    /// Appends the value as JSON. Writing to a vector cannot fail, so those results are ignored.
    pub(crate) fn write_json(&self, out: &mut Vec<u8>) {
        match self {
            Self::Boolean(truth) => out.extend_from_slice(if *truth { b"true" } else { b"false" }),
            Self::Integer(integer) => {
                out.extend_from_slice(itoa::Buffer::new().format(*integer).as_bytes())
            }
            Self::Float(float) if float.is_finite() => _ = serde_json::to_writer(out, float),
            Self::Double(double) if double.is_finite() => _ = serde_json::to_writer(out, double),
            Self::Float(float) => json::write_text(non_finite((*float).into()), out),
            Self::Double(double) => json::write_text(non_finite(*double), out),
            Self::Text(text) => json::write_text(text, out),
            Self::Bytes(bytes) => json::write_text(&BASE64.encode(bytes), out),
            Self::Decimal(_) | Self::Json(_) => self.write_binary(out),
            Self::Time(clock, micros) => {
                let time = DateTime::from_timestamp_micros(*micros)
                    .unwrap_or_default()
                    .naive_utc();
                _ = match clock {
                    Clock::Date => write!(out, "\"{:?}\"", time.date()),
                    Clock::TimeOfDay => write!(out, "\"{:?}\"", time.time()),
                    Clock::Local => write!(out, "\"{time:?}\""),
                    Clock::Utc => write!(out, "\"{time:?}Z\""),
                };
            }
        }
    }
}

/// The word for NaN or an infinity.
pub(crate) fn non_finite(number: f64) -> &'static str {
    match number {
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => "NaN",
    }
}
