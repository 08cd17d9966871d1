//! The schemas of the current call, which say the names and types of the records' fields. They are
//! also called the schemas *in hand*.

use std::rc::Rc;

#[cfg(not(target_family = "wasm"))]
pub use crate::host::pretend;
pub use crate::host::{ask, in_hand, plan};
use weir_formats::types::counts;
pub use weir_formats::types::{Clock, Column, Count, Schema, Type};

use crate::{Batch, Error, Format, Framing, Input, Rejection, context, host};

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

/// A writer's answer about a new schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    /// The records can join the open transaction.
    Fits,
    /// All earlier transactions must be committed first.
    Changes,
    /// The pipeline is going to stop at them.
    Stops,
}

/// Whether the current records may have been accepted by the first rules, which are those of Weir
/// 0.6.0 and earlier: they belong to a repair, or to a part that such a release has spooled. A check
/// that was added since must let them pass.
pub fn has_first_rules() -> bool {
    context::is_repair() || host::has_first_part()
}

/// Makes a dry run with the records that a run would read first: passes them to `write`, and tells
/// the host which of them it rejects. Call this in a probe's `open`.
///
/// `write` must store nothing. It is not called if the source has no such records.
pub fn try_first_records(
    write: impl FnOnce(Option<&Schema>, Batch<'_>) -> Result<Vec<Rejection>, Error>,
) -> Result<(), Error> {
    let mut bytes = Vec::new();
    let mut ends = Vec::new();
    for record in host::first_records() {
        bytes.extend(record);
        bytes.push(b'\n');
        ends.push(bytes.len() as u32);
    }
    if ends.is_empty() {
        return Ok(());
    }
    let batch = Batch {
        count: ends.len() as u32,
        bytes: &bytes,
        ends: &ends,
        ..Batch::EMPTY
    };
    for Rejection { index, reason } in write(all_in_hand().first().map(AsRef::as_ref), batch)? {
        host::would_reject(index, &reason);
    }
    Ok(())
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
