//! Finds the value of each column in a JSON object or a CSV row.

use std::borrow::Cow;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::{Value, csv, json};
use weir_sdk::table::changes::{Part, is_delete};

use super::Encoder;
use crate::objects::{BEHIND_OBJECT, has_text_behind};
use crate::table::DELETE_SIGN;

pub(super) struct Record<'a> {
    /// One for each slot.
    pub(super) values: Vec<Value<'a>>,
    pub(super) is_delete: bool,
    /// The JSON members without a column.
    pub(super) unknown: Vec<(Cow<'a, str>, &'a str)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cell {
    Slot(usize),
    Mark,
    Dropped,
    /// Spreadsheets often leave empty columns without a name.
    Unnamed,
}

impl Encoder {
    /// From now on, records are CSV rows with these names. They are SQL, so their case does not
    /// count.
    pub(crate) fn set_header(&mut self, names: &[String]) -> Result<(), Error> {
        let mark = self.config.deleted.as_ref();
        let mut needed = mark.into_iter().chain(
            self.slots
                .iter()
                .filter(|slot| slot.part != Part::Value)
                .map(|slot| &slot.field),
        );
        if let Some(field) =
            needed.find(|field| !names.iter().any(|name| name.eq_ignore_ascii_case(field)))
        {
            return Err(refused(format!(
                "every change needs the field {field}, and the CSV has no such column; name it in \
                 the source's `columns`"
            )));
        }
        let cell = |name: &String| match self
            .slots
            .iter()
            .position(|slot| slot.field.eq_ignore_ascii_case(name))
        {
            _ if name.is_empty() => Cell::Unnamed,
            _ if mark.is_some_and(|mark| mark.eq_ignore_ascii_case(name)) => Cell::Mark,
            place => place.map_or(Cell::Dropped, Cell::Slot),
        };
        self.cells = Some(names.iter().map(cell).collect());
        Ok(())
    }

    pub(super) fn read<'a>(&self, bytes: &'a [u8]) -> Result<Record<'a>, String> {
        let mut record = Record {
            values: self.slots.iter().map(|_| Value::Missing).collect(),
            is_delete: false,
            unknown: Vec::new(),
        };
        let written = match &self.cells {
            Some(cells) => self.read_row(bytes, cells, &mut record)?,
            None => self.read_object(bytes, &mut record)?,
        };
        if let Some(mark) = &self.config.deleted {
            record.is_delete = is_delete(mark, written)?;
        }
        Ok(record)
    }

    /// Returns the mark of a delete as it is written.
    fn read_object<'a>(
        &self,
        bytes: &'a [u8],
        record: &mut Record<'a>,
    ) -> Result<Option<&'a [u8]>, String> {
        let mut mark = None;
        for (name, written) in json::members(bytes).map_err(|why| {
            if has_text_behind(bytes) {
                BEHIND_OBJECT.to_owned()
            } else {
                why
            }
        })? {
            let place = self
                .places
                .exact(&name)
                .or_else(|| self.places.renamed(&name));
            match place.and_then(|place| record.values.get_mut(place)) {
                _ if self.config.deleted.as_deref() == Some(&*name) => {
                    if mark.replace(written.as_bytes()).is_some() {
                        return Err(twice(&name));
                    }
                }
                Some(value @ Value::Missing) => {
                    *value = json::value(written).ok_or("a string is not valid Unicode")?
                }
                Some(_) if self.config.takes_changes() || self.config.has_rules_for_values() => {
                    return Err(twice(&name));
                }
                // Doris takes the first, too.
                Some(_) => {}
                None if name == DELETE_SIGN && self.config.takes_changes() => {}
                None => record.unknown.push((name, written)),
            }
        }
        Ok(mark)
    }

    /// The same for a row.
    fn read_row<'a>(
        &self,
        row: &'a [u8],
        cells: &[Cell],
        record: &mut Record<'a>,
    ) -> Result<Option<&'a [u8]>, String> {
        let mut mark = None;
        let mut fields = csv::split(csv::without_line_end(row));
        for cell in cells {
            let written = fields
                .next()
                .ok_or("the row has fewer fields than the header")??;
            let value = csv::value(written).ok_or("the row is not valid UTF-8")?;
            let is_empty = matches!(&value, Value::Text(text) if text.is_empty());
            match *cell {
                Cell::Slot(place)
                    if let Some((slot, own)) =
                        self.slots.get(place).zip(record.values.get_mut(place)) =>
                {
                    let value = if is_empty && slot.column.is_no_text() {
                        Value::Null
                    } else {
                        value
                    };
                    if std::mem::replace(own, value) != Value::Missing {
                        return Err(twice(&slot.field));
                    }
                }
                Cell::Mark => mark = Some(written),
                Cell::Unnamed if !is_empty && value != Value::Null => {
                    return Err("a column without a name has a value".into());
                }
                Cell::Slot(_) | Cell::Dropped | Cell::Unnamed => {}
            }
        }
        fields.next().map_or(Ok(mark), |_| {
            Err("the row has more fields than the header".into())
        })
    }
}

fn twice(name: &str) -> String {
    format!("the field {name:?} appears twice")
}
