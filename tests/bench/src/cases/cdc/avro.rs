//! Writes Kafka Connect's schemas and values in Avro, as Confluent's converter does.

use anyhow::Context as _;
use data_encoding::BASE64;
use serde_json::{Value, json};

/// The Avro schema for a schema of Kafka Connect. `named` collects the records that are defined.
pub(super) fn schema(connect: &Value, named: &mut Vec<Value>) -> Value {
    let name = &connect["name"];
    let avro = match connect["type"].as_str().unwrap_or_default() {
        "struct" if named.contains(name) => name.clone(),
        "struct" => {
            named.push(name.clone());
            let field = |it: &Value| json!({ "name": it["field"], "type": schema(it, named) });
            let fields = Vec::from_iter(fields(connect).map(field));
            json!({ "type": "record", "name": name, "fields": fields })
        }
        "array" => json!({ "type": "array", "items": schema(&connect["items"], named) }),
        "bytes" => json!({
            "type": "bytes", "logicalType": "decimal", "scale": 2, "precision": 12,
            "connect.name": name, "connect.parameters": connect["parameters"],
        }),
        other => {
            let kind = match other {
                "int32" => "int",
                "int64" => "long",
                same => same,
            };
            match name {
                Value::Null => json!(kind),
                _ => json!({ "type": kind, "connect.name": name }),
            }
        }
    };
    match connect["optional"] == true {
        true => json!(["null", avro]),
        false => avro,
    }
}

/// A record's key or value, with the prefix that names its schema in the registry.
pub(super) fn framed(id: u32, connect: &Value, value: &Value) -> anyhow::Result<Vec<u8>> {
    let mut out = [&[0], &id.to_be_bytes()[..]].concat();
    write(connect, value, &mut out).map(|()| out)
}

fn fields(connect: &Value) -> impl Iterator<Item = &Value> {
    connect["fields"].as_array().into_iter().flatten()
}

fn write(connect: &Value, value: &Value, out: &mut Vec<u8>) -> anyhow::Result<()> {
    if connect["optional"] == true {
        write_long((!value.is_null()).into(), out);
    }
    match value {
        Value::Null => {}
        Value::Bool(flag) => out.push((*flag).into()),
        Value::Number(number) if connect["type"] == "double" => {
            out.extend(number.as_f64().context("no double")?.to_le_bytes());
        }
        Value::Number(number) => write_long(number.as_i64().context("no integer")?, out),
        Value::String(text) if connect["type"] == "bytes" => {
            write_bytes(&BASE64.decode(text.as_bytes())?, out);
        }
        Value::String(text) => write_bytes(text.as_bytes(), out),
        Value::Array(items) => {
            write_long(items.len() as i64, out);
            for item in items {
                write(&connect["items"], item, out)?;
            }
            out.extend((!items.is_empty()).then_some(0));
        }
        Value::Object(_) => {
            for field in fields(connect) {
                write(field, &value[field["field"].as_str().unwrap_or("")], out)?;
            }
        }
    }
    Ok(())
}

fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_long(bytes.len() as i64, out);
    out.extend_from_slice(bytes);
}

fn write_long(number: i64, out: &mut Vec<u8>) {
    let mut zigzag = (number << 1 ^ number >> 63).cast_unsigned();
    while zigzag >= 0x80 {
        out.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    out.push(zigzag as u8);
}
