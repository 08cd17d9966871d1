//! The types of an Avro schema's fields.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::{Field, Meaning, Node, Schema};
use crate::decode::describe::{self, Walk};
use crate::decode::{Remark, scalar};
use crate::types::{Column, Type};

impl Schema {
    pub(in crate::decode) fn columns(&self, inside: Option<&str>) -> Vec<Column> {
        match self.bare(&self.root) {
            Node::Record(_) => self.describe(self.fields(inside), &mut Walk::default()),
            _ if self.branches().len() > 1 => self.of_branches(),
            other => vec![Column::new("", self.kind(other, &mut Walk::default()))],
        }
    }

    pub(in crate::decode) fn remarks(&self, inside: Option<&str>) -> Vec<(String, Remark)> {
        let whole = (self.branches().len() > 1 && self.branch_field.is_none())
            .then(|| (String::new(), Remark::Branches));
        let fields = self
            .fields(inside)
            .iter()
            .chain(self.branches().into_iter().flatten());
        fields
            .filter_map(|field| Some((field.name.clone(), field.remark?)))
            .chain(whole)
            .collect()
    }

    pub(in crate::decode) fn defaults(&self, inside: Option<&str>) -> Vec<(String, String)> {
        let default = |field: &Field| {
            let written = self.write_default(&field.node, field.default.as_ref()?)?;
            Some((field.name.clone(), String::from_utf8(written).ok()?))
        };
        self.fields(inside).iter().filter_map(default).collect()
    }

    /// Converts the default of a field that is not nested to the JSON of a record.
    fn write_default(&self, node: &Node, default: &Json) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        match self.bare(node) {
            Node::Boolean | Node::Int | Node::Long | Node::String(_) | Node::Enum(_) => {
                out.extend(default.to_string().bytes())
            }
            Node::Float => scalar::write_float(default.as_f64()? as f32, &mut out),
            Node::Double => scalar::write_float(default.as_f64()?, &mut out),
            Node::Document => scalar::write_document(default.as_str()?, &mut out),
            Node::Temporal(temporal) => temporal.write(default.as_i64()?, &mut out),
            Node::Bytes(_, Meaning::Decimal(scale, _)) => {
                // A schema writes each byte as the character with that number.
                let bytes = default.as_str()?.chars().map(|it| u8::try_from(it).ok());
                let bytes: Vec<u8> = bytes.collect::<Option<_>>()?;
                scalar::write_decimal(&bytes, *scale, &mut out).ok()?;
            }
            _ => return None,
        }
        Some(out)
    }

    /// The records of a union at the top.
    fn branches(&self) -> Vec<&[Field]> {
        let Node::Union(branches) = self.bare(&self.root) else {
            return Vec::new();
        };
        branches
            .iter()
            .filter_map(|branch| {
                if let Node::Record(fields) = self.bare(branch) {
                    Some(fields.as_slice())
                } else {
                    None
                }
            })
            .collect()
    }

    /// The fields of all. One has no type if they disagree.
    fn of_branches(&self) -> Vec<Column> {
        let walk = &mut Walk::default();
        let all: Vec<_> = self
            .branches()
            .into_iter()
            .flat_map(|fields| self.describe(fields, walk))
            .collect();
        let mut kinds = BTreeMap::new();
        for Column { name, kind, .. } in &all {
            kinds
                .entry(name)
                .or_insert(kind.as_ref())
                .take_if(|known| Some(*known) != kind.as_ref());
        }
        let own = all.iter().filter_map(|column| {
            Some(Column::new(
                &column.name,
                kinds.remove(&column.name)?.cloned(),
            ))
        });
        self.branch_field
            .iter()
            .map(|name| Column::new(name, Type::String))
            .chain(own)
            .collect()
    }

    fn describe(&self, fields: &[Field], walk: &mut Walk) -> Vec<Column> {
        let column = |Field {
                          name,
                          node,
                          default,
                          ..
                      }: &Field| {
            let branches = if let Node::Union(branches) = node {
                branches
            } else {
                std::slice::from_ref(node)
            };
            // A document can be `null`.
            let required = !branches
                .iter()
                .any(|branch| matches!(branch, Node::Null | Node::Document));
            Column {
                required,
                has_default: default.is_some(),
                ..Column::new(name, self.kind(node, walk))
            }
        };
        fields.iter().map(column).collect()
    }

    fn kind(&self, node: &Node, walk: &mut Walk) -> Type {
        match self.bare(node) {
            Node::Boolean => Type::Boolean,
            Node::Int => Type::Int,
            Node::Long => Type::Long,
            Node::Float => Type::Float,
            Node::Double => Type::Double,
            Node::String(kind) => (**kind).clone(),
            Node::Temporal(temporal) => temporal.kind(),
            Node::Bytes(_, Meaning::Plain(spelling)) => (*spelling).into(),
            Node::Bytes(_, Meaning::Decimal(scale, digits)) => {
                describe::decimal(digits.map(Into::into), *scale)
            }
            Node::Bytes(_, Meaning::BigDecimal) | Node::VariableDecimal => Type::AnyDecimal,
            Node::Bytes(_, Meaning::Uuid) => Type::Uuid,
            Node::Bytes(_, Meaning::Duration) | Node::Enum(_) => Type::String,
            Node::Array(item) => walk.collection(Type::List, |walk| self.kind(item, walk)),
            Node::Map(value) => walk.collection(Type::Map, |walk| self.kind(value, walk)),
            Node::Record(fields) => walk.record(Some(fields.as_ptr().addr()), |walk| {
                self.describe(fields, walk)
            }),
            Node::Null | Node::Document | Node::Union(_) | Node::Named(_) | Node::Branch(..) => {
                Type::Json
            }
        }
    }
}
