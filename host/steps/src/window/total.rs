//! Exact sums. An overflow would depend on the order of the records, so a sum has 192 bits: enough
//! for 2⁶⁴ of the largest values.

use serde::{Deserialize, Serialize};

use weir_formats::Number;

const BILLION: u64 = 10_u64.pow(Number::PLACES);

/// The sum of `count` values: `high` × 2⁶⁴ + `low` billionths. The fields and their order are
/// durable.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Total {
    high: i128,
    low: u64,
    count: u64,
}

impl Total {
    pub(super) fn of(billionths: i128) -> Self {
        Self {
            high: billionths >> 64,
            low: billionths as u64,
            count: 1,
        }
    }

    pub(super) fn add(&mut self, other: &Self) {
        let (low, carry) = self.low.overflowing_add(other.low);
        *self = Self {
            high: self.high + other.high + i128::from(carry),
            low,
            count: self.count + other.count,
        };
    }

    pub(super) fn write_sum(&self, out: &mut Vec<u8>) {
        self.size().write(self.high < 0, out);
    }

    /// Rounds halves away from zero.
    pub(super) fn write_average(&self, out: &mut Vec<u8>) {
        let (average, _) = self.size().plus(self.count / 2).divide(self.count.max(1));
        average.write(self.high < 0, out);
    }

    fn size(&self) -> Size {
        let high = self.high.cast_unsigned();
        let low = self.low;
        if self.high < 0 {
            Size {
                high: !high,
                low: !low,
            }
            .plus(1)
        } else {
            Size { high, low }
        }
    }
}

/// A number of 192 bits without a sign.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Size {
    high: u128,
    low: u64,
}

impl Size {
    fn plus(self, more: u64) -> Self {
        let (low, carry) = self.low.overflowing_add(more);
        Self {
            high: self.high + u128::from(carry),
            low,
        }
    }

    /// The quotient and the remainder.
    #[inline]
    fn divide(self, by: u64) -> (Self, u64) {
        if self.high == 0 {
            return (
                Self {
                    high: 0,
                    low: self.low / by,
                },
                self.low % by,
            );
        }
        let by = u128::from(by);
        let rest = ((self.high % by) << 64) | u128::from(self.low);
        (
            Self {
                high: self.high / by,
                low: (rest / by) as u64,
            },
            (rest % by) as u64,
        )
    }

    /// Appends billionths as a decimal number, without needless zeros.
    fn write(self, is_negative: bool, out: &mut Vec<u8>) {
        out.extend((is_negative && self != Self::default()).then_some(b'-'));
        let (whole, fraction) = self.divide(BILLION);
        whole.write_whole(out);
        if fraction > 0 {
            out.push(b'.');
            write_nine_digits(fraction, out);
            while out.pop_if(|digit| *digit == b'0').is_some() {}
        }
    }

    fn write_whole(self, out: &mut Vec<u8>) {
        if self.high == 0 {
            return out.extend_from_slice(itoa::Buffer::new().format(self.low).as_bytes());
        }
        let (front, last) = self.divide(BILLION);
        front.write_whole(out);
        write_nine_digits(last, out);
    }
}

fn write_nine_digits(value: u64, out: &mut Vec<u8>) {
    out.extend(itoa::Buffer::new().format(BILLION + value).bytes().skip(1));
}
