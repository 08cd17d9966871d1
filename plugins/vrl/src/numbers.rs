//! Finds JSON numbers that VRL would round. It has only 64-bit integers and floats.

use weir_formats::plain::{self, DOUBLE_DIGITS};
use weir_formats::search;

use crate::nesting::skip_string;

/// Leaves mistakes in the syntax to the parser.
pub(crate) fn check(json: &str) -> Result<(), String> {
    if is_short(json) {
        return Ok(());
    }
    let mut bytes = json.bytes().enumerate().peekable();
    while let Some((start, byte)) = bytes.next() {
        if byte == b'"' {
            skip_string(&mut bytes, byte);
        } else if byte == b'-' || byte.is_ascii_digit() {
            let mut last = start;
            while let Some((at, _)) = bytes
                .next_if(|(_, next)| matches!(next, b'0'..=b'9' | b'.' | b'e' | b'E' | b'+' | b'-'))
            {
                last = at;
            }
            if let Some(number) = json.get(start..=last).filter(|number| is_rounded(number)) {
                return Err(format!(
                    "VRL cannot hold the number {number:.60} exactly; send it as a string"
                ));
            }
        }
    }
    Ok(())
}

/// The length of the JSON number at `start`, if it has no exponent. The second length is
/// of its part that VRL would write, if that is clear without a conversion.
#[inline(always)]
pub(crate) fn plain_decimal(text: &[u8], start: usize) -> Option<(usize, Option<usize>)> {
    let digits = |first: usize| Some(search::digits(text, first)).filter(|end| *end > first);
    let whole = start + usize::from(text.get(start) == Some(&b'-'));
    let point = if text.get(whole) == Some(&b'0') {
        whole + 1
    } else {
        digits(whole)?
    };
    let end = if text.get(point) == Some(&b'.') {
        digits(point + 1)?
    } else {
        point
    };
    if matches!(text.get(end), Some(b'e' | b'E')) {
        return None;
    }
    // VRL writes `-0` as `-0.0`, and tiny numbers with an exponent.
    let is_changed = matches!(
        (whole > start, text.get(whole..end)?),
        (true, [b'0']) | (_, [b'0', b'.', b'0', b'0', b'0', ..])
    );
    let zeros = text.get(point + 2..end).map_or(0, |fraction| {
        fraction
            .iter()
            .rev()
            .take_while(|byte| **byte == b'0')
            .count()
    });
    let length = end - start;
    Some((
        length,
        (length <= DOUBLE_DIGITS && !is_changed).then_some(length - zeros),
    ))
}

/// Whether it is a float in the spelling that VRL gives it, as most long ones are.
pub(crate) fn is_as_printed(number: &str) -> bool {
    number
        .parse()
        .is_ok_and(|float| plain::printed(float, &mut Default::default()) == number.as_bytes())
}

fn is_short(number: &str) -> bool {
    number.len() <= DOUBLE_DIGITS && !number.bytes().any(|byte| matches!(byte, b'e' | b'E'))
}

fn is_rounded(number: &str) -> bool {
    if is_short(number) || number.parse::<i64>().is_ok() || is_as_printed(number) {
        return false;
    }
    let is_integer = !number.contains(['.', 'e', 'E']);
    number.parse().is_ok_and(|float: f64| {
        is_integer || digits(&serde_json::Value::from(float).to_string()) != digits(number)
    })
}

/// The significant digits.
fn digits(number: &str) -> String {
    number
        .split(['e', 'E'])
        .next()
        .unwrap_or(number)
        .trim_matches(['-', '0', '.'])
        .replace('.', "")
}
