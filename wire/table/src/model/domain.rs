//! Describes the set of values that a column can hold, independently of any SQL dialect.

use std::ops::RangeInclusive;

use weir_formats::types::MAX_PRECISION;

use super::Column;
use weir_contract::schema::{Clock, Type};

/// The fractional digits of a second in the schema's time types, which have microsecond precision.
pub(super) const TIME_DECIMALS: usize = 6;

/// The set of values that a column can hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Domain {
    /// A value that is not nested.
    Single(Scalar),
    /// A list. The inner column, named `element`, describes its items.
    List(Box<Column>),
    /// A map. The inner column, named `value`, describes its values.
    Map(Box<Column>),
    /// A struct with these fields. A tuple, whose fields have no names, is filled from a JSON list.
    Struct(Vec<Column>),
}

/// The set of values that a column can hold, for a column that is not nested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scalar {
    /// A type that the model does not know. The sink or its server validates the values.
    Other,
    /// A boolean.
    Boolean,
    /// A signed integer with this number of bits, at most 64.
    Signed(u32),
    /// An unsigned integer with this number of bits, at most 64.
    Unsigned(u32),
    /// A decimal with this precision (all digits) and scale (the digits after the point).
    Decimal(i64, i64),
    /// A decimal of any size.
    AnyDecimal,
    /// A 32-bit floating-point number.
    Float,
    /// A number that a 32-bit floating-point column holds without any rounding. 0.5 is one, and
    /// 0.1 is not.
    UnroundedFloat,
    /// A 64-bit floating-point number.
    Double,
    /// Text with this maximum number of characters, or `None` for unlimited text.
    Text(Option<usize>),
    /// Binary data of any length.
    Bytes,
    /// A native UUID, which accepts any spelling.
    Uuid,
    /// A UUID that is stored as text, so that its values must be normalized to one spelling.
    UuidText,
    /// Text that a numeric column can store and return unchanged. `01067` is not a numeral, because
    /// it would lose its leading zero.
    Numeral,
    /// Any JSON document.
    Json,
    /// A date, time or timestamp with this number of fractional digits in its seconds. A column
    /// that converts between time zones has [`Clock::Utc`].
    Time(Clock, usize),
}

impl Default for Domain {
    fn default() -> Self {
        Scalar::Other.into()
    }
}

impl From<Scalar> for Domain {
    fn from(scalar: Scalar) -> Self {
        Self::Single(scalar)
    }
}

impl Domain {
    /// Returns the domain with exactly the values of the type `kind`. For a nested type, `part`
    /// builds each inner column from its name and type.
    pub fn of(kind: &Type, part: &dyn Fn(&str, &Type) -> Column) -> Self {
        Self::Single(match kind {
            Type::List(item) => return Self::List(part("element", item).into()),
            Type::Map(value) => return Self::Map(part("value", value).into()),
            Type::Struct(fields) => {
                return Self::Struct(fields.iter().map(|(name, kind)| part(name, kind)).collect());
            }
            Type::Boolean => Scalar::Boolean,
            Type::Int => Scalar::Signed(32),
            Type::Long => Scalar::Signed(64),
            Type::Float => Scalar::Float,
            Type::Double => Scalar::Double,
            Type::Decimal(digits, scale) => Scalar::Decimal((*digits).into(), (*scale).into()),
            Type::AnyDecimal => Scalar::AnyDecimal,
            Type::String => Scalar::Text(None),
            Type::Bytes | Type::HexBytes => Scalar::Bytes,
            Type::Uuid => Scalar::Uuid,
            Type::Json => Scalar::Json,
            Type::Time(Clock::Date, _) => Scalar::Time(Clock::Date, 0),
            Type::Time(clock, _) => Scalar::Time(*clock, TIME_DECIMALS),
        })
    }

    /// The type that says how to read the text of a stored value, if there is one.
    pub(super) fn stored_type(&self) -> Option<Type> {
        Some(match self {
            Self::List(item) => Type::List(item.domain.stored_type()?.into()),
            Self::Map(_) | Self::Struct(_) | Self::Single(Scalar::Json) => Type::Json,
            Self::Single(Scalar::Boolean) => Type::Boolean,
            Self::Single(Scalar::Float) => Type::Float,
            Self::Single(Scalar::Double) => Type::Double,
            Self::Single(scalar) if scalar.is_number() => Type::AnyDecimal,
            Self::Single(Scalar::Text(_)) => Type::String,
            Self::Single(Scalar::Bytes) => Type::HexBytes,
            Self::Single(Scalar::Uuid | Scalar::UuidText) => Type::Uuid,
            Self::Single(Scalar::Time(clock, _)) => Type::Time(*clock, None),
            Self::Single(_) => return None,
        })
    }

    /// Returns the domain's scalar type, or `None` for a list, a map or a struct.
    pub fn scalar(&self) -> Option<Scalar> {
        if let Self::Single(scalar) = self {
            Some(*scalar)
        } else {
            None
        }
    }

    /// Whether the predicate `holds` is true for any scalar type in this domain, at any depth.
    pub fn contains(&self, holds: &impl Fn(Scalar) -> bool) -> bool {
        match self {
            Self::Single(scalar) => holds(*scalar),
            Self::List(part) | Self::Map(part) => part.domain.contains(holds),
            Self::Struct(parts) => parts.iter().any(|part| part.domain.contains(holds)),
        }
    }

    /// Whether this domain holds every value of `other`, as a value of the same kind.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Single(own), Self::Single(other)) => own.covers(*other),
            (Self::Single(Scalar::Json), _) => true,
            (Self::List(own), Self::List(other)) | (Self::Map(own), Self::Map(other)) => {
                own.domain.covers(&other.domain)
            }
            (Self::Struct(all), Self::Struct(some)) => some.iter().all(|part| {
                all.iter()
                    .any(|own| own.name == part.name && own.domain.covers(&part.domain))
            }),
            _ => false,
        }
    }

    /// Whether a plain SQL cast to `new` succeeds for each value of this domain, and keeps it.
    pub(super) fn casts_exactly_to(&self, new: &Self) -> bool {
        match (self, new) {
            (Self::List(old), Self::List(new)) => old.domain.casts_exactly_to(&new.domain),
            (Self::Single(old), Self::Single(new)) => old.casts_exactly_to(*new),
            _ => new.scalar().is_none() && new.covers(self),
        }
    }

    /// Returns a type that holds both the values of this domain and those of `kind`. A widened
    /// column needs both, because old and new records may alternate.
    pub(super) fn joined(&self, kind: &Type) -> Type {
        let (old, new) = match (self, kind, Column::of("", kind).domain) {
            (Self::List(old), Type::List(item), _) => {
                return Type::List(old.domain.joined(item).into());
            }
            (Self::Single(old), _, Self::Single(new)) => (*old, new),
            _ => return kind.clone(),
        };
        match (
            old,
            new,
            old.digits_around_point().zip(new.digits_around_point()),
        ) {
            _ if new.covers(old) => kind.clone(),
            (_, _, Some(((old_whole, old_scale), (whole, scale)))) => {
                let scale = scale.max(old_scale).max(0);
                let digits = u16::try_from(whole.max(old_whole) + scale)
                    .ok()
                    .filter(|digits| *digits <= MAX_PRECISION);
                digits.map_or(Type::AnyDecimal, |digits| {
                    Type::Decimal(digits, scale as u16)
                })
            }
            // The column already accepts both types, so the statement only gives it the new
            // meaning.
            (Scalar::Text(None) | Scalar::Json, ..)
            | (_, Scalar::Json | Scalar::Uuid, _)
            | (Scalar::Time(..), Scalar::Time(..), _) => kind.clone(),
            _ if Scalar::Double.covers(old) && Scalar::Double.covers(new) => Type::Double,
            _ if old.is_number() && new.is_number() => Type::AnyDecimal,
            (Scalar::Boolean, Scalar::Signed(_), _) => kind.clone(),
            _ => Type::String,
        }
    }

    /// Returns the struct's field with this name, or the only inner column of a list or a map.
    pub(super) fn part_mut(&mut self, name: &str) -> Option<&mut Column> {
        match self {
            Self::Single(_) => None,
            Self::List(part) | Self::Map(part) => Some(part),
            Self::Struct(parts) => parts.iter_mut().find(|part| part.name == name),
        }
    }
}

impl Scalar {
    /// Whether this type is an integer, a decimal or a floating-point number.
    pub fn is_number(self) -> bool {
        matches!(
            self,
            Self::Signed(_)
                | Self::Unsigned(_)
                | Self::Decimal(..)
                | Self::AnyDecimal
                | Self::Float
                | Self::Double
        )
    }

    /// Returns the range of an integer type, or `None` for any other type.
    pub fn range(self) -> Option<RangeInclusive<i128>> {
        match self {
            Self::Signed(bits) => Some(-1 << (bits - 1)..=(1 << (bits - 1)) - 1),
            Self::Unsigned(bits) => Some(0..=(1 << bits) - 1),
            _ => None,
        }
    }

    /// Returns the maximum digits before and after the point, for an integer or a sized decimal.
    fn digits_around_point(self) -> Option<(i64, i64)> {
        match self {
            Self::Decimal(digits, scale) => Some((digits - scale, scale)),
            _ => Some((i64::from(self.range()?.end().ilog10()) + 1, 0)),
        }
    }

    fn casts_exactly_to(self, new: Self) -> bool {
        match (self, new) {
            // Servers either round a float to 6 or 15 digits, or show its binary noise.
            (Self::Float, _) => matches!(new, Self::Float | Self::Double),
            (Self::Double, Self::Decimal(..) | Self::AnyDecimal) => false,
            (Self::Boolean, Self::Signed(_)) | (Self::Text(_), Self::Text(_)) => true,
            (Self::Bytes | Self::Time(Clock::Utc, _), Self::Text(_)) => false,
            (_, Self::Text(_)) => true,
            (
                Self::Time(Clock::Date | Clock::Local | Clock::Utc, fewer),
                Self::Time(Clock::Local | Clock::Utc, decimals),
            ) => fewer <= decimals,
            _ => new.covers(self),
        }
    }

    fn covers(self, other: Self) -> bool {
        if let Some((own, other)) = self.range().zip(other.range()) {
            return own.contains(other.start()) && own.contains(other.end());
        }
        match (self, other) {
            (Self::Decimal(digits, scale), _) => other
                .digits_around_point()
                .is_some_and(|(whole, decimals)| whole <= digits - scale && decimals <= scale),
            (Self::AnyDecimal, _) => other.is_number(),
            (Self::Double, Self::Float | Self::Signed(..=32) | Self::Unsigned(..=32))
            | (Self::Uuid, Self::UuidText) => true,
            (Self::Text(most), Self::Text(length)) => {
                most.unwrap_or(usize::MAX) >= length.unwrap_or(usize::MAX)
            }
            (Self::Time(clock, decimals), Self::Time(other, fewer)) => {
                clock == other && decimals >= fewer
            }
            _ => self == other,
        }
    }
}
