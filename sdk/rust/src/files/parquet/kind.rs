//! The types of columns, and how Parquet stores them.

use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::Result;
use parquet::schema::types::Type;
use weir_formats::types::WIDE_PRECISION;

use crate::schema::{self, Clock};

/// The most digits of a decimal that fits 32 and 64 bits.
const INT32_PRECISION: u8 = 9;
const INT64_PRECISION: u8 = 18;
/// The size of a wider decimal.
pub(super) const WIDE_BYTES: usize = size_of::<i128>();

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    /// `limit` is 10 to the power of `precision`.
    Decimal {
        precision: u8,
        scale: u8,
        limit: u128,
        /// Its size, if it does not fit 64 bits.
        wide_bytes: u8,
    },
    String,
    /// Days since 1970.
    Date,
    /// Microseconds since 1970 UTC.
    Timestamp,
    /// The same for a clock without a zone.
    LocalTimestamp,
    /// Stored as a string, because several engines cannot read Parquet's own type for JSON.
    Json,
    /// Microseconds since midnight.
    Time,
    Bytes {
        is_hex: bool,
        length: Option<usize>,
    },
    Uuid,
    /// A list, a map or a struct, with its index among the table's trees.
    Nested(usize),
    /// It has no cell.
    Unsupported,
}

impl Kind {
    /// For a single value. Most engines read no wider decimal, so that becomes text.
    pub(super) fn of(kind: &schema::Type) -> Self {
        use schema::Type as Given;
        match *kind {
            Given::Boolean => Self::Boolean,
            Given::Int => Self::Int,
            Given::Long => Self::Long,
            Given::Float => Self::Float,
            Given::Double => Self::Double,
            Given::Decimal(digits @ ..=WIDE_PRECISION, scale) => Self::Decimal {
                precision: digits as u8,
                scale: scale as u8,
                limit: 10_u128.pow(digits.into()),
                wide_bytes: WIDE_BYTES as u8,
            },
            Given::Decimal(..) | Given::AnyDecimal | Given::String => Self::String,
            Given::Bytes | Given::HexBytes => Self::Bytes {
                is_hex: *kind == Given::HexBytes,
                length: None,
            },
            Given::Uuid => Self::Uuid,
            Given::Time(Clock::Date, _) => Self::Date,
            Given::Time(Clock::TimeOfDay, _) => Self::Time,
            Given::Time(Clock::Utc, _) => Self::Timestamp,
            Given::Time(Clock::Local, _) => Self::LocalTimestamp,
            Given::Json | Given::List(_) | Given::Map(_) | Given::Struct(_) => Self::Json,
        }
    }

    #[inline]
    pub(super) fn physical(self) -> Physical {
        match self {
            Self::Boolean => Physical::BOOLEAN,
            Self::Int
            | Self::Date
            | Self::Decimal {
                precision: ..=INT32_PRECISION,
                ..
            } => Physical::INT32,
            Self::Long
            | Self::Time
            | Self::Timestamp
            | Self::LocalTimestamp
            | Self::Decimal {
                precision: ..=INT64_PRECISION,
                ..
            } => Physical::INT64,
            Self::Decimal { .. }
            | Self::Uuid
            | Self::Bytes {
                length: Some(_), ..
            } => Physical::FIXED_LEN_BYTE_ARRAY,
            Self::Float => Physical::FLOAT,
            Self::Double => Physical::DOUBLE,
            Self::String
            | Self::Json
            | Self::Bytes { .. }
            | Self::Nested(_)
            | Self::Unsupported => Physical::BYTE_ARRAY,
        }
    }

    /// The bytes of each value. `None` if a value has its length before it.
    pub(super) fn width(self) -> Option<usize> {
        match (self.physical(), self) {
            (Physical::BOOLEAN, _) => Some(1),
            (Physical::INT32 | Physical::FLOAT, _) => Some(4),
            (Physical::INT64 | Physical::DOUBLE, _) => Some(8),
            (_, Self::Decimal { wide_bytes, .. }) => Some(wide_bytes.into()),
            (_, Self::Uuid) => Some(WIDE_BYTES),
            (_, Self::Bytes { length, .. }) => length,
            _ => None,
        }
    }

    /// A column of this type.
    pub(super) fn field(self, name: &str, id: Option<i32>, repetition: Repetition) -> Result<Type> {
        let length = self
            .width()
            .filter(|_| self.physical() == Physical::FIXED_LEN_BYTE_ARRAY)
            .map_or(-1, |bytes| bytes as i32);
        let field = Type::primitive_type_builder(name, self.physical())
            .with_id(id)
            .with_repetition(repetition)
            .with_length(length);
        match self {
            Self::Boolean
            | Self::Int
            | Self::Long
            | Self::Float
            | Self::Double
            | Self::Bytes { .. }
            | Self::Nested(_)
            | Self::Unsupported => field,
            Self::Time => field.with_logical_type(Some(LogicalType::time(false, TimeUnit::MICROS))),
            Self::Uuid => field.with_logical_type(Some(LogicalType::Uuid)),
            Self::String | Self::Json => field.with_logical_type(Some(LogicalType::String)),
            Self::Date => field.with_logical_type(Some(LogicalType::Date)),
            Self::Timestamp | Self::LocalTimestamp => field.with_logical_type(Some(
                LogicalType::timestamp(self == Self::Timestamp, TimeUnit::MICROS),
            )),
            Self::Decimal {
                precision, scale, ..
            } => {
                let precision = precision.into();
                let scale = scale.into();
                field
                    .with_logical_type(Some(LogicalType::decimal(scale, precision)))
                    .with_precision(precision)
                    .with_scale(scale)
            }
        }
        .build()
    }
}
