//! Takes a nested value apart, in one pass over its JSON. Each leaf has its own buffer, so the
//! order of a struct's fields does not matter.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;

use weir_formats::json::Cursor;
use weir_formats::names::Matcher;
use weir_formats::short::append;

use super::{END, Node, Shape, Tree};
use crate::files::parquet::cells::{Cells, NULL};
use crate::files::parquet::kind::Kind;
use crate::files::parquet::table::Missing;
use weir_table::Reason;
use weir_table::{NO_COLUMN, NOT_UNICODE, Unknown, Value, value_of, warn_of_dropped};

/// A larger buffer is freed after its row.
const KEPT_BYTES: usize = 8 << 10;

thread_local! {
    static BUFFERS: RefCell<Buffers> = RefCell::default();
}

/// All rows use the same ones.
#[derive(Default)]
struct Buffers {
    /// For each leaf.
    entries: Vec<Vec<u8>>,
    /// How many structs have begun.
    structs: u64,
    /// For each node: the number of the last struct that had it as a field.
    seen_in: Vec<u64>,
    text: Vec<u8>,
}

/// Names, and their values as written.
type Others<'a> = Vec<(Cow<'a, str>, &'a str)>;

#[derive(Clone, Copy, Default)]
struct Levels {
    repetition: u8,
    definition: u8,
    /// How many lists and maps lie around.
    depth: u8,
}

impl Levels {
    /// Those inside a value that is not null.
    fn present(self, node: &Node) -> Self {
        Self {
            definition: self.definition + u8::from(!node.required),
            ..self
        }
    }

    /// Those of an item, from those inside its list or map.
    fn item(self, index: usize) -> Self {
        Self {
            repetition: if index == 0 {
                self.repetition
            } else {
                self.depth + 1
            },
            definition: self.definition + 1,
            depth: self.depth + 1,
        }
    }
}

/// See [`Tree::read`].
#[inline(never)]
pub(super) fn shred(
    tree: &Tree,
    cells: &Cells<'_>,
    json: &str,
    out: &mut Vec<u8>,
) -> Result<usize, Reason> {
    BUFFERS.with_borrow_mut(|buffers| {
        // A tree has no more leaves than nodes.
        if buffers.seen_in.len() <= tree.root.number {
            buffers.entries.resize_with(tree.root.number + 1, Vec::new);
            buffers.seen_in.resize(tree.root.number + 1, 0);
        }
        let mut cursor = Cursor::new(json);
        let result =
            Shredder { cells, buffers }.add_nested(&tree.root, &mut cursor, Levels::default());
        for entries in buffers.entries.iter_mut().take(tree.leaves.len()) {
            append(out, entries);
            out.push(END);
            entries.clear();
            entries.shrink_to(KEPT_BYTES);
        }
        result.map(|()| cursor.passed())
    })
}

struct Shredder<'a> {
    cells: &'a Cells<'a>,
    buffers: &'a mut Buffers,
}

impl Shredder<'_> {
    /// Takes the cursor's next value.
    #[inline(always)]
    fn add(&mut self, node: &Node, cursor: &mut Cursor<'_>, levels: Levels) -> Result<(), Reason> {
        let Shape::Leaf(column) = &node.shape else {
            return self.add_nested(node, cursor, levels);
        };
        let (written, is_plain) = cursor.value().ok_or_else(|| node.misfit())?;
        let Buffers { entries, text, .. } = &mut *self.buffers;
        match value_of(written, is_plain, column.kind == Kind::Json, text)
            .ok_or_else(|| node.blame(NOT_UNICODE))?
        {
            Value::Null => self.add_null(node, levels),
            value => leaf(self.cells, entries, node, value, levels).map_err(|why| node.blame(why)),
        }
    }

    #[inline(never)]
    fn add_nested(
        &mut self,
        node: &Node,
        cursor: &mut Cursor<'_>,
        levels: Levels,
    ) -> Result<(), Reason> {
        let inside = levels.present(node);
        let mut count = 0;
        match (&node.shape, cursor.peek()) {
            (_, Some(b'n')) => {
                cursor.value().ok_or_else(|| node.misfit())?;
                return self.add_null(node, levels);
            }
            (Shape::Struct(fields, names, _), Some(b'{')) => {
                return self.add_struct(node, fields, names, cursor, inside);
            }
            (Shape::List(item), Some(b'[')) => {
                cursor.enter();
                while cursor.has_more(b']').ok_or_else(|| node.misfit())? {
                    self.add(item, cursor, inside.item(count))?;
                    count += 1;
                }
            }
            (Shape::Map(pair), _) => {
                let [key, value] = &**pair;
                let mut seen = BTreeSet::new();
                for (name, written) in
                    node.entries(cursor.value().ok_or_else(|| node.misfit())?.0)?
                {
                    leaf(
                        self.cells,
                        &mut self.buffers.entries,
                        key,
                        Value::Text(name.as_bytes()),
                        inside.item(count),
                    )?;
                    self.add_written(value, written, inside.item(count))?;
                    seen.replace(name)
                        .map_or(Ok(()), |name| Err(twice(&name)))?;
                    count += 1;
                }
            }
            _ => return Err(node.misfit()),
        }
        if count == 0 {
            self.stop(node, inside);
        }
        Ok(())
    }

    fn add_struct(
        &mut self,
        node: &Node,
        fields: &[Node],
        names: &Matcher,
        cursor: &mut Cursor<'_>,
        inside: Levels,
    ) -> Result<(), Reason> {
        self.buffers.structs += 1;
        let this = self.buffers.structs;
        let mut next = 0;
        let mut found = 0;
        let mut others = Vec::new();
        cursor.enter();
        while cursor.has_more(b'}').ok_or_else(|| node.misfit())? {
            // Fields usually come in their order.
            if !fields
                .get(next)
                .is_some_and(|field| cursor.pass_label(&field.label))
            {
                match find_field(names, cursor, &mut others).ok_or_else(|| node.misfit())? {
                    Some(place) => next = place,
                    None => continue,
                }
            }
            let field = fields.get(next).ok_or_else(|| node.misfit())?;
            if !self.see(field, this) {
                return Err(twice(&field.name).into());
            }
            self.add(field, cursor, inside)?;
            (next, found) = (next + 1, found + 1);
        }
        if found < fields.len() || !others.is_empty() {
            self.end_struct(node, others, this, inside)
        } else {
            Ok(())
        }
    }

    /// Takes the members without a field of their name, and fills the missing fields.
    #[inline(never)]
    fn end_struct(
        &mut self,
        node: &Node,
        others: Others<'_>,
        this: u64,
        inside: Levels,
    ) -> Result<(), Reason> {
        let Shape::Struct(fields, names, may_differ) = &node.shape else {
            return Err(node.misfit());
        };
        for (name, written) in others {
            let is_free = |place| {
                *may_differ
                    && fields.get(place).is_some_and(|field: &Node| {
                        self.buffers.seen_in.get(field.number) != Some(&this)
                    })
            };
            match names
                .other(&name, is_free)
                .and_then(|place| fields.get(place))
            {
                Some(field) => {
                    self.see(field, this);
                    self.add_written(field, written, inside)?;
                }
                None if self.cells.0.unknown == Unknown::Reject => {
                    return Err(node.blame(format!(
                        "its field {name:?} {NO_COLUMN}; add it to the struct, or set \
                         `unknown_fields: ignore`"
                    )));
                }
                None => warn_of_dropped(&format!("{}.{name}", node.path), || {
                    "to write it, add it to the struct".into()
                }),
            }
        }
        for field in fields {
            if self.see(field, this) {
                if self.cells.0.missing == Missing::Reject && !crate::context::is_repair() {
                    return Err(node.blame(format!(
                        "its field {:?} is missing; to write null instead, remove \
                         `missing_fields: reject`",
                        field.name
                    )));
                }
                self.add_written(field, field.default.as_deref().unwrap_or("null"), inside)?;
            }
        }
        Ok(())
    }

    /// False if the struct of this number has had the field before.
    #[inline(always)]
    fn see(&mut self, field: &Node, number: u64) -> bool {
        self.buffers
            .seen_in
            .get_mut(field.number)
            .is_some_and(|last| std::mem::replace(last, number) != number)
    }

    #[inline(never)]
    fn add_written(&mut self, node: &Node, written: &str, levels: Levels) -> Result<(), Reason> {
        self.add(node, &mut Cursor::new(written), levels)
    }

    fn add_null(&mut self, node: &Node, levels: Levels) -> Result<(), Reason> {
        if node.required {
            return Err(format!(
                "its field {:?} is required, but is missing or null",
                node.name
            )
            .into());
        }
        self.stop(node, levels);
        Ok(())
    }

    /// No leaf inside the node has a value.
    fn stop(&mut self, node: &Node, levels: Levels) {
        let leaves = self
            .buffers
            .entries
            .get_mut(node.leaves.clone())
            .into_iter()
            .flatten();
        leaves.for_each(|out| out.extend([levels.repetition, levels.definition, NULL]));
    }
}

/// Passes a name, and gives the place of its field. A member without one goes into `others`. `None`
/// is a mistake in the JSON.
#[inline(never)]
fn find_field<'a>(
    names: &Matcher,
    cursor: &mut Cursor<'a>,
    others: &mut Others<'a>,
) -> Option<Option<usize>> {
    let name = cursor.name()?;
    let place = names.exact(&name);
    if place.is_none() {
        others.push((name, cursor.value()?.0));
    }
    Some(place)
}

#[inline(never)]
fn leaf(
    cells: &Cells<'_>,
    entries: &mut [Vec<u8>],
    node: &Node,
    value: Value<'_>,
    levels: Levels,
) -> Result<(), weir_table::Misfit> {
    let (Shape::Leaf(column), Some(out)) = (&node.shape, entries.get_mut(node.leaves.start)) else {
        return Err("a leaf is missing".into());
    };
    out.extend([levels.repetition, levels.definition]);
    cells
        .quick(column, value, out)
        .map_or_else(|| cells.cell(column, value, out), Ok)
}

fn twice(name: &str) -> String {
    format!("the key {name:?} appears twice")
}
