//! Reads and writes times, as milliseconds since 1970 UTC.

use std::fmt;

use chrono::DateTime;
use weir_formats::time::{Problem, Times, Unit, Zone};
use weir_formats::{Field, Value};

/// Where a record has its time.
///
/// * Text is `YYYY-MM-DD hh:mm:ss`, with a space or `T`. A fraction may follow, and then `Z`, `UTC`,
///   `+01:00`, `+0100` or `+01`. This includes RFC 3339.
/// * A number, also one in text, counts from 1970 UTC and needs a `unit`. It may have a fraction.
/// * Times are rounded down to milliseconds. A leap second is the last millisecond of its minute.
/// * A missing or unreadable time rejects the record, and so does one outside the years 1 to 9999.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventTime {
    /// The field.
    pub field: Field,
    /// The zone of text that names none. It does not move the bounds of windows.
    pub zone: Zone,
    /// The unit of numbers.
    pub unit: Option<Unit>,
}

impl EventTime {
    /// The error continues "the field is VALUE, ".
    pub(super) fn read(&self, value: &Value<'_>) -> Result<i64, &'static str> {
        const UNREADABLE: &str = "but it must be a time such as 2024-01-31T12:00:00Z";
        let text = match value {
            Value::Text(text) => text.as_bytes(),
            Value::Number(written) => written.as_bytes(),
            Value::Missing | Value::Null | Value::Boolean(_) | Value::Nested(_) => return Err(UNREADABLE),
        };
        Times::Strict.read(text, self.zone, self.unit).map_err(|problem| match problem {
            Problem::Unreadable => UNREADABLE,
            Problem::NeedsUnit | Problem::Ambiguous(_) => "and a number needs a unit. Give `time` a `unit`: s, ms, us or ns",
            Problem::Year => "which is outside the years 1 to 9999",
            Problem::YearInUnit => "which is outside the years 1 to 9999. Check the `unit` of `time`",
        })
    }
}

impl fmt::Display for EventTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let zone = if self.zone == Zone::default() { String::new() } else { format!(", zone: \"{}\"", self.zone) };
        let unit = self.unit.map(|unit| format!(", unit: {}", unit.name())).unwrap_or_default();
        if zone.is_empty() && unit.is_empty() { self.field.fmt(f) } else { write!(f, "{{ field: {}{zone}{unit} }}", self.field) }
    }
}

/// A time in RFC 3339 and UTC, with milliseconds unless they are zero.
pub fn format_time(ms: i64) -> String {
    match DateTime::from_timestamp_millis(ms) {
        Some(time) => format!("{}T{}Z", time.date_naive(), time.time()),
        None => format!("{ms} ms from 1970"),
    }
}
