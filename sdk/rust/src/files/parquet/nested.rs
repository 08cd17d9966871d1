//! Lists, maps and structs, by "Nested Types" in Parquet's specification.
//!
//! Each single value inside them is a *leaf*, which the file stores as a column. A leaf's cell in a row has entries, and
//! then the byte [`END`]. An entry is a repetition level, the definition level of what lies around the value, and a plain cell.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

use parquet::basic::{LogicalType, Repetition};
use parquet::schema::types::{Type as Field, TypePtr};
use weir_formats::json;

use super::cells::{Cells, NULL};
use super::kind::Kind;
use super::table::Column;
use crate::schema::Type;
use crate::table::{Unknown, Value, decode};

pub(super) const END: u8 = u8::MAX;

/// One nested column.
#[derive(Debug)]
pub(super) struct Tree {
    root: Node,
    pub(super) leaves: Vec<Column>,
}

#[derive(Debug)]
struct Node {
    shape: Shape,
    /// Those inside it.
    leaves: Range<usize>,
}

#[derive(Debug)]
enum Shape {
    Leaf(Column),
    List(Box<Node>),
    /// Its key and its value.
    Map(Box<[Node; 2]>),
    /// With the index of each name.
    Struct(Vec<Node>, BTreeMap<String, usize>),
}

#[derive(Clone, Copy, Default)]
struct Levels {
    repetition: u8,
    definition: u8,
    /// How many lists and maps lie around.
    depth: u8,
}

/// A nullable field of the file's schema.
pub(super) fn field(name: &str, kind: &Type) -> parquet::errors::Result<TypePtr> {
    let group = |name, repetition, logical, fields| {
        Field::group_type_builder(name).with_repetition(repetition).with_logical_type(logical).with_fields(fields).build().map(Arc::new)
    };
    let repeated =
        |logical, inner, fields| group(name, Repetition::OPTIONAL, Some(logical), vec![group(inner, Repetition::REPEATED, None, fields)?]);
    match kind {
        Type::List(item) => repeated(LogicalType::List, "list", vec![field("element", item)?]),
        Type::Map(value) => {
            repeated(LogicalType::Map, "key_value", vec![Kind::String.field("key", Repetition::REQUIRED)?.into(), field("value", value)?])
        }
        Type::Struct(all) => {
            group(name, Repetition::OPTIONAL, None, all.iter().map(|(name, kind)| field(name, kind)).collect::<Result<_, _>>()?)
        }
        single => Kind::of(single).field(name, Repetition::OPTIONAL).map(Arc::new),
    }
}

impl Tree {
    /// `whole` has the place of its first leaf, and the rules of all.
    pub(super) fn new(kind: &Type, whole: Column) -> Self {
        let mut leaves = Vec::new();
        Self { root: Node::new(kind, whole, &mut leaves), leaves }
    }

    /// Appends a cell for each leaf.
    #[inline(never)]
    pub(super) fn write(&self, cells: &Cells<'_>, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String> {
        let written = match value {
            Value::Json(text) => text,
            Value::Cell(text @ [_, ..]) => json::utf8(text)?.trim(),
            _ => "null",
        };
        let mut shredder = Shredder { cells, entries: vec![Vec::new(); self.leaves.len()] };
        shredder.add(&self.root, written, Levels::default())?;
        for entries in shredder.entries {
            out.extend(entries);
            out.push(END);
        }
        Ok(())
    }
}

impl Node {
    fn new(kind: &Type, whole: Column, leaves: &mut Vec<Column>) -> Self {
        let (first, mut inner) = (leaves.len(), |kind: &Type| Self::new(kind, whole, leaves));
        let shape = match kind {
            Type::List(item) => Shape::List(inner(item).into()),
            Type::Map(value) => Shape::Map([inner(&Type::String), inner(value)].into()),
            Type::Struct(all) => Shape::Struct(
                all.iter().map(|(_, kind)| inner(kind)).collect(),
                all.iter().map(|(name, _)| name.clone()).zip(0..).collect(),
            ),
            single => {
                let leaf = Column { place: whole.place + first, kind: Kind::of(single), ..whole };
                leaves.push(leaf);
                Shape::Leaf(leaf)
            }
        };
        Self { shape, leaves: first..leaves.len() }
    }
}

impl Levels {
    /// Those inside a value that is not null.
    fn present(self) -> Self {
        Self { definition: self.definition + 1, ..self }
    }

    /// Those of a list's or a map's item.
    fn item(self, index: usize) -> Self {
        Self {
            repetition: if index == 0 { self.repetition } else { self.depth + 1 },
            definition: self.definition + 2,
            depth: self.depth + 1,
        }
    }
}

/// Takes one value apart.
struct Shredder<'a> {
    cells: &'a Cells<'a>,
    /// For each leaf.
    entries: Vec<Vec<u8>>,
}

impl Shredder<'_> {
    fn add(&mut self, node: &Node, written: &str, levels: Levels) -> Result<(), String> {
        let members = || json::members(written.as_bytes()).map_err(|_| "a map or a struct needs an object");
        match &node.shape {
            _ if written == "null" => self.stop(node, levels),
            Shape::Leaf(Column { kind: Kind::Json, .. }) => self.leaf(node, Value::Json(written), levels)?,
            Shape::Leaf(_) => decode(written, |value| self.leaf(node, value, levels))?,
            Shape::List(item) => {
                let mut items = json::items(written.as_bytes()).map_err(|_| "the value is no list")?.peekable();
                if items.peek().is_none() {
                    self.stop(node, levels.present());
                }
                items.enumerate().try_for_each(|(index, written)| self.add(item, written, levels.item(index)))?;
            }
            Shape::Map(pair) => {
                let ([key, value], mut seen) = (&**pair, BTreeSet::new());
                for (name, written) in members()? {
                    self.leaf(key, Value::Text(name.as_bytes()), levels.item(seen.len()))?;
                    self.add(value, written, levels.item(seen.len()))?;
                    seen.replace(name).map_or(Ok(()), |name| Err(twice(&name)))?;
                }
                if seen.is_empty() {
                    self.stop(node, levels.present());
                }
            }
            Shape::Struct(fields, places) => {
                let mut values = vec![None; fields.len()];
                for (name, written) in members()? {
                    match places.get(&*name).and_then(|place| values.get_mut(*place)).map(|value| value.replace(written)) {
                        Some(Some(_)) => return Err(twice(&name)),
                        None if self.cells.0.unknown == Unknown::Reject => {
                            return Err(format!("its struct has no field {name:?}; add it to the type, or set `unknown_fields: ignore`"));
                        }
                        _ => {}
                    }
                }
                fields.iter().zip(values).try_for_each(|(field, written)| self.add(field, written.unwrap_or("null"), levels.present()))?;
            }
        }
        Ok(())
    }

    fn leaf(&mut self, node: &Node, value: Value<'_>, levels: Levels) -> Result<(), &'static str> {
        let (Shape::Leaf(column), Some(out)) = (&node.shape, self.entries.get_mut(node.leaves.start)) else {
            return Err("a leaf is missing");
        };
        out.extend([levels.repetition, levels.definition]);
        self.cells.cell(column, value, out)
    }

    /// No leaf inside the node has a value.
    fn stop(&mut self, node: &Node, levels: Levels) {
        self.entries
            .get_mut(node.leaves.clone())
            .into_iter()
            .flatten()
            .for_each(|out| out.extend([levels.repetition, levels.definition, NULL]));
    }
}

fn twice(name: &str) -> String {
    format!("the key {name:?} appears twice")
}
