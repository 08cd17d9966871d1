//! Rewrites dates and times into a form that all versions of Doris read correctly.

use weir_sdk::formats::Number;
use weir_sdk::formats::time::{Parts, TimeZone, Unit, iso_micros};
use weir_sdk::schema::Clock;
use weir_table::model::Spelling;
use weir_table::time::{Shape, infinity, without_zone_of_day};
use weir_table::zone::TableZone;

use crate::table::kind::DorisType;

/// Rewrites the dates and times of one column.
#[derive(Clone, Copy)]
pub(crate) struct TimeWriter<'a> {
    /// The load's time zone, if it is a named zone, whose offset can change over the year.
    pub(crate) zone: Option<&'a TimeZone>,
    /// The load's time zone of any kind, if the sink knows it.
    pub(crate) load_zone: Option<&'a TimeZone>,
    /// The zone that the user has chosen, or that the cluster's UTC implies.
    pub(crate) table_zone: &'a TableZone,
    /// Whether the column's values are wall-clock times, so that a zone in their text is dropped.
    pub(crate) is_local: bool,
}

impl TimeWriter<'_> {
    /// The rules for a value inside an ARRAY, a MAP or a STRUCT. Before apache/doris#54027, Doris
    /// stores NULL for a time with a zone there, so the sink converts it.
    pub(super) fn for_item(self) -> Self {
        Self {
            zone: self.load_zone,
            ..self
        }
    }

    /// Fails if Doris would convert a time by a zone that nobody has chosen. A DATETIME does that
    /// to a time with an offset, and a TIMESTAMPTZ to a time without one.
    pub(super) fn check_zone(
        &self,
        kind: &DorisType,
        spelling: Spelling,
        text: &str,
    ) -> Result<(), weir_table::Misfit> {
        if self.table_zone.known().is_some() {
            return Ok(());
        }
        let shape = Shape::of(Clock::Utc, 0, true, spelling);
        let has_offset = shape.has_offset(text.as_bytes());
        let needs_zone = match has_offset.or(has_named_zone(text).then_some(true)) {
            Some(true) => kind.is_datetime() && !self.is_local,
            Some(false) => kind.base() == "TIMESTAMPTZ",
            None => false,
        };
        if needs_zone {
            self.table_zone.require()?;
        }
        Ok(())
    }

    /// Rewrites the value of a date or time column. Returns `None` if the text should be sent
    /// unchanged.
    pub(super) fn rewrite(
        &self,
        kind: &DorisType,
        clock: Clock,
        decimals: usize,
        spelling: Spelling,
        text: &[u8],
    ) -> Option<String> {
        let shape = Shape::of(clock, decimals, true, spelling);
        // Doris has no infinite times, so they become the first or the last day of its calendar.
        let end = match (clock, infinity(text)) {
            // Send only the day, because Doris could shift a time with a zone to another day.
            (Clock::Date, None) => {
                let mut day = Vec::new();
                shape.write(text, &mut day).ok()?;
                return String::from_utf8(day).ok();
            }
            (_, None) => return self.instant(kind, shape, without_zone_of_day(text)),
            (Clock::Date, Some("infinity")) => "9999-12-31",
            (Clock::Date, Some(_)) => "0001-01-01",
            (_, Some("infinity")) => "9999-12-31 23:59:59",
            (_, Some(_)) => "0001-01-01 00:00:00",
        };
        Some(end.to_owned())
    }

    /// Rewrites a timestamp, or returns `None` if it should be sent unchanged. Before June 2025,
    /// Doris gave a named zone its offset of 1970, so the sink converts times to such a zone
    /// itself.
    fn instant(&self, kind: &DorisType, shape: Shape, text: &[u8]) -> Option<String> {
        let own_zone = if kind.is_datetime() { self.zone } else { None };
        let step = 10_i64.pow(6_u32.saturating_sub(shape.decimals as u32));
        let drops_zone = self.is_local || own_zone.is_some();
        if iso_micros(text)
            .is_some_and(|(micros, zone)| micros % step == 0 && !(zone.is_some() && drops_zone))
        {
            return None;
        }
        let is_count = shape.unit.is_some() && Number::parse(text.trim_ascii()).is_some();
        let has_zone = is_count || Parts::parse_in(text, shape.order)?.zone.is_some();
        let utc = shape.micros(text, &TimeZone::default()).ok()?;
        let (micros, suffix) = match own_zone {
            _ if !has_zone || self.is_local => (utc, ""),
            Some(zone) => (utc + 1_000 * zone.offset_ms(utc.div_euclid(1_000)), ""),
            None => (utc, "+00:00"),
        };
        let parts =
            Parts::from_number(micros.to_string().as_bytes(), Some(Unit::Microseconds)).ok()?;
        let parts = Parts {
            zone: None,
            ..parts
        };
        Some(format!("{parts}{suffix}").replace('T', " "))
    }
}

/// Whether `text` is a time with a zone's name, such as `2024-01-31 12:00:00 Europe/Berlin`. Doris
/// can parse that form, and the SDK cannot.
pub(super) fn has_named_zone(text: &str) -> bool {
    let time = text
        .trim_end_matches(|letter: char| letter.is_ascii_alphabetic() || "/_ ".contains(letter));
    text.contains('/') && iso_micros(time.as_bytes()).is_some()
}
