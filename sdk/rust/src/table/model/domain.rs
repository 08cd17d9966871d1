//! The values that a column holds.

use std::ops::RangeInclusive;

use weir_formats::types::MAX_PRECISION;

use super::Column;
use crate::schema::{Clock, Type};

/// Times keep microseconds.
pub(super) const TIME_DECIMALS: usize = 6;

/// The values of a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Domain {
    /// One value.
    Single(Scalar),
    /// With its `element`.
    List(Box<Column>),
    /// With its `value`.
    Map(Box<Column>),
    /// Parts without names take a list.
    Struct(Vec<Column>),
}

/// The values of a column that is not nested.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Scalar {
    /// A special type, which its sink or its server judges.
    Other,
    /// True or false.
    Boolean,
    /// An integer of so many bits, up to 64.
    Signed(u32),
    /// The same without negative numbers.
    Unsigned(u32),
    /// Its digits, and how many of them are decimals.
    Decimal(i64, i64),
    /// A decimal of any size.
    AnyDecimal,
    /// A float of 32 bits.
    Float,
    /// One of 64 bits.
    Double,
    /// With its most characters.
    Text(Option<usize>),
    /// Any bytes.
    Bytes,
    /// A UUID in any spelling.
    Uuid,
    /// A UUID as text, which needs one spelling.
    UuidText,
    /// Text that a column for numbers gives back as it came. `01067` is none.
    Numeral,
    /// Any document.
    Json,
    /// With the decimals of its seconds. A column that converts zones has [`Clock::Utc`].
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
    /// Just the values of a type. `part` gives the columns inside a nested one.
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

    /// `None` if it is nested.
    pub fn scalar(&self) -> Option<Scalar> {
        if let Self::Single(scalar) = self {
            Some(*scalar)
        } else {
            None
        }
    }

    /// Whether this holds for one of its single values.
    pub fn contains(&self, holds: &impl Fn(Scalar) -> bool) -> bool {
        match self {
            Self::Single(scalar) => holds(*scalar),
            Self::List(part) | Self::Map(part) => part.domain.contains(holds),
            Self::Struct(parts) => parts.iter().any(|part| part.domain.contains(holds)),
        }
    }

    /// Whether it holds each value of another, as a value of the same kind.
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

    /// A type for its values and those of `kind`. Records of both may follow each other.
    pub(super) fn joined(&self, kind: &Type) -> Type {
        let (old, new) = match (self, kind, Column::of("", kind).domain) {
            (Self::List(old), Type::List(item), _) => {
                return Type::List(old.domain.joined(item).into());
            }
            (Self::Single(old), _, Self::Single(new)) => (*old, new),
            _ => return kind.clone(),
        };
        match (old, new, old.places().zip(new.places())) {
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
            // The column takes both as it is, so the statement only gives it the new meaning.
            (Scalar::Text(None) | Scalar::Json, ..)
            | (_, Scalar::Json | Scalar::Uuid, _)
            | (Scalar::Time(..), Scalar::Time(..), _) => kind.clone(),
            _ if Scalar::Double.covers(old) && Scalar::Double.covers(new) => Type::Double,
            _ if old.is_number() && new.is_number() => Type::AnyDecimal,
            (Scalar::Boolean, Scalar::Signed(_), _) => kind.clone(),
            _ => Type::String,
        }
    }

    pub(super) fn part_mut(&mut self, name: &str) -> Option<&mut Column> {
        match self {
            Self::Single(_) => None,
            Self::List(part) | Self::Map(part) => Some(part),
            Self::Struct(parts) => parts.iter_mut().find(|part| part.name == name),
        }
    }
}

impl Scalar {
    /// Whether it is an integer, a decimal or a float.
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

    /// That of an integer.
    pub fn range(self) -> Option<RangeInclusive<i128>> {
        match self {
            Self::Signed(bits) => Some(-1 << (bits - 1)..=(1 << (bits - 1)) - 1),
            Self::Unsigned(bits) => Some(0..=(1 << bits) - 1),
            _ => None,
        }
    }

    /// The digits before and behind the point that an exact number can need.
    fn places(self) -> Option<(i64, i64)> {
        match self {
            Self::Decimal(digits, scale) => Some((digits - scale, scale)),
            _ => Some((i64::from(self.range()?.end().ilog10()) + 1, 0)),
        }
    }

    fn covers(self, other: Self) -> bool {
        if let Some((own, other)) = self.range().zip(other.range()) {
            return own.contains(other.start()) && own.contains(other.end());
        }
        match (self, other) {
            (Self::Decimal(digits, scale), _) => other
                .places()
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
