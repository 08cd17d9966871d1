//! Finds some fields of a JSON or CSV record in one pass.

pub(crate) mod csv;
pub(crate) mod json;
mod path;

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use weir_records::source::SourceError;
use weir_records::text::clean_line;
use weir_records::{Format, Input};

use crate::codes::STEP_INPUT;
pub use path::Field;

/// The most bytes of a value that a message shows.
const SHOWN_BYTES: usize = 64;

/// The value of a field. CSV has only nulls and text.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Value<'a> {
    /// Null or missing.
    Null,
    /// Without quotes and escapes.
    Text(Cow<'a, str>),
    Number(&'a str),
    Boolean(&'a str),
    /// An object or a list, as written.
    Nested(&'a str),
}

impl Value<'_> {
    pub(crate) fn write_json(&self, out: &mut Vec<u8>) {
        match self {
            Self::Null => out.extend_from_slice(b"null"),
            Self::Text(text) => json::write_text(text, out),
            Self::Number(written) | Self::Boolean(written) => out.extend_from_slice(written.as_bytes()),
            Self::Nested(written) => json::write_compact(written.as_bytes(), out),
        }
    }
}

/// The beginning of the value, for messages.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("missing or null"),
            Self::Text(text) => write!(f, "\"{}\"", clean_line(text, SHOWN_BYTES)),
            Self::Number(written) | Self::Boolean(written) | Self::Nested(written) => f.write_str(&clean_line(written, SHOWN_BYTES)),
        }
    }
}

/// A field that a [`Picker`] looks for.
#[derive(Clone, Debug)]
pub(crate) struct Slot {
    pub(crate) field: Field,
    /// Its index in the picker's spans.
    index: usize,
}

impl Slot {
    /// The reason for rejecting a record because of this field.
    #[cold]
    pub(crate) fn refuse(&self, value: &Value<'_>, problem: &str) -> String {
        format!("`{}` is {value}, {problem}", self.field)
    }
}

/// Finds the same fields in many records.
#[derive(Debug)]
pub(crate) struct Picker {
    layout: Layout,
    /// Where the values lie in the last record.
    spans: Vec<Range<usize>>,
}

#[derive(Debug)]
enum Layout {
    Json(json::Wanted, json::Template),
    Csv(Vec<String>),
}

impl Picker {
    /// `None` for a format without fields.
    pub(crate) fn new(input: &Input) -> Option<Self> {
        let layout = match input.format {
            Format::Json => Layout::Json(json::Wanted::default(), json::Template::default()),
            Format::Csv => Layout::Csv(input.columns.clone()),
            Format::Lines | Format::Opaque => return None,
        };
        Some(Self { layout, spans: Vec::new() })
    }

    /// Adds a field. CSV without column names takes any field, because `weir check` reads no header.
    pub(crate) fn want(&mut self, field: &Field) -> Result<Slot, SourceError> {
        let index = match &mut self.layout {
            Layout::Json(wanted, _) => wanted.add(field.segments(), &mut self.spans),
            Layout::Csv(columns) if columns.is_empty() => 0,
            Layout::Csv(columns) => {
                let name = field.name();
                columns.iter().position(|column| *column == name).ok_or_else(|| {
                    let hint = match columns.as_slice() {
                        [only] if only.contains([';', '\t', '|']) => ". Set the source's `separator`",
                        all if all.iter().any(|column| column.trim() == name) => ". The header has spaces; name the source's `columns`",
                        _ => "",
                    };
                    SourceError::stop(
                        STEP_INPUT,
                        format!("the input has no column `{name}`. Its columns are: {}{hint}", columns.join(", ")),
                    )
                })?
            }
        };
        Ok(Slot { field: field.clone(), index })
    }

    /// Checks a whole record, and finds its fields. The error is the reason for rejecting it.
    pub(crate) fn pick<'a>(&'a mut self, record: Option<&'a [u8]>) -> Result<Picked<'a>, String> {
        let record = record.ok_or("the record is null (a tombstone)")?;
        let record = match &mut self.layout {
            Layout::Json(wanted, template) => Record::Json(json::scan_object(record, wanted, template, &mut self.spans)?),
            Layout::Csv(columns) => csv::split(record, columns.len(), &mut self.spans).map(|()| Record::Csv(record))?,
        };
        Ok(Picked { record, spans: &self.spans })
    }
}

/// The fields of one record.
pub(crate) struct Picked<'a> {
    record: Record<'a>,
    spans: &'a [Range<usize>],
}

enum Record<'a> {
    Json(&'a str),
    Csv(&'a [u8]),
}

impl<'a> Picked<'a> {
    /// A field whose value is null is not missing. A CSV row has all its columns.
    pub(crate) fn lacks(&self, slot: &Slot) -> bool {
        matches!(self.record, Record::Json(_)) && self.spans.get(slot.index).is_none_or(Range::is_empty)
    }

    /// Allocates only for text with escapes.
    #[inline(always)]
    pub(crate) fn get(&self, slot: &Slot) -> Result<Value<'a>, String> {
        let span = self.spans.get(slot.index).cloned().unwrap_or_default();
        let value = match self.record {
            Record::Json(record) => json::value(record.get(span).unwrap_or_default()),
            Record::Csv(record) => csv::value(record.get(span).unwrap_or_default()),
        };
        value.ok_or_else(|| format!("`{}` is not valid UTF-8 text", slot.field))
    }
}
