//! Turns the JSON of an Avro schema into nodes. Aliases matter only to a reader with another
//! schema, so they are left out.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::{Field, Meaning, Node, Schema};
use crate::decode::temporal::Temporal;
use crate::decode::{Bytes, Choices, Remark, describe, parse_schema, quoted, scalar};
use crate::json;

/// Each name holds its namespace, so a long one would multiply a schema's size.
const MAX_NAME_BYTES: usize = 1024;
/// Confluent's converter writes this precision for a decimal that has none.
const NO_PRECISION: i64 = 64;

pub(super) fn schema(
    text: &str,
    references: &[String],
    Choices {
        bytes,
        branch_field,
        ..
    }: Choices,
) -> Result<Schema, String> {
    let mut parser = Parser {
        bytes,
        branch_field,
        ..Parser::default()
    };
    for reference in references {
        parse_schema(reference)
            .and_then(|json| parser.node(&json, ""))
            .map_err(|why| format!("in a reference, {why}"))?;
    }
    let root = parser.node(&parse_schema(text)?, "")?;
    Ok(Schema {
        id: describe::id((text, references)),
        root,
        named: parser.named,
        names: parser.full_names,
        branch_field: parser.branch_field,
    })
}

#[derive(Default)]
struct Parser {
    bytes: Bytes,
    branch_field: Option<String>,
    /// How many unions of several records do not say their branch.
    silent_unions: usize,
    named: Vec<Node>,
    full_names: Vec<String>,
    /// The index of each full name.
    names: BTreeMap<String, usize>,
}

impl Parser {
    fn node(&mut self, json: &Json, namespace: &str) -> Result<Node, String> {
        match json.get("type").unwrap_or(json) {
            Json::String(kind) => self.of_kind(kind, json, namespace),
            Json::Array(branches) => {
                let branches = branches
                    .iter()
                    .map(|branch| self.node(branch, namespace))
                    .collect::<Result<Vec<_>, _>>()?;
                let is_nested = branches
                    .iter()
                    .any(|branch| matches!(branch, Node::Union(_)));
                if is_nested {
                    Err("a union holds a union".to_owned())
                } else {
                    Ok(self.union(branches))
                }
            }
            inner if inner.get("type").is_some() => self.node(inner, namespace),
            _ => Err("a schema has no `type`".to_owned()),
        }
    }

    fn union(&mut self, mut branches: Vec<Node>) -> Node {
        // A record is `Null` while its fields are parsed.
        let is_record = |node: &&mut Node| matches!(node, Node::Named(index) if matches!(self.named.get(*index), Some(Node::Record(_) | Node::Null)));
        let records: Vec<_> = branches.iter_mut().filter(is_record).collect();
        match &self.branch_field {
            _ if records.len() < 2 => {}
            None => self.silent_unions += 1,
            Some(field) => {
                for record in records {
                    let Node::Named(index) = *record else {
                        continue;
                    };
                    let name = self.full_names.get(index).map_or("", String::as_str);
                    *record =
                        Node::Branch(index, [spelled(field), spelled(name)].join(&b':').into());
                }
            }
        }
        Node::Union(branches)
    }

    fn of_kind(&mut self, kind: &str, json: &Json, namespace: &str) -> Result<Node, String> {
        let connect = text(json, "connect.name");
        Ok(match kind {
            "null" => Node::Null,
            "boolean" => Node::Boolean,
            "float" => Node::Float,
            "double" => Node::Double,
            "int" | "long" => match Temporal::of_connect(connect)
                .or_else(|| Temporal::of_avro(kind, text(json, "logicalType")))
            {
                Some(temporal) => Node::Temporal(temporal),
                None if kind == "int" => Node::Int,
                None => Node::Long,
            },
            "string" if connect == scalar::JSON => Node::Document,
            "string" => Node::String(
                describe::text(if connect.is_empty() {
                    text(json, "logicalType")
                } else {
                    connect
                })
                .into(),
            ),
            "bytes" => bytes(json, None, self.bytes),
            "array" => Node::Array(self.node(part(json, "items")?, namespace)?.into()),
            "map" => Node::Map(self.node(part(json, "values")?, namespace)?.into()),
            "record" | "error" | "enum" | "fixed" if json.is_object() => {
                self.define(kind, json, namespace)?
            }
            name => {
                let index = self
                    .names
                    .get(&full_name(name, namespace))
                    .or_else(|| self.names.get(name));
                Node::Named(
                    *index.ok_or_else(|| format!("the type {} is not defined", quoted(name)))?,
                )
            }
        })
    }

    fn define(&mut self, kind: &str, json: &Json, enclosing: &str) -> Result<Node, String> {
        let name = full_name(
            string(part(json, "name")?)?,
            json.get("namespace")
                .and_then(Json::as_str)
                .unwrap_or(enclosing),
        );
        if name.len() > MAX_NAME_BYTES {
            return Err(format!(
                "the name {} has more than 1,024 bytes",
                quoted(&name)
            ));
        }
        let index = self.named.len();
        self.named.push(Node::Null);
        self.full_names.push(name.clone());
        self.names.insert(name.clone(), index);
        let node = match kind {
            "enum" => Node::Enum(
                list(json, "symbols")?
                    .iter()
                    .map(|symbol| string(symbol).map(spelled))
                    .collect::<Result<_, _>>()?,
            ),
            "fixed" => {
                let size = part(json, "size")?
                    .as_u64()
                    .and_then(|size| usize::try_from(size).ok());
                bytes(
                    json,
                    Some(size.ok_or("a `size` is not a whole number")?),
                    self.bytes,
                )
            }
            _ => self.record(json, &name)?,
        };
        if let Some(slot) = self.named.get_mut(index) {
            *slot = node;
        }
        Ok(Node::Named(index))
    }

    fn record(&mut self, json: &Json, name: &str) -> Result<Node, String> {
        let namespace = name.rsplit_once('.').map_or("", |(namespace, _)| namespace);
        let mut fields = Vec::new();
        for field in list(json, "fields")? {
            let name = string(part(field, "name")?)?;
            let comma = if fields.is_empty() { "" } else { "," };
            let label = [comma.as_bytes(), &spelled(name), b":"].concat();
            let default = field.get("default").filter(|value| !value.is_null());
            if self.branch_field.as_deref() == Some(name) {
                return Err(format!(
                    "it has a field {}, so choose another `branch_field`",
                    quoted(name)
                ));
            }
            let kind = part(field, "type")?;
            let unions = self.silent_unions;
            let node = self.node(kind, namespace)?;
            let remark = if self.silent_unions > unions {
                Some(Remark::Branches)
            } else {
                remark(kind)
            };
            fields.push(Field {
                name: name.to_owned(),
                label,
                default: default.cloned(),
                node,
                remark,
            });
        }
        let is_decimal = [name, text(json, "connect.name")].contains(&scalar::VARIABLE_DECIMAL)
            && matches!(
                fields.as_slice(),
                [
                    Field {
                        node: Node::Int,
                        ..
                    },
                    Field {
                        node: Node::Bytes(None, _),
                        ..
                    }
                ]
            );
        Ok(if is_decimal {
            Node::VariableDecimal
        } else {
            Node::Record(fields)
        })
    }
}

fn remark(kind: &Json) -> Option<Remark> {
    match kind {
        Json::Array(branches) => branches.iter().find_map(remark),
        Json::String(name) => Remark::of_connect(name, None),
        _ => Remark::of_connect(text(kind, "connect.name"), kind.get("connect.parameters")),
    }
}

/// The specification tells a reader to ignore a logical type that is unknown or invalid.
fn bytes(json: &Json, size: Option<usize>, spelling: Bytes) -> Node {
    // Named bytes, such as Debezium's bits, have one spelling.
    let plain = Meaning::Plain(if text(json, "connect.name").is_empty() {
        spelling
    } else {
        Bytes::Base64
    });
    let parameter = json
        .pointer("/connect.parameters/scale")
        .and_then(|scale| scale.as_str()?.parse().ok());
    let scale = json.get("scale").map_or(Some(0), Json::as_i64);
    let precision = json
        .get("precision")
        .and_then(Json::as_i64)
        .filter(|precision| *precision > 0);
    let digits = precision.map(|digits| digits.try_into().unwrap_or(u16::MAX));
    let meaning = match (
        parameter.filter(|_| text(json, "connect.name") == scalar::DECIMAL),
        text(json, "logicalType"),
        size,
    ) {
        (Some(scale), ..)
            if precision == Some(NO_PRECISION)
                && json
                    .pointer("/connect.parameters/connect.decimal.precision")
                    .is_none() =>
        {
            Meaning::Decimal(scale, None)
        }
        (Some(scale), ..) => Meaning::Decimal(scale, digits),
        (_, "decimal", _) => match scale.zip(precision) {
            Some((scale, precision)) if (0..=precision).contains(&scale) => {
                Meaning::Decimal(scale, digits)
            }
            _ => plain,
        },
        (_, "big-decimal", None) => Meaning::BigDecimal,
        (_, "uuid", Some(16)) => Meaning::Uuid,
        (_, "duration", Some(12)) => Meaning::Duration,
        _ => plain,
    };
    Node::Bytes(size, meaning)
}

fn full_name(name: &str, namespace: &str) -> String {
    if name.contains('.') || namespace.is_empty() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

fn spelled(name: &str) -> Vec<u8> {
    let mut out = Vec::new();
    json::write_text(name, &mut out);
    out
}

/// An optional attribute.
fn text<'a>(json: &'a Json, key: &str) -> &'a str {
    json.get(key).and_then(Json::as_str).unwrap_or_default()
}

fn part<'a>(json: &'a Json, key: &str) -> Result<&'a Json, String> {
    json.get(key).ok_or_else(|| format!("`{key}` is missing"))
}

fn list<'a>(json: &'a Json, key: &str) -> Result<&'a Vec<Json>, String> {
    part(json, key)?
        .as_array()
        .ok_or_else(|| format!("`{key}` is not a list"))
}

fn string(json: &Json) -> Result<&str, String> {
    json.as_str()
        .ok_or_else(|| "a name is not a string".to_owned())
}
