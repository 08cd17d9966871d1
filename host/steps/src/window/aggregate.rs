//! The functions in `rows`, and what each keeps for one key.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use weir_formats::{Field, Number, Value, json};

use super::MAX_VALUE_BYTES;
use super::total::Total;

/// One result in a row: `count`, or one of `count`, `sum`, `min`, `max`, `avg`, `first` and `last`
/// with a field, such as `sum quantity`.
///
/// * `count` alone counts records. With a field, every function skips a value that is missing, null
///   or empty text, such as an empty CSV field. If no value is left, `count` is 0 and the others are
///   null.
/// * `sum`, `min`, `max` and `avg` take numbers, also in text and with an exponent: `1.5`, `" 1.50"`,
///   `15e-1`. Any other value rejects the record, and so does a number with more than 29 digits
///   before the point.
/// * Each number is first rounded to 9 decimal places, with halves away from zero. A sum is then
///   exact, and cannot overflow. An average is rounded in the same way. Results have no exponent and
///   no needless zeros: `40`, `0.3`.
/// * `first` and `last` take any value, and go by the records' times. Within one millisecond, `first`
///   takes the value whose JSON text sorts first, and `last` the one that sorts last. A value from
///   CSV stays text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Aggregate {
    pub(super) function: Function,
    pub(super) field: Option<Field>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Count,
    Sum,
    Min,
    Max,
    Avg,
    First,
    Last,
}

impl Function {
    const ALL: [Self; 7] = [Self::Count, Self::Sum, Self::Min, Self::Max, Self::Avg, Self::First, Self::Last];

    fn name(self) -> &'static str {
        match self {
            Self::Count => "count",
            Self::Sum => "sum",
            Self::Min => "min",
            Self::Max => "max",
            Self::Avg => "avg",
            Self::First => "first",
            Self::Last => "last",
        }
    }
}

impl Aggregate {
    /// The names of the functions.
    pub fn functions() -> [&'static str; Function::ALL.len()] {
        Function::ALL.map(Function::name)
    }
}

impl FromStr for Aggregate {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (name, field) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
        let function = Function::ALL.into_iter().find(|function| function.name() == name).ok_or_else(|| {
            let all = Self::functions().join(", ");
            format!("`{name}` is not a function of a window. Write one of {all}, for example `sum quantity`")
        })?;
        match (function, field.trim_start()) {
            (Function::Count, "" | "*") => Ok(Self { function, field: None }),
            (Function::Count, field) if field.starts_with("distinct ") => {
                Err("a window cannot count distinct values. Add the field to `by`, and count the rows in the target".to_owned())
            }
            (_, "" | "*") => Err(format!("`{name}` needs a field, for example `{name} price`")),
            (_, field) => Ok(Self { function, field: Some(field.parse()?) }),
        }
    }
}

impl fmt::Display for Aggregate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.function.name())?;
        self.field.iter().try_for_each(|field| write!(f, " {field}"))
    }
}

/// One function's result over some records. The variants and their order are durable.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) enum Cell {
    #[default]
    Empty,
    Count(u64),
    /// For `sum` and `avg`.
    Total(Total),
    /// For `min` and `max`, in billionths.
    Extreme(i128),
    /// For `first` and `last`: a time, and a value as JSON.
    Timed(i64, Vec<u8>),
}

impl Cell {
    /// Becomes the result over one value. The error continues "the field is VALUE, ".
    #[inline]
    pub(super) fn set(&mut self, function: Function, value: &Value<'_>, time: i64) -> Result<(), String> {
        *self = match (value, function) {
            (Value::Missing | Value::Null, _) => Self::Empty,
            (Value::Text(text), _) if text.is_empty() => Self::Empty,
            (_, Function::Count) => Self::Count(1),
            (_, Function::Sum | Function::Avg) => Self::Total(Total::of(billionths(value)?)),
            (_, Function::Min | Function::Max) => Self::Extreme(billionths(value)?),
            (_, Function::First | Function::Last) => {
                let mut json = if let Self::Timed(_, buffer) = std::mem::take(self) { buffer } else { Vec::new() };
                json.clear();
                write_canonical(value, &mut json)?;
                Self::Timed(time, json)
            }
        };
        Ok(())
    }

    /// Adds the result over other records. This is commutative and associative.
    #[inline]
    pub(super) fn merge(&mut self, function: Function, other: &Self) {
        let wants_less = matches!(function, Function::Min | Function::First);
        match (self, other) {
            (Self::Count(count), Self::Count(more)) => *count += more,
            (Self::Total(total), Self::Total(more)) => total.add(more),
            (Self::Extreme(best), Self::Extreme(next)) => *best = if wants_less { *next.min(best) } else { *next.max(best) },
            (Self::Timed(time, json), Self::Timed(next_time, next_json)) if ((next_time, next_json) < (&*time, &*json)) == wants_less => {
                *time = *next_time;
                json.clone_from(next_json);
                // One long value must not keep its memory after it is replaced.
                json.shrink_to(2 * next_json.len().max(8));
            }
            (empty @ Self::Empty, _) => empty.clone_from(other),
            _ => {}
        }
    }

    /// The bytes that it keeps outside itself.
    #[inline]
    pub(super) fn heap_bytes(&self) -> Option<usize> {
        if let Self::Timed(_, json) = self { Some(json.len()) } else { None }
    }

    pub(super) fn write(&self, function: Function, out: &mut Vec<u8>) {
        match self {
            Self::Empty if function == Function::Count => out.push(b'0'),
            Self::Empty => json::write(&Value::Null, out),
            Self::Count(count) => out.extend_from_slice(itoa::Buffer::new().format(*count).as_bytes()),
            Self::Total(total) if function == Function::Avg => total.write_average(out),
            Self::Total(total) => total.write_sum(out),
            Self::Extreme(billionths) => Total::of(*billionths).write_sum(out),
            Self::Timed(_, json) => out.extend_from_slice(json),
        }
    }
}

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
    number.ok_or("but it must be a number such as 12.5")?.billionths().ok_or("but a number can have at most 29 digits before the point")
}

/// Reads most prices and quantities in one pass: a valid JSON number of up to nine bytes, without a
/// sign or an exponent.
#[inline(always)]
fn small_billionths(json: &[u8]) -> Option<u64> {
    const UNITS: [u64; 9] = [1_000_000_000, 100_000_000, 10_000_000, 1_000_000, 100_000, 10_000, 1000, 100, 10];
    if json.len() > UNITS.len() {
        return None;
    }
    let (mut digits, mut places) = (0, 0);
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
        Value::Number(written) => Number::parse(written.as_bytes()).ok_or("and its exponent is too large")?.write(out),
        other => json::write(other, out),
    }
    match out.len() - start {
        ..=MAX_VALUE_BYTES => Ok(()),
        bytes => Err(format!("which has {bytes} bytes, and the limit is {MAX_VALUE_BYTES}")),
    }
}
