//! The names and types of the records' fields, from the source's schema or from the pipeline's
//! `types`.
//!
//! Call [`ask`] in `open`, and [`of_batch`] in `invoke`. The schemas *in hand* are those that the
//! host provides for the current call.

#[cfg_attr(not(target_family = "wasm"), path = "schema/native.rs")]
mod host;
pub mod table;

use std::rc::Rc;

#[cfg(not(target_family = "wasm"))]
pub use host::pretend;
pub use host::{ask, in_hand, plan};
use weir_formats::types::counts;
pub use weir_formats::types::{Clock, Column, Count, Schema, Type};

use crate::{Batch, Format, Framing, Input};

/// Returns the schema of the current batch, or `None` if its records have no types. Call this in
/// `invoke`.
pub fn of_batch() -> Option<Rc<Schema>> {
    in_hand().pop()?
}

/// Returns the schemas of the current call, like [`in_hand`], but skips batches without a schema.
pub fn all_in_hand() -> Vec<Rc<Schema>> {
    in_hand().into_iter().flatten().collect()
}

/// Merges all schemas of the current call into one, with every column that the sink must expect.
/// Call this in `begin` or in a probe.
pub fn expected() -> Schema {
    merged(&all_in_hand())
}

/// Merges schemas, given from oldest to newest, into one schema with all their columns.
pub fn merged(schemas: &[Rc<Schema>]) -> Schema {
    schemas
        .iter()
        .fold(Schema::default(), |older, newer| older.merged(newer))
}

/// Returns the error message for a field that needs a type and has none.
pub fn untyped(field: &str) -> String {
    format!(
        "the field {field:?} has no type, because a step may change it or it is not in any \
         schema; declare it in the pipeline's `types`"
    )
}

/// A buffer for a rewritten batch, in which times that arrived as numbers with a unit, such as
/// milliseconds since 1970, are written as text.
#[derive(Default)]
pub struct Respelled {
    bytes: Vec<u8>,
    ends: Vec<u32>,
}

impl Respelled {
    /// Rewrites the numeric times of `batch` into this buffer, and returns the new batch. If no
    /// column of `schema` has a time unit, this returns `batch` itself.
    pub fn of<'a>(
        &'a mut self,
        batch: Batch<'a>,
        schema: Option<&Schema>,
        input: &Input,
    ) -> Batch<'a> {
        let Some(schema) = schema.filter(|schema| counts::are_in(schema)) else {
            return batch;
        };
        let header = (input.format == Format::Csv).then_some(&*input.columns);
        let mut lines = batch.bytes.split(|byte| *byte == b'\n');
        *self = Self::default();
        for index in 0..batch.count {
            let record = if batch.ends.is_empty() {
                lines.next()
            } else {
                batch.value(index)
            };
            if let Some(record) = record {
                counts::respell(record, schema, header, &mut self.bytes);
            }
            if batch.framing == Framing::LineFeed {
                self.bytes.push(b'\n');
            }
            self.ends.push(self.bytes.len() as u32);
        }
        Batch {
            bytes: &self.bytes,
            ends: &self.ends,
            ..batch
        }
    }
}
