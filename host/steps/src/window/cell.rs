//! What a function in `rows` keeps for one key.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;
use weir_formats::time::Timestamp;
use weir_formats::{Number, Value, json};

use super::aggregate::Function;
use super::total::Total;
use super::{EventTime, MAX_VALUE_BYTES};

/// What the allocator adds to a block, on average.
pub(super) const BLOCK_BYTES: usize = 16;
/// A value's share of a tree that is half full, and of the allocator.
const DISTINCT_BYTES: usize = 2 * size_of::<Box<[u8]>>() + BLOCK_BYTES;
/// The smallest tree.
const TREE_BYTES: usize = 192;
const RANK_BYTES: usize = 28;

/// One function's result over some records. The variants and their order are durable.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) enum Cell {
    #[default]
    Empty,
    Count(u64),
    /// For `sum` and `avg`.
    Total(Total),
    /// For `min` and `max` of numbers, in billionths.
    Extreme(i128),
    /// How version 0.2.0 kept `first` and `last`: milliseconds, and a value as JSON.
    Timed(i64, Vec<u8>),
    /// For `first`, `last`, and `min` and `max` of times: a [`Rank`], and then a value as JSON.
    Ranked(Vec<u8>),
    /// For `count_distinct` of one value, as JSON.
    Value(Vec<u8>),
    /// For `count_distinct` of more.
    Values(Distinct),
}

/// Where a record stands among all records. The bytes sort in that order, and are durable.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Rank([u8; RANK_BYTES]);

impl Rank {
    /// `number` is the record's place in its split. Records of two splits can share time and
    /// number. Their bytes then decide, because the id of a file differs from machine to machine.
    pub(super) fn of_record(time: Timestamp, number: u64, record: &[u8]) -> Self {
        let Self(mut rank) = Self::of_time(time);
        rank[12..20].copy_from_slice(&number.to_be_bytes());
        rank[20..].copy_from_slice(&XxHash3_64::oneshot(record).to_be_bytes());
        Self(rank)
    }

    fn of_time(time: Timestamp) -> Self {
        let mut rank = [0; RANK_BYTES];
        rank[..8].copy_from_slice(&(time.ms ^ i64::MIN).to_be_bytes());
        rank[8..12].copy_from_slice(&time.nanos.to_be_bytes());
        Self(rank)
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "BTreeSet<Box<[u8]>>")]
pub(super) struct Distinct {
    values: BTreeSet<Box<[u8]>>,
    /// Their memory.
    #[serde(skip)]
    bytes: usize,
}

impl Distinct {
    fn insert(&mut self, value: &[u8]) {
        if !self.values.contains(value) {
            self.bytes += value.len() + DISTINCT_BYTES;
            self.values.insert(value.into());
        }
    }
}

impl From<BTreeSet<Box<[u8]>>> for Distinct {
    fn from(values: BTreeSet<Box<[u8]>>) -> Self {
        Self {
            bytes: values
                .iter()
                .map(|value| value.len() + DISTINCT_BYTES)
                .sum(),
            values,
        }
    }
}

impl Cell {
    /// Becomes the result over one value. The error continues "the field is VALUE, ".
    #[inline]
    pub(super) fn set(
        &mut self,
        function: Function,
        value: &Value<'_>,
        rank: &Rank,
        times: &EventTime,
    ) -> Result<(), String> {
        *self = match (value, function) {
            (Value::Missing | Value::Null, _) => Self::Empty,
            (Value::Text(text), _) if text.is_empty() => Self::Empty,
            (_, Function::Count) => Self::Count(1),
            (_, Function::Sum | Function::Avg) => Self::Total(Total::of(billionths(value)?)),
            (_, Function::Min | Function::Max) => match billionths(value) {
                Ok(number) => Self::Extreme(number),
                Err(NO_NUMBER) => {
                    let time = times.read(value).map_err(|_| {
                        "but it must be a number or a time. For other values, use `first` or `last`"
                    })?;
                    return self.set_ranked(&Rank::of_time(time), value);
                }
                Err(problem) => return Err(problem.to_owned()),
            },
            (Value::Nested(_), Function::CountDistinct) => {
                return Err("but `count_distinct` cannot take an object or a list".to_owned());
            }
            (_, Function::CountDistinct) => Self::Value(self.refill(&[], value)?),
            (
                _,
                Function::First | Function::Last | Function::FirstNonNull | Function::LastNonNull,
            ) => return self.set_ranked(rank, value),
        };
        Ok(())
    }

    /// Becomes a value with its rank, even a null one.
    pub(super) fn set_ranked(
        &mut self,
        Rank(rank): &Rank,
        value: &Value<'_>,
    ) -> Result<(), String> {
        *self = Self::Ranked(self.refill(rank, value)?);
        Ok(())
    }

    /// Reuses its buffer for another value.
    fn refill(&mut self, front: &[u8], value: &Value<'_>) -> Result<Vec<u8>, String> {
        let mut buffer = if let Self::Ranked(buffer) | Self::Value(buffer) = std::mem::take(self) {
            buffer
        } else {
            Vec::new()
        };
        buffer.clear();
        buffer.extend_from_slice(front);
        write_canonical(value, &mut buffer).map(|()| buffer)
    }

    /// Converts a cell of version 0.2.0. Its record was read before all others of its millisecond.
    pub(super) fn upgrade(&mut self) {
        if let Self::Timed(ms, json) = self {
            *self = Self::Ranked(
                [
                    Rank::of_time(Timestamp { ms: *ms, nanos: 0 }).0.as_slice(),
                    json,
                ]
                .concat(),
            );
        }
    }

    /// Adds the result over other records. This is commutative and associative.
    #[inline]
    pub(super) fn merge(&mut self, function: Function, other: &Self) {
        let wants_less = matches!(
            function,
            Function::Min | Function::First | Function::FirstNonNull
        );
        match (&mut *self, other) {
            (Self::Count(count), Self::Count(more)) => *count += more,
            (Self::Total(total), Self::Total(more)) => total.add(more),
            (Self::Extreme(best), Self::Extreme(next)) => {
                *best = if wants_less {
                    *next.min(best)
                } else {
                    *next.max(best)
                }
            }
            (Self::Ranked(best), Self::Ranked(next)) if (next < &*best) == wants_less => {
                best.clone_from(next);
                // One long value must not keep its memory after it is replaced.
                best.shrink_to(2 * next.len());
            }
            (Self::Ranked(_), Self::Extreme(_)) if wants_less => self.clone_from(other),
            (Self::Extreme(_), Self::Ranked(_)) if !wants_less => self.clone_from(other),
            (Self::Value(only), Self::Value(next)) if only == next => {}
            (Self::Value(only), Self::Value(_) | Self::Values(_)) => {
                *self = Self::Values(BTreeSet::from([Box::<[u8]>::from(only.as_slice())]).into());
                self.merge(function, other);
            }
            (Self::Values(all), Self::Value(next)) => all.insert(next),
            (Self::Values(all), Self::Values(more)) => {
                more.values.iter().for_each(|next| all.insert(next))
            }
            (Self::Empty, _) => self.clone_from(other),
            _ => {}
        }
    }

    /// The memory that it takes outside itself.
    #[inline]
    pub(super) fn heap_bytes(&self) -> usize {
        match self {
            Self::Empty | Self::Count(_) | Self::Total(_) | Self::Extreme(_) => 0,
            Self::Timed(_, bytes) | Self::Ranked(bytes) | Self::Value(bytes) => {
                bytes.len() + BLOCK_BYTES
            }
            Self::Values(all) => all.bytes + TREE_BYTES,
        }
    }

    pub(super) fn write(&self, function: Function, out: &mut Vec<u8>) {
        let mut count =
            |count: u64| out.extend_from_slice(itoa::Buffer::new().format(count).as_bytes());
        match self {
            Self::Empty if matches!(function, Function::Count | Function::CountDistinct) => {
                count(0)
            }
            Self::Count(records) => count(*records),
            Self::Value(_) => count(1),
            Self::Values(all) => count(all.values.len() as u64),
            Self::Empty => json::write(&Value::Null, out),
            Self::Total(total) if function == Function::Avg => total.write_average(out),
            Self::Total(total) => total.write_sum(out),
            Self::Extreme(billionths) => Total::of(*billionths).write_sum(out),
            Self::Timed(_, json) => out.extend_from_slice(json),
            Self::Ranked(ranked) => {
                out.extend_from_slice(ranked.get(RANK_BYTES..).unwrap_or_default())
            }
        }
    }
}

const NO_NUMBER: &str = "but it must be a number such as 12.5";

#[inline(always)]
fn billionths(value: &Value<'_>) -> Result<i128, &'static str> {
    if let Value::Number(written) = value
        && let Some(billionths) = small_billionths(written.as_bytes())
    {
        return Ok(billionths.into());
    }
    let number = match value {
        Value::Number(written) => Number::parse(written.as_bytes()),
        Value::Text(text) => Number::parse(text.as_bytes().trim_ascii()),
        Value::Missing | Value::Null | Value::Boolean(_) | Value::Nested(_) => None,
    };
    number
        .ok_or(NO_NUMBER)?
        .billionths()
        .ok_or("but a number can have at most 29 digits before the point")
}

/// Reads most prices and quantities in one pass: a valid JSON number of up to nine bytes, without a
/// sign or an exponent.
#[inline(always)]
fn small_billionths(json: &[u8]) -> Option<u64> {
    const UNITS: [u64; 9] = [
        1_000_000_000,
        100_000_000,
        10_000_000,
        1_000_000,
        100_000,
        10_000,
        1000,
        100,
        10,
    ];
    if json.len() > UNITS.len() {
        return None;
    }
    let mut digits = 0;
    let mut places = 0;
    for (index, byte) in json.iter().enumerate() {
        match byte {
            b'0'..=b'9' => digits = digits * 10 + u64::from(byte - b'0'),
            b'.' => places = json.len() - 1 - index,
            _ => return None,
        }
    }
    Some(digits * UNITS.get(places)?)
}

/// Appends a value as JSON on one line. Equal numbers and equal texts give equal bytes.
#[inline]
pub(super) fn write_canonical(value: &Value<'_>, out: &mut Vec<u8>) -> Result<(), String> {
    let start = out.len();
    match value {
        Value::Number(written) => Number::parse(written.as_bytes())
            .ok_or("and its exponent is too large")?
            .write(out),
        other => json::write(other, out),
    }
    match out.len() - start {
        ..=MAX_VALUE_BYTES => Ok(()),
        bytes => Err(format!(
            "which has {bytes} bytes, and the limit is {MAX_VALUE_BYTES}"
        )),
    }
}
