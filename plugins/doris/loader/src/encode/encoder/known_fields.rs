//! The quick way for a JSON record that has the same fields as an earlier one of its batch. One pass
//! checks its values, and copies the record as it is written. Only a value that is not
//! [ordinary](OrdinaryValues) goes through its column's general checks, which may write it anew.

use std::collections::BTreeSet;

use weir_sdk::formats::json::{self, Layout, quick};
use weir_table::changes::Deletes;
use weir_table::model::OrdinaryValues;
use weir_table::{Mapping, Value, value_of};

use super::JsonRowEncoder;
use crate::encode::mapping::LoadColumn;
use crate::table::definition::DELETE_SIGN;

/// The fields of a record that the general way has accepted.
pub(super) struct KnownFields<'a> {
    encoder: &'a JsonRowEncoder,
    mapping: &'a Mapping<LoadColumn>,
    layout: Layout<KnownField<'a>>,
    /// The number of calls of `learn`.
    examples: u32,
}

struct KnownField<'a> {
    ordinary: OrdinaryValues,
    role: FieldRole<'a>,
}

enum FieldRole<'a> {
    Fills(&'a LoadColumn),
    /// The field marks a delete, and Doris's delete sign takes its place. Its name and its colon
    /// take this many bytes.
    MarksDelete(usize),
}

impl<'a> KnownFields<'a> {
    pub(super) fn new(encoder: &'a JsonRowEncoder, mapping: &'a Mapping<LoadColumn>) -> Self {
        Self {
            encoder,
            mapping,
            layout: Layout::default(),
            examples: 0,
        }
    }

    /// Appends the line of a record whose UTF-8 is checked, without a line feed. Appends nothing and
    /// returns false if the record has other fields, is a delete, or must be rejected.
    #[inline]
    pub(super) fn append(&self, record: &[u8], out: &mut Vec<u8>) -> bool {
        let length = out.len();
        let mut copied = 0;
        let end = self.layout.walk(record, 0, |start, field| {
            field.ordinary.end_of(record, start).or_else(|| {
                copied = self.rewrite(&field.role, record, copied, start, out)?;
                Some(copied)
            })
        });
        match record.get(copied..).filter(|_| end == Some(record.len())) {
            Some(rest) => out.extend_from_slice(rest),
            None => out.truncate(length),
        }
        out.len() > length
    }

    /// Appends the bytes from `copied` up to the value at `start`, and that value as Doris needs it.
    /// Returns the value's end.
    #[inline(never)]
    fn rewrite(
        &self,
        role: &FieldRole<'_>,
        record: &[u8],
        copied: usize,
        start: usize,
        out: &mut Vec<u8>,
    ) -> Option<usize> {
        let (end, is_plain) = quick::value(record, start)?;
        match (role, record.get(start..end)?) {
            (FieldRole::MarksDelete(label_bytes), b"false") => {
                out.extend_from_slice(record.get(copied..start - label_bytes)?);
                out.push(b'"');
                out.extend_from_slice(DELETE_SIGN.as_bytes());
                out.extend(*b"\":0");
            }
            (FieldRole::MarksDelete(_), _) => return None,
            (FieldRole::Fills(to), written) => {
                let mut text = Vec::new();
                let value = value_of(json::utf8(written).ok()?, is_plain, false, &mut text)
                    .filter(|value| !matches!(value, Value::Null))?;
                out.extend_from_slice(record.get(copied..start)?);
                self.encoder.write_value(to, value, out).ok()?;
            }
        }
        Some(end)
    }

    /// Takes the fields of a record for which the general way has written `line`. It does so only if
    /// the quick way gives Doris the same fields, and so not if `missing_fields` has added one.
    ///
    /// Only the calls 1, 2, 4, 8 and so on have an effect. So records whose fields always differ
    /// cost little more than the general way does.
    pub(super) fn learn(&mut self, record: &[u8], line: &[u8]) {
        self.examples += 1;
        if self.examples.is_power_of_two()
            && let Some(layout) = self.layout_of(record)
        {
            let learned = Self { layout, ..*self };
            let mut quick_line = Vec::new();
            if learned.append(record, &mut quick_line) && names(&quick_line) == names(line) {
                *self = learned;
            }
        }
    }

    /// Returns `None` unless each field marks a delete or has a column of exactly its name.
    fn layout_of(&self, record: &[u8]) -> Option<Layout<KnownField<'a>>> {
        let removes_rows = self.mapping.deletes == Some(Deletes::Hard);
        let marker = self.encoder.config.deleted().filter(|_| removes_rows);
        let mut seen = BTreeSet::new();
        let mut fields = Vec::new();
        quick::members(json::utf8(record).ok()?, |name, written, _| {
            let name = json::utf8(name).ok().filter(|name| seen.insert(*name))?;
            let place = json::range_in(record, written);
            let field = if marker == Some(name) {
                let label_start = json::range_in(record, name).start - 1;
                KnownField {
                    ordinary: OrdinaryValues::NONE,
                    role: FieldRole::MarksDelete(place.start - label_start),
                }
            } else {
                let to = &self.mapping.column_of(name)?.kind;
                (to.name == name).then_some(())?;
                KnownField {
                    ordinary: to.ordinary.get(),
                    role: FieldRole::Fills(to),
                }
            };
            fields.push((place, field));
            Some(())
        })?;
        let mut layout = Layout::default();
        layout.learn(record, fields);
        Some(layout)
    }
}

/// The names of a JSON line, in alphabetical order.
fn names(line: &[u8]) -> Vec<String> {
    let members = json::members(line).into_iter().flatten();
    let mut names = Vec::from_iter(members.map(|(name, _)| name.into_owned()));
    names.sort();
    names
}
