//! The types of the fields in a schema of Kafka Connect.

use serde_json::Value as Json;

use super::Schema;
use crate::decode::describe::{self, Walk};
use crate::decode::temporal::Temporal;
use crate::decode::{Remark, scalar};
use crate::json;
use crate::types::{Column, Type};

impl Schema {
    pub(in crate::decode) fn columns(&self, inside: Option<&str>) -> Vec<Column> {
        let root = self.text.parse::<Json>().unwrap_or_default();
        let walk = &mut Walk::default();
        match row(&root, inside) {
            None | Some(Json::Null) => Vec::new(),
            Some(row) if text(row, "/type") == "struct" => self.describe(row, walk),
            Some(other) => vec![Column::new("", self.kind(other, walk))],
        }
    }

    pub(in crate::decode) fn remarks(&self, inside: Option<&str>) -> Vec<(String, Remark)> {
        let root = self.text.parse::<Json>().unwrap_or_default();
        let remark = |field: &Json| {
            Some((
                text(field, "/field").to_owned(),
                Remark::of_connect(text(field, "/name"), field.get("parameters"))?,
            ))
        };
        row(&root, inside)
            .into_iter()
            .flat_map(fields)
            .filter_map(remark)
            .collect()
    }

    pub(in crate::decode) fn defaults(&self, inside: Option<&str>) -> Vec<(String, String)> {
        // Only the schema's own text has every digit of a large number.
        fn member<'a>(object: &'a str, wanted: &str) -> Option<&'a str> {
            let mut members = json::members(object.as_bytes()).ok()?;
            members.find_map(|(name, written)| (name == wanted).then_some(written))
        }
        fn named_fields(record: &str) -> impl Iterator<Item = (String, &str)> {
            let list = member(record, "fields").and_then(|list| json::items(list.as_bytes()).ok());
            list.into_iter().flatten().filter_map(|field| {
                Some((serde_json::from_str(member(field, "field")?).ok()?, field))
            })
        }
        let (row, kind) = match inside {
            None => (self.text.as_str(), &self.root),
            Some(outer) => {
                let found = named_fields(&self.text).find(|(name, _)| name == outer);
                (found.map_or("", |(_, row)| row), self.root.field(outer))
            }
        };
        let default = |(name, field): (String, &str)| {
            let written = member(field, "default").filter(|written| *written != "null")?;
            let mut out = Vec::new();
            kind.field(&name).write(written, &mut out).ok()?;
            Some((name, String::from_utf8(out).ok()?))
        };
        named_fields(row).filter_map(default).collect()
    }

    fn describe(&self, record: &Json, walk: &mut Walk) -> Vec<Column> {
        let column = |field: &Json| Column {
            // A document can be `null`.
            required: field.get("optional") != Some(&Json::Bool(true))
                && text(field, "/name") != scalar::JSON,
            has_default: field.get("default").is_some_and(|value| !value.is_null()),
            ..Column::new(text(field, "/field"), self.kind(field, walk))
        };
        fields(record).map(column).collect()
    }

    fn kind(&self, schema: &Json, walk: &mut Walk) -> Type {
        let inner = |key: &str, walk: &mut Walk| {
            schema
                .get(key)
                .map_or(Type::Json, |inner| self.kind(inner, walk))
        };
        let parameter = |name: &str| text(schema, &format!("/parameters/{name}")).parse().ok();
        match (text(schema, "/type"), text(schema, "/name")) {
            ("boolean", _) => Type::Boolean,
            ("int8" | "int16", _) => Type::Int,
            ("int32", name) => Temporal::of_connect(name).map_or(Type::Int, Temporal::kind),
            ("int64", name) => Temporal::of_connect(name).map_or(Type::Long, Temporal::kind),
            ("float", _) => Type::Float,
            ("double", _) => Type::Double,
            ("string", name) => describe::text(name),
            ("bytes", scalar::DECIMAL) => describe::decimal(
                parameter("connect.decimal.precision"),
                parameter("scale").unwrap_or_default(),
            ),
            ("bytes", "") => self.bytes.into(),
            ("bytes", _) => Type::Bytes,
            ("struct", scalar::VARIABLE_DECIMAL) => Type::AnyDecimal,
            ("struct", _) => walk.record(None, |walk| self.describe(schema, walk)),
            ("array", _) => walk.collection(Type::List, |walk| inner("items", walk)),
            ("map", _) if text(schema, "/keys/type") == "string" => {
                walk.collection(Type::Map, |walk| inner("values", walk))
            }
            ("map", _) => walk.collection(Type::List, |walk| {
                walk.record(None, |walk| {
                    vec![
                        Column::new("key", inner("keys", walk)),
                        Column::new("value", inner("values", walk)),
                    ]
                })
            }),
            _ => Type::Json,
        }
    }
}

fn row<'a>(root: &'a Json, inside: Option<&str>) -> Option<&'a Json> {
    inside.map_or(Some(root), |name| {
        fields(root).find(|field| text(field, "/field") == name)
    })
}

fn fields(record: &Json) -> impl Iterator<Item = &Json> {
    record
        .get("fields")
        .and_then(Json::as_array)
        .into_iter()
        .flatten()
}

fn text<'a>(schema: &'a Json, pointer: &str) -> &'a str {
    schema
        .pointer(pointer)
        .and_then(Json::as_str)
        .unwrap_or_default()
}
