//! Cuts the output of steps into the reads of a split.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_protocol::SplitId;
use weir_records::BatchBuilder;
use weir_records::batch::Metadata;
use weir_records::source::{
    BatchLimits, MAX_UNDECODABLE_BYTES, Read, SourceError, Stage, Undecodable,
};

use crate::codes;

/// Begins the reason for refusing an output of the steps that is too long. `weir replay` searches
/// dead letters without a stage for this text, so it must not change.
pub const TOO_LONG: &str = "the steps made a record of";

/// One numbered record of the output. A window's output files hold these, so the fields and their
/// order are durable.
#[derive(Debug, Serialize, Deserialize)]
pub struct Entry<'a> {
    /// The record; for a rejected one, the input of the steps.
    #[serde(borrow)]
    pub value: Option<&'a [u8]>,
    /// Its key, timestamp and headers.
    #[serde(borrow)]
    pub metadata: Option<Metadata<'a>>,
    /// Why a step rejected it, if one did.
    pub rejected: Option<&'a str>,
}

impl Entry<'_> {
    /// The stage of this entry's dead letter, if [`cut`] refuses it. An entry that no step has
    /// rejected is an output, which is refused only if it is too long.
    pub fn refusal_stage(&self) -> Stage {
        if self.rejected.is_some() {
            Stage::BeforeSteps
        } else {
            Stage::AfterSteps
        }
    }
}

/// Makes one read of the first entries, and returns how many it took. `first` is the number of the
/// first entry, and `place` describes it.
pub fn cut<'a>(
    entries: impl Iterator<Item = Entry<'a>>,
    (split, first): (&SplitId, u64),
    limits: &BatchLimits,
    place: impl FnOnce() -> String,
) -> (Read, usize) {
    let mut batch = BatchBuilder::default();
    for entry in entries {
        let value = entry.value.unwrap_or_default();
        let is_too_long = value.len() > limits.record_bytes;
        let is_bad = is_too_long || entry.rejected.is_some();
        if is_bad && batch.is_empty() {
            let too_long = || {
                format!(
                    "{TOO_LONG} {} bytes, and the limit is {}",
                    value.len(),
                    limits.record_bytes
                )
            };
            let message = format!(
                "{}: {}",
                place(),
                entry.rejected.map_or_else(too_long, str::to_owned)
            );
            let kept = value
                .get(..MAX_UNDECODABLE_BYTES)
                .filter(|_| is_too_long)
                .unwrap_or(value);
            let bytes = Bytes::copy_from_slice(kept);
            let is_cut = kept.len() < value.len();
            let error = SourceError::stop(codes::STEP_REJECTED, message);
            let envelope = entry.metadata.as_ref().map(Into::into).unwrap_or_default();
            return (
                Read::Undecodable(Undecodable {
                    source_record: None,
                    split: split.clone(),
                    record: first,
                    bytes,
                    is_cut,
                    envelope,
                    header: None,
                    error,
                }),
                1,
            );
        }
        if is_bad || !batch.has_room(entry.value, limits) {
            break;
        }
        batch.push(entry.value, entry.metadata.as_ref());
    }
    match batch.finish(split.clone(), first) {
        batch if batch.count == 0 => (Read::End, 0),
        batch => {
            let count = batch.count as usize;
            (Read::Batch(batch), count)
        }
    }
}
