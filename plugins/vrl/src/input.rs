//! Turns a record's bytes into the object that a program sees as `.`.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::value::RawValue;
use vrl::compiler::ProgramInfo;
use vrl::path::{OwnedSegment, PathPrefix};
use vrl::value::{KeyString, ObjectMap, Value};
use weir_formats::csv;

use crate::each::{Format, Shape};
use crate::numbers;

pub(crate) type RawFields<'a> = BTreeMap<KeyString, &'a RawValue>;

pub(crate) struct Record<'a> {
    pub(crate) value: Value,
    /// Fields that VRL would round, and that the program does not use. They are null in `value`.
    pub(crate) kept: RawFields<'a>,
}

pub(crate) fn read<'a>(bytes: &'a [u8], shape: &Shape, program: &ProgramInfo) -> Result<Record<'a>, String> {
    let text = str::from_utf8(bytes).map_err(|error| format!("the record is not UTF-8: {error}"))?;
    let mut kept = RawFields::new();
    let fields = match shape.format {
        Format::Json => json(text, program, &mut kept)?,
        Format::Csv => csv(text, &shape.columns)?,
        Format::Lines | Format::Opaque => message(text.into()),
    };
    Ok(Record { value: Value::Object(fields), kept })
}

pub(crate) fn message(value: Value) -> ObjectMap {
    ObjectMap::from([("message".into(), value)])
}

fn json<'a>(text: &'a str, program: &ProgramInfo, kept: &mut RawFields<'a>) -> Result<ObjectMap, String> {
    if numbers::check(text).is_ok() {
        return parse(text);
    }
    let mut fields = ObjectMap::new();
    for (name, raw) in parse::<RawFields>(text)? {
        let value = match numbers::check(raw.get()) {
            Ok(()) => parse(raw.get())?,
            Err(reason) if uses(program, &name) => return Err(format!("field `{name}`: {reason}")),
            Err(_) => {
                kept.insert(name.clone(), raw);
                Value::Null
            }
        };
        fields.insert(name, value);
    }
    Ok(fields)
}

fn parse<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| format!("cannot read the record as a JSON object: {error}"))
}

/// Whether the program reads or writes this top-level field, or the whole record.
fn uses(program: &ProgramInfo, name: &KeyString) -> bool {
    let mut paths = program.target_queries.iter().chain(&program.target_assignments).filter(|each| each.prefix == PathPrefix::Event);
    paths.any(|each| !matches!(each.path.segments.first(), Some(OwnedSegment::Field(first)) if first != name))
}

fn csv(row: &str, columns: &[String]) -> Result<ObjectMap, String> {
    if columns.is_empty() {
        return Err("the CSV columns have no names; set `columns` at the source".to_owned());
    }
    let mut values = Vec::with_capacity(columns.len());
    for written in csv::split(row.as_bytes()) {
        let written = written.map_err(|_| format!("CSV field {} has a misplaced quote", values.len() + 1))?;
        // The row is UTF-8, so nothing is replaced.
        values.push(csv::decode(written).map_or(Value::Null, |text| Value::from(&*String::from_utf8_lossy(&text))));
    }
    if values.len() != columns.len() {
        return Err(format!("the row has {} fields, but the CSV input names {} columns", values.len(), columns.len()));
    }
    // Spreadsheets leave columns without a name.
    Ok(columns.iter().zip(values).filter(|(name, _)| !name.is_empty()).map(|(name, value)| (name.as_str().into(), value)).collect())
}
