//! Lists, maps and structs, by "Nested Types" in Parquet's specification.
//!
//! Each single value inside them is a *leaf*, which the file stores as a column. A leaf's cell in a row has entries, and
//! then the byte [`END`]. An entry is a repetition level, the definition level of what lies around the value, and a plain cell.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use weir_formats::json;

use super::cells::{Cells, NULL};
use super::field::{Content, Field};
use super::kind::Kind;
use super::table::Column;
use crate::table::{NO_COLUMN, Unknown, Value, decode};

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
    /// Its name, if it takes no null.
    required: Option<String>,
    default: Option<String>,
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

impl Tree {
    /// `whole` has the place of its first leaf, and the rules of all.
    pub(super) fn new(field: &Field, whole: Column) -> Self {
        let mut leaves = Vec::new();
        Self { root: Node::new(field, whole, &mut leaves), leaves }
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
    fn new(field: &Field, whole: Column, leaves: &mut Vec<Column>) -> Self {
        let (first, mut inner) = (leaves.len(), |field: &Field| Self::new(field, whole, leaves));
        let shape = match &field.content {
            Content::List(item) => Shape::List(inner(item).into()),
            Content::Map(pair) => Shape::Map(pair.each_ref().map(inner).into()),
            Content::Struct(all) => {
                Shape::Struct(all.iter().map(inner).collect(), all.iter().map(|field| field.name.clone()).zip(0..).collect())
            }
            Content::Single(..) | Content::Unsupported => {
                let kind = field.kind().unwrap_or(Kind::Unsupported);
                let leaf = Column {
                    place: whole.place + first,
                    kind,
                    width: kind.width(),
                    id: field.id,
                    required: field.required,
                    is_nested: true,
                    ..whole
                };
                leaves.push(leaf);
                Shape::Leaf(leaf)
            }
        };
        Self { shape, leaves: first..leaves.len(), required: field.required.then(|| field.name.clone()), default: field.default.clone() }
    }
}

impl Levels {
    /// Those inside a value that is not null.
    fn present(self, node: &Node) -> Self {
        Self { definition: self.definition + u8::from(node.required.is_none()), ..self }
    }

    /// Those of an item, from those inside its list or map.
    fn item(self, index: usize) -> Self {
        Self {
            repetition: if index == 0 { self.repetition } else { self.depth + 1 },
            definition: self.definition + 1,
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
        let inside = levels.present(node);
        match &node.shape {
            _ if written == "null"
                && let Some(name) = &node.required =>
            {
                return Err(format!("its part {name:?} is required, but is missing or null"));
            }
            _ if written == "null" => self.stop(node, levels),
            Shape::Leaf(Column { kind: Kind::Json, .. }) => self.leaf(node, Value::Json(written), levels)?,
            Shape::Leaf(_) => decode(written, |value| self.leaf(node, value, levels))?,
            Shape::List(item) => {
                let mut items = json::items(written.as_bytes()).map_err(|_| "the value is no list")?.peekable();
                if items.peek().is_none() {
                    self.stop(node, inside);
                }
                items.enumerate().try_for_each(|(index, written)| self.add(item, written, inside.item(index)))?;
            }
            Shape::Map(pair) => {
                let ([key, value], mut seen) = (&**pair, BTreeSet::new());
                for (name, written) in members()? {
                    self.leaf(key, Value::Text(name.as_bytes()), inside.item(seen.len()))?;
                    self.add(value, written, inside.item(seen.len()))?;
                    seen.replace(name).map_or(Ok(()), |name| Err(twice(&name)))?;
                }
                if seen.is_empty() {
                    self.stop(node, inside);
                }
            }
            Shape::Struct(fields, places) => {
                let mut values = vec![None; fields.len()];
                for (name, written) in members()? {
                    match places.get(&*name).and_then(|place| values.get_mut(*place)).map(|value| value.replace(written)) {
                        Some(Some(_)) => return Err(twice(&name)),
                        None if self.cells.0.unknown == Unknown::Reject => {
                            return Err(format!("its field {name:?} {NO_COLUMN}; add it to the struct, or set `unknown_fields: ignore`"));
                        }
                        _ => {}
                    }
                }
                fields
                    .iter()
                    .zip(values)
                    .try_for_each(|(field, written)| self.add(field, written.or(field.default.as_deref()).unwrap_or("null"), inside))?;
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
