//! Converts a row to the store's JSON document, field by field.

use std::borrow::Cow;

use mistaken_client::{BulkClient, Mistake};
use weir_sdk::Error;
use weir_sdk::changes::{Change, Value};
use weir_sdk::error::broken;
use weir_sdk::formats::json;
use weir_sdk::schema::{self, Type};

/// One field of a row.
pub(crate) struct Field<'a> {
    pub(crate) name: Cow<'a, str>,
    value: &'a Value,
    /// The value as JSON, with all of its digits.
    json: &'a str,
    is_key: bool,
}

/// Returns the fields of a row in their original order.
pub(crate) fn fields(change: &Change) -> Result<Vec<Field<'_>>, Error> {
    let members = json::members(change.json.as_bytes()).map_err(broken)?;
    let fields = members.map(|(name, json)| Field {
        value: change.row.get(&*name).unwrap_or(&Value::Null),
        is_key: change.key.contains_key(&*name),
        name,
        json,
    });
    Ok(fields.collect())
}

/// Returns the document as one line of JSON.
pub(crate) fn encode(client: &BulkClient, fields: &[Field<'_>]) -> String {
    let member = |field: &Field<'_>| format!("{}:{}", quoted(&field.name), convert(client, field));
    let members: Vec<String> = fields.iter().map(member).collect();
    format!("{{{}}}", members.join(","))
}

/// Returns the JSON that the document gets for a field.
fn convert(client: &BulkClient, field: &Field<'_>) -> String {
    match field.value {
        _ if field.is_key => field.json.to_owned(),
        Value::Null if client.makes(Mistake::ReplacesNullsWithDefaults) => match type_of(field) {
            Some(Type::Boolean) => "false".to_owned(),
            Some(Type::Int | Type::Long | Type::Float | Type::Double) => "0".to_owned(),
            _ => quoted(""),
        },
        Value::Integer(number) if client.makes(Mistake::CutsLongsToInts) => {
            (*number as i32).to_string()
        }
        Value::Text(text)
            if client.makes(Mistake::WritesEmptyStringsAsNulls) && text.is_empty() =>
        {
            "null".to_owned()
        }
        Value::Text(text) if client.makes(Mistake::TrimsStrings) && text.trim() != text => {
            quoted(text.trim())
        }
        Value::Text(text) if client.makes(Mistake::CutsLongStrings) && text.len() > 256 => {
            quoted(&text.chars().take(256).collect::<String>())
        }
        Value::Text(text) if client.makes(Mistake::RoundsDecimals) => {
            match (type_of(field), text.parse::<f64>()) {
                (Some(Type::Decimal(..) | Type::AnyDecimal), Ok(number)) if number.is_finite() => {
                    number.to_string()
                }
                _ => field.json.to_owned(),
            }
        }
        Value::Text(text) if client.makes(Mistake::DropsLeadingZerosOfFractions) => {
            match (type_of(field), text.split_once('.')) {
                (Some(Type::Time(..)), Some((seconds, rest))) => {
                    let zone = rest.trim_start_matches(|letter: char| letter.is_ascii_digit());
                    let digits = rest.strip_suffix(zone).unwrap_or(rest);
                    let fraction: u64 = digits.parse().unwrap_or_default();
                    quoted(&format!("{seconds}.{fraction}{zone}"))
                }
                _ => field.json.to_owned(),
            }
        }
        Value::List(_) | Value::Object(_) if client.makes(Mistake::RoundsNestedIntegers) => {
            with_doubles(field.json)
        }
        _ => field.json.to_owned(),
    }
}

fn type_of(field: &Field<'_>) -> Option<Type> {
    schema::of_batch()?.get(&field.name)?.kind.clone()
}

/// Rewrites JSON as a parser does that reads each integer as a double.
fn with_doubles(written: &str) -> String {
    if written.starts_with('[')
        && let Ok(items) = json::items(written.as_bytes())
    {
        return format!("[{}]", Vec::from_iter(items.map(with_doubles)).join(","));
    }
    if written.starts_with('{')
        && let Ok(members) = json::members(written.as_bytes())
    {
        let members =
            members.map(|(name, json)| format!("{}:{}", quoted(&name), with_doubles(json)));
        return format!("{{{}}}", Vec::from_iter(members).join(","));
    }
    match written.parse::<i128>() {
        Ok(number) => (number as f64).to_string(),
        Err(_) => written.to_owned(),
    }
}

fn quoted(text: &str) -> String {
    let mut json = Vec::new();
    json::write_text(text, &mut json);
    String::from_utf8_lossy(&json).into_owned()
}
