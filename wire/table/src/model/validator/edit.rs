//! Rewrites values into the form in which their columns store them.

use data_encoding::BASE64;
use weir_formats::{Value, csv, json, spell_uuid};

use crate::bytes;
use crate::model::uuid;
use weir_contract::{Batch, Column, Format, Framing, Input};

/// A way to rewrite a field's value for its column.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::model) enum ValueEdit {
    /// Reverses the bytes of a bit string, which Debezium sends with the lowest byte first.
    ReverseBytes,
    /// Normalizes the spelling of a UUID for a text column.
    SpellUuid,
    /// Turns `true` and `false` into 1 and 0, for an integer column.
    BooleanToNumber,
    /// Turns text that holds a JSON object or list into that document.
    TextToDocument,
    /// Turns an object or a list into a string that holds its JSON.
    NestedToText,
    /// Turns any value into a string that holds its JSON. A string keeps its quotes.
    AllToText,
    /// Like `AllToText`, but leaves an object or a list as it is.
    ScalarToText,
}

impl ValueEdit {
    /// Returns the rewritten value, encoded in `format`, or `None` if the value can stay as it is.
    pub(super) fn apply(self, value: &Value<'_>, format: Format) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        let text = match (self, value) {
            (_, Value::Missing | Value::Null) | (Self::ScalarToText, Value::Nested(_)) => {
                return None;
            }
            (Self::ReverseBytes, Value::Text(text)) => BASE64.encode(&Vec::from_iter(
                bytes::from_base64(text.as_bytes())?.into_iter().rev(),
            )),
            (Self::SpellUuid, Value::Text(text)) => {
                let normalized = spell_uuid(u128::from_be_bytes(uuid(text.as_bytes())?));
                if normalized == *text {
                    return None;
                }
                normalized
            }
            (Self::BooleanToNumber, Value::Boolean(word)) => {
                return Some(vec![if *word == "true" { b'1' } else { b'0' }]);
            }
            (Self::TextToDocument, Value::Text(text))
                if text.trim_start().starts_with(['{', '[']) =>
            {
                json::check(text.as_bytes(), json::Depth::Any).ok()?;
                json::write_compact(text.as_bytes(), &mut out);
                return Some(out);
            }
            (Self::NestedToText | Self::AllToText, Value::Nested(text)) => (*text).to_owned(),
            (Self::AllToText | Self::ScalarToText, _) => {
                json::write(value, &mut out);
                String::from_utf8(std::mem::take(&mut out)).ok()?
            }
            _ => return None,
        };
        let write = if format == Format::Csv {
            csv::write
        } else {
            json::write
        };
        write(&Value::Text(text.into()), &mut out);
        Some(out)
    }
}

/// A copy-on-write batch: it is copied only when a record changes. Callers must make their changes
/// in the order of the records.
pub(super) struct EditedBatch<'a> {
    batch: Batch<'a>,
    input: &'a Input,
    copy: Column,
}

impl<'a> EditedBatch<'a> {
    pub(super) fn new(batch: Batch<'a>, input: &'a Input) -> Self {
        Self {
            batch,
            input,
            copy: Column {
                bytes: Vec::new(),
                ends: Vec::new(),
                absent: Vec::new(),
            },
        }
    }

    /// Replaces the record at `index` with null.
    pub(super) fn remove(&mut self, index: u32) {
        self.copy_up_to(index);
        self.copy.absent.push(index);
        self.end_record();
    }

    /// Rewrites the record at `index`, which must be valid JSON or CSV. Each edit has a field's
    /// name and its new value.
    pub(super) fn replace(&mut self, index: u32, edits: &[(&str, Vec<u8>)]) {
        self.copy_up_to(index);
        let record = self.batch.value(index).unwrap_or_default();
        let new_value = |name: &str| Some(&*edits.iter().find(|(field, _)| *field == name)?.1);
        let out = &mut self.copy.bytes;
        if self.input.format == Format::Csv {
            for (name, written) in self.input.columns.iter().zip(csv::split(record).flatten()) {
                out.extend_from_slice(new_value(name).unwrap_or(written));
                out.push(b',');
            }
            out.pop();
        } else {
            out.push(b'{');
            for (name, written) in json::members(record).into_iter().flatten() {
                json::write_name(&name, out);
                out.extend_from_slice(new_value(&name).unwrap_or(written.as_bytes()));
            }
            out.push(b'}');
        }
        self.end_record();
    }

    /// Returns the edited batch, or the original batch if no record has changed.
    pub(super) fn finish(&mut self) -> Batch<'_> {
        if self.copy.ends.is_empty() {
            return self.batch;
        }
        self.copy_up_to(self.batch.count);
        Batch {
            bytes: &self.copy.bytes,
            ends: &self.copy.ends,
            absent: &self.copy.absent,
            ..self.batch
        }
    }

    fn copy_up_to(&mut self, end: u32) {
        for index in self.copy.ends.len() as u32..end {
            match self.batch.value(index) {
                Some(record) => self.copy.bytes.extend_from_slice(record),
                None => self.copy.absent.push(index),
            }
            self.end_record();
        }
    }

    fn end_record(&mut self) {
        if self.batch.framing == Framing::LineFeed {
            self.copy.bytes.push(b'\n');
        }
        self.copy.ends.push(self.copy.bytes.len() as u32);
    }
}
