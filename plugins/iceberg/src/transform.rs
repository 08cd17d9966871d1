//! The functions that give a value its partition, by "Partition Transforms" and appendix B of
//! Iceberg's specification.

use std::fmt;

use chrono::{Datelike as _, NaiveDate};
use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::files::table::integer;
use weir_sdk::schema::{Clock, Type};

const HOUR_MICROS: i64 = 3_600_000_000;
const DAY_MICROS: i64 = 24 * HOUR_MICROS;
/// Parquet stores a wider decimal with its highest byte first.
const LONG_DIGITS: u16 = 18;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transform {
    Identity,
    Bucket(u32),
    Truncate(u32),
    Year,
    Month,
    Day,
    Hour,
    Void,
}

/// Within one type, its order is Iceberg's, except for floats and UUIDs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scalar<B = Vec<u8>> {
    /// Also a boolean, a time, or the units of a decimal.
    Number(i128),
    Bytes(B),
}

impl<'a> Scalar<&'a [u8]> {
    /// From Parquet's plain encoding.
    #[inline]
    pub(crate) fn read(kind: &Type, plain: &'a [u8]) -> Self {
        match kind {
            Type::Int | Type::Long | Type::Time(..) | Type::Decimal(..=LONG_DIGITS, _) => {
                Self::Number(integer(plain).into())
            }
            Type::Boolean | Type::Decimal(..) => Self::Number(
                plain
                    .iter()
                    .fold(-i128::from(plain.first() >= Some(&0x80)), |units, byte| {
                        units << 8 | i128::from(*byte)
                    }),
            ),
            _ => Self::Bytes(plain),
        }
    }
}

impl<B: AsRef<[u8]>> Scalar<B> {
    /// As a bound, by appendix D.
    pub(crate) fn serialized(&self, kind: &Type) -> Vec<u8> {
        match (self, kind) {
            (Self::Bytes(bytes), _) => bytes.as_ref().to_vec(),
            (Self::Number(bit), Type::Boolean) => vec![*bit as u8],
            (Self::Number(units), Type::Decimal(..)) => big_endian(*units, fewest_bytes(*units)),
            (Self::Number(int), Type::Int | Type::Time(Clock::Date, _)) => {
                (*int as i32).to_le_bytes().into()
            }
            (Self::Number(long), _) => (*long as i64).to_le_bytes().into(),
        }
    }
}

/// With the sign.
pub(crate) fn fewest_bytes(number: i128) -> usize {
    (i128::BITS - (number ^ number >> 127).leading_zeros()) as usize / 8 + 1
}

pub(crate) fn big_endian(number: i128, bytes: usize) -> Vec<u8> {
    number.to_le_bytes().into_iter().take(bytes).rev().collect()
}

impl Transform {
    /// As a table spells it, such as `bucket[16]`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let number = text
            .split(['[', ']'])
            .nth(1)
            .and_then(|number| number.parse::<i32>().ok())
            .unwrap_or(1)
            .max(1)
            .unsigned_abs();
        let all = [
            Self::Identity,
            Self::Bucket(number),
            Self::Truncate(number),
            Self::Year,
            Self::Month,
            Self::Day,
            Self::Hour,
            Self::Void,
        ];
        all.into_iter()
            .find(|one| one.to_string().eq_ignore_ascii_case(text))
    }

    /// An entry of `partition_by`, as Spark or Trino spell it. Also returns its column.
    pub(crate) fn parse_term(text: &str) -> Result<(Self, String), Error> {
        let (name, inside) = text
            .trim()
            .strip_suffix(')')
            .and_then(|call| call.split_once('('))
            .unwrap_or(("identity", text));
        let name = name.trim().trim_end_matches(['s', 'S']);
        let with = |number: &str, column: &str| {
            Some((
                Self::parse(&format!("{name}[{}]", number.trim()))?,
                column.trim().to_owned(),
            ))
        };
        let term = Self::parse(name).map(|plain| (plain, inside.trim().to_owned()));
        let term = term.or_else(|| {
            inside
                .split_once(',')
                .and_then(|(one, other)| with(one, other).or_else(|| with(other, one)))
        });
        term.filter(|_| text.contains('(') == text.contains(')'))
            .ok_or_else(|| {
                refused(format!(
                    "`partition_by` cannot have {text:?}; write a column, or for example \
                     \"day(created)\" or \"bucket(16, id)\", in quotes"
                ))
            })
    }

    /// The type of its values. `None` if it does not take this one.
    pub(crate) fn result(self, source: &Type) -> Option<Type> {
        match (self, source) {
            (Self::Identity | Self::Void, _)
            | (
                Self::Truncate(_),
                Type::Int | Type::Long | Type::Decimal(..) | Type::String | Type::Bytes,
            ) => Some(source.clone()),
            (_, Type::Boolean | Type::Float | Type::Double)
            | (Self::Hour, Type::Time(Clock::Date, _)) => None,
            (Self::Bucket(_), _)
            | (
                Self::Year | Self::Month | Self::Hour,
                Type::Time(Clock::Date | Clock::Utc | Clock::Local, _),
            ) => Some(Type::Int),
            (Self::Day, Type::Time(Clock::Date | Clock::Utc | Clock::Local, _)) => {
                Some(Type::time(Clock::Date))
            }
            _ => None,
        }
    }

    /// The fast path of [`Transform::apply`], for the usual partitions. It takes Parquet's plain
    /// encoding.
    #[inline(always)]
    pub(crate) fn quick(self, source: &Type, plain: &[u8]) -> Option<u32> {
        match (self, source) {
            (Self::Day, Type::Time(Clock::Utc | Clock::Local, _)) => {
                Some((u64::try_from(integer(plain)).ok()? / DAY_MICROS as u64) as u32)
            }
            (Self::Bucket(count), Type::Int | Type::Long) => {
                Some(bucket(&integer(plain).to_le_bytes(), count))
            }
            _ => None,
        }
    }

    /// `None` if the result does not fit its type. Not for `void`.
    #[inline]
    pub(crate) fn apply<'a>(
        self,
        source: &Type,
        value: Scalar<&'a [u8]>,
    ) -> Option<Scalar<&'a [u8]>> {
        let days = |time: i128| {
            if matches!(source, Type::Time(Clock::Date, _)) {
                time as i64
            } else {
                (time as i64).div_euclid(DAY_MICROS)
            }
        };
        let months = |time| {
            NaiveDate::from_epoch_days(days(time) as i32)
                .map(|date| (date.year() - 1970) * 12 + date.month0() as i32)
        };

        Some(Scalar::Number(match (self, &value) {
            (Self::Day, &Scalar::Number(time)) => days(time).into(),
            (Self::Hour, &Scalar::Number(micros)) => (micros as i64).div_euclid(HOUR_MICROS).into(),
            (Self::Month, &Scalar::Number(time)) => months(time)?.into(),
            (Self::Year, &Scalar::Number(time)) => months(time)?.div_euclid(12).into(),
            (Self::Bucket(count), _) if matches!(source, Type::Decimal(..)) => {
                bucket(&value.serialized(source), count).into()
            }
            (Self::Bucket(count), &Scalar::Number(long)) => {
                bucket(&(long as i64).to_le_bytes(), count).into()
            }
            (Self::Bucket(count), Scalar::Bytes(bytes)) => bucket(bytes, count).into(),
            (Self::Truncate(width), Scalar::Number(number)) => {
                Some(number - number.rem_euclid(width.into()))
                    .filter(|cut| *cut >= least(source))?
            }
            (Self::Truncate(width), &Scalar::Bytes(bytes)) => {
                let mut starts = (0..)
                    .zip(bytes)
                    .filter(|(_, byte)| *source != Type::String || **byte & 0xc0 != 0x80);
                return bytes
                    .get(
                        ..starts
                            .nth(width as usize)
                            .map_or(bytes.len(), |(end, _)| end),
                    )
                    .map(Scalar::Bytes);
            }
            _ => return Some(value),
        }))
    }
}

pub(crate) fn least(kind: &Type) -> i128 {
    match kind {
        Type::Int => i32::MIN.into(),
        Type::Decimal(digits, _) => 1 - 10_i128.pow((*digits).into()),
        _ => i64::MIN.into(),
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Bucket(count) => return write!(f, "bucket[{count}]"),
            Self::Truncate(width) => return write!(f, "truncate[{width}]"),
            Self::Identity => "identity",
            Self::Year => "year",
            Self::Month => "month",
            Self::Day => "day",
            Self::Hour => "hour",
            Self::Void => "void",
        })
    }
}

#[inline(always)]
fn bucket(bytes: &[u8], count: u32) -> u32 {
    (murmur3(bytes) & i32::MAX as u32) % count
}

/// MurmurHash3 for x86, with 32 bits and the seed 0.
#[inline(always)]
pub(crate) fn murmur3(bytes: &[u8]) -> u32 {
    let scramble = |word: u32| {
        word.wrapping_mul(0xcc9e_2d51)
            .rotate_left(15)
            .wrapping_mul(0x1b87_3593)
    };
    let (words, tail) = bytes.as_chunks();
    let hash = words.iter().fold(0, |hash: u32, word| {
        (hash ^ scramble(u32::from_le_bytes(*word)))
            .rotate_left(13)
            .wrapping_mul(5)
            .wrapping_add(0xe654_6b64)
    });
    let hash =
        hash ^ scramble(
            tail.iter()
                .rfold(0, |word, byte| word << 8 | u32::from(*byte)),
        ) ^ bytes.len() as u32;
    let hash = (hash ^ hash >> 16).wrapping_mul(0x85eb_ca6b);
    let hash = (hash ^ hash >> 13).wrapping_mul(0xc2b2_ae35);
    hash ^ hash >> 16
}
