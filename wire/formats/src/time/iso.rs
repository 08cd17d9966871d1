//! A fast path for the usual spelling of a timestamp. It checks and reads eight bytes at once.

use chrono::NaiveDate;

use super::Zone;

/// Reads `2026-03-01T12:00:00`, with up to six decimals, and then `Z`, `+01:00` or nothing. Returns
/// the microseconds since 1970 on the written clock, and the written zone.
#[inline]
pub fn iso_micros(text: &[u8]) -> Option<(i64, Option<Zone>)> {
    let (date, [b'T' | b' ', rest @ ..]) = text.split_at_checked(10)? else {
        return None;
    };
    let (clock, mut rest) = rest.split_first_chunk()?;
    let [hour @ ..24, _, _, minute @ ..60, _, _, second @ ..60, _] = pairs(*clock, *b"00:00:00")?
    else {
        return None;
    };
    let seconds = ((i64::from(iso_days(date)?) * 24 + i64::from(hour)) * 60 + i64::from(minute))
        * 60
        + i64::from(second);
    let mut micros = seconds * 1_000_000;
    let mut worth = [100_000, 10_000, 1000, 100, 10, 1].iter();
    if let [b'.', b'0'..=b'9', ..] = rest {
        rest = rest.get(1..)?;
        while let [digit @ b'0'..=b'9', after @ ..] = rest {
            (micros, rest) = (micros + worth.next()? * i64::from(digit - b'0'), after);
        }
    }
    let zone = match rest {
        [] => None,
        [b'Z'] => Some(Zone::default()),
        offset => Some(super::spellings::strict_zone(offset)?),
    };
    Some((micros, zone))
}

/// Reads `2026-03-01`, and returns the days since 1970.
#[inline(always)]
pub fn iso_days(text: &[u8]) -> Option<i32> {
    let (month, [tens @ b'0'..=b'3', ones @ b'0'..=b'9']) = text.split_first_chunk()? else {
        return None;
    };
    let [century, _, year, _, _, month, ..] = pairs(*month, *b"0000-00-")?;
    Some(
        NaiveDate::from_ymd_opt(
            i32::from(century) * 100 + i32::from(year),
            month.into(),
            two(*tens, *ones).into(),
        )?
        .to_epoch_days(),
    )
}

#[inline(always)]
fn two(tens: u8, ones: u8) -> u8 {
    (tens - b'0') * 10 + (ones - b'0')
}

/// For each byte, the number that it makes with the next. The text must have a digit for each `0`
/// of the form, and its marks.
#[inline(always)]
fn pairs(text: [u8; 8], form: [u8; 8]) -> Option<[u8; 8]> {
    let digits = u64::from_le_bytes(text) ^ u64::from_le_bytes(form);
    // Adding this sets the top bit of a digit above 9, and of another mark.
    let room = u64::from_le_bytes(form.map(|byte| if byte == b'0' { 0x76 } else { 0x7f }));
    ((digits | digits.wrapping_add(room)) & u64::from_le_bytes([0x80; 8]) == 0)
        .then(|| (digits * 10 + (digits >> 8)).to_le_bytes())
}
