//! Writes numbers. The server would round them to integers and floats without a warning.

use weir_sdk::formats::json::quick;
use weir_sdk::formats::{Number, short};
use weir_table::bytes::bits_from_base64;
use weir_table::model::boolean;
use weir_table::number::{NO_NUMBER, check_float, check_scale, integer};

use super::Checked;
use crate::sql::write_text;

/// The server reads a literal of up to 65 digits exactly.
const MAX_PLAIN_BYTES: usize = 65;

/// A numeric column type with its scale. A float has a scale only if declared like `FLOAT(7,2)`.
#[derive(Clone, Copy)]
pub(super) enum Numeric {
    Integer,
    Bit,
    /// A BIT column with more than one bit.
    Bits,
    Decimal(usize),
    Float(Option<usize>),
    Double(Option<usize>),
}

impl Numeric {
    /// Appends a number. Most are plain, like `-12` or `1.50`, and are copied unchanged.
    pub(super) fn write(self, value: &[u8], round: bool, out: &mut Vec<u8>) -> Checked {
        let start = out.len();
        short::append(out, value);
        // Scan the copy, because a vector search needs a buffer of at least sixteen bytes. The
        // comma is a sentinel: without a match, the search would take its slower path.
        out.push(b',');
        let decimals = quick::digits(out, start)
            .filter(|digits| digits.end - start == value.len() && value.len() <= MAX_PLAIN_BYTES)
            .map(|digits| digits.decimals);
        out.pop();
        match (self, decimals) {
            (Self::Integer, Some(0)) => Ok(()),
            (Self::Decimal(scale), Some(decimals)) if decimals <= scale => Ok(()),
            _ => {
                out.truncate(start);
                self.write_checked(value.trim_ascii(), round, out)
            }
        }
    }

    #[inline(never)]
    fn write_checked(self, value: &[u8], round: bool, out: &mut Vec<u8>) -> Checked {
        // MySQL's BOOLEAN is an integer.
        let flag = boolean(value).filter(|_| matches!(self, Self::Integer | Self::Bit));
        let value = flag.map_or(value, |flag| if flag { b"1" } else { b"0" });
        let number = Number::parse(value).ok_or(NO_NUMBER)?;
        let scale = match self {
            Self::Integer | Self::Bit | Self::Bits => Some(0),
            Self::Decimal(scale) => Some(scale),
            Self::Float(scale) | Self::Double(scale) => scale,
        };
        if let Some(scale) = scale.filter(|_| !round) {
            check_scale(value, scale as i64)
                .or_else(|why| self.is_as_stored(value, scale).then_some(()).ok_or(why))?;
        }
        match self {
            Self::Integer => out.extend_from_slice(
                integer(value, round)
                    .ok_or("the number is out of range")?
                    .as_bytes(),
            ),
            // Quotes would store the digit's character.
            Self::Bit => out.extend_from_slice(
                integer(value, round)
                    .filter(|bit| bit == "0" || bit == "1")
                    .ok_or("a BIT(1) accepts only 0 and 1")?
                    .as_bytes(),
            ),
            Self::Bits => out.extend_from_slice(
                integer(value, round)
                    .filter(|bits| bits.parse::<u64>().is_ok())
                    .ok_or("the number is out of range")?
                    .as_bytes(),
            ),
            // The server rounds a decimal's halves away from zero, as `round` promises.
            Self::Decimal(scale) => {
                out.extend_from_slice(b"round(");
                number.write(out);
                out.extend_from_slice(format!(",{scale})").as_bytes());
            }
            Self::Float(_) if !round => {
                check_float::<f32>(value, f32::DIGITS).and_then(|()| write_text(value, out))?
            }
            Self::Double(_) if !round => {
                check_float::<f64>(value, f64::DIGITS).and_then(|()| write_text(value, out))?
            }
            Self::Float(_) | Self::Double(_) => write_text(value, out)?,
        }
        Ok(())
    }

    /// Whether the value is exactly the float that the server stores for a number with `scale`
    /// decimals. Debezium sends 19.99 in a `FLOAT(7,2)` as 19.989999771118164.
    fn is_as_stored(self, value: &[u8], scale: usize) -> bool {
        let Some(given) = str::from_utf8(value)
            .ok()
            .and_then(|text| text.parse::<f64>().ok())
        else {
            return false;
        };
        let unit = 10_f64.powi(scale as i32);
        let stored = ((given - given.floor()) * unit).round_ties_even() / unit + given.floor();
        match self {
            Self::Float(_) => f64::from(stored as f32) == given,
            Self::Double(_) => stored == given,
            _ => false,
        }
    }
}

pub(crate) fn write_bits(base64: &[u8], out: &mut Vec<u8>) -> Checked {
    out.extend_from_slice(b"0b");
    out.extend(
        bits_from_base64(base64, u64::BITS as usize)
            .ok_or("a BIT column needs a number, or Debezium's bits in base64")?,
    );
    Ok(())
}
