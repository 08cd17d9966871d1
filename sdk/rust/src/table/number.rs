//! Finds numbers that a column would round.

use std::fmt::LowerExp;
use std::str::FromStr;

const ROUNDED: &str = "the number has more digits than the column keeps, and would be rounded";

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
