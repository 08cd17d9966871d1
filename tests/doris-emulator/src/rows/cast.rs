//! What Doris stores for a value. Loads never use its strict casts, not even in strict mode, which only
//! filters the rows in which a cast gives NULL (FE `NereidsLoadScanProvider.java`).

use chrono::{FixedOffset, NaiveDate, NaiveTime};

use crate::types::{Column, ColumnType};

/// The outcome of a cast.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Cast {
    /// The value is stored as it was sent.
    Same,
    /// This other value is stored.
    Changed(String),
    /// The text is longer than its column, and this part fits.
    Cut(String),
    /// The cast gives NULL.
    Invalid,
}

/// `is_quoted` is false for the numbers and booleans of JSON. A time with a zone is moved to `zone`.
pub(super) fn cast(text: &str, is_quoted: bool, column: &Column, zone: FixedOffset) -> Cast {
    let plain = text.trim();
    let cast = match (column.kind, plain) {
        (ColumnType::String, _) => return cut(text, column.length),
        (ColumnType::Datetime, _) => datetime(plain, zone),
        (ColumnType::Date, _) => datetime(plain, zone).map(|_| Cast::Changed(plain[.."YYYY-MM-DD".len()].to_owned())),
        (ColumnType::Boolean, "0" | "1") => Some(Cast::Same),
        (ColumnType::Boolean, "true" | "false") => Some(Cast::Changed(u8::from(plain == "true").to_string())),
        (ColumnType::Boolean, _) => None,
        (_, "true" | "false") if !is_quoted => Some(Cast::Changed(u8::from(plain == "true").to_string())),
        (ColumnType::Json, _) => serde_json::from_str::<serde_json::Value>(plain).ok().map(|document| Cast::Changed(document.to_string())),
        (ColumnType::Decimal, _) => decimal(plain, column.precision_and_scale()),
        (ColumnType::Int, _) => integer::<i32>(plain),
        (ColumnType::Bigint, _) => integer::<i64>(plain),
        (ColumnType::Double, _) => plain.parse::<f64>().ok().map(|_| Cast::Same),
    };
    cast.unwrap_or(Cast::Invalid)
}

/// Rounds a number with more decimals.
fn decimal(text: &str, (precision, scale): (usize, usize)) -> Option<Cast> {
    let number = text.parse::<f64>().ok().filter(|number| number.abs() < 10_f64.powi((precision - scale) as i32))?;
    let is_exact = text.parse::<serde_json::Number>().is_ok() && text.split_once('.').map_or(0, |(_, decimals)| decimals.len()) == scale;
    Some(Cast::Changed(if is_exact { text.to_owned() } else { format!("{number:.scale$}") }))
}

fn cut(text: &str, length: Option<usize>) -> Cast {
    match length.filter(|length| text.len() > *length) {
        Some(length) => Cast::Cut(text[..text.floor_char_boundary(length)].to_owned()),
        None => Cast::Same,
    }
}

/// Drops a fraction, without rounding.
fn integer<T: std::str::FromStr + ToString>(text: &str) -> Option<Cast> {
    match text.split_once('.') {
        None => text.parse::<T>().ok().map(|_| Cast::Same),
        Some((whole, fraction)) if is_digits(fraction) => Some(Cast::Changed(whole.parse::<T>().ok()?.to_string())),
        Some(_) => None,
    }
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// `YYYY-MM-DD`, then optionally a blank or `T`, `HH:MM:SS`, a fraction and a zone (Doris's regression
/// test `test_tz_streamload`).
fn datetime(text: &str, zone: FixedOffset) -> Option<Cast> {
    let (date, rest) = text.split_at_checked("YYYY-MM-DD".len())?;
    let [year, month, day] = three_numbers(date, '-')?;
    let date = NaiveDate::from_ymd_opt(year.try_into().ok()?, month, day)?;
    if rest.is_empty() {
        return Some(Cast::Same);
    }
    let (time, rest) = rest.strip_prefix([' ', 'T'])?.split_at_checked("HH:MM:SS".len())?;
    let [hour, minute, second] = three_numbers(time, ':')?;
    let time = NaiveTime::from_hms_opt(hour, minute, second)?;
    let (fraction, given) = rest.split_at(rest.find(|mark: char| mark != '.' && !mark.is_ascii_digit()).unwrap_or(rest.len()));
    if !fraction.is_empty() && !fraction.strip_prefix('.').is_some_and(is_digits) {
        return None;
    }
    let given = if given.is_empty() { zone } else { offset(given.trim_start())? };
    Some(if given == zone { Cast::Same } else { Cast::Changed(format!("{}{fraction}", date.and_time(time) - given + zone)) })
}

/// Tests load millions of times, and chrono's parser is slow without optimisation.
fn three_numbers(text: &str, mark: char) -> Option<[u32; 3]> {
    let mut numbers = text.split(mark).map(|part| part.parse::<u32>().ok().filter(|_| is_digits(part)));
    Some([numbers.next()??, numbers.next()??, numbers.next()??])
}

/// The emulator knows offsets, and only the names that Doris has as defaults.
pub(crate) fn offset(zone: &str) -> Option<FixedOffset> {
    match zone {
        "Z" | "UTC" | "Etc/UTC" => FixedOffset::east_opt(0),
        "Asia/Shanghai" => FixedOffset::east_opt(8 * 3_600),
        other => other.parse().ok(),
    }
}
