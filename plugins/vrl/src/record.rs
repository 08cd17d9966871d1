//! A record as a program sees it. Only the fields that the program names become values, and of an
//! object or a list only the paths that it reads, until it changes one.

use std::cell::OnceCell;
use std::mem::take;

use vrl::compiler::{SecretTarget, Target};
use vrl::path::{OwnedSegment, OwnedTargetPath, PathPrefix};
use vrl::value::{ObjectMap, Value};
use weir_formats::json;

use crate::decode::{self, Rest, Text, in_field};
use crate::input::{Cut, Form};
use crate::paths::is_same_path;
use crate::uses::{Field, Named, Read};
use crate::{drops, length};

/// One serves all records of a batch.
#[derive(Debug)]
pub(crate) struct Record<'a> {
    /// All of the record, if the program uses that or has replaced it. The slots then do not count.
    pub(crate) whole: Option<Value>,
    /// For each field that the program names.
    pub(crate) slots: Vec<Slot<'a>>,
    program: &'a Named,
    text: &'a Text,
    metadata: Value,
    /// VRL ignores the errors of a target, so the first one waits here.
    pub(crate) failure: OnceCell<String>,
    placeholder: Value,
}

#[derive(Debug)]
pub(crate) struct Slot<'a> {
    pub(crate) field: &'a Field,
    pub(crate) state: State<'a>,
    /// One entry for each path that the program reads inside this field. The entries are valid
    /// only while the field is not decoded, in the state [`State::Written`].
    reads: Vec<Found<'a>>,
}

/// What the current record has at a path that the program reads.
#[derive(Clone, Debug, Default)]
struct Found<'a> {
    /// The JSON text at the path, or an empty string if the path is missing. For a path with a
    /// negative index or very many segments, it is the text of an enclosing value.
    written: &'a str,
    /// The number of items in `written`, if that is a list whose items were already counted.
    item_count: Option<usize>,
    /// The value at the path, decoded when the program first reads it. `None` if it is missing.
    value: OnceCell<Option<Value>>,
}

#[derive(Debug, Default)]
pub(crate) enum State<'a> {
    #[default]
    Missing,
    /// An object or a list that VRL can hold.
    Written(&'a str),
    Decoded(Value, Rest<'a>),
}

impl<'a> Record<'a> {
    pub(crate) fn new(program: &'a Named, text: &'a Text) -> Self {
        let slot = |field: &'a Field| Slot {
            field,
            state: State::Missing,
            reads: vec![Found::default(); field.reads.len()],
        };
        let (slots, metadata) = (
            program.fields.iter().map(slot).collect(),
            Value::Object(ObjectMap::new()),
        );
        Self {
            whole: None,
            slots,
            program,
            text,
            metadata,
            failure: OnceCell::new(),
            placeholder: Value::Null,
        }
    }

    /// Fails if a path in the program leads to a value that VRL cannot hold.
    pub(crate) fn load(&mut self, cut: &Cut<'_, 'a>) -> Result<(), String> {
        (self.whole, self.failure) = (None, OnceCell::new());
        if !self.metadata.as_object().is_some_and(ObjectMap::is_empty) {
            self.metadata = Value::Object(ObjectMap::new());
        }
        if self.program.uses_all {
            let mut fields = ObjectMap::new();
            for (name, location) in cut
                .order
                .kept()
                .filter_map(|kept| Some((cut.order.name(kept), cut.values.get(kept.index)?)))
            {
                fields.insert(
                    name.into(),
                    self.text
                        .value(cut.value(location))
                        .map_err(in_field(name))?,
                );
            }
            self.whole = Some(Value::Object(fields));
        }
        for (slot, index) in self.slots.iter_mut().zip(&cut.order.named) {
            let Some(location) = index.and_then(|index| cut.values.get(index)) else {
                slot.state = State::Missing;
                continue;
            };
            let written = cut.written(location);
            let is_nested = matches!(location.form, Form::Other) && written.starts_with(['{', '[']);
            if matches!(location.form, Form::Nested) || is_nested && decode::is_readable(written) {
                slot.state = State::Written(written);
                for (read, found) in slot.field.reads.iter().zip(&mut slot.reads) {
                    let span = cut.spans.get(read.span).cloned().unwrap_or_default();
                    *found = Found {
                        written: cut.text.get(span.range).unwrap_or_default(),
                        item_count: span.item_count,
                        value: OnceCell::new(),
                    };
                }
            } else if is_nested {
                slot.decode(written, self.text)?;
            } else {
                slot.state = State::Decoded(
                    self.text
                        .value(cut.value(location))
                        .map_err(in_field(&slot.field.name))?,
                    Rest::new(),
                );
            }
        }
        Ok(())
    }

    /// The length of a list or an object that is not decoded yet.
    fn count(&self, at: &OwnedTargetPath) -> Option<Value> {
        let (place, inside) = self.program.find(&at.path.segments)?;
        let slot = self.slots.get(place)?;
        if self.whole.is_some() || !matches!(slot.state, State::Written(_)) {
            return None;
        }
        let (read, found) = slot.read(inside)?;
        match (inside.get(read.segments..)?, found.item_count) {
            ([], Some(count)) => Some(count.into()),
            (rest, _) => length::of_json(decode::find(found.written, rest)?),
        }
    }

    /// The value that holds all of a path, if no slot does.
    #[inline(always)]
    fn root(&mut self, prefix: PathPrefix) -> Option<&mut Value> {
        if prefix == PathPrefix::Event {
            self.whole.as_mut()
        } else {
            Some(&mut self.metadata)
        }
    }

    /// The slot of a path's first field, and the rest of the path.
    #[inline(always)]
    fn slot<'p>(
        &mut self,
        at: &'p OwnedTargetPath,
    ) -> Result<(&mut Slot<'a>, &'p [OwnedSegment]), String> {
        let found = self
            .program
            .find(&at.path.segments)
            .and_then(|(place, inside)| Some((self.slots.get_mut(place)?, inside)));
        found.ok_or_else(|| fail(&self.failure, not_announced(at)))
    }

    /// The same, with the field decoded.
    fn open<'p>(
        &mut self,
        at: &'p OwnedTargetPath,
    ) -> Result<(&mut Slot<'a>, &'p [OwnedSegment]), String> {
        let found = self
            .program
            .find(&at.path.segments)
            .and_then(|(place, inside)| Some((self.slots.get_mut(place)?, inside)));
        let (slot, inside) = found.ok_or_else(|| fail(&self.failure, not_announced(at)))?;
        if let State::Written(written) = slot.state {
            slot.decode(written, self.text)
                .map_err(|reason| fail(&self.failure, reason))?;
        }
        Ok((slot, inside))
    }
}

impl<'a> Slot<'a> {
    /// Looks up a path inside the field, and returns what the current record has there. Returns
    /// `None` if the program never reads that path.
    #[inline(always)]
    fn read(&self, inside: &[OwnedSegment]) -> Option<(&Read, &Found<'a>)> {
        let mut reads = self.field.reads.iter().zip(&self.reads);
        reads.find(|(read, _)| is_same_path(&read.path, inside))
    }

    fn decode(&mut self, written: &'a str, text: &Text) -> Result<(), String> {
        let (value, rest) = text
            .used(written, &self.field.uses)
            .map_err(in_field(&self.field.name))?;
        self.state = State::Decoded(value, rest);
        Ok(())
    }
}

impl Target for Record<'_> {
    fn target_get(&self, at: &OwnedTargetPath) -> Result<Option<&Value>, String> {
        if let Some(root) = if at.prefix == PathPrefix::Event {
            self.whole.as_ref()
        } else {
            Some(&self.metadata)
        } {
            return Ok(root.get(&at.path));
        }
        let unknown = || fail(&self.failure, not_announced(at));
        let found = self
            .program
            .find(&at.path.segments)
            .and_then(|(place, inside)| Some((self.slots.get(place)?, inside)));
        let (slot, inside) = found.ok_or_else(unknown)?;
        Ok(match &slot.state {
            State::Missing => None,
            State::Decoded(value, _) if inside.is_empty() => Some(value),
            State::Decoded(value, _) => value.get(inside),
            State::Written(_) => {
                let (read, found) = slot.read(inside).ok_or_else(unknown)?;
                let find = || match inside.get(read.segments..)? {
                    [] => Some(found.written).filter(|written| !written.is_empty()),
                    rest => decode::find(found.written, rest),
                };
                let value = |written| {
                    self.text
                        .value(json::value(written))
                        .map_err(|reason| fail(&self.failure, reason))
                        .ok()
                };
                found.value.get_or_init(|| find().and_then(value)).as_ref()
            }
        })
    }

    /// Only [`length`] and [`crate::exists`] call this. The latter ignores the value.
    fn target_get_mut(&mut self, at: &OwnedTargetPath) -> Result<Option<&mut Value>, String> {
        if length::is_counting() {
            return Ok(self.count(at).map(|count| {
                self.placeholder = count;
                &mut self.placeholder
            }));
        }
        let exists = match self.root(at.prefix) {
            Some(root) => root.contains(&at.path),
            None => match self.slot(at)? {
                (
                    Slot {
                        state: State::Missing,
                        ..
                    },
                    _,
                ) => false,
                (_, []) => true,
                (
                    Slot {
                        state: State::Written(written),
                        ..
                    },
                    inside,
                ) => decode::find(written, inside).is_some(),
                (
                    Slot {
                        state: State::Decoded(value, _),
                        ..
                    },
                    inside,
                ) => value.contains(inside),
            },
        };
        Ok(exists.then_some(&mut self.placeholder))
    }

    fn target_insert(&mut self, at: &OwnedTargetPath, value: Value) -> Result<(), String> {
        match (self.root(at.prefix), at.path.segments.len()) {
            (Some(root), _) => drop(root.insert(&at.path, value)),
            (None, 0) => self.whole = Some(value),
            (None, 1) => self.slot(at)?.0.state = State::Decoded(value, Rest::new()),
            (None, _) => match self.open(at)? {
                (
                    Slot {
                        state: State::Decoded(outer, _),
                        ..
                    },
                    inside,
                ) => drop(outer.insert(inside, value)),
                (slot, inside) => slot.state = State::Decoded(value.at_path(inside), Rest::new()),
            },
        }
        Ok(())
    }

    fn target_remove(
        &mut self,
        at: &OwnedTargetPath,
        compact: bool,
    ) -> Result<Option<Value>, String> {
        if let Some(root) = self.root(at.prefix) {
            return Ok(root.remove(&at.path, compact));
        }
        if at.path.segments.len() == 1 && drops::is_dropping() {
            self.slot(at)?.0.state = State::Missing;
            return Ok(None);
        }
        let (slot, inside) = self.open(at)?;
        let State::Decoded(mut outer, rest) = take(&mut slot.state) else {
            return Ok(None);
        };
        if inside.is_empty() {
            return Ok(Some(outer));
        }
        let removed = outer.remove(inside, compact);
        let is_empty = outer.as_object().is_some_and(ObjectMap::is_empty)
            || outer.as_array().is_some_and(<[Value]>::is_empty);
        if !(compact && removed.is_some() && is_empty) {
            slot.state = State::Decoded(outer, rest);
        }
        Ok(removed)
    }
}

fn fail(first: &OnceCell<String>, reason: String) -> String {
    first.get_or_init(|| reason).clone()
}

pub(crate) fn not_announced(at: &OwnedTargetPath) -> String {
    format!("VRL did not announce that the program uses `{at}`")
}

/// No function of the plugin uses secrets.
macro_rules! without_secrets {
    ($target:ty) => {
        impl SecretTarget for $target {
            fn get_secret(&self, _: &str) -> Option<&str> {
                None
            }

            fn insert_secret(&mut self, _: &str, _: &str) {}

            fn remove_secret(&mut self, _: &str) {}
        }
    };
}
pub(crate) use without_secrets;

without_secrets!(Record<'_>);
