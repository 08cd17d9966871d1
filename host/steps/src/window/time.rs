//! Reads and writes times, as milliseconds since 1970 UTC.

use std::fmt;

use chrono::DateTime;
use weir_formats::time::{self, Parts, Problem, TimeZone, Timestamp, Unit, YEARS, Zone};
use weir_formats::{Field, Value};

/// Where a record has its time.
///
/// * Text has any spelling of [`time::read`].
/// * A number, also one in text, counts from 1970 UTC. It may have a fraction. Without a `unit`,
///   its size must tell one.
/// * A leap second belongs to the last millisecond of its minute.
/// * A missing or unreadable time rejects the record, and so does one outside the years 1 to 9999.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventTime {
    /// The field.
    pub field: Field,
    /// The zone of text that names none. It does not move the bounds of windows.
    pub zone: TimeZone,
    /// The unit of numbers.
    pub unit: Option<Unit>,
    /// Whether a local time that occurs twice means its first occurrence. Otherwise its record is
    /// rejected if the two occurrences lie in different windows.
    pub takes_first_occurrence: bool,
}

impl EventTime {
    /// The other time that `value` can mean besides `time`, in the hour that clocks show twice.
    pub(super) fn other_reading(&self, value: &Value<'_>, time: Timestamp) -> Option<i64> {
        let (Value::Text(text), false) = (value, self.takes_first_occurrence) else {
            return None;
        };
        let repeat = self.zone.repeat_of(time.ms)?;
        let parts = Parts::parse(text.as_bytes().trim_ascii())?;
        (parts.clock.is_some() && parts.zone.is_none()).then_some(repeat)
    }

    /// The error continues "the field is VALUE, ".
    pub(super) fn read(&self, value: &Value<'_>) -> Result<Timestamp, &'static str> {
        const UNREADABLE: &str = "but it must be a time such as 2024-01-31T12:00:00Z";
        let text = match value {
            Value::Text(text) => text.as_bytes(),
            Value::Number(written) => written.as_bytes(),
            Value::Missing | Value::Null | Value::Boolean(_) | Value::Nested(_) => {
                return Err(UNREADABLE);
            }
        };
        let time = time::read(text, &self.zone, self.unit);
        time.and_then(|time| {
            if YEARS.contains(&time.ms) {
                Ok(time)
            } else {
                Err(Problem::Year)
            }
        })
        .map_err(|problem| match problem {
            Problem::Unreadable => UNREADABLE,
            Problem::NeedsUnit | Problem::Ambiguous(_) => {
                "and this number needs a unit. Set `unit` under `time` to s, ms, us or ns"
            }
            Problem::Year => "which is outside the years 1 to 9999",
            Problem::YearInUnit => {
                "which is outside the years 1 to 9999. Check the `unit` of `time`"
            }
        })
    }
}

impl fmt::Display for EventTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let zone = zone_key(&self.zone);
        let unit = self
            .unit
            .map(|unit| format!(", unit: {}", unit.name()))
            .unwrap_or_default();
        if zone.is_empty() && unit.is_empty() {
            self.field.fmt(f)
        } else {
            write!(f, "{{ field: {}{zone}{unit} }}", self.field)
        }
    }
}

/// A zone in a window's definition.
pub(super) fn zone_key(zone: &TimeZone) -> String {
    if *zone == TimeZone::default() {
        String::new()
    } else {
        format!(", zone: \"{zone}\"")
    }
}

/// Like [`format_time`], with the zone's offset. RFC 3339 has no offsets with seconds, which zones
/// had long ago, so those times stay in UTC.
pub(super) fn format_local_time(ms: i64, zone: &TimeZone) -> String {
    match zone.offset_ms(ms) {
        offset if offset == 0 || offset % 60_000 != 0 => format_time(ms),
        offset => format!(
            "{}{}",
            format_time(ms + offset).trim_end_matches('Z'),
            Zone {
                minutes: offset / 60_000
            }
        ),
    }
}

/// A time in RFC 3339 and UTC, with milliseconds unless they are zero.
pub fn format_time(ms: i64) -> String {
    match DateTime::from_timestamp_millis(ms) {
        Some(time) => format!("{}T{}Z", time.date_naive(), time.time()),
        None => format!("{ms} ms from 1970"),
    }
}
