//! ClickHouse's types in the SDK's model, and its own rules for values.

use weir_sdk::formats::time::{Parts, Unit};
use weir_sdk::schema::Clock;
use weir_table::model::{Column, Domain, Scalar};
use weir_table::number;

type Checked = Result<(), weir_table::Misfit>;

/// The name of a type, and the arguments in its brackets.
pub(crate) fn parts(sql: &str) -> (&str, Vec<&str>) {
    let (base, inner) = sql
        .strip_suffix(')')
        .and_then(|text| text.split_once('('))
        .unwrap_or((sql, ""));
    (base, split(inner, ','))
}

/// From the server's spelling.
pub(crate) fn column(name: &str, sql: &str) -> Column {
    let (base, arguments) = parts(sql);
    let last = arguments.last().copied().unwrap_or_default();
    let size = |index: usize| {
        arguments
            .get(index)
            .and_then(|size| size.parse::<u8>().ok())
            .unwrap_or_default()
    };
    let bits = |start: &str| {
        base.strip_prefix(start)?
            .parse::<u32>()
            .ok()
            .filter(|bits| (8..=64).contains(bits))
    };
    let domain = match base {
        "LowCardinality" | "SimpleAggregateFunction" => {
            return Column {
                sql: sql.into(),
                ..column(name, last)
            };
        }
        "Nullable" => column(name, last).domain,
        "Array" => Domain::List(column("element", last).into()),
        "Map" => Domain::Map(column("value", last).into()),
        "Tuple" => Domain::Struct(arguments.iter().copied().map(element).collect()),
        "String" | "FixedString" | "Enum8" | "Enum16" => Scalar::Text(None).into(),
        "Bool" => Scalar::Boolean.into(),
        "UUID" => Scalar::Uuid.into(),
        "Float32" => Scalar::Float.into(),
        "Float64" => Scalar::Double.into(),
        "Decimal" => Scalar::Decimal(size(0).into(), size(1).into()).into(),
        "Date" | "Date32" => Scalar::Time(Clock::Date, 0).into(),
        "DateTime" | "DateTime64" => Scalar::Time(Clock::Utc, size(0).into()).into(),
        _ => bits("UInt")
            .map(Scalar::Unsigned)
            .or(bits("Int").map(Scalar::Signed))
            .unwrap_or(Scalar::Other)
            .into(),
    };
    Column {
        not_null: !matches!(base, "Nullable" | "Variant" | "Dynamic"),
        ..Column::new(name, sql, domain)
    }
}

fn element(text: &str) -> Column {
    match split(text, ' ').as_slice() {
        [name, kind] => column(name.trim_matches('`'), kind),
        _ => column("", text),
    }
}

/// Splits outside of brackets and quotes.
pub(crate) fn split(text: &str, separator: char) -> Vec<&str> {
    let (mut depth, mut quote, mut is_escaped) = (0, None, false);
    let is_end = |letter| {
        match (letter, quote) {
            _ if std::mem::take(&mut is_escaped) => {}
            ('\\', _) => is_escaped = true,
            (_, Some(_)) => quote = quote.filter(|quote| *quote != letter),
            ('\'' | '`', _) => quote = Some(letter),
            ('(', _) => depth += 1,
            (')', _) => depth -= 1,
            _ => return letter == separator && depth == 0,
        }
        false
    };
    text.split(is_end).map(str::trim).collect()
}

/// The server reads a number in the unit of its column, and guesses at dates. It knows more words
/// for booleans.
pub(crate) fn exact(scalar: Scalar, value: &[u8], shared: Checked) -> Checked {
    let Scalar::Time(clock, decimals) = scalar else {
        return if scalar == Scalar::Boolean {
            Ok(())
        } else {
            shared
        };
    };
    if Parts::from_number(value, Some(Unit::Nanoseconds)).is_err() {
        let unclear = "the value is not a valid date, or the order of its day and month is \
                       ambiguous; convert it to a format like 2026-03-01 in a `map` step";
        return Parts::parse(value)
            .and_then(|parts| parts.date)
            .ok_or(unclear.into())
            .and(shared);
    }
    let units = [
        Unit::Seconds,
        Unit::Milliseconds,
        Unit::Microseconds,
        Unit::Nanoseconds,
    ];
    let unit = units
        .get(decimals / 3)
        .copied()
        .filter(|_| decimals.is_multiple_of(3));
    let fits = match clock {
        Clock::Date => number::units(value, 0, false).is_ok_and(|days| u16::try_from(days).is_ok()),
        _ => {
            value == b"0"
                || unit.is_some()
                    && Parts::from_number(value, None)
                        .is_ok_and(|time| Parts::from_number(value, unit) == Ok(time))
        }
    };
    fits.then_some(()).ok_or(
        "the number has a different time unit from the column; change the column's type, or \
         convert the number in a `map` step"
            .into(),
    )
}

/// The same, but the server may cut times and round floats. The first rules allowed that for a
/// field without a type.
pub(crate) fn lenient(scalar: Scalar, value: &[u8], shared: Checked) -> Checked {
    let may_change = matches!(scalar, Scalar::Time(..))
        || matches!(scalar, Scalar::Float | Scalar::Double)
            && number::float::<f64>(value, 0, true).is_ok();
    exact(scalar, value, if may_change { Ok(()) } else { shared })
}
