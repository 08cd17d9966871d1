//! Finds numbers that a column would round, and rounds them on request. Also parses numbers with a
//! decimal comma or with thousands separators.

use std::fmt::LowerExp;
use std::str::FromStr;

use weir_formats::{Mark, Number, plain};

use super::model::Scalar;
use super::{DecimalMark, Misfit};

pub(super) const ROUNDED: Misfit = Misfit::roundable(
    "the number has more digits than the column keeps, and would be rounded",
    "to allow that, put the column in `round`, or else give it a wider type, in `types` too",
);
const NEEDS_MARK: Misfit = Misfit::new(
    "a comma in a number can be a decimal separator or a thousands separator, depending on the \
     country",
    "set `decimal_mark` to comma or point",
);
const OTHER_MARK: Misfit = Misfit::new(
    "the number does not have the format that `decimal_mark` specifies, with thousands in groups \
     of three digits",
    "",
);
/// The reason for rejecting text that is not a number.
pub const NO_NUMBER: Misfit = Misfit::new(
    "the value is not a number",
    "a `map` step can convert other formats, and the `null` option of a CSV source sets the text \
     that means NULL",
);
/// The reason for rejecting text that has more characters than its column holds.
pub const TOO_LONG: Misfit = Misfit::new("the value is too long for the column", "");
/// The reason for rejecting a number that is outside of its column's range.
pub const TOO_LARGE: Misfit = Misfit::new(
    "the number is too large for its column",
    "give the column a wider type",
);
/// A number of at most this length without an exponent neither underflows nor overflows a float.
const MODERATE_BYTES: usize = 30;

const CODE: Misfit = Misfit::roundable(
    "the value would lose a leading zero or a plus sign as a number",
    "to keep it, make the column a string, in `types` too, or to store the number, put the \
     column in `round`",
);
const AMBIGUOUS: Misfit = Misfit::roundable(
    "in a file with semicolons, the point in a value such as 2.000 can be a decimal separator or \
     a thousands separator",
    "set `decimal_mark` to comma or point, or put the column in `round` to read a decimal point",
);

/// Rejects text that `weir init` would not take for a number, although the column could parse it.
/// A repair accepts such text, as the first attempt did.
#[derive(Clone, Copy, Debug, Default)]
pub struct Guard {
    rejects_codes: bool,
    rejects_ambiguous_points: bool,
}

impl Guard {
    /// The guard for a column of the type `scalar`. `may_round` says that `round` lists it.
    pub fn new(scalar: Scalar, may_round: bool, mark: Option<DecimalMark>) -> Self {
        let rejects_codes = scalar.is_number() && !may_round;
        Self {
            rejects_codes,
            rejects_ambiguous_points: rejects_codes && scalar.range().is_some() && mark.is_none(),
        }
    }

    /// Checks a JSON string, or a CSV field if `is_cell` is true.
    #[inline(always)]
    pub fn check(self, text: &[u8], is_cell: bool) -> Result<(), Misfit> {
        // Files with semicolons come from countries that write a point between thousands.
        let has_semicolons = || is_cell && weir_contract::host::separator() == Some(';');
        let why = if self.rejects_codes && Number::is_code(text) {
            CODE
        } else if self.rejects_ambiguous_points
            && Number::is_ambiguous_integer(text)
            && has_semicolons()
        {
            AMBIGUOUS
        } else {
            return Ok(());
        };
        if weir_contract::context::is_repair() {
            Ok(())
        } else {
            Err(why)
        }
    }
}

/// Rewrites a number such as `1.234,5` as `1234.5`. `mark` is its decimal separator, and `None` is
/// an error. Thousands must be in groups of three, so `1.5` is never read as 15. Text that is not a
/// number is left to later checks.
pub fn with_point(number: &[u8], mark: Option<DecimalMark>) -> Result<String, Misfit> {
    let mark = if mark.ok_or(NEEDS_MARK)? == DecimalMark::Comma {
        Mark::Comma
    } else {
        Mark::Point
    };
    str::from_utf8(number)
        .ok()
        .and_then(|number| mark.with_point(number))
        .ok_or(OTHER_MARK)
}

/// Fails if the number needs more than `scale` digits after the point. A negative scale is the
/// number of zeros that it must have before the point.
#[inline]
pub fn check_scale(number: &[u8], scale: i64) -> Result<(), Misfit> {
    let (mantissa, exponent) = split(number);
    // Count the digits after the point, and the trailing zeros.
    let mut behind_point = false;
    let mut decimals = 0;
    let mut zeros = 0;
    let mut is_zero = true;
    for byte in mantissa {
        match byte {
            b'.' => behind_point = true,
            b'0' => zeros += 1,
            b'1'..=b'9' => {
                zeros = 0;
                is_zero = false;
            }
            b'x' | b'X' | b'o' | b'O' | b'b' | b'B' if scale < 0 => {
                return Err("the number is not decimal".into());
            }
            _ => {}
        }
        decimals += i64::from(behind_point && byte.is_ascii_digit());
    }
    let exponent = match exponent {
        [_, digits @ ..] if !is_zero => {
            parse::<i32>(digits).ok_or("the value is not a valid number")?
        }
        _ => 0,
    };
    if is_zero || decimals - zeros - i64::from(exponent) <= scale {
        Ok(())
    } else {
        Err(ROUNDED)
    }
}

/// Fails if the float type `F` would round the number. A number fits if the nearest float prints
/// with the same digits. That always holds for up to `safe_digits` digits, except near zero.
pub fn check_float<F: FromStr + LowerExp>(number: &[u8], safe_digits: u32) -> Result<(), Misfit> {
    if number.len() <= safe_digits as usize && split(number).1.is_empty() {
        return Ok(());
    }
    let float = parse::<F>(number).ok_or("the value is not a decimal number")?;
    let digits = significant(number).count();
    if digits <= safe_digits as usize
        && number.len() <= MODERATE_BYTES
        && split(number).1.is_empty()
    {
        return Ok(());
    }
    let same = |printed: String| significant(printed.as_bytes()).eq(significant(number));
    // `format!` panics if the precision is too large, so cap it.
    let precision = digits.saturating_sub(1).min(usize::from(u16::MAX - 1));
    if same(format!("{float:e}")) || same(format!("{float:.precision$e}")) {
        Ok(())
    } else {
        Err(ROUNDED)
    }
}

/// Like [`check_float`], for a 16-bit float. That type keeps three decimal digits, or 11 bits of a
/// number that is not subnormal.
pub fn check_half(number: &[u8]) -> Result<(), Misfit> {
    check_float::<f32>(number, f32::DIGITS)?;
    let size = parse::<f32>(number)
        .ok_or("the value is not a decimal number")?
        .abs();
    let is_exact = size.to_bits().trailing_zeros() >= f32::MANTISSA_DIGITS - 11
        && (size * 2_f32.powi(24)).fract() == 0.0;
    if is_exact || (size >= 2_f32.powi(-14) && significant(number).count() <= 3) {
        Ok(())
    } else {
        Err(ROUNDED)
    }
}

/// Rounds a number to exactly `scale` digits after the point, with halves rounded away from zero.
/// Returns `None` if the text is not a decimal number, or has more than 38 digits.
pub fn round(number: &[u8], scale: usize) -> Option<String> {
    let mut plain = Vec::new();
    Number::parse(number.trim_ascii())?.write(&mut plain);
    // Only a tiny or a huge number is still written with an exponent. A tiny one rounds to zero.
    let plain = str::from_utf8(&plain)
        .ok()
        .map(|plain| if plain.contains("e-") { "0" } else { plain })?;
    let (sign, size) = plain.split_at(usize::from(plain.starts_with('-')));
    let (whole, fraction) = size.split_once('.').unwrap_or((size, ""));
    let (kept, rest) = fraction.split_at(scale.min(fraction.len()));
    let units = format!("{whole}{kept:0<scale$}")
        .parse::<u128>()
        .ok()?
        .checked_add((rest >= "5").into())?;
    let digits = format!("{units:0width$}", width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    Some(format!(
        "{}{whole}{}{fraction}",
        if units > 0 { sign } else { "" },
        if scale > 0 { "." } else { "" }
    ))
}

/// Rewrites numbers such as `3.0` and `1e3`, which data frames write, as plain integers. Returns
/// `None` if the text is not a number, or has a fraction and `may_round` is false.
pub fn integer(number: &[u8], may_round: bool) -> Option<String> {
    let rounded = round(number, 0)?;
    (may_round || check_scale(number, 0).is_ok()).then_some(rounded)
}

/// Returns the unscaled value of a decimal with this `scale`: `1.5` is 150 with a scale of 2. Fails
/// if the number has more digits after the point, unless `may_round` is true.
#[inline]
pub fn units(number: &[u8], scale: usize, may_round: bool) -> Result<i128, Misfit> {
    plain::units(number, scale).map_or_else(
        || other_units(number.trim_ascii(), scale, may_round),
        |units| Ok(units.into()),
    )
}

#[inline(never)]
fn other_units(number: &[u8], scale: usize, may_round: bool) -> Result<i128, Misfit> {
    Number::parse(number).ok_or(NO_NUMBER)?;
    if !may_round {
        check_scale(number, scale as i64)?;
    }
    round(number, scale)
        .and_then(|rounded| rounded.replace('.', "").parse().ok())
        .ok_or(TOO_LARGE)
}

/// Parses a number to the nearest float, if it [fits](check_float) or may be rounded. The words
/// `NaN`, `inf` and `Infinity` are accepted, but a number that overflows is an error.
pub fn float<F: FromStr + LowerExp + Into<f64> + Copy>(
    number: &[u8],
    safe_digits: u32,
    may_round: bool,
) -> Result<F, Misfit> {
    let number = number.trim_ascii();
    let float = parse::<F>(number).ok_or(NO_NUMBER)?;
    match float.into().is_finite() {
        false if number.iter().any(u8::is_ascii_digit) => Err(TOO_LARGE),
        true if !may_round
            && (safe_digits != f64::DIGITS || !is_printed_double(float.into(), number)) =>
        {
            check_float::<F>(number, safe_digits).map(|()| float)
        }
        _ => Ok(float),
    }
}

/// Whether `number` is the shortest printed form of `double`. This is a fast check for the usual
/// long number, which another program printed from a double.
fn is_printed_double(double: f64, number: &[u8]) -> bool {
    number.len() > plain::DOUBLE_DIGITS
        && significant(plain::printed(double, &mut Default::default())).eq(significant(number))
}

/// Returns the significant digits of a number, without leading and trailing zeros.
fn significant(number: &[u8]) -> impl Iterator<Item = &u8> {
    let mantissa = split(number).0;
    let counts = |byte: &u8| matches!(byte, b'1'..=b'9');
    let ends = mantissa
        .iter()
        .position(counts)
        .zip(mantissa.iter().rposition(counts));
    ends.and_then(|(first, last)| mantissa.get(first..=last))
        .unwrap_or_default()
        .iter()
        .filter(|byte| byte.is_ascii_digit())
}

/// Splits a number into its mantissa and its exponent. The exponent keeps its letter, and may be
/// empty.
#[inline]
fn split(number: &[u8]) -> (&[u8], &[u8]) {
    number.split_at(
        number
            .iter()
            .position(|byte| matches!(byte, b'e' | b'E'))
            .unwrap_or(number.len()),
    )
}

fn parse<T: FromStr>(text: &[u8]) -> Option<T> {
    str::from_utf8(text.trim_ascii()).ok()?.parse().ok()
}
