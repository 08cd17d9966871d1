//! Allows only ISO 8601. Under every `DateStyle`, the server guesses at `01/02/03`, reads `today`,
//! and drops the parts that a column lacks. It still checks the ranges of the numbers.

use super::Checked;

const BAD_DATE: &str = "the date is not spelled like 2024-01-31";
const BAD_TIME: &str = "the time is not spelled like 23:59:59.123, with an optional zone like Z or +01:00";

/// The parts that a column keeps.
#[derive(Clone, Copy)]
pub(super) struct Shape {
    pub(super) date: bool,
    pub(super) time: bool,
    pub(super) zone: bool,
    pub(super) decimals: usize,
}

impl Shape {
    pub(super) fn check(self, value: &[u8]) -> Checked {
        if !self.date {
            return self.check_time(value);
        }
        match skip(value, b"9999-99-99") {
            Some([]) => Ok(()),
            Some([b'T' | b't' | b' ', time @ ..]) if self.time => self.check_time(time),
            Some([b'T' | b't' | b' ', ..]) => Err("the column keeps only the date, and would drop the rest"),
            None if matches!(value, b"infinity" | b"-infinity") => Ok(()),
            _ => Err(BAD_DATE),
        }
    }

    fn check_time(self, time: &[u8]) -> Checked {
        let rest = skip(time, b"99:99").ok_or(BAD_TIME)?;
        // The server would move a leap second into the next minute.
        let zone = match skip(rest, b":59") {
            Some([b'.', digits @ ..]) => fraction(digits, self.decimals)?,
            after_seconds => after_seconds.unwrap_or(rest),
        };
        match zone {
            [] => return Ok(()),
            [b'Z' | b'z'] => {}
            [b'+' | b'-', offset @ ..] if [&b"99:99"[..], b"99", b"9999"].iter().any(|form| matches!(skip(offset, form), Some([]))) => {}
            _ => return Err(BAD_TIME),
        }
        if self.zone { Ok(()) } else { Err("the column would drop the time zone; use a type with a time zone") }
    }
}

/// Skips the digits behind a point.
pub(super) fn fraction(text: &[u8], decimals: usize) -> Result<&[u8], &'static str> {
    let (digits, rest) = text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count());
    let fits = digits.iter().skip(decimals).all(|digit| *digit == b'0');
    if fits { Ok(rest) } else { Err("the time has more decimals than the column keeps, and would be rounded") }
}

/// Skips a prefix of that form. A digit in the form stands for any digit up to it.
#[inline(always)]
fn skip<'a>(text: &'a [u8], form: &[u8]) -> Option<&'a [u8]> {
    let (start, rest) = text.split_at_checked(form.len())?;
    start
        .iter()
        .zip(form)
        .all(|(byte, most)| if most.is_ascii_digit() { (b'0'..=*most).contains(byte) } else { byte == most })
        .then_some(rest)
}
