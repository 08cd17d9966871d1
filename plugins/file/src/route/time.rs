//! Reads the value of `time_field`. A time without an offset is UTC.

use chrono::format::{Item, Parsed, StrftimeItems, parse_and_remainder};
use chrono::{DateTime, Datelike, NaiveTime, Utc};

/// Forms such as `01/02/2026` are absent on purpose: their meaning differs between countries.
const YEAR_FIRST: [&str; 4] = ["%Y-%m-%d", "%Y/%m/%d", "%Y.%m.%d", "%Y%m%d"];
/// The date in the logs of web servers.
const DAY_FIRST: [&str; 1] = ["%d/%b/%Y"];
const TIMES: [&str; 4] = ["%H:%M:%S,%3f", "%H:%M:%S%.f", "%H:%M", "%H%M%S%.f"];
const OFFSETS: [&str; 1] = [" %#z"];
/// A number below this counts seconds (up to the year 5138). A larger one counts a smaller unit.
const SECONDS_BELOW: u64 = 100_000_000_000;

type Spellings = Vec<Vec<Item<'static>>>;

/// The spellings, compiled once.
pub(super) struct Parser {
    year_first: Spellings,
    day_first: Spellings,
    times: Spellings,
    offsets: Spellings,
}

impl Default for Parser {
    fn default() -> Self {
        let compile = |all: &[&'static str]| all.iter().map(|one| StrftimeItems::new(one).collect()).collect();
        Self { year_first: compile(&YEAR_FIRST), day_first: compile(&DAY_FIRST), times: compile(&TIMES), offsets: compile(&OFFSETS) }
    }
}

impl Parser {
    pub(super) fn parse(&self, text: &str) -> Option<DateTime<Utc>> {
        let text = text.trim();
        let digits = text.bytes().take_while(u8::is_ascii_digit).count();
        let time = if let Ok(time) = DateTime::parse_from_rfc3339(text) {
            Some(time.to_utc())
        } else if matches!(digits, 4 | 8 | 14) {
            self.spelled(text, &self.year_first)
        } else {
            since_1970(text)
                .or_else(|| self.spelled(text, &self.day_first).filter(|time| time.year() >= 1000))
                .or_else(|| Some(DateTime::parse_from_rfc2822(text).ok()?.to_utc()))
        };
        time.and_then(in_range)
    }

    /// Reads a date, then an optional time, then an optional offset.
    fn spelled(&self, text: &str, dates: &Spellings) -> Option<DateTime<Utc>> {
        let (date, rest) = first_match(text, dates)?;
        let date = date.to_naive_date().ok()?;
        if rest.is_empty() {
            return Some(date.and_time(NaiveTime::MIN).and_utc());
        }
        let (time, rest) = first_match(rest.strip_prefix(['T', ' ', ':']).unwrap_or(rest), &self.times)?;
        let local = date.and_time(time.to_naive_time().ok()?);
        if matches!(rest.trim_start(), "" | "UTC" | "GMT") {
            return Some(local.and_utc());
        }
        let (offset, _) = first_match(rest, &self.offsets).filter(|(_, rest)| rest.is_empty())?;
        Some(local.checked_sub_offset(offset.to_fixed_offset().ok()?)?.and_utc())
    }
}

/// Keeps a time whose year fits four digits.
pub(super) fn in_range(time: DateTime<Utc>) -> Option<DateTime<Utc>> {
    (0..=9999).contains(&time.year()).then_some(time)
}

fn first_match<'a>(text: &'a str, spellings: &Spellings) -> Option<(Parsed, &'a str)> {
    spellings.iter().find_map(|items| {
        let mut parsed = Parsed::new();
        let rest = parse_and_remainder(&mut parsed, text, items.iter()).ok()?;
        Some((parsed, rest))
    })
}

fn since_1970(text: &str) -> Option<DateTime<Utc>> {
    let fractional = || serde_json::from_str::<f64>(text).ok().filter(|number| number.abs() < i64::MAX as f64);
    let mut number = text.parse().ok().or_else(|| Some(fractional()?.floor() as i64))?;
    while number.unsigned_abs() >= SECONDS_BELOW {
        number = number.div_euclid(1000);
    }
    DateTime::from_timestamp(number, 0)
}
