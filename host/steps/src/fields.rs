//! How steps use the readers of `weir-formats`. A repair replays steps, so these choices are fixed.

use weir_formats::json::Depth;
use weir_formats::{Field, Picker, Rows, Slot, Value};
use weir_records::source::SourceError;
use weir_records::text::clean_line;
use weir_records::{Format, Input};

use crate::codes::STEP_INPUT;

/// The most bytes of a value that a message shows.
const SHOWN_BYTES: usize = 64;

/// `None` for a format without fields.
pub(crate) fn picker(input: &Input) -> Option<Picker> {
    match input.format {
        Format::Json => Some(Picker::json_with(Depth::Limited)),
        Format::Csv => Some(Picker::csv(input.columns.clone(), Rows::Exact)),
        Format::Lines | Format::Opaque => None,
    }
}

pub(crate) fn want(picker: &mut Picker, field: &Field) -> Result<Slot, SourceError> {
    picker
        .want(field)
        .map_err(|message| SourceError::stop(STEP_INPUT, message))
}

/// The reason for rejecting a record because of this field.
#[cold]
pub(crate) fn refuse(slot: &Slot, value: &Value<'_>, problem: &str) -> String {
    let shown = match value {
        Value::Missing | Value::Null => "missing or null".to_owned(),
        Value::Text(text) => format!("\"{}\"", clean_line(text, SHOWN_BYTES)),
        Value::Number(written) | Value::Boolean(written) | Value::Nested(written) => {
            clean_line(written, SHOWN_BYTES)
        }
    };
    format!("`{}` is {shown}, {problem}", slot.field)
}

/// Whether a program's text has `name` as a whole word, right after one of `marks`. It may be in a
/// string or a comment, so this can only tell that the program does not name a field.
pub fn mentions(program: &str, marks: &[char], name: &str) -> bool {
    let goes_on = |rest: &str| rest.starts_with(|next: char| next.is_alphanumeric() || next == '_');
    program
        .split(marks)
        .skip(1)
        .any(|word| word.strip_prefix(name).is_some_and(|rest| !goes_on(rest)))
}
