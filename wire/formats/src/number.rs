//! Reads decimal numbers of any length. Floating point would round ids, and its sums depend on the
//! order of the records.

use std::iter::repeat_n;

/// The most digits of a count of billionths. They fit an `i128`.
const MAX_DIGITS: i64 = 38;
/// Any number of this many digits fits a `u64`.
const U64_DIGITS: i64 = 19;
/// A key that would need more zeros than this is written with an exponent.
const MAX_ZEROS: i64 = 64;

/// A decimal number as written.
#[derive(Debug)]
pub struct Number<'a> {
    is_negative: bool,
    whole: &'a [u8],
    fraction: &'a [u8],
    exponent: i32,
}

impl<'a> Number<'a> {
    /// The decimal places that arithmetic keeps.
    pub const PLACES: u32 = 9;

    /// Takes JSON's forms, and also `+1`, `007`, `.5` and `5.`.
    #[inline]
    pub fn parse(text: &'a [u8]) -> Option<Self> {
        let negative = text.strip_prefix(b"-");
        let (whole, rest) =
            split_digits(negative.or_else(|| text.strip_prefix(b"+")).unwrap_or(text));
        let (fraction, rest) = split_digits(rest.strip_prefix(b".").unwrap_or(rest));
        let exponent = match rest {
            [] => 0,
            [b'e' | b'E', exponent @ ..] => str::from_utf8(exponent).ok()?.parse().ok()?,
            _ => return None,
        };
        (whole.len() + fraction.len() > 0).then_some(Self {
            is_negative: negative.is_some(),
            whole,
            fraction,
            exponent,
        })
    }

    /// Whether the text begins like `01067` or `+4930`. As a number, such a code would lose its
    /// first character.
    #[inline]
    pub fn is_code(text: &[u8]) -> bool {
        text.first().is_some_and(|first| *first <= b'0')
            && matches!(
                text.trim_ascii_start(),
                [b'+', b'0'..=b'9' | b'.', ..]
                    | [b'0', b'0'..=b'9', ..]
                    | [b'-', b'0', b'0'..=b'9', ..]
            )
    }

    /// Whether the text is a whole number both with a decimal point and with a point between
    /// thousands. `2.000` is 2 in one country, and 2000 in another.
    #[inline]
    pub fn is_ambiguous_integer(text: &[u8]) -> bool {
        text.trim_ascii_end().strip_suffix(b".000").is_some_and(|whole| {
            let ([b'-', size @ ..] | size) = whole.trim_ascii_start();
            matches!(size, [b'1'..=b'9', rest @ ..] if rest.len() < 3 && rest.iter().all(u8::is_ascii_digit))
        })
    }

    #[inline]
    fn digits(&self) -> impl DoubleEndedIterator<Item = u8> {
        self.whole.iter().chain(self.fraction).copied()
    }

    /// The digits without zeros at either end, their count, and how many places lie before the
    /// point. `None` for zero.
    fn significant(&self) -> Option<(impl Iterator<Item = u8>, i64, i64)> {
        let leading = self.digits().position(|digit| digit != b'0')?;
        let count = self.whole.len() + self.fraction.len()
            - leading
            - self.digits().rev().position(|digit| digit != b'0')?;
        Some((
            self.digits().skip(leading).take(count),
            count as i64,
            self.whole.len() as i64 - leading as i64 + i64::from(self.exponent),
        ))
    }

    /// The places after the point that the value needs.
    pub fn decimals(&self) -> i64 {
        self.significant()
            .map_or(0, |(_, count, point)| (count - point).max(0))
    }

    /// The places before the point that it needs.
    pub fn whole_digits(&self) -> i64 {
        self.significant().map_or(0, |(_, _, point)| point.max(0))
    }

    /// The value in units of 10⁻⁹, with halves rounded away from zero; `None` from 10²⁹ on.
    #[inline]
    pub fn billionths(&self) -> Option<i128> {
        let is_short =
            self.exponent == 0 && (self.whole.len() + self.fraction.len()) as i64 <= U64_DIGITS;
        let size = match (Self::PLACES as usize)
            .checked_sub(self.fraction.len())
            .filter(|_| is_short)
        {
            Some(zeros) => {
                let digits = self
                    .digits()
                    .fold(0, |value, digit| value * 10 + u64::from(digit - b'0'));
                i128::from(digits) * i128::from(10_u64.pow(zeros as u32))
            }
            None => self.rounded()?,
        };
        Some(if self.is_negative { -size } else { size })
    }

    fn rounded(&self) -> Option<i128> {
        let Some((mut digits, _, point)) = self.significant() else {
            return Some(0);
        };
        let mut next = || digits.next().map_or(0, |digit| i128::from(digit - b'0'));
        match point + i64::from(Self::PLACES) {
            ..0 => Some(0),
            kept @ 0..=MAX_DIGITS => {
                Some((0..kept).fold(0, |value, _| value * 10 + next()) + i128::from(next() >= 5))
            }
            _ => None,
        }
    }

    /// Appends the one spelling of this value, with every digit. Keys in state files have it.
    pub fn write(&self, out: &mut Vec<u8>) {
        let Some((mut digits, count, point)) = self.significant() else {
            return out.push(b'0');
        };
        let zeros = |count: i64| repeat_n(b'0', count as usize);
        out.extend(self.is_negative.then_some(b'-'));
        if !(-MAX_ZEROS..=count + MAX_ZEROS).contains(&point) {
            out.extend(
                digits
                    .chain(*b"e")
                    .chain(itoa::Buffer::new().format(point - count).bytes()),
            );
        } else if point >= count {
            out.extend(digits.chain(zeros(point - count)));
        } else if point > 0 {
            out.extend(digits.by_ref().take(point as usize).chain(*b"."));
            out.extend(digits);
        } else {
            out.extend("0.".bytes().chain(zeros(-point)).chain(digits));
        }
    }
}

/// The digits that a text begins with, and the rest.
#[inline]
pub(crate) fn split_digits(text: &[u8]) -> (&[u8], &[u8]) {
    text.split_at(text.iter().take_while(|byte| byte.is_ascii_digit()).count())
}
