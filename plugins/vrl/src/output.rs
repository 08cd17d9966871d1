//! Writes the result of a map as JSON. An unused field is spelt as if VRL had read and written it.

use vrl::value::{ObjectMap, Value};
use weir_formats::{csv, json};

use crate::each::Column;
use crate::input::{self, NOT_UNICODE, in_field};
use crate::record::{Record, Rest, Unused};
use crate::{nesting, numbers};

/// After an error, `values` may hold a part of the output.
pub(crate) fn write(Record { value, rest, .. }: Record, values: &mut Column) -> Result<(), String> {
    match value {
        Value::Array(elements) => elements.into_iter().try_for_each(|element| write_one(element, &rest, values)),
        value => write_one(value, &rest, values),
    }
}

pub(crate) fn end_record(values: &mut Column) {
    values.ends.push(values.bytes.len() as u32);
}

fn write_one(value: Value, rest: &Rest, values: &mut Column) -> Result<(), String> {
    let fields = match value {
        Value::Object(fields) => fields,
        other => input::message(other),
    };
    write_object(&fields, rest, 0, &mut values.bytes)?;
    end_record(values);
    Ok(())
}

/// Merges both in the order of their names. `level` counts the objects and arrays around a value.
fn write_object(fields: &ObjectMap, rest: &Rest, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    let inside = enter(level)?;
    let mut rest = rest.iter().peekable();
    out.push(b'{');
    for (name, value) in fields {
        while let Some((name, unused)) = rest.next_if(|(each, _)| each.bytes().lt(name.bytes())) {
            write_unused(name, unused, inside, out)?;
        }
        match (rest.next_if(|(each, _)| each.bytes().eq(name.bytes())), value) {
            (Some((_, Unused::Inside(rest))), Value::Object(fields)) => {
                write_field(name, out, |out| write_object(fields, rest, inside, out))
            }
            // The value is a placeholder.
            (Some((_, unused @ Unused::Json(_))), _) => write_unused(name, unused, inside, out),
            _ => write_field(name, out, |out| write_value(value, inside, out)),
        }?;
    }
    rest.try_for_each(|(name, unused)| write_unused(name, unused, inside, out))?;
    out.push(b'}');
    Ok(())
}

fn write_field(name: &str, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>) -> Result<(), String>) -> Result<(), String> {
    json::write_name(name, out);
    write(out).map_err(in_field(name))
}

fn write_array<T>(
    items: impl Iterator<Item = T>,
    out: &mut Vec<u8>,
    write: impl Fn(T, &mut Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
    out.push(b'[');
    for (index, item) in items.enumerate() {
        if index > 0 {
            out.push(b',');
        }
        write(item, out)?;
    }
    out.push(b']');
    Ok(())
}

fn enter(level: usize) -> Result<usize, String> {
    if level < nesting::MAX_LEVELS { Ok(level + 1) } else { Err(nesting::too_deep()) }
}

/// VRL would write U+FFFD for bad bytes, and null for infinity.
fn write_value(value: &Value, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    match value {
        Value::String(text) => json::write_text(text, out),
        Value::Bytes(bytes) => json::write_text(str::from_utf8(bytes).map_err(|_| "the value is not UTF-8; use `encode_base64`")?, out),
        Value::Float(float) if float.is_infinite() => return Err("JSON cannot hold an infinite number".to_owned()),
        Value::Object(fields) => write_object(fields, &Rest::new(), level, out)?,
        Value::Array(items) => {
            let inside = enter(level)?;
            write_array(items.iter(), out, |item, out| write_value(item, inside, out))?;
        }
        other => serde_json::to_writer(out, other).map_err(|error| error.to_string())?,
    }
    Ok(())
}

#[inline(always)]
fn write_unused(name: &str, unused: &Unused, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    match unused {
        Unused::Spelt { label, value } => {
            if out.last() != Some(&b'{') {
                out.push(b',');
            }
            out.extend_from_slice(label);
            out.extend_from_slice(value.as_bytes());
            Ok(())
        }
        Unused::Json(written) => write_field(name, out, |out| write_kept(written, level, out)),
        Unused::Csv(written) => write_field(name, out, |out| {
            json::write(&csv::value(written).ok_or(NOT_UNICODE)?, out);
            Ok(())
        }),
        // The program has emptied and removed this object.
        Unused::Inside(_) => Ok(()),
    }
}

/// Writes the value of an unused field. One with a number that VRL cannot hold stays as it is.
#[inline(never)]
pub(crate) fn write_kept(written: &str, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    if written.starts_with('"') || numbers::check(written).is_ok() {
        return respell(written, level, out);
    }
    // Pretty-printed input has line ends between its tokens.
    out.extend(written.bytes().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { byte }));
    Ok(())
}

/// Takes valid JSON whose numbers VRL can hold.
fn respell(written: &str, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    match written.as_bytes() {
        object @ [b'{', ..] => {
            let inside = enter(level)?;
            out.push(b'{');
            for (name, value) in input::members(object)? {
                write_field(&name, out, |out| respell(value, inside, out))?;
            }
            out.push(b'}');
        }
        array @ [b'[', ..] => {
            let inside = enter(level)?;
            write_array(json::items(array)?, out, |item, out| respell(item, inside, out))?;
        }
        word @ [b't' | b'f' | b'n', ..] => out.extend_from_slice(word),
        text @ [b'"', ..] if !text.contains(&b'\\') => out.extend_from_slice(text),
        number if let Some((_, Some(length))) = numbers::plain_decimal(number) => out.extend(number.iter().take(length)),
        _ => write_value(&input::value(json::value(written))?, level, out)?,
    }
    Ok(())
}
