//! Test values of each type, as JSON: ordinary values that every target takes, and the edge values
//! in `values.txt`.

use data_encoding::{BASE64, HEXUPPER};
use weir_formats::time::Unit;
use weir_formats::types::Count;
use weir_records::schema::{Clock, Column, Type};

/// Numbers in value columns stay below this limit, so that they fit a small column type.
pub(super) const SMALL: u64 = 10_000;
/// The edge values, one per line. The system tests run the shipped table sinks against the same
/// file.
const SUITE: &str = include_str!("values.txt");

/// Further valid values, which only this suite writes.
const FURTHER: &str = include_str!("further_values.txt");

/// A value at the edge of its type, or beyond it.
pub(crate) struct EdgeValue {
    pub(crate) kind: Type,
    pub(crate) value: String,
    /// Whether the value is valid for its type.
    pub(crate) is_valid: bool,
}

pub(crate) fn edges() -> impl Iterator<Item = EdgeValue> {
    read(SUITE)
}

pub(crate) fn further() -> impl Iterator<Item = EdgeValue> {
    read(FURTHER)
}

fn read(file: &'static str) -> impl Iterator<Item = EdgeValue> {
    file.lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| {
            let mut cells = line.split(" | ");
            let kind = cells.next()?.parse().ok()?;
            let value = cells.next()?;
            Some(EdgeValue {
                kind,
                value: value.to_owned(),
                is_valid: cells
                    .next()
                    .is_none_or(|outcome| outcome.starts_with("equal")),
            })
        })
}

/// The column that the suite adds for values of a type, such as `verify_decimal_6_2`.
pub(crate) fn column_for(kind: &Type) -> Column {
    let spelled = kind.to_string();
    let words: Vec<&str> = spelled
        .split(|letter: char| !letter.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty())
        .collect();
    Column::new(&format!("verify_{}", words.join("_")), kind.clone())
}

/// The column that the case about a new column adds to the table.
pub(crate) fn new_column() -> Column {
    Column::new("verify_note", Type::String)
}

pub(super) fn added_columns() -> impl Iterator<Item = Column> {
    edges()
        .chain(further())
        .map(|edge| column_for(&edge.kind))
        .chain([new_column()])
}

/// An ordinary value for a column, written as a change stream writes it. Consecutive numbers give
/// different values.
pub(crate) fn ordinary(column: &Column, number: u64) -> String {
    of_type(column.kind.as_ref().unwrap_or(&Type::String), number)
}

fn of_type(kind: &Type, number: u64) -> String {
    match kind {
        Type::Boolean => number.is_multiple_of(2).to_string(),
        Type::Int | Type::Long => number.to_string(),
        Type::Float | Type::Double => format!("{}.25", number % SMALL),
        Type::Decimal(digits, scale) => {
            let whole = 10_u64
                .checked_pow((digits - scale).into())
                .map_or(number, |limit| number % limit);
            if *scale == 0 {
                format!(r#""{whole}""#)
            } else {
                format!(r#""{whole}.{}""#, number % 10)
            }
        }
        Type::AnyDecimal => format!(r#""{number}.5""#),
        Type::String => format!(r#""v{number}""#),
        Type::Bytes => format!(r#""{}""#, BASE64.encode(&number.to_be_bytes())),
        Type::HexBytes => format!(r#""{}""#, HEXUPPER.encode(&number.to_be_bytes())),
        Type::Uuid => format!(r#""00000000-0000-4000-8000-{number:012x}""#),
        Type::Json => format!(r#"{{"n":{number}}}"#),
        Type::Time(clock, None) => spelled_time(*clock, number),
        Type::Time(clock, Some(count)) => counted_time(*clock, *count, number).to_string(),
        Type::List(inner) => format!("[{}]", of_type(inner, number)),
        Type::Map(inner) => format!(r#"{{"a":{}}}"#, of_type(inner, number)),
        Type::Struct(fields) => {
            let member = |(name, kind): &(String, Type)| {
                format!(
                    "{}:{}",
                    serde_json::Value::from(name.as_str()),
                    of_type(kind, number)
                )
            };
            format!(
                "{{{}}}",
                fields.iter().map(member).collect::<Vec<_>>().join(",")
            )
        }
    }
}

fn spelled_time(clock: Clock, number: u64) -> String {
    let day = format!("2024-01-{:02}", number % 31 + 1);
    let time = format!("12:{:02}:{:02}", number / 60 % 60, number % 60);
    match clock {
        Clock::Date => format!(r#""{day}""#),
        Clock::TimeOfDay => format!(r#""{time}""#),
        Clock::Utc => format!(r#""{day}T{time}Z""#),
        Clock::Local => format!(r#""{day}T{time}""#),
    }
}

fn counted_time(clock: Clock, count: Count, number: u64) -> u64 {
    let day = 19_723 + number % 31;
    let seconds = match clock {
        Clock::Date => day * 86_400,
        Clock::TimeOfDay => number % 86_400,
        Clock::Utc | Clock::Local => day * 86_400 + number % 86_400,
    };
    match count {
        Count::Days => day,
        Count::Of(Unit::Seconds) => seconds,
        Count::Of(Unit::Milliseconds) => seconds * 1_000,
        Count::Of(Unit::Microseconds) => seconds * 1_000_000,
        Count::Of(Unit::Nanoseconds) => seconds * 1_000_000_000,
    }
}

#[cfg(test)]
mod tests {
    use weir_formats::json;

    use super::*;

    #[test]
    fn each_line_of_the_table_suite_is_read() {
        assert_eq!(
            edges().count(),
            SUITE.lines().filter(|line| !line.starts_with('#')).count()
        );
    }

    #[test]
    fn each_further_value_is_json_of_a_type_that_has_a_column() {
        let lines = FURTHER.lines().filter(|line| !line.starts_with('#'));
        assert_eq!(further().count(), lines.count());
        for EdgeValue { kind, value, .. } in further() {
            assert_eq!(json::check(value.as_bytes(), json::Depth::Any), Ok(()));
            assert!(added_columns().any(|it| it == column_for(&kind)), "{kind}");
        }
    }

    #[test]
    fn each_unit_and_each_encoding_has_a_valid_value() {
        let mut wanted = Vec::from(["date(days)", "bytes", "bytes(hex)"].map(String::from));
        for clock in ["date", "time", "timestamp", "local_timestamp"] {
            wanted.extend(["", "(s)", "(ms)", "(us)", "(ns)"].map(|unit| format!("{clock}{unit}")));
        }
        for name in wanted {
            let mut all = edges().chain(further());
            let is_found = all.any(|edge| edge.is_valid && edge.kind.to_string() == name);
            assert!(is_found, "{name}");
        }
    }

    #[test]
    fn ordinary_values_are_json_and_differ_from_their_neighbours() {
        for EdgeValue { kind, .. } in edges().chain(further()) {
            let one = of_type(&kind, 9_998);
            let next = of_type(&kind, 9_999);
            assert_eq!(
                json::check(one.as_bytes(), json::Depth::Any),
                Ok(()),
                "{one}"
            );
            assert_ne!(one, next, "{kind}");
        }
    }
}
