//! Checks and converts a payload in one pass, if it is written as Kafka Connect writes it: each
//! struct has all fields of its schema, in their order, and no white space. Any other payload takes
//! the general way, which gives the same bytes and also words the errors.

use std::ops::Range;
use std::sync::Arc;

use super::{Kind, Type};
use crate::decode::MAX_OUTPUT_BYTES;
use crate::json::{self, quick};
use crate::short::append;

/// A field of a struct.
#[derive(Debug)]
pub(super) struct Field {
    name: String,
    kind: Arc<Type>,
    /// Whether its value is copied as it is written.
    is_plain: bool,
}

impl Field {
    pub(super) fn new(name: &str, kind: Arc<Type>) -> Self {
        Self {
            name: name.to_owned(),
            is_plain: kind.is_plain(),
            kind,
        }
    }
}

impl Type {
    /// Appends the whole payload. After `None`, it has appended nothing.
    pub(super) fn write_in_order(&self, payload: &[u8], out: &mut Vec<u8>) -> Option<()> {
        all_or_nothing(payload, out, |text, out| self.write_at(text, 0, out))
    }

    /// Appends the value of each field of the payload, and reports its name and its place. Returns
    /// whether each object among these values is [compact](crate::decode::changes::Envelope). After
    /// `None`, it has appended nothing, and the reported places are of no use.
    pub(in crate::decode) fn write_fields_in_order(
        &self,
        payload: &[u8],
        out: &mut Vec<u8>,
        mut found: impl FnMut(&str, Range<usize>),
    ) -> Option<bool> {
        let Kind::Struct { layout, .. } = &self.0 else {
            return None;
        };
        let mut are_compact = true;
        all_or_nothing(payload, out, |text, out| {
            layout.walk(payload, 0, |at, field| {
                let start = out.len();
                let end = field.kind.write_at(text, at, out)?;
                are_compact &=
                    matches!(field.kind.0, Kind::Struct { .. }) || out.get(start) != Some(&b'{');
                found(&field.name, start..out.len());
                Some(end)
            })
        })?;
        Some(are_compact)
    }

    /// Appends the value that begins at `start`, and returns its end.
    fn write_at(&self, text: &str, start: usize, out: &mut Vec<u8>) -> Option<usize> {
        let bytes = text.as_bytes();
        let (Kind::Struct { layout, .. }, Some(b'{')) = (&self.0, bytes.get(start)) else {
            let (end, _) = quick::value(bytes, start)?;
            return self.write(text.get(start..end)?, out).ok().map(|()| end);
        };
        let mut copied = start;
        let end = layout.walk(bytes, start, |at, field| {
            let (end, _) = quick::value(bytes, at)?;
            if !field.is_plain {
                append(out, bytes.get(copied..at)?);
                field.kind.write(text.get(at..end)?, out).ok()?;
                copied = end;
            }
            Some(end)
        })?;
        out.extend_from_slice(bytes.get(copied..end)?);
        Some(end)
    }
}

/// Keeps what `write` has appended only if it has read the whole payload. `write` returns the end of
/// what it has read.
fn all_or_nothing(
    payload: &[u8],
    out: &mut Vec<u8>,
    write: impl FnOnce(&str, &mut Vec<u8>) -> Option<usize>,
) -> Option<()> {
    let start = out.len();
    if write(json::utf8(payload).ok()?, out) == Some(payload.len()) && out.len() <= MAX_OUTPUT_BYTES
    {
        return Some(());
    }
    out.truncate(start);
    None
}
