//! The second fast path for JSON, after `in_order`: it handles records whose fields come in any
//! order, are missing, or are ignored.

use weir_formats::json::{self, quick};

use super::{Dialect, Mapping, Value};
use weir_contract::schema::Schema;

/// The buffers of the fast path for fields in any order. All records of a batch reuse them.
#[derive(Default)]
pub(super) struct ShuffledFields<'a> {
    /// For each column, its field's raw JSON, and whether that has no escapes. A missing field is
    /// empty.
    fields: Vec<(&'a str, bool)>,
    /// The fields that have no column of exactly their name: each name, with the raw JSON and
    /// whether that has no escapes.
    others: Vec<(&'a [u8], (&'a str, bool))>,
    /// A scratch buffer for unescaped strings.
    pub(super) text: Vec<u8>,
}

impl<'a> ShuffledFields<'a> {
    /// Appends the values of a record. If this path cannot convert the record, it appends nothing
    /// and returns false, and the caller must use the full parser.
    pub(super) fn append<D: Dialect>(
        &mut self,
        dialect: &D,
        mapping: &Mapping<D::Type>,
        schema: Option<&Schema>,
        record: &'a [u8],
        out: &mut Vec<u8>,
    ) -> bool {
        let start = out.len();
        let is_done = self
            .find(mapping, schema, record)
            .and_then(|()| self.convert(dialect, mapping, schema, out))
            .is_some();
        if !is_done {
            self.fields.clear();
            self.others.clear();
            out.truncate(start);
        }
        is_done
    }

    #[inline(always)]
    fn find<T>(
        &mut self,
        mapping: &Mapping<T>,
        schema: Option<&Schema>,
        record: &'a [u8],
    ) -> Option<()> {
        self.fields.resize(mapping.written.len(), ("", false));
        quick::members(
            json::utf8(record).ok()?,
            |name, written, is_plain| match mapping.names.get(name) {
                Some(column_index) => {
                    let slot = self.fields.get_mut(column_index)?;
                    let (earlier, _) = std::mem::replace(slot, (written, is_plain));
                    // The full parser reports a duplicate field.
                    earlier.is_empty().then_some(())
                }
                None => {
                    self.others.push((name, (written, is_plain)));
                    Some(())
                }
            },
        )?;
        if self.others.is_empty() {
            Some(())
        } else {
            self.assign_others(mapping, schema)
        }
    }

    fn assign_others<T>(&mut self, mapping: &Mapping<T>, schema: Option<&Schema>) -> Option<()> {
        for (name, field) in self.others.drain(..) {
            let name = str::from_utf8(name)
                .ok()
                .filter(|name| !mapping.indexes.contains_key(*name))?;
            match mapping.find_other_column(name, schema, |column_index| {
                self.fields
                    .get(column_index)
                    .is_some_and(|(written, _)| written.is_empty())
            }) {
                Some(column_index) => *self.fields.get_mut(column_index)? = field,
                None => mapping.allow_unknown(name).ok()?,
            }
        }
        Some(())
    }

    #[inline(always)]
    fn convert<D: Dialect>(
        &mut self,
        dialect: &D,
        mapping: &Mapping<D::Type>,
        schema: Option<&Schema>,
        out: &mut Vec<u8>,
    ) -> Option<()> {
        for (to, field) in mapping.written.iter().zip(&mut self.fields) {
            let (written, is_plain) = std::mem::take(field);
            if written.is_empty() {
                let filling = mapping.allow_missing(to, schema).ok()?;
                filling.write(dialect, &to.kind, out).ok()?;
                continue;
            }
            let takes_json = dialect.takes_json(&to.kind);
            let value = value_of(written, is_plain, takes_json, &mut self.text)?;
            dialect.value(&to.kind, value, out).ok()?;
        }
        Some(())
    }
}

/// Decodes the valid JSON value `written`. `is_plain` says that a string has no escapes; any other
/// string is unescaped into `text`. Returns `None` if the caller must use [`decode`](super::decode)
/// instead.
#[inline(always)]
pub fn value_of<'a>(
    written: &'a str,
    is_plain: bool,
    takes_json: bool,
    text: &'a mut Vec<u8>,
) -> Option<Value<'a>> {
    Some(match written.as_bytes() {
        [b'n', ..] => Value::Null,
        [first, ..] if matches!(first, b'{' | b'[') || takes_json => Value::Json(written),
        [b'"', inside @ .., _] if is_plain => Value::Text(inside),
        [b'"', inside @ .., _] => {
            text.clear();
            quick::unescape(inside, text)?;
            Value::Text(text)
        }
        literal => Value::Literal(literal),
    })
}
