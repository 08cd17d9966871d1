//! Writes the result of a map as JSON. An unused field is spelt as if VRL had read and written it.

use vrl::value::{ObjectMap, Value};
use weir_formats::json::{self, quick};
use weir_formats::short::{append, append_first};

use crate::decode::{self, NOT_UNICODE, Rest, Text, Unused, in_field};
use crate::each::Column;
use crate::input::{Cut, Form, MESSAGE, ValueLocation};
use crate::order::Entry;
use crate::record::{Record, Slot, State};
use crate::{nesting, numbers};

/// After an error, `values` may hold a part of the output.
pub(crate) fn write(record: &mut Record, cut: &Cut, values: &mut Column) -> Result<(), String> {
    match record.whole.take() {
        Some(Value::Array(elements)) => elements
            .into_iter()
            .try_for_each(|element| write_whole(element, values)),
        Some(value) => write_whole(value, values),
        None => write_fields(&record.slots, cut, &mut values.bytes).map(|()| end_record(values)),
    }
}

pub(crate) fn end_record(values: &mut Column) {
    values.ends.push(values.bytes.len() as u32);
}

/// Appends `,"name":`.
pub(crate) fn write_label(name: &str, out: &mut Vec<u8>) {
    out.push(b',');
    json::write_text(name, out);
    out.push(b':');
}

fn write_whole(value: Value, values: &mut Column) -> Result<(), String> {
    let fields = match value {
        Value::Object(fields) => fields,
        other => ObjectMap::from_iter([(MESSAGE.into(), other)]),
    };
    write_object(&fields, &Rest::new(), 0, &mut values.bytes).map(|()| end_record(values))
}

fn write_fields(slots: &[Slot], cut: &Cut, out: &mut Vec<u8>) -> Result<(), String> {
    let start = out.len();
    for entry in &cut.order.entries {
        match entry {
            Entry::Kept(kept) => {
                cut.order.write_label(kept, out);
                let location = cut.values.get(kept.index).ok_or("a value is missing")?;
                write_located(cut, location, out)
                    .map_err(|reason| in_field(cut.order.name(kept))(reason))?;
            }
            Entry::Named(place) => slots
                .get(*place)
                .map_or(Ok(()), |slot| write_slot(slot, out))?,
        }
    }
    // The first label needs no comma.
    match out.get_mut(start) {
        Some(comma) => *comma = b'{',
        None => out.push(b'{'),
    }
    out.push(b'}');
    Ok(())
}

fn write_slot(Slot { field, state, .. }: &Slot, out: &mut Vec<u8>) -> Result<(), String> {
    if !matches!(state, State::Missing) {
        append(out, &field.label);
    }
    match state {
        State::Missing => Ok(()),
        State::Written(written) => respell(written, 1, out),
        State::Decoded(Value::Object(fields), rest) => write_object(fields, rest, 1, out),
        State::Decoded(value, _) => write_value(value, 1, out),
    }
    .map_err(in_field(&field.name))
}

/// Writes the value of a top-level field that the program does not use.
#[inline(always)]
pub(crate) fn write_located(
    cut: &Cut,
    location: &ValueLocation,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let rest = cut.bytes.get(location.written.start..).unwrap_or_default();
    match location.form {
        Form::Spelt(length) => append_first(out, rest, length),
        Form::Bare => {
            out.push(b'"');
            append_first(out, rest, location.written.len());
            out.push(b'"');
        }
        Form::Nested => return respell(cut.written(location), 1, out),
        Form::Other => return write_kept(cut.written(location), 1, out),
        Form::Csv | Form::Text => return write_text(cut, location, out),
    }
    Ok(())
}

#[inline(never)]
fn write_text(cut: &Cut, location: &ValueLocation, out: &mut Vec<u8>) -> Result<(), String> {
    json::write(&cut.value(location).ok_or(NOT_UNICODE)?, out);
    Ok(())
}

/// Merges both in the order of their names. `level` counts the objects and arrays around a value.
fn write_object(
    fields: &ObjectMap,
    rest: &Rest,
    level: usize,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    let inside = enter(level)?;
    let mut rest = rest.iter().peekable();
    out.push(b'{');
    for (name, value) in fields {
        while let Some((name, unused)) = rest.next_if(|(each, _)| each.bytes().lt(name.bytes())) {
            write_unused(name, unused, inside, out)?;
        }
        match (
            rest.next_if(|(each, _)| each.bytes().eq(name.bytes())),
            value,
        ) {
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

fn write_field(
    name: &str,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut Vec<u8>) -> Result<(), String>,
) -> Result<(), String> {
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
    if level < nesting::MAX_LEVELS {
        Ok(level + 1)
    } else {
        Err(nesting::too_deep())
    }
}

/// VRL would write U+FFFD for bad bytes, and null for infinity.
fn write_value(value: &Value, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    match value {
        Value::String(text) => json::write_text(text, out),
        Value::Bytes(bytes) => json::write_text(
            str::from_utf8(bytes).map_err(|_| "the value is not UTF-8; use `encode_base64`")?,
            out,
        ),
        Value::Float(float) if float.is_infinite() => {
            return Err("JSON cannot hold an infinite number".to_owned());
        }
        Value::Object(fields) => write_object(fields, &Rest::new(), level, out)?,
        Value::Array(items) => {
            let inside = enter(level)?;
            write_array(items.iter(), out, |item, out| {
                write_value(item, inside, out)
            })?;
        }
        other => serde_json::to_writer(out, other).map_err(|error| error.to_string())?,
    }
    Ok(())
}

fn write_unused(
    name: &str,
    unused: &Unused,
    level: usize,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    match unused {
        Unused::Json(written) => write_field(name, out, |out| write_kept(written, level, out)),
        // The program has emptied and removed this object.
        Unused::Inside(_) => Ok(()),
    }
}

/// Writes the value of an unused field. One with a number that VRL cannot hold stays as it is.
#[inline(never)]
fn write_kept(written: &str, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    if written.starts_with('"')
        || !numbers::is_as_printed(written) && numbers::check(written).is_ok()
    {
        return respell(written, level, out);
    }
    // Pretty-printed input has line ends between its tokens.
    out.extend(written.bytes().map(|byte| {
        if matches!(byte, b'\n' | b'\r') {
            b' '
        } else {
            byte
        }
    }));
    Ok(())
}

/// Takes valid JSON whose numbers VRL can hold.
fn respell(written: &str, level: usize, out: &mut Vec<u8>) -> Result<(), String> {
    match written.as_bytes() {
        [b'{', ..] => {
            let inside = enter(level)?;
            out.push(b'{');
            for (name, value) in decode::members(written)? {
                write_field(&name, out, |out| respell(value, inside, out))?;
            }
            out.push(b'}');
        }
        [b'[', ..] => {
            let inside = enter(level)?;
            write_array(decode::items(written), out, |item, out| {
                respell(item, inside, out)
            })?;
        }
        word @ [b't' | b'f' | b'n', ..] => append(out, word),
        text @ [b'"', ..] if has_only_short_escapes(text) => append(out, text),
        [b'"', inside @ .., _] => {
            let mut text = Vec::with_capacity(inside.len());
            quick::unescape(inside, &mut text).ok_or(NOT_UNICODE)?;
            json::write_text(json::utf8(&text)?, out);
        }
        number if let Some((_, Some(length))) = numbers::plain_decimal(number, 0) => {
            append(out, number.get(..length).unwrap_or(number))
        }
        _ => write_value(&Text::default().value(json::value(written))?, level, out)?,
    }
    Ok(())
}

/// Whether VRL would escape this string in the same way.
fn has_only_short_escapes(quoted: &[u8]) -> bool {
    let mut at = 1;
    loop {
        at = json::plain_text(quoted, at) + 2;
        match quoted.get(at - 1) {
            None => return true,
            Some(b'u' | b'/') => return false,
            Some(_) => {}
        }
    }
}
