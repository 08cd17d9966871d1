//! Checks a record that no source has read.

use weir_formats::{csv, json};
use weir_records::{Format, Input};

/// The error continues a sentence about the record.
pub fn check_record(input: &Input, value: &[u8]) -> Result<(), String> {
    let (is_valid, wanted) = match input.format {
        Format::Opaque => return Ok(()),
        Format::Lines => (!value.contains(&b'\n'), "one line".to_owned()),
        Format::Json => (
            json::utf8(value).is_ok() && json::check(value, json::Depth::Any).is_ok(),
            "valid JSON".to_owned(),
        ),
        Format::Csv => {
            let fields = csv::fields(value).try_fold(0, |count, field| field.map(|_| count + 1));
            let is_one_row = value
                .split(|byte| *byte == b'"')
                .step_by(2)
                .all(|unquoted| !unquoted.contains(&b'\n'));
            let fits =
                fields.is_ok_and(|count| input.columns.is_empty() || count == input.columns.len());
            (
                fits && is_one_row && json::utf8(value).is_ok(),
                format!(
                    "a row of {} fields in UTF-8, with commas",
                    input.columns.len()
                ),
            )
        }
    };
    if is_valid {
        Ok(())
    } else {
        Err(format!("is not {wanted}"))
    }
}
