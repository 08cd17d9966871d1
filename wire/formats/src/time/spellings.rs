//! The spellings of a time. The parser of `chrono` cannot say whether it cut a fraction, and it is
//! slow for a value in every record.

use chrono::{DateTime, NaiveDate};

use super::{Clock, Parts, Zone};
use crate::number::split_digits;

const MONTHS: [&[u8]; 12] = [b"jan", b"feb", b"mar", b"apr", b"may", b"jun", b"jul", b"aug", b"sep", b"oct", b"nov", b"dec"];

/// The usual spelling, in which each digit has a fixed place.
#[inline(always)]
pub(super) fn strict(text: &[u8]) -> Option<Parts> {
    let (date, rest) = text.split_first_chunk()?;
    let (clock, mut rest) = rest.split_first_chunk()?;
    let [y0, y1, y2, y3, b'-', m0, m1, b'-', d0, d1, b' ' | b'T' | b't'] = *date else { return None };
    let date = NaiveDate::from_ymd_opt(decimal([y0, y1, y2, y3], 9999)? as i32, decimal([m0, m1], 12)?, decimal([d0, d1], 31)?)?;
    let [h0, h1, b':', m0, m1, b':', s0, s1] = *clock else { return None };
    let mut clock =
        Clock { hour: decimal([h0, h1], 23)?, minute: decimal([m0, m1], 59)?, second: decimal([s0, s1], 60)?, ..Clock::default() };
    if let [b'.', digits @ ..] = rest {
        rest = fraction(digits, &mut clock)?;
    }
    let zone = if rest.is_empty() { None } else { Some(strict_zone(rest.trim_ascii_start())?) };
    Some(Parts { date: Some(date), clock: Some(clock), zone })
}

#[inline]
pub(super) fn strict_zone(text: &[u8]) -> Option<Zone> {
    let (sign, offset) = match text {
        b"Z" | b"z" | b"UTC" | b"utc" => return Some(Zone::default()),
        [b'+', offset @ ..] => (1, offset),
        [b'-', offset @ ..] => (-1, offset),
        _ => return None,
    };
    let (hour, minute) = match *offset {
        [h0, h1] => ([h0, h1], *b"00"),
        [h0, h1, m0, m1] | [h0, h1, b':', m0, m1] => ([h0, h1], [m0, m1]),
        _ => return None,
    };
    Some(Zone { minutes: sign * i64::from(decimal(hour, 23)? * 60 + decimal(minute, 59)?) })
}

#[inline(always)]
fn decimal<const N: usize>(digits: [u8; N], most: u32) -> Option<u32> {
    digits.into_iter().try_fold(0, |value, digit| Some(value * 10 + char::from(digit).to_digit(10)?)).filter(|value| *value <= most)
}

/// Reads one or more digits into the clock, and returns the rest.
#[inline(always)]
fn fraction<'a>(text: &'a [u8], clock: &mut Clock) -> Option<&'a [u8]> {
    const NANOS: [u32; 9] = [100_000_000, 10_000_000, 1_000_000, 100_000, 10_000, 1000, 100, 10, 1];
    let (digits, rest) = split_digits(text);
    clock.nanos = digits.iter().zip(&NANOS).map(|(digit, nanos)| u32::from(digit - b'0') * nanos).sum();
    clock.is_cut = digits.iter().skip(NANOS.len()).any(|digit| *digit != b'0');
    (!digits.is_empty()).then_some(rest)
}

/// The spellings that [`Parts::parse`] lists.
pub(super) fn common(text: &[u8]) -> Option<Parts> {
    let mut rest = Rest(text);
    let date = match split_digits(text) {
        ([_] | [_, _], [b':', ..]) => None,
        ([_] | [_, _], _) => Some(rest.day_first()?),
        (digits, _) if matches!(digits.len(), 4 | 8 | 14) => Some(rest.year_first()?),
        _ => return None,
    };
    if date.is_some() && rest.0.is_empty() {
        return Some(Parts { date, clock: None, zone: None });
    }
    rest.skip(b"Tt :");
    let clock = Some(rest.clock()?);
    let zone = if rest.0.is_empty() { None } else { Some(zone(rest.0.trim_ascii_start())?) };
    Some(Parts { date, clock, zone })
}

fn zone(text: &[u8]) -> Option<Zone> {
    match *text {
        [b'G', b'M', b'T'] => Some(Zone::default()),
        // The minus sign of typesetters, which ISO 8601 allows.
        [0xe2, 0x88, 0x92, ref offset @ ..] => zone(&[b"-", offset].concat()),
        // Go adds the zone's name to its offset, as in `+0100 CET`.
        [sign, h0, h1, m0, m1, b' ', ref name @ ..] if is_zone_name(name) => strict_zone(&[sign, h0, h1, m0, m1]),
        [sign, h0, h1, b' ', m0, m1] => strict_zone(&[sign, h0, h1, m0, m1]),
        _ => strict_zone(text),
    }
}

/// `BC` and `PM` are too short to pass.
fn is_zone_name(name: &[u8]) -> bool {
    (3..=5).contains(&name.len()) && name.iter().all(u8::is_ascii_uppercase)
}

/// The text that is not read yet.
struct Rest<'a>(&'a [u8]);

impl Rest<'_> {
    fn year_first(&mut self) -> Option<NaiveDate> {
        let (year, mark) = (self.number(4)?, self.skip(b"-/."));
        let month = self.number(2)?;
        (self.skip(b"-/.") == mark).then_some(())?;
        NaiveDate::from_ymd_opt(year as i32, month, self.number(2)?)
    }

    /// The date in the logs of web servers.
    fn day_first(&mut self) -> Option<NaiveDate> {
        let day = self.number(2)?;
        let [b'/', a, b, c, b'/', rest @ ..] = self.0 else { return None };
        let (month, _) = (1..).zip(MONTHS).find(|(_, name)| name.eq_ignore_ascii_case(&[*a, *b, *c]))?;
        self.0 = rest;
        NaiveDate::from_ymd_opt(self.number(4).filter(|year| *year >= 1000)? as i32, month, day)
    }

    fn clock(&mut self) -> Option<Clock> {
        let (hour, mark) = (self.number(2)?, self.skip(b":"));
        let mut clock = Clock { hour, minute: self.number(2)?, ..Clock::default() };
        if mark.is_none() || self.skip(b":").is_some() {
            clock.second = self.number(2)?;
            if self.skip(b".,").is_some() {
                self.0 = fraction(self.0, &mut clock)?;
            }
        }
        (clock.hour < 24 && clock.minute < 60 && clock.second <= 60).then_some(clock)
    }

    /// Reads one to `most` digits. Spaces may pad them.
    fn number(&mut self, most: usize) -> Option<u32> {
        let text = self.0.trim_ascii_start();
        let digits;
        (digits, self.0) = text.split_at(split_digits(text).0.len().min(most));
        digits.iter().map(|digit| u32::from(digit - b'0')).reduce(|value, digit| value * 10 + digit)
    }

    /// Skips the next byte if it is one of `marks`.
    fn skip(&mut self, marks: &[u8]) -> Option<u8> {
        let (mark, rest) = self.0.split_first().filter(|(mark, _)| marks.contains(mark))?;
        self.0 = rest;
        Some(*mark)
    }
}

/// The time of a mail or an HTTP header, in milliseconds since 1970.
pub(super) fn rfc_2822(text: &[u8]) -> Option<i64> {
    Some(DateTime::parse_from_rfc2822(str::from_utf8(text).ok()?).ok()?.timestamp() * 1000)
}
