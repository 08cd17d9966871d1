//! Lists, maps and structs, by "Nested Types" in Parquet's specification.
//!
//! Each single value inside them is a *leaf*, which the file stores as a column. A leaf's cell in a
//! row has entries, and then the byte [`END`]. An entry is a repetition level, the definition level
//! of what lies around the value, and a plain cell.

mod shredder;

use std::borrow::Cow;
use std::ops::Range;

use weir_formats::json::{self, Depth};
use weir_formats::names::Matcher;

use super::cells::Cells;
use super::field::{Content, Field};
use super::kind::Kind;
use super::table::Column;
use weir_table::{Reason, Value};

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
    /// The column and the fields that lead to it, such as `items.price`.
    path: String,
    /// Those inside it.
    leaves: Range<usize>,
    name: String,
    /// The name as JSON, and a colon.
    label: Vec<u8>,
    /// It counts the nodes of its tree, whose root comes last.
    number: usize,
    /// Whether it takes no null.
    required: bool,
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

impl Tree {
    /// `whole` has the place of its first leaf, and the rules of all.
    pub(super) fn new(field: &Field, whole: Column, round: &[String]) -> Self {
        let mut leaves = Vec::new();
        Self {
            root: Node::new(field, field.name.clone(), whole, round, &mut leaves, &mut 0),
            leaves,
        }
    }

    /// Appends a cell for each leaf.
    #[inline(never)]
    pub(super) fn write(
        &self,
        cells: &Cells<'_>,
        value: Value<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Reason> {
        let written = match value {
            Value::Json(text) => text,
            Value::Cell(text @ [_, ..]) => {
                let text = json::utf8(text)?.trim();
                json::check(text.as_bytes(), Depth::Any).map_err(|_| self.root.misfit())?;
                text
            }
            _ => "null",
        };
        self.read(cells, written, out).map(drop)
    }

    /// The same for the value that `json` begins with. It checks that value, and gives the bytes
    /// that it has read.
    pub(super) fn read(
        &self,
        cells: &Cells<'_>,
        json: &str,
        out: &mut Vec<u8>,
    ) -> Result<usize, Reason> {
        shredder::shred(self, cells, json, out)
    }
}

impl Node {
    fn new(
        field: &Field,
        path: String,
        mut whole: Column,
        round: &[String],
        leaves: &mut Vec<Column>,
        nodes: &mut usize,
    ) -> Self {
        whole.may_round |= round.contains(&path);
        let first = leaves.len();
        let mut inner = |field: &Field, path| Self::new(field, path, whole, round, leaves, nodes);
        let shape = match &field.content {
            Content::List(item) => Shape::List(inner(item, path.clone()).into()),
            Content::Map(pair) => {
                Shape::Map(pair.each_ref().map(|part| inner(part, path.clone())).into())
            }
            Content::Struct(all) => Shape::Struct(
                all.iter()
                    .map(|part| inner(part, format!("{path}.{}", part.name)))
                    .collect(),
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
        *nodes += 1;
        let mut label = Vec::new();
        json::write_text(&field.name, &mut label);
        label.push(b':');
        Self {
            shape,
            path,
            leaves: first..leaves.len(),
            name: field.name.clone(),
            label,
            number: *nodes - 1,
            required: field.required,
            default: field.default.clone(),
        }
    }

    /// The caller names the column.
    #[cold]
    fn blame(&self, why: impl Into<Reason>) -> Reason {
        if self.path.contains('.') {
            why.into()
                .reworded(|why| format!("in {}, {why}", self.path))
        } else {
            why.into()
        }
    }

    /// The reason for a value of another shape.
    #[cold]
    fn misfit(&self) -> Reason {
        self.blame(match self.shape {
            Shape::Leaf(_) => "the value is not valid JSON",
            Shape::List(_) => "the value is not a list",
            Shape::Map(_) | Shape::Struct(..) => "a map or a struct needs an object",
        })
    }

    /// The entries of a map. One whose keys are no strings comes as a list of objects with `key`
    /// and `value`.
    fn entries<'a>(&self, written: &'a str) -> Result<Vec<(Cow<'a, str>, &'a str)>, Reason> {
        let pair = |item: &'a str| {
            let [(first, key), (second, value)] =
                <[_; 2]>::try_from(Vec::from_iter(json::members(item.as_bytes()).ok()?)).ok()?;
            let key = if let weir_formats::Value::Text(text) = json::value(key)? {
                text
            } else {
                Cow::from(Some(key).filter(|key| *key != "null")?)
            };
            (first == "key" && second == "value").then_some((key, value))
        };
        let entries = json::members(written.as_bytes())
            .ok()
            .map(Iterator::collect);
        entries
            .or_else(|| json::items(written.as_bytes()).ok()?.map(pair).collect())
            .ok_or_else(|| self.misfit())
    }
}
