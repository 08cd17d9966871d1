//! Spells the values of a Parquet column, as the other decoders do. The host reads the files.

pub use super::temporal::Unit;
use super::temporal::{self, Temporal};
use super::{Bytes, describe, scalar};
use crate::json;
use crate::types::Type;

/// The Julian day of 1970-01-01.
const JULIAN_1970: i64 = 2_440_588;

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
}

impl Meaning {
    /// The type of its JSON. `plain` is that of the stored values.
    pub fn kind(self, plain: Type) -> Type {
        match self {
            Self::Unsigned if plain == Type::Int => Type::Long,
            Self::Unsigned => Type::Decimal(20, 0),
            Self::Text | Self::Interval => Type::String,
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
            (_, Some(temporal)) => temporal.write(value, out),
            (Self::Decimal(_, scale), _) => scalar::write_scaled(
                value < 0,
                digits.format(value.unsigned_abs()),
                scale.into(),
                out,
            )?,
            (Self::Unsigned, _) => {
                out.extend_from_slice(digits.format(value.cast_unsigned()).as_bytes())
            }
            _ => out.extend_from_slice(digits.format(value).as_bytes()),
        }
        Ok(())
    }

    /// Appends stored bytes. After an error, they are appended in base64.
    #[inline]
    pub fn write_bytes(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
        self.write_meant(value, out)
            .inspect_err(|_| Bytes::Base64.write(value, out))
    }

    #[inline]
    fn write_meant(self, value: &[u8], out: &mut Vec<u8>) -> Result<(), &'static str> {
        let text = || json::utf8(value).map_err(|_| "its text is not UTF-8");
        let wrong_length = |_| "its value has the wrong length";
        match self {
            Self::Text => json::write_text(text()?, out),
            Self::Document if super::checked_json(value).is_ok() => json::write_compact(value, out),
            Self::Document => json::write_text(text()?, out),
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
            Self::Date => Some(Temporal::Date),
            Self::Time(unit) => Some(Temporal::Time(unit)),
            Self::Instant(unit) => Some(Temporal::Instant(unit)),
            Self::Local(unit) => Some(Temporal::Local(unit)),
            _ => None,
        }
    }
}

/// Appends a float of 32 or 64 bits.
pub fn write_float<F: Copy + Into<f64> + serde::Serialize>(float: F, out: &mut Vec<u8>) {
    scalar::write_float(float, out);
}

/// Appends an INT96 timestamp. Spark and Hive mean UTC.
pub fn write_int96(julian_day: i32, nanos: i64, out: &mut Vec<u8>) {
    temporal::write_far_instant(i64::from(julian_day) - JULIAN_1970, nanos, out);
}
