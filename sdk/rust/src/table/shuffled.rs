//! The second fast path: JSON whose fields come in any order, have escapes, or are missing or ignored.

use weir_formats::json::{self, quick};

use super::{Dialect, Mapping, Value};
use crate::schema::Schema;

/// Buffers that all records of a batch use.
#[derive(Default)]
pub(super) struct Shuffled<'a> {
    /// For each column: its field as written, and whether that has escapes.
    fields: Vec<(&'a str, bool)>,
    /// The same for the fields without a column of their name.
    others: Vec<(&'a [u8], (&'a str, bool))>,
    text: Vec<u8>,
}

impl<'a> Shuffled<'a> {
    /// False leaves the record to the full parser, and appends nothing.
    pub(super) fn append<D: Dialect>(
        &mut self,
        dialect: &D,
        mapping: &Mapping<D::Type>,
        schema: Option<&Schema>,
        record: &'a [u8],
        out: &mut Vec<u8>,
    ) -> bool {
        let start = out.len();
        let is_done = self.find(mapping, schema, record).and_then(|()| self.convert(dialect, mapping, schema, out)).is_some();
        if !is_done {
            self.fields.clear();
            self.others.clear();
            out.truncate(start);
        }
        is_done
    }

    #[inline(always)]
    fn find<T>(&mut self, mapping: &Mapping<T>, schema: Option<&Schema>, record: &'a [u8]) -> Option<()> {
        self.fields.resize(mapping.written.len(), ("", false));
        quick::members(json::utf8(record).ok()?, |name, written, has_escapes| match mapping.names.get(name) {
            Some(place) => std::mem::replace(self.fields.get_mut(place)?, (written, has_escapes)).0.is_empty().then_some(()),
            None => {
                self.others.push((name, (written, has_escapes)));
                Some(())
            }
        })?;
        if self.others.is_empty() { Some(()) } else { self.place_others(mapping, schema) }
    }

    fn place_others<T>(&mut self, mapping: &Mapping<T>, schema: Option<&Schema>) -> Option<()> {
        for (name, field) in self.others.drain(..) {
            let name = str::from_utf8(name).ok().filter(|name| !mapping.places.contains_key(*name))?;
            match mapping.other_place(name, schema, |place| self.fields.get(place).is_some_and(|(written, _)| written.is_empty())) {
                Some(place) => *self.fields.get_mut(place)? = field,
                None => mapping.allow_unknown(name).ok()?,
            }
        }
        Some(())
    }

    #[inline(always)]
    fn convert<D: Dialect>(&mut self, dialect: &D, mapping: &Mapping<D::Type>, schema: Option<&Schema>, out: &mut Vec<u8>) -> Option<()> {
        for (to, field) in mapping.written.iter().zip(&mut self.fields) {
            let (written, has_escapes) = std::mem::take(field);
            let value = match written.as_bytes() {
                [] => mapping.allow_missing(to, schema).ok()?,
                [b'n', ..] => Value::Null,
                [first, ..] if matches!(first, b'{' | b'[') || dialect.takes_json(&to.kind) => Value::Json(written),
                [b'"', inside @ .., _] if has_escapes => {
                    self.text.clear();
                    quick::unescape(inside, &mut self.text)?;
                    Value::Text(&self.text)
                }
                [b'"', inside @ .., _] => Value::Text(inside),
                literal => Value::Literal(literal),
            };
            dialect.value(&to.kind, value, out).ok()?;
        }
        Some(())
    }
}
