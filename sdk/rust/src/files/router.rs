//! Finds the *stem* of each record: the `prefix` template with the record's date and fields in it.

use std::borrow::Cow;

use chrono::{DateTime, Datelike, FixedOffset};
use weir_formats::time::{self, Problem, TimeZone, Unit};
use weir_formats::{Field, Picked, Picker, Rows, Slot};

use super::Template;
use crate::error::refused;
use crate::{Error, Format};

/// A template that is bound to the input's format and columns.
pub struct Router {
    template: Template,
    /// `None` if no field is needed, so that no record is parsed.
    picker: Option<Picker>,
    /// The template's fields, in its order.
    slots: Vec<Slot>,
    time: Option<Slot>,
    unit: Option<Unit>,
    /// The zone of the dates in the names.
    zone: TimeZone,
    /// The zone of text in the time field that has no offset.
    field_zone: TimeZone,
    /// Reused for every record.
    stem: String,
    absent: Absent,
}

/// The slots in which no record has had a value, once there is a record. The first router of an instance
/// warns of them at its end.
#[derive(Default)]
struct Absent(Option<Vec<(usize, String)>>);

impl Drop for Absent {
    fn drop(&mut self) {
        thread_local!(static HAS_JUDGED: std::cell::Cell<bool> = const { std::cell::Cell::new(false) });
        self.0.iter().filter(|_| !HAS_JUDGED.replace(true)).flatten().for_each(|(_, field)| warn_of_absence(field));
    }
}

pub(super) fn warn_of_absence(field: &str) {
    crate::warn!(
        "none of the first records has the field `{field}` of `prefix`, so they share the folder for missing values; check its spelling"
    );
}

impl Router {
    /// Fails if the input cannot have the fields.
    pub fn new(template: &Template, time_field: Option<&str>, format: Format, columns: &[String]) -> Result<Self, Error> {
        let mut picker = match (template.fields().chain(time_field).next(), format) {
            (None, _) => None,
            (_, Format::Json) => Some(Picker::json()),
            (_, Format::Csv) if !columns.is_empty() => Some(Picker::csv(columns.to_vec(), Rows::Loose)),
            (Some(first), _) => return Err(refused(format!("the field `{first}` needs JSON input, or CSV input with a header"))),
        };
        let mut want = |name| Some(picker.as_mut()?.want(&Field::key_or_path(name)).map_err(refused));
        let slots = template.fields().filter_map(&mut want).collect::<Result<_, _>>()?;
        let time = time_field.and_then(want).transpose()?;
        let (zone, field_zone) = Default::default();
        Ok(Self {
            template: template.clone(),
            picker,
            slots,
            time,
            unit: None,
            zone,
            field_zone,
            stem: String::new(),
            absent: Absent::default(),
        })
    }

    /// Sets the unit of numbers in the time field. Without one, a number must be a plausible time.
    pub fn with_unit(self, unit: Option<Unit>) -> Self {
        Self { unit, ..self }
    }

    /// Sets the zone of the dates in the names, and that of text in the time field that has no offset.
    /// Both are UTC by default.
    pub fn with_zones(self, zone: TimeZone, field_zone: TimeZone) -> Self {
        Self { zone, field_zone, ..self }
    }

    /// Returns the record's stem, or the reason to reject the record. `time_ms` gives the date if
    /// there is no time field.
    pub fn stem(&mut self, record: &[u8], time_ms: i64) -> Result<&str, String> {
        let record = self.picker.as_mut().map(|picker| picker.pick(record)).transpose()?;
        let field = record.as_ref().zip(self.time.as_ref());
        let time_ms = field.map_or(Ok(time_ms), |(record, slot)| read_time(record, slot, &self.field_zone, self.unit, time_ms))?;
        let offset = FixedOffset::east_opt((self.zone.offset_ms(time_ms) / 1000) as i32);
        let time = DateTime::from_timestamp_millis(time_ms).zip(offset).map(|(time, offset)| time.with_timezone(&offset));
        let time = time.filter(|time| (0..=9999).contains(&time.year()));
        let time = time.ok_or_else(|| format!("the record's timestamp {time_ms} is outside the years 0 to 9999"))?;
        let value = |index| record.as_ref().zip(self.slots.get(index)).map_or(Ok(Cow::default()), |(record, slot)| text(record, slot));
        let absent = self.absent.0.get_or_insert_with(|| self.template.fields().map(str::to_owned).enumerate().collect());
        absent.retain(|(index, _)| value(*index).is_ok_and(|value| value.is_empty()));
        self.template.render(time, value, &mut self.stem)?;
        Ok(&self.stem)
    }
}

/// A missing or null field is empty.
fn text<'a>(record: &Picked<'a>, slot: &Slot) -> Result<Cow<'a, [u8]>, String> {
    let value = record.bytes(slot).ok().filter(|_| !record.is_nested(slot));
    value
        .map(Option::unwrap_or_default)
        .ok_or_else(|| format!("the field `{}` is not a valid string, a number or a boolean", slot.field.name()))
}

fn read_time(record: &Picked<'_>, slot: &Slot, zone: &TimeZone, unit: Option<Unit>, now_ms: i64) -> Result<i64, String> {
    /// From 2032 to 2036, some counts of seconds also spell a date. A current one is still a count.
    const CURRENT_MS: u64 = 30 * 86_400_000;
    let text = text(record, slot)?;
    time::read(&text, zone, unit).map(|time| time.ms).or_else(|problem| {
        let problem = match problem {
            Problem::Ambiguous(ms) if ms.abs_diff(now_ms) < CURRENT_MS => return Ok(ms),
            _ if text.is_empty() => "is missing, null or empty",
            Problem::Unreadable | Problem::Year => "has no readable time: use a form such as 2026-03-01T12:00:00Z, or seconds since 1970",
            Problem::NeedsUnit => {
                "is a number, and no plausible time. If it counts from 1970, set `time_unit`. If it is a spreadsheet's day number, \
                 export the column as a date such as 2026-03-01"
            }
            Problem::Ambiguous(_) => {
                "may be a date with an hour, or a count since 1970. If it is a count, set `time_unit`. If it is a date, \
                 write it with minutes and seconds, such as 20260301120000"
            }
            Problem::YearInUnit => "is outside the years 1 to 9999. Check `time_unit`",
        };
        Err(format!("the time field `{}` {problem}", slot.field.name()))
    })
}
