//! Rewrites the numbers of columns with a unit as times in ISO 8601.

use super::{Clock, Count, Schema, Type};
use crate::time::{Parts, Unit};
use crate::{Number, Value, csv, json};

const DAY_SECONDS: i64 = 86_400;

/// Whether a column has a unit.
pub fn are_in(schema: &Schema) -> bool {
    schema
        .columns()
        .iter()
        .filter_map(|column| column.kind.as_ref())
        .any(has_unit)
}

fn has_unit(kind: &Type) -> bool {
    kind.contains(&|kind| matches!(kind, Type::Time(_, Some(_))))
}

/// Appends a record. `header` is that of CSV. One that cannot be read stays as it is, for its sink
/// to reject.
pub fn respell(record: &[u8], schema: &Schema, header: Option<&[String]>, out: &mut Vec<u8>) {
    let start = out.len();
    let type_of = |name: &str| schema.get(name)?.kind.as_ref();
    let done = match header {
        Some(header) => row(record, header.iter().map(|name| type_of(name)), out),
        None => object(record, &type_of, out),
    };
    if done.is_err() {
        out.truncate(start);
        out.extend_from_slice(record);
    }
}

fn row<'t>(
    row: &[u8],
    mut kinds: impl Iterator<Item = Option<&'t Type>>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    for field in csv::fields(row) {
        let field = field?;
        let kind = kinds.next().flatten().filter(|kind| has_unit(kind));
        let start = out.len();
        match (field.as_deref().map(json::utf8).transpose()?, kind) {
            (None, _) => csv::write(&Value::Null, out),
            (Some(""), _) => {}
            (Some(text), Some(nested)) if nested.is_nested() => {
                value(text, kind, out)?;
                csv::write(&Value::Nested(json::utf8(&out.split_off(start))?), out);
            }
            (Some(text), _) => csv::write(
                &Value::Text(
                    kind.and_then(|kind| time(text, kind))
                        .map_or(text.into(), Into::into),
                ),
                out,
            ),
        }
        out.push(b',');
    }
    out.pop();
    Ok(())
}

fn object<'t>(
    text: &[u8],
    type_of: &dyn Fn(&str) -> Option<&'t Type>,
    out: &mut Vec<u8>,
) -> Result<(), String> {
    out.push(b'{');
    for (name, written) in json::members(text)? {
        json::write_name(&name, out);
        value(written, type_of(&name), out)?;
    }
    out.push(b'}');
    Ok(())
}

fn value(written: &str, kind: Option<&Type>, out: &mut Vec<u8>) -> Result<(), String> {
    match (kind.filter(|kind| has_unit(kind)), written.as_bytes()) {
        (Some(Type::Map(inner)), text @ [b'{', ..]) => object(text, &|_| Some(inner), out)?,
        (Some(Type::Struct(all)), text @ [b'{', ..]) => object(
            text,
            &|name| Some(&all.iter().find(|one| one.0 == name)?.1),
            out,
        )?,
        (Some(Type::List(inner)), text @ [b'[', ..]) => {
            out.push(b'[');
            for (index, item) in json::items(text)?.enumerate() {
                out.extend((index > 0).then_some(b','));
                value(item, Some(inner), out)?;
            }
            out.push(b']');
        }
        (kind, text) => match kind.and_then(|kind| time(written.trim_matches('"'), kind)) {
            Some(time) => json::write_text(&time, out),
            None => out.extend_from_slice(text),
        },
    }
    Ok(())
}

/// `None` if it is no number. One beyond the calendar becomes other text, so that no sink reads it
/// in another unit.
fn time(text: &str, kind: &Type) -> Option<String> {
    let (Type::Time(clock, Some(count)), Some(number)) =
        (kind, Number::parse(text.trim().as_bytes()))
    else {
        return None;
    };
    let spelled = || {
        let parts = match count {
            Count::Of(unit) => Parts::from_number(text.trim().as_bytes(), Some(*unit)),
            Count::Days => {
                let seconds = number.billionths()?.checked_mul(DAY_SECONDS.into())? / 1_000_000_000;
                Parts::from_number(seconds.to_string().as_bytes(), Some(Unit::Seconds))
            }
        };
        let parts = Parts {
            zone: (*clock == Clock::Utc).then(Default::default),
            ..parts.ok()?
        };
        match clock {
            Clock::Date => Some(Parts {
                clock: parts.clock.filter(|clock| *clock != Default::default()),
                ..parts
            }),
            Clock::TimeOfDay => (parts.date?.to_epoch_days() == 0).then_some(Parts {
                date: None,
                ..parts
            }),
            Clock::Utc | Clock::Local => Some(parts),
        }
    };
    Some(spelled().map_or_else(|| format!("no {kind}: {text}"), |parts| parts.to_string()))
}
