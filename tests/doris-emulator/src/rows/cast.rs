//! What Doris stores for a value. Loads never use its strict casts, not even in strict mode, which
//! only filters the rows in which a cast gives NULL (FE `NereidsLoadScanProvider.java`).

use chrono::{FixedOffset, NaiveDate, NaiveDateTime, NaiveTime, SubsecRound as _, TimeDelta};

use super::Rules;
use crate::table::{Column, ColumnType};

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

/// `is_quoted` is false for the numbers and booleans of JSON.
pub(super) fn cast(text: &str, is_quoted: bool, column: &Column, rules: &Rules) -> Cast {
    let plain = text.trim();
    let cast = match (column.kind, plain) {
        (kind, "true" | "false") if !is_quoted || kind == ColumnType::Boolean => {
            let digit = if plain == "true" { "1" } else { "0" };
            let stored = cast(digit, true, column, rules);
            return if stored == Cast::Same {
                Cast::Changed(digit.to_owned())
            } else {
                stored
            };
        }
        (ColumnType::String | ColumnType::Char, _) => {
            return cut(text, column.length.unwrap_or(rules.string_bytes));
        }
        (ColumnType::Datetime, _) => datetime(plain, rules.zone, column.time_decimals()),
        (ColumnType::Date, _) => date(plain, rules),
        (ColumnType::Boolean, _) => matches!(plain, "0" | "1").then_some(Cast::Same),
        (ColumnType::Json | ColumnType::Variant, _) => plain
            .parse::<serde_json::Value>()
            .ok()
            .map(|document| Cast::Changed(document.to_string())),
        (ColumnType::Decimal, _) => decimal(plain, column.precision_and_scale()),
        (ColumnType::Float | ColumnType::Double, _) => plain
            .parse::<f64>()
            .ok()
            .filter(|it| it.is_finite() || !rules.is_old)
            .map(|_| Cast::Same),
        (ColumnType::Ipv4, _) => plain.parse::<std::net::Ipv4Addr>().ok().map(|_| Cast::Same),
        (kind, _) if kind.is_nested() => {
            super::nested::cast(plain, column, rules).map(Cast::Changed)
        }
        (kind, _) => kind.bits().and_then(|bits| integer(plain, bits)),
    };
    cast.unwrap_or(Cast::Invalid)
}

/// In the source of 2024, a zone can move the day.
fn date(text: &str, rules: &Rules) -> Option<Cast> {
    let time = match datetime(text, rules.zone, 9)? {
        Cast::Changed(moved) if rules.is_old || !text.contains('-') => moved,
        _ => text.to_owned(),
    };
    Some(Cast::Changed(time.get(.."YYYY-MM-DD".len())?.to_owned()))
}

/// Rounds a number with more decimals.
fn decimal(text: &str, (precision, scale): (usize, usize)) -> Option<Cast> {
    let number = text
        .parse::<f64>()
        .ok()
        .filter(|number| number.abs() < 10_f64.powi((precision - scale) as i32))?;
    let is_exact = text.parse::<serde_json::Number>().is_ok()
        && text
            .split_once('.')
            .map_or(0, |(_, decimals)| decimals.len())
            == scale;
    Some(Cast::Changed(if is_exact {
        text.to_owned()
    } else {
        format!("{number:.scale$}")
    }))
}

/// Doris cuts by characters, and then checks by bytes.
fn cut(text: &str, length: usize) -> Cast {
    if text.len() > length {
        Cast::Cut(text.chars().take(length).collect())
    } else {
        Cast::Same
    }
}

/// Drops a fraction, without rounding.
fn integer(text: &str, bits: u32) -> Option<Cast> {
    let whole = text
        .split_once('.')
        .filter(|(_, fraction)| is_digits(fraction))
        .map(|(whole, _)| whole);
    let number = whole
        .unwrap_or(text)
        .parse::<i128>()
        .ok()
        .filter(|number| matches!(number >> (bits - 1), 0 | -1))?;
    Some(if whole.is_some() {
        Cast::Changed(number.to_string())
    } else {
        Cast::Same
    })
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// `YYYY-MM-DD`, then optionally a blank or `T`, `HH:MM:SS`, a fraction and a zone (Doris's
/// regression test `test_tz_streamload`). Digits alone count, too. A longer fraction is rounded.
fn datetime(text: &str, zone: FixedOffset, decimals: usize) -> Option<Cast> {
    if matches!(text.len(), 8 | 14) && is_digits(text) {
        return Some(Cast::Changed(
            NaiveDateTime::parse_from_str(&format!("{text:0<14}"), "%Y%m%d%H%M%S")
                .ok()?
                .to_string(),
        ));
    }
    let (date, rest) = text.split_at_checked("YYYY-MM-DD".len())?;
    let [year, month, day] = three_numbers(date, '-')?;
    let date = NaiveDate::from_ymd_opt(year.try_into().ok()?, month, day)?;
    if rest.is_empty() {
        return Some(Cast::Same);
    }
    let (time, rest) = rest
        .strip_prefix([' ', 'T'])?
        .split_at_checked("HH:MM:SS".len())?;
    let [hour, minute, second] = three_numbers(time, ':')?;
    let time = NaiveTime::from_hms_opt(hour, minute, second)?;
    let (fraction, given) = rest.split_at(
        rest.find(|mark: char| mark != '.' && !mark.is_ascii_digit())
            .unwrap_or(rest.len()),
    );
    if !fraction.is_empty() && !fraction.strip_prefix('.').is_some_and(is_digits) {
        return None;
    }
    let given = if given.is_empty() {
        zone
    } else {
        offset(given.trim_start())?
    };
    if let Some(digits) = fraction.get(1..).filter(|digits| digits.len() > decimals) {
        let exact =
            date.and_time(time) + TimeDelta::nanoseconds(format!("{digits:0<9.9}").parse().ok()?);
        return Some(Cast::Changed(
            (exact - given + zone)
                .round_subsecs(decimals as u16)
                .to_string(),
        ));
    }
    Some(if given == zone {
        Cast::Same
    } else {
        Cast::Changed(format!("{}{fraction}", date.and_time(time) - given + zone))
    })
}

/// Tests load millions of times, and chrono's parser is slow without optimisation.
fn three_numbers(text: &str, mark: char) -> Option<[u32; 3]> {
    let mut numbers = text
        .split(mark)
        .map(|part| part.parse::<u32>().ok().filter(|_| is_digits(part)));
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
