//! The types of columns, and how Parquet stores them.

use parquet::basic::{LogicalType, Repetition, TimeUnit, Type as Physical};
use parquet::errors::Result;
use parquet::schema::types::Type;

/// The most digits of a decimal, and of one that fits 32 and 64 bits.
const MAX_PRECISION: u8 = 38;
const INT32_PRECISION: u8 = 9;
const INT64_PRECISION: u8 = 18;
/// The size of a wider decimal.
pub(super) const WIDE_BYTES: usize = size_of::<i128>();

pub(super) const NAMES: &str = "boolean, int, long, float, double, decimal(p,s), string, date, timestamp, local_timestamp or json";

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
}

impl Kind {
    /// The error says what to write instead.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        Ok(match text {
            "boolean" => Self::Boolean,
            "int" => Self::Int,
            "long" => Self::Long,
            "float" => Self::Float,
            "double" => Self::Double,
            "string" => Self::String,
            "date" => Self::Date,
            "timestamp" => Self::Timestamp,
            "local_timestamp" => Self::LocalTimestamp,
            "json" => Self::Json,
            _ if text.starts_with("decimal") => Self::decimal(text).ok_or_else(|| {
                format!(
                    "write for example \"decimal(12,2)\", in quotes: 1 to {MAX_PRECISION} digits in all, and how many of them are decimals"
                )
            })?,
            _ => return Err(format!("write {NAMES}")),
        })
    }

    fn decimal(text: &str) -> Option<Self> {
        let (precision, scale) = text.strip_prefix("decimal(")?.strip_suffix(')')?.split_once(',')?;
        let (precision, scale): (u8, u8) = (precision.trim().parse().ok()?, scale.trim().parse().ok()?);
        let fits = (1..=MAX_PRECISION).contains(&precision) && scale <= precision;
        fits.then(|| Self::Decimal { precision, scale, limit: 10_u128.pow(precision.into()) })
    }

    #[inline]
    pub(super) fn physical(self) -> Physical {
        match self {
            Self::Boolean => Physical::BOOLEAN,
            Self::Int | Self::Date | Self::Decimal { precision: ..=INT32_PRECISION, .. } => Physical::INT32,
            Self::Long | Self::Timestamp | Self::LocalTimestamp | Self::Decimal { precision: ..=INT64_PRECISION, .. } => Physical::INT64,
            Self::Decimal { .. } => Physical::FIXED_LEN_BYTE_ARRAY,
            Self::Float => Physical::FLOAT,
            Self::Double => Physical::DOUBLE,
            Self::String | Self::Json => Physical::BYTE_ARRAY,
        }
    }

    /// A nullable column of this type.
    pub(super) fn field(self, name: &str) -> Result<Type> {
        let field = Type::primitive_type_builder(name, self.physical()).with_repetition(Repetition::OPTIONAL);
        match self {
            Self::Boolean | Self::Int | Self::Long | Self::Float | Self::Double => field,
            Self::String | Self::Json => field.with_logical_type(Some(LogicalType::String)),
            Self::Date => field.with_logical_type(Some(LogicalType::Date)),
            Self::Timestamp | Self::LocalTimestamp => {
                field.with_logical_type(Some(LogicalType::timestamp(self == Self::Timestamp, TimeUnit::MICROS)))
            }
            Self::Decimal { precision, scale, .. } => {
                let field = if precision > INT64_PRECISION { field.with_length(WIDE_BYTES as i32) } else { field };
                let (precision, scale) = (precision.into(), scale.into());
                field.with_logical_type(Some(LogicalType::decimal(scale, precision))).with_precision(precision).with_scale(scale)
            }
        }
        .build()
    }
}
