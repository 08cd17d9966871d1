//! The columns of the records, from their own schema or from the pipeline's `types`.
//!
//! Call [`ask`] in `open`, and [`of_batch`] in `invoke`.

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

/// The schema of the batch in `invoke`.
pub fn of_batch() -> Option<Rc<Schema>> {
    in_hand().pop()?
}

/// The schemas in hand, without the batches that have none.
pub fn all_in_hand() -> Vec<Rc<Schema>> {
    in_hand().into_iter().flatten().collect()
}

/// The columns of all schemas in hand, for `begin` and for a probe.
pub fn expected() -> Schema {
    merged(&all_in_hand())
}

/// The columns of all these schemas.
pub fn merged(schemas: &[Rc<Schema>]) -> Schema {
    schemas
        .iter()
        .fold(Schema::default(), |older, newer| older.merged(newer))
}

/// The message for a field that needs a type.
pub fn untyped(field: &str) -> String {
    format!(
        "the field {field:?} has no type, because a step may write it or no schema has it; \
         declare it in the pipeline's `types`"
    )
}

/// Holds records whose numbers with a unit have become times.
#[derive(Default)]
pub struct Respelled {
    bytes: Vec<u8>,
    ends: Vec<u32>,
}

impl Respelled {
    /// The batch itself, unless a column has a unit.
    pub fn of<'a>(
        &'a mut self,
        batch: Batch<'a>,
        schema: Option<&Schema>,
        input: &Input,
    ) -> Batch<'a> {
        let Some(schema) = schema.filter(|schema| counts::are_in(schema)) else {
            return batch;
        };
        let (header, mut lines) = (
            (input.format == Format::Csv).then_some(&*input.columns),
            batch.bytes.split(|byte| *byte == b'\n'),
        );
        *self = Self::default();
        for index in 0..batch.count {
            let record = if batch.ends.is_empty() {
                lines.next()
            } else {
                batch.value(index)
            };
            record
                .into_iter()
                .for_each(|record| counts::respell(record, schema, header, &mut self.bytes));
            self.bytes
                .extend((batch.framing == Framing::LineFeed).then_some(b'\n'));
            self.ends.push(self.bytes.len() as u32);
        }
        Batch {
            bytes: &self.bytes,
            ends: &self.ends,
            ..batch
        }
    }
}
