//! Recognises the spellings that most values have, with little work for each value. All other
//! values take the general code in `seen` and `conventions`, and a test compares the two ways.

use std::io::Write as _;

use super::conventions::null_word;
use super::seen::{NumberSize, is_boolean, time, with_point};
use crate::number::split_digits;
use crate::time::{Order, begins_with_other_word, iso_days, iso_micros};
use crate::{Mark, Number};

/// A double keeps each decimal number with this many digits.
const DOUBLE_DIGITS: usize = 15;
/// A long holds each integer with this many digits.
const LONG_DIGITS: usize = 18;
/// A longer number takes the general code.
const MAX_NUMBER_BYTES: usize = 40;
/// With more digits before its comma, a value can be a time, as `20260301,120000` is.
const MAX_DIGITS_BEFORE_COMMA: usize = 7;

/// A CSV cell or a JSON string in a usual spelling.
pub(super) enum Usual<'a> {
    Number(PlainNumber<'a>),
    Boolean,
    /// Such as `2026-03-01`.
    Date,
    /// A timestamp in ISO 8601, with at most microseconds.
    Timestamp {
        has_zone: bool,
    },
    /// No decimal mark or order of dates makes it a number or a time, and it is no word for null.
    Text,
}

impl<'a> Usual<'a> {
    #[inline]
    pub(super) fn of(text: &'a str) -> Option<Self> {
        let bytes = text.as_bytes();
        if bytes.len() > "false".len() && begins_with_other_word(bytes) {
            return Some(Self::Text);
        }
        if let Some(number) = PlainNumber::parse(bytes) {
            return Some(Self::Number(number));
        }
        if let Some((_, zone)) = iso_micros(bytes) {
            let has_zone = zone.is_some();
            return Some(Self::Timestamp { has_zone });
        }
        if iso_days(bytes).is_some() {
            return Some(Self::Date);
        }
        if bytes.iter().any(u8::is_ascii_digit) {
            let is_other = is_number_with_some_mark(text) || is_time_in_some_order(text);
            return (!is_other).then_some(Self::Text);
        }
        if is_boolean(text) {
            return Some(Self::Boolean);
        }
        (!text.is_empty() && null_word(text).is_none()).then_some(Self::Text)
    }
}

pub(super) fn is_number_with_some_mark(text: &str) -> bool {
    let is_no_exponent = |byte: u8| byte.is_ascii_alphabetic() && !matches!(byte, b'e' | b'E');
    if text.bytes().any(is_no_exponent) {
        return false;
    }
    Number::parse(text.trim_ascii().as_bytes()).is_some()
        || with_point(text, Mark::Point).is_some()
        || with_point(text, Mark::Comma).is_some()
}

pub(super) fn is_time_in_some_order(text: &str) -> bool {
    time(text, Some(Order::DayFirst)).is_some() || time(text, Some(Order::MonthFirst)).is_some()
}

/// A number such as `-12`, `0.5` or `19,99`: without spaces, an exponent, or a zero in front.
pub(super) struct PlainNumber<'a> {
    text: &'a [u8],
    whole: &'a [u8],
    pub(super) fraction: &'a [u8],
    /// The mark between `whole` and `fraction`. An integer has none.
    pub(super) mark: Option<Mark>,
}

impl<'a> PlainNumber<'a> {
    #[inline]
    pub(super) fn parse(text: &'a [u8]) -> Option<Self> {
        let (whole, rest) = split_digits(text.strip_prefix(b"-").unwrap_or(text));
        let (mark, fraction) = match rest {
            [] => (None, rest),
            [b'.', fraction @ ..] => (Some(Mark::Point), fraction),
            [b',', fraction @ ..] if whole.len() <= MAX_DIGITS_BEFORE_COMMA => {
                (Some(Mark::Comma), fraction)
            }
            _ => return None,
        };
        let is_plain = matches!(whole, [_] | [b'1'..=b'9', ..])
            && mark.is_some() != fraction.is_empty()
            && fraction.iter().all(u8::is_ascii_digit)
            && text.len() <= MAX_NUMBER_BYTES;
        is_plain.then_some(Self {
            text,
            whole,
            fraction,
            mark,
        })
    }

    /// The size of the number if its mark is the decimal mark. With `is_beyond_double`, the caller
    /// has already seen a number that a double would change, which saves that check.
    #[inline(always)]
    pub(super) fn size(&self, is_beyond_double: bool) -> NumberSize {
        let zeros = self.fraction.iter().rev().take_while(|it| **it == b'0');
        let scale = self.fraction.len() - zeros.count();
        let fits_long = self.whole.len() <= LONG_DIGITS
            || str::from_utf8(self.text).is_ok_and(|text| text.parse::<i64>().is_ok());
        let is_long_for_a_double = self.whole.len() + scale > DOUBLE_DIGITS;
        NumberSize {
            whole_digits: self.whole.len(),
            scale,
            beyond_long: self.mark.is_some() || !fits_long,
            beyond_double: is_long_for_a_double
                && (is_beyond_double || self.survives_a_double() != Some(true)),
            written_decimals: self.fraction.len(),
            is_padded: self.fraction.len() >= 2 && scale < self.fraction.len(),
        }
    }

    /// The size of the number if its mark separates thousands, as it can in `1.200`.
    #[inline]
    pub(super) fn size_with_thousands(&self) -> Option<NumberSize> {
        let is_grouped = self.whole.len() <= 3 && self.whole != b"0" && self.fraction.len() == 3;
        is_grouped.then(|| NumberSize {
            whole_digits: self.whole.len() + self.fraction.len(),
            ..NumberSize::default()
        })
    }

    /// Whether the nearest double is printed with the same digits.
    fn survives_a_double(&self) -> Option<bool> {
        let mut with_point = [0; MAX_NUMBER_BYTES];
        let with_point = with_point.get_mut(..self.text.len())?;
        for (to, from) in with_point.iter_mut().zip(self.text) {
            *to = if *from == b',' { b'.' } else { *from };
        }
        let double: f64 = str::from_utf8(with_point).ok()?.parse().ok()?;
        let mut printed = [0; MAX_NUMBER_BYTES];
        write!(printed.as_mut_slice(), "{double:e}").ok()?;
        let mantissa = printed.iter().take_while(|byte| **byte != b'e');
        let mut printed_digits = mantissa.filter(|byte| byte.is_ascii_digit());
        let digits = self.whole.iter().chain(self.fraction);
        let mut digits = digits.skip_while(|digit| **digit == b'0');
        let are_same = digits.all(|digit| digit == printed_digits.next().unwrap_or(&b'0'));
        Some(are_same && printed_digits.all(|digit| *digit == b'0'))
    }
}
