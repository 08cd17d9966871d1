//! Writes JSON so that MySQL changes no number. MySQL keeps 64-bit integers, and reads all other
//! numbers as floats. It does not always find the nearest float: 1.5e-30 becomes
//! 1.5000000000000001e-30.

use weir_sdk::formats::json::{items, members};
use weir_table::Misfit;
use weir_table::number::{check_float, float};

use super::Checked;
use crate::sql::write_text;

const CHANGED: Misfit = Misfit::roundable(
    "MySQL's JSON would change the last digits of a number",
    "to allow that, put the column in `round`",
);
/// MySQL's JSON parser ignores the decimals after this many significant digits.
const MAX_DIGITS: usize = 18;

/// MySQL's limit for the nesting of a JSON document.
const MAX_DEPTH: usize = 100;

pub(super) fn write(json: &[u8], out: &mut Vec<u8>) -> Checked {
    if check_numbers(json).is_ok() {
        write_text(json, out)
    } else {
        build(json.trim_ascii(), 0, out)
    }
}

/// Builds the document with SQL functions, because the SQL parser does find the nearest float.
fn build(json: &[u8], depth: usize, out: &mut Vec<u8>) -> Checked {
    let is_exact = check_numbers(json).is_ok();
    let (function, parts): (_, Vec<_>) = match json.first() {
        _ if depth > MAX_DEPTH => return Err("MySQL's JSON has at most 100 levels".into()),
        Some(b'{') if !is_exact => (
            "json_object",
            members(json)
                .map_err(|_| CHANGED)?
                .map(|(name, part)| (Some(name), part))
                .collect(),
        ),
        Some(b'[') if !is_exact => (
            "json_array",
            items(json)
                .map_err(|_| CHANGED)?
                .map(|part| (None, part))
                .collect(),
        ),
        _ => {
            out.extend_from_slice(b"cast(");
            if is_exact {
                write_text(json, out)?;
            } else {
                let float: f64 = float(json, f64::DIGITS, false).map_err(|_| CHANGED)?;
                out.extend_from_slice(format!("{float:e}").as_bytes());
            }
            out.extend_from_slice(b" as json)");
            return Ok(());
        }
    };
    out.extend_from_slice(function.as_bytes());
    for (index, (name, part)) in parts.into_iter().enumerate() {
        out.push(if index == 0 { b'(' } else { b',' });
        if let Some(name) = name {
            write_text(name.as_bytes(), out)?;
            out.push(b',');
        }
        build(part.as_bytes(), depth + 1, out)?;
    }
    out.push(b')');
    Ok(())
}

/// Fails if MySQL would change a number. The server itself checks that the text is valid JSON.
fn check_numbers(mut json: &[u8]) -> Checked {
    while let Some((first, rest)) = json.split_first() {
        let length = match first {
            b'"' => {
                let mut is_escaped = false;
                let is_end = |byte: &u8| {
                    let was_escaped = is_escaped;
                    is_escaped = *byte == b'\\' && !was_escaped;
                    *byte == b'"' && !was_escaped
                };
                rest.iter()
                    .position(is_end)
                    .map_or(json.len(), |end| end + 2)
            }
            b'-' | b'0'..=b'9' => {
                let length = json
                    .iter()
                    .take_while(|byte| byte.is_ascii_digit() || b"+-.eE".contains(byte))
                    .count();
                str::from_utf8(json.split_at(length).0)
                    .is_ok_and(survives)
                    .then_some(length)
                    .ok_or(CHANGED)?
            }
            _ => 1,
        };
        json = json.split_at(length).1;
    }
    Ok(())
}

fn survives(number: &str) -> bool {
    let Ok(nearest) = number.parse::<f64>() else {
        return true;
    };
    number.parse::<i64>().is_ok()
        || number.parse::<u64>().is_ok()
        || (check_float::<f64>(number.as_bytes(), f64::DIGITS).is_ok()
            && as_read(number.trim_start_matches('-')) == Some(nearest.abs()))
}

/// Imitates MySQL's JSON parser. It collects the digits in an integer while a float could hold that
/// exactly, and then in a float. It applies the power of ten in one step.
fn as_read(number: &str) -> Option<f64> {
    let (digits, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let mut exact = whole.parse::<u64>().ok()?;
    let mut power = exponent.parse::<i64>().ok()?;
    let mut count = whole.len();
    let mut fraction = fraction.bytes().map(|digit| digit - b'0');
    while exact < 1 << f64::MANTISSA_DIGITS
        && let Some(digit) = fraction.next()
    {
        (exact, power) = (exact * 10 + u64::from(digit), power.checked_sub(1)?);
        count += usize::from(exact > 0);
    }
    let mut size = exact as f64;
    for digit in fraction.take(MAX_DIGITS.saturating_sub(count)) {
        (size, power) = (size * 10.0 + f64::from(digit), power.checked_sub(1)?);
    }
    let scale: f64 = format!("1e{}", power.unsigned_abs()).parse().ok()?;
    Some(if power < 0 {
        size / scale
    } else {
        size * scale
    })
}
