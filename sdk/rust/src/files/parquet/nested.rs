//! Lists, maps and structs, by "Nested Types" in Parquet's specification.
//!
//! Each single value inside them is a *leaf*, which the file stores as a column. A leaf's cell in a row has entries, and
//! then the byte [`END`]. An entry is a repetition level, the definition level of what lies around the value, and a plain cell.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use weir_formats::json;
use weir_formats::names::Matcher;

use super::cells::{Cells, NULL};
use super::field::{Content, Field};
use super::kind::Kind;
use super::table::Column;
use crate::table::{NO_COLUMN, Unknown, Value, decode, warn_of_dropped};

pub(super) const END: u8 = u8::MAX;
const NO_OBJECT: &str = "a map or a struct needs an object";

/// One nested column.
#[derive(Debug)]
pub(super) struct Tree {
    root: Node,
    pub(super) leaves: Vec<Column>,
}

#[derive(Debug)]
struct Node {
    shape: Shape,
    /// The column and the fields that lead to it, such as `items.price`.
    path: String,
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
    /// True in a table format, where a name may differ in case and spacing.
    Struct(Vec<Node>, Matcher, bool),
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
    pub(super) fn new(field: &Field, whole: Column, round: &[String]) -> Self {
        let mut leaves = Vec::new();
        Self { root: Node::new(field, field.name.clone(), whole, round, &mut leaves), leaves }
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
    fn new(field: &Field, path: String, mut whole: Column, round: &[String], leaves: &mut Vec<Column>) -> Self {
        whole.may_round |= round.contains(&path);
        let first = leaves.len();
        let mut inner = |field: &Field, path| Self::new(field, path, whole, round, leaves);
        let shape = match &field.content {
            Content::List(item) => Shape::List(inner(item, path.clone()).into()),
            Content::Map(pair) => Shape::Map(pair.each_ref().map(|part| inner(part, path.clone())).into()),
            Content::Struct(all) => Shape::Struct(
                all.iter().map(|part| inner(part, format!("{path}.{}", part.name))).collect(),
                Matcher::new(all.iter().map(|part| &*part.name)),
                field.id.is_some(),
            ),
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
        Self {
            shape,
            path,
            leaves: first..leaves.len(),
            required: field.required.then(|| field.name.clone()),
            default: field.default.clone(),
        }
    }

    /// The caller names the column.
    #[cold]
    fn blame(&self, why: &str) -> String {
        if self.path.contains('.') { format!("in {}, {why}", self.path) } else { why.to_owned() }
    }

    /// The entries of a map. One whose keys are no strings comes as a list of objects with `key` and `value`.
    fn entries<'a>(&self, written: &'a str) -> Result<Vec<(Cow<'a, str>, &'a str)>, String> {
        let pair = |item: &'a str| {
            let [(first, key), (second, value)] = <[_; 2]>::try_from(Vec::from_iter(json::members(item.as_bytes()).ok()?)).ok()?;
            let key = if let weir_formats::Value::Text(text) = json::value(key)? {
                text
            } else {
                Cow::from(Some(key).filter(|key| *key != "null")?)
            };
            (first == "key" && second == "value").then_some((key, value))
        };
        let entries = json::members(written.as_bytes()).ok().map(Iterator::collect);
        entries.or_else(|| json::items(written.as_bytes()).ok()?.map(pair).collect()).ok_or_else(|| self.blame(NO_OBJECT))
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
        let inside = levels.present(node);
        match &node.shape {
            _ if written == "null"
                && let Some(name) = &node.required =>
            {
                return Err(format!("its part {name:?} is required, but is missing or null"));
            }
            _ if written == "null" => self.stop(node, levels),
            Shape::Leaf(Column { kind: Kind::Json, .. }) => self.leaf(node, Value::Json(written), levels)?,
            Shape::Leaf(_) => decode(written, |value| self.leaf(node, value, levels)).map_err(|why| node.blame(why))?,
            Shape::List(item) => {
                let mut items = json::items(written.as_bytes()).map_err(|_| node.blame("the value is no list"))?.peekable();
                if items.peek().is_none() {
                    self.stop(node, inside);
                }
                items.enumerate().try_for_each(|(index, written)| self.add(item, written, inside.item(index)))?;
            }
            Shape::Map(pair) => {
                let ([key, value], mut seen) = (&**pair, BTreeSet::new());
                for (name, written) in node.entries(written)? {
                    self.leaf(key, Value::Text(name.as_bytes()), inside.item(seen.len()))?;
                    self.add(value, written, inside.item(seen.len()))?;
                    seen.replace(name).map_or(Ok(()), |name| Err(twice(&name)))?;
                }
                if seen.is_empty() {
                    self.stop(node, inside);
                }
            }
            Shape::Struct(fields, names, may_differ) => {
                let mut values = vec![None; fields.len()];
                let mut others = Vec::new();
                for (name, written) in json::members(written.as_bytes()).map_err(|_| node.blame(NO_OBJECT))? {
                    match names.exact(&name).and_then(|place| values.get_mut(place)).map(|value| value.replace(written)) {
                        Some(Some(_)) => return Err(twice(&name)),
                        Some(None) => {}
                        None => others.push((name, written)),
                    }
                }
                for (name, written) in others {
                    let place = names.other(&name, |place| *may_differ && values.get(place) == Some(&None));
                    match place.and_then(|place| values.get_mut(place)) {
                        Some(value) => *value = Some(written),
                        None if self.cells.0.unknown == Unknown::Reject => {
                            return Err(node
                                .blame(&format!("its field {name:?} {NO_COLUMN}; add it to the struct, or set `unknown_fields: ignore`")));
                        }
                        None => warn_of_dropped(&format!("{}.{name}", node.path), || "to write it, add it to the struct".into()),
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
