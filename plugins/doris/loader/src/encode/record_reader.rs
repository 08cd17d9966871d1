//! Parses a JSON object or a CSV row, and finds the value for each column of the table.

use std::borrow::Cow;

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;
use weir_sdk::formats::{Value, csv, json};
use weir_sdk::schema::Type;
use weir_sdk::schema::table::has_first_rules;
use weir_sdk::table::changes::{Part, is_delete};

use crate::config::checked::DorisConfig;
use crate::config::column_list::{computed_names, field_names};
use crate::encode::objects::{TRAILING_TEXT, has_trailing_text};
use crate::table::changes::check_table;
use crate::table::definition::{DELETE_SIGN, DorisColumn, DorisTable, is_hidden};

/// Parses records, and assigns their fields to the columns of one definition of the table.
pub(super) struct RecordReader {
    pub(super) config: DorisConfig,
    pub(super) slots: Vec<ColumnSlot>,
    /// Maps the name of a record's field to its index in `slots`.
    pub(super) matcher: Matcher,
    /// For CSV input, the meaning of each cell of a row, in order. `None` for JSON input.
    pub(super) cells: Option<Vec<CsvCell>>,
}

/// A column that the load fills, or a field that an expression in the key `columns` reads.
pub(super) struct ColumnSlot {
    /// The JSON key under which Doris expects the column's value.
    pub(super) field: String,
    /// The column's role in a change: key, version, delete mark or plain value.
    pub(super) part: Part,
    pub(super) column: DorisColumn,
    /// The type of the record field that fills this column, if the records have a schema.
    pub(super) kind: Option<Type>,
    /// Whether this key column was added after the records were written. Their rows then have the
    /// column's default, so a record without the field still matches its row.
    pub(super) is_newer_than_records: bool,
}

/// The values of one record, assigned to the table's columns.
pub(super) struct ParsedRecord<'a> {
    /// The record's value for each slot, in the order of the slots.
    pub(super) values: Vec<Value<'a>>,
    pub(super) is_delete: bool,
    /// The JSON members that match no column, each with its name and its JSON text.
    pub(super) unknown: Vec<(Cow<'a, str>, &'a str)>,
}

/// What a CSV cell at one position of the row is used for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CsvCell {
    /// The cell fills the slot with this index.
    Slot(usize),
    /// The cell says whether the record is a delete.
    Mark,
    /// The cell matches no column, and is ignored.
    Dropped,
    /// The header has no name for the cell, which must be empty. Spreadsheets often leave such
    /// columns.
    Unnamed,
}

impl RecordReader {
    /// Creates a slot for each column that the load fills. Fails if the table does not fit the keys
    /// for a change stream.
    pub(super) fn new(table: &DorisTable, config: &DorisConfig) -> Result<Self, Error> {
        let key = if config.takes_changes() {
            check_table(table, config)?
        } else {
            Vec::new()
        };
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let computed = computed_names(config.columns.as_deref().unwrap_or_default());
        let mut slots = Vec::new();
        for column in &table.columns {
            let is_this_column = |name: &String| name.eq_ignore_ascii_case(&column.name);
            let part = if key.iter().any(is_this_column) {
                Part::Key
            } else if config.version.iter().any(is_this_column) {
                Part::Version
            } else if config.deleted.iter().any(is_this_column) {
                Part::Mark
            } else {
                Part::Value
            };
            // If the key `columns` lists names, Doris expects the JSON keys in that spelling.
            let field = if listed.is_empty() {
                Some(&*column.name)
            } else {
                listed
                    .iter()
                    .copied()
                    .find(|name| name.eq_ignore_ascii_case(&column.name))
            };
            match field {
                Some(field) => slots.push(ColumnSlot {
                    field: field.to_owned(),
                    part,
                    // Only the expression's result has to fit the column.
                    column: if computed.iter().any(|name| name.eq_ignore_ascii_case(field)) {
                        DorisColumn::default()
                    } else {
                        column.clone()
                    },
                    kind: None,
                    is_newer_than_records: false,
                }),
                None if part == Part::Value => {}
                None => {
                    return Err(refused(format!(
                        "every change event needs the column {}; add it to `columns` as a plain \
                         name, without an expression",
                        column.name
                    )));
                }
            }
        }
        // Names in `columns` that are no table columns get a slot too, because an expression in
        // that list may read them.
        for name in listed.iter().filter(|name| {
            table.column(name).is_none()
                && !(is_hidden(name) && config.takes_changes())
                && config.deleted.as_deref() != Some(name)
        }) {
            slots.push(ColumnSlot {
                field: (*name).to_owned(),
                part: Part::Value,
                column: DorisColumn::default(),
                kind: None,
                is_newer_than_records: false,
            });
        }
        let matcher =
            Matcher::new(slots.iter().map(|slot| &*slot.field)).with_renamed(&config.renamed);
        Ok(Self {
            config: config.clone(),
            slots,
            matcher,
            cells: None,
        })
    }

    /// Makes the reader parse the following records as CSV rows with these column names. The names
    /// are compared without case, as in SQL.
    pub(super) fn set_header(&mut self, names: &[String]) -> Result<(), Error> {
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
                "every change event needs the field {field}, but the CSV has no such column; list \
                 it in the source's `columns`"
            )));
        }
        let cell = |name: &String| match self
            .slots
            .iter()
            .position(|slot| slot.field.eq_ignore_ascii_case(name))
        {
            _ if name.is_empty() => CsvCell::Unnamed,
            _ if mark.is_some_and(|mark| mark.eq_ignore_ascii_case(name)) => CsvCell::Mark,
            index => index.map_or(CsvCell::Dropped, CsvCell::Slot),
        };
        self.cells = Some(names.iter().map(cell).collect());
        Ok(())
    }

    /// Parses one record. An error is the reason for rejecting it.
    pub(super) fn read<'a>(&self, bytes: &'a [u8]) -> Result<ParsedRecord<'a>, String> {
        let mut record = ParsedRecord {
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

    /// Fills `record` from a JSON object. Returns the raw value of the field that marks a delete,
    /// if the object has it.
    fn read_object<'a>(
        &self,
        bytes: &'a [u8],
        record: &mut ParsedRecord<'a>,
    ) -> Result<Option<&'a [u8]>, String> {
        let mut mark = None;
        let members = json::members(bytes).map_err(|why| {
            if has_trailing_text(bytes) {
                TRAILING_TEXT.to_owned()
            } else {
                why
            }
        })?;
        for (name, written) in members {
            let index = self
                .matcher
                .exact(&name)
                .or_else(|| self.matcher.renamed(&name));
            match index.and_then(|index| record.values.get_mut(index)) {
                _ if self.config.deleted.as_deref() == Some(&*name) => {
                    if mark.replace(written.as_bytes()).is_some() {
                        return Err(duplicate_field(&name));
                    }
                }
                Some(value @ Value::Missing) => {
                    *value = json::value(written).ok_or("a string is not valid Unicode")?
                }
                Some(_)
                    if self.config.takes_changes()
                        || self.config.has_rules_for_values()
                        || !has_first_rules() =>
                {
                    return Err(duplicate_field(&name));
                }
                // Of duplicate keys, the first rules keep the first value, as Doris does.
                Some(_) => {}
                None if name == DELETE_SIGN && self.config.takes_changes() => {}
                None => record.unknown.push((name, written)),
            }
        }
        Ok(mark)
    }

    /// Fills `record` from a CSV row. Returns the raw value of the cell that marks a delete, if the
    /// row has it.
    fn read_row<'a>(
        &self,
        row: &'a [u8],
        cells: &[CsvCell],
        record: &mut ParsedRecord<'a>,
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
                CsvCell::Slot(index)
                    if let Some((slot, own)) =
                        self.slots.get(index).zip(record.values.get_mut(index)) =>
                {
                    let allows_null =
                        slot.part == Part::Value && slot.column.is_nullable != Some(false);
                    let is_null = (written.is_empty() && allows_null)
                        || (is_empty && slot.column.is_non_text());
                    let value = if is_null { Value::Null } else { value };
                    if std::mem::replace(own, value) != Value::Missing {
                        return Err(duplicate_field(&slot.field));
                    }
                }
                CsvCell::Mark => mark = Some(written),
                CsvCell::Unnamed if !is_empty && value != Value::Null => {
                    return Err("a column without a name has a value".into());
                }
                CsvCell::Slot(_) | CsvCell::Dropped | CsvCell::Unnamed => {}
            }
        }
        if fields.next().is_some() {
            return Err("the row has more fields than the header".into());
        }
        Ok(mark)
    }
}

fn duplicate_field(name: &str) -> String {
    format!("the field {name:?} appears twice")
}
