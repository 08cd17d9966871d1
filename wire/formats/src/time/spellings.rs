//! The spellings of a time. The parser of `chrono` cannot say whether it cut a fraction, and it is
//! slow for a value in every record.

use std::ops::Range;

use chrono::{DateTime, Datelike, NaiveDate};

use super::{Clock, Order, Parts, Zone};
use crate::number::split_digits;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const WEEKDAYS: [&str; 7] = [
    "monday",
    "tuesday",
    "wednesday",
    "thursday",
    "friday",
    "saturday",
    "sunday",
];
/// The years in which digits such as `2026030112` are likely to be a date.
const USUAL_YEARS: Range<i32> = 1970..2100;

/// The usual spelling, in which each digit has a fixed place.
#[inline(always)]
pub(super) fn strict(text: &[u8]) -> Option<Parts> {
    let (date, rest) = text.split_first_chunk()?;
    let (clock, mut rest) = rest.split_first_chunk()?;
    let [
        y0,
        y1,
        y2,
        y3,
        b'-',
        m0,
        m1,
        b'-',
        d0,
        d1,
        b' ' | b'T' | b't',
    ] = *date
    else {
        return None;
    };
    let date = NaiveDate::from_ymd_opt(
        decimal([y0, y1, y2, y3], 9999)? as i32,
        decimal([m0, m1], 12)?,
        decimal([d0, d1], 31)?,
    )?;
    let [h0, h1, b':', m0, m1, b':', s0, s1] = *clock else {
        return None;
    };
    let mut clock = Clock {
        hour: decimal([h0, h1], 23)?,
        minute: decimal([m0, m1], 59)?,
        second: decimal([s0, s1], 60)?,
        ..Clock::default()
    };
    if let [b'.', digits @ ..] = rest {
        rest = fraction(digits, &mut clock)?;
    }
    let zone = if rest.is_empty() {
        None
    } else {
        Some(strict_zone(rest.trim_ascii_start())?)
    };
    Some(Parts {
        date: Some(date),
        clock: Some(clock),
        zone,
    })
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
    Some(Zone {
        minutes: sign * i64::from(decimal(hour, 23)? * 60 + decimal(minute, 59)?),
    })
}

#[inline(always)]
fn decimal<const N: usize>(digits: [u8; N], most: u32) -> Option<u32> {
    digits
        .into_iter()
        .try_fold(0, |value, digit| {
            Some(value * 10 + char::from(digit).to_digit(10)?)
        })
        .filter(|value| *value <= most)
}

/// Reads one or more digits into the clock, and returns the rest.
#[inline(always)]
fn fraction<'a>(text: &'a [u8], clock: &mut Clock) -> Option<&'a [u8]> {
    const NANOS: [u32; 9] = [
        100_000_000,
        10_000_000,
        1_000_000,
        100_000,
        10_000,
        1000,
        100,
        10,
        1,
    ];
    let (digits, rest) = split_digits(text);
    clock.nanos = digits
        .iter()
        .zip(&NANOS)
        .map(|(digit, nanos)| u32::from(digit - b'0') * nanos)
        .sum();
    clock.is_cut = digits.iter().skip(NANOS.len()).any(|digit| *digit != b'0');
    (!digits.is_empty()).then_some(rest)
}

/// The spellings that [`Parts::parse`] lists.
pub(super) fn common(text: &[u8], order: Option<Order>) -> Option<Parts> {
    let mut rest = Rest(text);
    let date = match split_digits(text) {
        ([_] | [_, _], [b':', ..]) => None,
        ([] | [_] | [_, _], _) => Some(rest.year_last(order)?),
        (digits, _) if matches!(digits.len(), 4 | 8 | 14) => Some(rest.year_first()?),
        _ => return None,
    };
    if date.is_some() && rest.0.is_empty() {
        return Some(Parts {
            date,
            clock: None,
            zone: None,
        });
    }
    rest.skip(b"Tt :,");
    let clock = Some(rest.clock()?);
    let zone = if rest.0.is_empty() {
        None
    } else {
        Some(zone(rest.0.trim_ascii_start())?)
    };
    Some(Parts { date, clock, zone })
}

/// Whether the digits spell a date with an hour, or with an hour and a minute.
pub(super) fn is_date_with_hour(text: &[u8]) -> bool {
    let mut rest = Rest(text);
    matches!(text.len(), 10 | 12)
        && text.iter().all(u8::is_ascii_digit)
        && rest
            .year_first()
            .is_some_and(|date| USUAL_YEARS.contains(&date.year()))
        && rest.number(2).is_some_and(|hour| hour < 24)
        && rest.number(2).is_none_or(|minute| minute < 60)
}

fn zone(text: &[u8]) -> Option<Zone> {
    match *text {
        [b'G', b'M', b'T'] => Some(Zone::default()),
        // The minus sign of typesetters, which ISO 8601 allows.
        [0xe2, 0x88, 0x92, ref offset @ ..] => zone(&[b"-", offset].concat()),
        // Go adds the zone's name to its offset, as in `+0100 CET`.
        [sign, h0, h1, m0, m1, b' ', ref name @ ..] if is_zone_name(name) => {
            strict_zone(&[sign, h0, h1, m0, m1])
        }
        [sign, h0, h1, b' ', m0, m1] => strict_zone(&[sign, h0, h1, m0, m1]),
        _ => strict_zone(text),
    }
}

/// `BC` and `PM` are too short to pass.
fn is_zone_name(name: &[u8]) -> bool {
    (3..=5).contains(&name.len()) && name.iter().all(u8::is_ascii_uppercase)
}

/// Whether the text begins with three letters with which no time begins.
#[inline]
pub(crate) fn begins_with_other_word(text: &[u8]) -> bool {
    text.first_chunk::<3>().is_some_and(|letters| {
        letters.iter().all(u8::is_ascii_alphabetic)
            && by_initials(text, &WEEKDAYS)
                .or(by_initials(text, &MONTHS))
                .is_none()
    })
}

/// Finds the month or weekday in `names` that begins with the first three letters of `text`.
/// Returns its number, counted from 1, and its name.
#[inline(always)]
fn by_initials(text: &[u8], names: &[&'static str]) -> Option<(u32, &'static str)> {
    let initials = text.first_chunk::<3>()?.map(|it| it.to_ascii_lowercase());
    (1..)
        .zip(names.iter().copied())
        .find(|(_, name)| name.as_bytes().first_chunk() == Some(&initials))
}

/// The text that is not read yet.
struct Rest<'a>(&'a [u8]);

impl Rest<'_> {
    fn year_first(&mut self) -> Option<NaiveDate> {
        let year = self.number(4)?;
        let mark = self.skip(b"-/.");
        let month = self.number(2)?;
        (self.skip(b"-/.") == mark).then_some(())?;
        NaiveDate::from_ymd_opt(year as i32, month, self.number(2)?)
    }

    /// A weekday in front must be the right one. Two digits are no year.
    fn year_last(&mut self, order: Option<Order>) -> Option<NaiveDate> {
        let weekday = self.name(&WEEKDAYS);
        self.skip(b",");
        let (month, day) = match self.name(&MONTHS) {
            Some(month) => {
                self.skip(b"-/.");
                (month, self.number(2)?)
            }
            None => {
                let first = self.number(2)?;
                let mark = self.skip(b"-/.");
                match (self.name(&MONTHS), order) {
                    (Some(month), _) => (month, first),
                    (None, Some(Order::DayFirst)) if mark.is_some() => (self.number(2)?, first),
                    (None, Some(Order::MonthFirst)) if mark.is_some() => (first, self.number(2)?),
                    (None, _) => return None,
                }
            }
        };
        // Without a mark, `1/12026` would be a date.
        self.skip(b"-/., ")?;
        let date = NaiveDate::from_ymd_opt(
            self.number(4).filter(|year| *year >= 1000)? as i32,
            month,
            day,
        )?;
        let goes_on = self.0.first().is_some_and(u8::is_ascii_digit);
        (!goes_on && weekday.is_none_or(|weekday| weekday == date.weekday().number_from_monday()))
            .then_some(date)
    }

    /// Reads one of the names, or three or more of its first letters. Returns its place, from 1.
    #[inline(always)]
    fn name(&mut self, names: &[&'static str]) -> Option<u32> {
        let text = self.0.trim_ascii_start();
        let (place, name) = by_initials(text, names)?;
        let (word, rest) = text.split_at(
            text.iter()
                .take_while(|byte| byte.is_ascii_alphabetic())
                .count(),
        );
        let start = name.as_bytes().get(..word.len())?;
        start.eq_ignore_ascii_case(word).then_some(())?;
        self.0 = rest;
        Some(place)
    }

    fn clock(&mut self) -> Option<Clock> {
        let hour = self.number(2)?;
        let mark = self.skip(b":");
        let mut clock = Clock {
            hour,
            minute: self.number(2)?,
            ..Clock::default()
        };
        if mark.is_none() || self.skip(b":").is_some() {
            clock.second = self.number(2)?;
            if self.skip(b".,").is_some() {
                self.0 = fraction(self.0, &mut clock)?;
            }
        }
        // Programs that follow Unicode's locales put a narrow no-break space before `PM`.
        let behind = self
            .0
            .strip_prefix("\u{202f}".as_bytes())
            .unwrap_or(self.0)
            .trim_ascii_start();
        if let [half @ (b'A' | b'a' | b'P' | b'p'), b'M' | b'm', rest @ ..] = behind {
            (1..=12).contains(&clock.hour).then_some(())?;
            clock.hour = clock.hour % 12
                + if half.eq_ignore_ascii_case(&b'p') {
                    12
                } else {
                    0
                };
            self.0 = rest;
        }
        (clock.hour < 24 && clock.minute < 60 && clock.second <= 60).then_some(clock)
    }

    /// Reads one to `most` digits. Spaces may pad them.
    fn number(&mut self, most: usize) -> Option<u32> {
        let text = self.0.trim_ascii_start();
        let digits;
        (digits, self.0) = text.split_at(split_digits(text).0.len().min(most));
        digits
            .iter()
            .map(|digit| u32::from(digit - b'0'))
            .reduce(|value, digit| value * 10 + digit)
    }

    /// Skips the next byte if it is one of `marks`.
    fn skip(&mut self, marks: &[u8]) -> Option<u8> {
        let (mark, rest) = self
            .0
            .split_first()
            .filter(|(mark, _)| marks.contains(mark))?;
        self.0 = rest;
        Some(*mark)
    }
}

/// The time of a mail or an HTTP header, in milliseconds since 1970.
pub(super) fn rfc_2822(text: &[u8]) -> Option<i64> {
    Some(
        DateTime::parse_from_rfc2822(str::from_utf8(text).ok()?)
            .ok()?
            .timestamp()
            * 1000,
    )
}
