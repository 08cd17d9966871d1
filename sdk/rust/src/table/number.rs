//! Finds numbers that a column would round, and rounds them on request.

use std::fmt::LowerExp;
use std::str::FromStr;

use weir_formats::Number;

const ROUNDED: &str = "the number has more digits than the column keeps, and would be rounded; to allow that, put the column in `round`";

/// Fails if the number needs more than `scale` decimals. A negative scale counts zeros before the point.
#[inline]
pub fn check_scale(number: &[u8], scale: i64) -> Result<(), &'static str> {
    let (mantissa, exponent) = split(number);
    // Counts the digits behind the point, and the zeros at the end.
    let (mut behind_point, mut decimals, mut zeros, mut is_zero) = (false, 0, 0, true);
    for byte in mantissa {
        match byte {
            b'.' => behind_point = true,
            b'0' => zeros += 1,
            b'1'..=b'9' => (zeros, is_zero) = (0, false),
            b'x' | b'X' | b'o' | b'O' | b'b' | b'B' if scale < 0 => return Err("the number is not decimal"),
            _ => {}
        }
        decimals += i64::from(behind_point && byte.is_ascii_digit());
    }
    let exponent = match exponent {
        [_, digits @ ..] if !is_zero => parse::<i32>(digits).ok_or("the value is not a valid number")?,
        _ => 0,
    };
    if is_zero || decimals - zeros - i64::from(exponent) <= scale { Ok(()) } else { Err(ROUNDED) }
}

/// A number fits if the nearest float prints with the same digits. That always holds up to
/// `safe_digits`, except near zero.
pub fn check_float<F: FromStr + LowerExp>(number: &[u8], safe_digits: u32) -> Result<(), &'static str> {
    if number.len() <= safe_digits as usize && split(number).1.is_empty() {
        return Ok(());
    }
    let (float, given) = (parse::<F>(number).ok_or("the value is not a decimal number")?, significant(number));
    let same = |printed: String| significant(printed.as_bytes()) == given;
    // `format!` panics above this precision.
    let precision = given.len().saturating_sub(1).min(usize::from(u16::MAX - 1));
    if same(format!("{float:e}")) || same(format!("{float:.precision$e}")) { Ok(()) } else { Err(ROUNDED) }
}

/// Like [`check_float`], for a float of 16 bits. It keeps three digits, and 11 bits of a number that
/// is not tiny.
pub fn check_half(number: &[u8]) -> Result<(), &'static str> {
    check_float::<f32>(number, f32::DIGITS)?;
    let size = parse::<f32>(number).ok_or("the value is not a decimal number")?.abs();
    let is_exact = size.to_bits().trailing_zeros() >= f32::MANTISSA_DIGITS - 11 && (size * 2_f32.powi(24)).fract() == 0.0;
    if is_exact || (size >= 2_f32.powi(-14) && significant(number).len() <= 3) { Ok(()) } else { Err(ROUNDED) }
}

/// The number with exactly `scale` decimals, with halves rounded away from zero. `None` if it is not
/// decimal, or has more than 38 digits.
pub fn round(number: &[u8], scale: usize) -> Option<String> {
    let mut plain = Vec::new();
    Number::parse(number.trim_ascii())?.write(&mut plain);
    // Only a tiny or a huge number keeps an exponent.
    let plain = str::from_utf8(&plain).ok().map(|plain| if plain.contains("e-") { "0" } else { plain })?;
    let (sign, size) = plain.split_at(usize::from(plain.starts_with('-')));
    let (whole, fraction) = size.split_once('.').unwrap_or((size, ""));
    let (kept, rest) = fraction.split_at(scale.min(fraction.len()));
    let units = format!("{whole}{kept:0<scale$}").parse::<u128>().ok()?.checked_add((rest >= "5").into())?;
    let digits = format!("{units:0width$}", width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    Some(format!("{}{whole}{}{fraction}", if units > 0 { sign } else { "" }, if scale > 0 { "." } else { "" }))
}

fn significant(number: &[u8]) -> Vec<u8> {
    let mut digits: Vec<_> = split(number).0.iter().copied().filter(u8::is_ascii_digit).skip_while(|digit| *digit == b'0').collect();
    while digits.pop_if(|digit| *digit == b'0').is_some() {}
    digits
}

/// Splits before the exponent's letter.
#[inline]
fn split(number: &[u8]) -> (&[u8], &[u8]) {
    number.split_at(number.iter().position(|byte| matches!(byte, b'e' | b'E')).unwrap_or(number.len()))
}

fn parse<T: FromStr>(text: &[u8]) -> Option<T> {
    str::from_utf8(text.trim_ascii()).ok()?.parse().ok()
}
