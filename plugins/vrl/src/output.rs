//! Writes the result of a map as JSON.

use serde::{Serialize, Serializer};
use serde_json::value::RawValue;
use vrl::value::Value;

use crate::each::Column;
use crate::input::{self, RawFields, Record};
use crate::nesting;

#[derive(Serialize)]
#[serde(untagged)]
enum Field<'a> {
    Value(&'a Value),
    Kept(&'a RawValue),
}

/// After an error, `values` may hold a part of the output.
pub(crate) fn write(Record { value, kept }: Record, values: &mut Column) -> Result<(), String> {
    match value {
        Value::Array(elements) => elements.into_iter().try_for_each(|element| write_one(element, &kept, values)),
        value => write_one(value, &kept, values),
    }
}

pub(crate) fn end_record(values: &mut Column) {
    values.ends.push(values.bytes.len() as u32);
}

fn write_one(value: Value, kept: &RawFields, values: &mut Column) -> Result<(), String> {
    let object = match value {
        Value::Object(object) => object,
        other => input::message(other),
    };
    for (name, value) in &object {
        check(value, 1).map_err(|reason| format!("field `{name}`: {reason}"))?;
    }
    let start = values.bytes.len();
    let fields = object.iter().map(|(name, value)| (name, kept.get(name).map_or(Field::Value(value), |raw| Field::Kept(raw))));
    serde_json::Serializer::new(&mut values.bytes).collect_map(fields).map_err(|error| error.to_string())?;
    if !kept.is_empty() {
        // Pretty-printed input has line ends between its tokens.
        values.bytes.iter_mut().skip(start).filter(|byte| matches!(byte, b'\n' | b'\r')).for_each(|byte| *byte = b' ');
    }
    end_record(values);
    Ok(())
}

/// VRL would write U+FFFD for bad bytes, and null for infinity.
fn check(value: &Value, level: usize) -> Result<(), String> {
    match value {
        Value::Bytes(bytes) if str::from_utf8(bytes).is_err() => Err("the value is not UTF-8; use `encode_base64`".to_owned()),
        Value::Float(float) if float.is_infinite() => Err("JSON cannot hold an infinite number".to_owned()),
        Value::Object(_) | Value::Array(_) if level == nesting::MAX_LEVELS => Err(nesting::too_deep()),
        Value::Object(object) => object.values().try_for_each(|each| check(each, level + 1)),
        Value::Array(array) => array.iter().try_for_each(|each| check(each, level + 1)),
        _ => Ok(()),
    }
}
