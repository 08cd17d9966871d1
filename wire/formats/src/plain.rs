//! Fast paths for short numbers without an exponent, such as `-12` or `1.50`. `None` leaves a text
//! to a full parser.

/// A double keeps any decimal with this many digits.
pub const DOUBLE_DIGITS: usize = f64::DIGITS as usize;
/// Any number of this many digits fits a `u64`.
const U64_DIGITS: usize = 19;
#[allow(clippy::indexing_slicing, reason = "the compiler checks it")]
static POWERS_OF_TEN: [u64; U64_DIGITS] = {
    let mut powers = [1; U64_DIGITS];
    let mut at = 1;
    while at < U64_DIGITS {
        powers[at] = 10 * powers[at - 1];
        at += 1;
    }
    powers
};

/// The number in units of the last of `scale` decimals, if that needs no rounding.
#[inline(always)]
pub fn units(number: &[u8], scale: usize) -> Option<i64> {
    Plain::parse(number)?.units(scale)
}

/// The nearest double.
#[inline(always)]
pub fn double(number: &[u8]) -> Option<f64> {
    Plain::parse(number)?.double()
}

/// A double with the fewest digits that identify it, as JSON spells it. This is several times as
/// fast as `format!`.
pub fn printed(double: f64, buffer: &mut [u8; 32]) -> &[u8] {
    let mut rest = buffer.as_mut_slice();
    // No double is too long for the buffer.
    let _ = serde_json::to_writer(&mut rest, &double);
    let unused = rest.len();
    buffer.split_at(buffer.len() - unused).0
}

/// Finds and reads the JSON number that begins at `at` in one step, and returns it with its end.
/// This takes only a number of up to seven characters after its sign, without an exponent, and only
/// if eight bytes follow the sign.
#[inline(always)]
pub fn short_json_number(json: &[u8], at: usize) -> Option<(Plain, usize)> {
    let is_negative = *json.get(at)? == b'-';
    let start = at + usize::from(is_negative);
    let word = u64::from_le_bytes(*json.get(start..)?.first_chunk()?) ^ each(b'0');
    let byte_at = |place: usize| word.wrapping_shr(8 * place as u32) as u8 ^ b'0';
    let first_of = |marks: u64| marks.trailing_zeros() as usize / 8;

    // The steps have no branches, because the processor cannot foresee the length of a number.
    let others = non_digits(word);
    let whole = first_of(others);
    let point = usize::from(byte_at(whole) == b'.');
    let length = first_of(others & others.wrapping_sub(point as u64));
    let decimals = length.wrapping_sub(whole + point);
    let has_leading_zero = (whole > 1) & (byte_at(0) == b'0');
    let has_exponent = byte_at(length).eq_ignore_ascii_case(&b'e');
    if (length == 8) | (whole == 0) | (decimals < point) | has_leading_zero | has_exponent {
        return None;
    }
    let fraction = u64::MAX << (8 * whole);
    let without_point = word & !fraction | (word >> 8) & fraction;
    let number = Plain {
        is_negative,
        digits: join_digits(without_point << (8 * (8 - whole - decimals))),
        whole,
        decimals,
    };
    Some((number, start + length))
}

/// A number without an exponent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Plain {
    is_negative: bool,
    /// Without the point. It is wrong if there are more than [`U64_DIGITS`].
    digits: u64,
    /// How many are before the point, and behind it.
    whole: usize,
    decimals: usize,
}

impl Plain {
    #[inline(always)]
    fn parse(number: &[u8]) -> Option<Self> {
        let ([b'-', size @ ..] | size) = number;
        let (digits, decimals) = if size.len() <= size_of::<u64>() {
            read_word(size)
        } else {
            read_bytes(size)
        }?;
        let whole = size.len() - decimals.map_or(0, |decimals| decimals + 1);
        (whole > 0).then_some(Self {
            is_negative: size.len() < number.len(),
            digits,
            whole,
            decimals: decimals.unwrap_or(0),
        })
    }

    /// The number in units of the last of `scale` decimals, if that needs no rounding.
    #[inline(always)]
    pub fn units(self, scale: usize) -> Option<i64> {
        if self.decimals > scale || self.whole + scale > U64_DIGITS {
            return None;
        }
        let units = i64::try_from(self.digits * POWERS_OF_TEN.get(scale - self.decimals)?).ok()?;
        Some(if self.is_negative { -units } else { units })
    }

    /// The nearest double. Both parts of the division are exact, so it rounds only once.
    #[inline(always)]
    pub fn double(self) -> Option<f64> {
        if self.whole + self.decimals > DOUBLE_DIGITS {
            return None;
        }
        let size = self.digits as i64 as f64 / *POWERS_OF_TEN.get(self.decimals)? as i64 as f64;
        Some(if self.is_negative { -size } else { size })
    }
}

/// The digits as one number, and how many follow the point, if there is one.
#[inline(always)]
fn read_bytes(text: &[u8]) -> Option<(u64, Option<usize>)> {
    let mut digits = 0_u64;
    let mut decimals = None;
    for (at, byte) in text.iter().enumerate() {
        match byte {
            b'0'..=b'9' => digits = digits.wrapping_mul(10).wrapping_add((byte - b'0').into()),
            b'.' if decimals.is_none() => decimals = Some(text.len() - at - 1),
            _ => return None,
        }
    }
    Some((digits, decimals))
}

/// The same for one to eight bytes, without a loop, whose end the processor cannot foresee.
#[inline(always)]
fn read_word(text: &[u8]) -> Option<(u64, Option<usize>)> {
    // Each byte of the word is a digit's value. The last is the highest, and zeros come before the
    // first.
    let before = u64::BITS as usize - 8 * text.len();
    let mut word = match text.first_chunk().zip(text.last_chunk()) {
        Some((first, last)) => {
            u64::from(u32::from_le_bytes(*first)) << before
                | u64::from(u32::from_le_bytes(*last)) << 32
        }
        None => {
            let place = |at: usize| Some(u64::from(*text.get(at)?) << (before + 8 * at));
            place(0)? | place(text.len() / 2)? | place(text.len() - 1)?
        }
    } ^ each(b'0') << before;
    let others = non_digits(word);
    let mut decimals = None;
    if others != 0 {
        let point = others.trailing_zeros() - 7;
        if !others.is_power_of_two() || (word >> point) as u8 != b'.' ^ b'0' {
            return None;
        }
        let fraction = u64::MAX << point << 8;
        (word, decimals) = (
            word & fraction | word << 8 & !fraction,
            Some(7 - point as usize / 8),
        );
    }
    Some((join_digits(word), decimals))
}

/// A word with this byte in each place.
#[inline(always)]
fn each(byte: u8) -> u64 {
    u64::from_le_bytes([byte; 8])
}

/// Sets the top bit of each byte that is above 9. For a byte above 137, the addition carries into
/// the next higher byte, which may then be marked although it is 9.
#[inline(always)]
fn non_digits(word: u64) -> u64 {
    (word | word.wrapping_add(each(0x80 - 10))) & each(0x80)
}

/// Joins eight digits into one number. Each byte is a digit's value, and the last is the highest.
#[inline(always)]
fn join_digits(word: u64) -> u64 {
    // Each step joins two neighbours.
    let pairs = (word * 10 + (word >> 8)) & 0x00ff_00ff_00ff_00ff;
    let fours = (pairs * 100 + (pairs >> 16)) & 0x0000_ffff_0000_ffff;
    (fours & 0xffff) * 10_000 + (fours >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_reads_as_its_bytes_do() {
        for text in ["12345678", "99999999", "90.70605", ".1234567", "0000000."] {
            for (length, byte) in
                (1..=8).flat_map(|length| (0..=u8::MAX).map(move |byte| (length, byte)))
            {
                for place in 0..length {
                    let text = Vec::from_iter(
                        text.bytes()
                            .take(length)
                            .enumerate()
                            .map(|(at, own)| if at == place { byte } else { own }),
                    );
                    assert_eq!(
                        read_word(&text),
                        read_bytes(&text),
                        "{}",
                        text.escape_ascii()
                    );
                }
            }
        }
    }

    #[test]
    fn a_short_json_number_reads_as_the_json_scanner_and_the_parser_read_it() {
        const LETTERS: &[u8] = b"019.-e,\xff";
        let mut taken = 0;
        for (before, after) in [("", ",1234567"), ("-1", "45}     "), ("123", "E5,     ")] {
            for choice in 0..LETTERS.len().pow(5) {
                let letter = |place| LETTERS.get(choice / LETTERS.len().pow(place) % LETTERS.len());
                let middle = Vec::from_iter((0..5).filter_map(letter).copied());
                let json = [b":", before.as_bytes(), &middle, after.as_bytes()].concat();
                let expected = crate::json::quick::value(&json, 1).and_then(|(end, _)| {
                    let number = Plain::parse(json.get(1..end)?)?;
                    let is_short = end - 1 - usize::from(number.is_negative) < 8;
                    // The scanner ends `01` after the zero, and leaves the error to its caller.
                    let is_whole = !json.get(end)?.is_ascii_digit();
                    (is_short && is_whole).then_some((number, end))
                });
                let found = short_json_number(&json, 1);
                assert_eq!(found, expected, "{}", json.escape_ascii());
                taken += usize::from(found.is_some());
            }
        }
        assert!(taken > 10_000, "{taken}");
        assert_eq!(short_json_number(b"1}", 0), None);
    }

    #[test]
    fn only_what_is_exact_takes_the_fast_path() {
        for (text, cents, float) in [
            ("-12", Some(-1200), Some(-12.0)),
            ("0.3", Some(30), Some(0.3)),
            ("1.005", None, Some(1.005)),
            ("92233720368547758.07", Some(i64::MAX), None),
            ("92233720368547758.08", None, None),
            ("1e2", None, None),
            (".5", None, None),
            ("-", None, None),
            ("", None, None),
        ] {
            assert_eq!(
                (units(text.as_bytes(), 2), double(text.as_bytes())),
                (cents, float),
                "{text}"
            );
        }
        assert_eq!(
            printed(-f64::MIN_POSITIVE, &mut Default::default()),
            b"-2.2250738585072014e-308"
        );
    }
}
