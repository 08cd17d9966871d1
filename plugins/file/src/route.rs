//! Finds the *stem* of each record: the `prefix` template with the record's date and fields in it.

mod fields;
pub mod template;
mod time;

use chrono::DateTime;

use crate::error::Error;
use fields::Fields;
use template::Template;
use weir_sdk::Format;

/// A template that is bound to the input's format and columns.
pub struct Router {
    template: Template,
    time_field: Option<String>,
    /// Reads the template's fields, followed by the time field.
    fields: Fields,
    times: time::Parser,
    /// Reused for every record.
    stem: String,
}

impl Router {
    /// Fails if the input cannot have the fields.
    pub fn new(template: &Template, time_field: Option<&str>, format: Format, columns: &[String]) -> Result<Self, Error> {
        let names = template.fields().chain(time_field).map(str::to_owned).collect();
        Ok(Self {
            template: template.clone(),
            time_field: time_field.map(str::to_owned),
            fields: Fields::new(names, format, columns)?,
            times: time::Parser::default(),
            stem: String::new(),
        })
    }

    /// Returns the record's stem, or the reason to reject the record. `time_ms` gives the date if
    /// there is no time field.
    pub fn stem(&mut self, record: &[u8], time_ms: i64) -> Result<&str, String> {
        let mut values = self.fields.read(record)?;
        let time = match &self.time_field {
            None => DateTime::from_timestamp_millis(time_ms)
                .and_then(time::in_range)
                .ok_or_else(|| format!("the record's timestamp {time_ms} is outside the years 0 to 9999"))?,
            Some(name) => {
                let value = values.pop().filter(|value| !value.is_empty());
                let value = value.ok_or_else(|| format!("the time field `{name}` is missing, null or empty"))?;
                str::from_utf8(&value).ok().and_then(|text| self.times.parse(text)).ok_or_else(|| {
                    format!("the time field `{name}` has no readable time: use a form such as 2026-03-01T12:00:00Z, or seconds since 1970")
                })?
            }
        };
        self.template.render(time, &values, &mut self.stem)?;
        Ok(&self.stem)
    }
}
