//! The errors that dead letters, or the search for refused records, can cause.

use weir_protocol::SinkId;
use weir_records::{Cause, codes as plugin_codes};

use super::{MAX_LETTER_BYTES, MAX_LETTERS};
use crate::base::codes;
use crate::base::stop::Stop;

impl Stop {
    /// The stop for more dead letters than the configuration allows. `shown` describes the first
    /// few.
    pub(crate) fn too_many_letters(what: &str, shown: &str) -> Self {
        Self::end_pipeline(
            codes::DEAD_LETTER_THRESHOLD,
            format!(
                "{what}, so the checkpoint of this epoch does not complete. Fix the records or \
                 the sinks, or raise the limit. The first dead letters:{shown}"
            ),
        )
    }

    /// The stop for an epoch with more dead letters than a lane can keep in memory. The supervisor
    /// first tries shorter epochs.
    pub(crate) fn letters_limit(letters: usize, bytes: usize) -> Self {
        let message = format!(
            "one epoch has {letters} dead letters of {bytes} bytes, but the limit is \
             {MAX_LETTERS} dead letters of {MAX_LETTER_BYTES} bytes, so its checkpoint does not \
             complete. Make epochs smaller with `checkpoint: {{ records: … }}`, or fix the \
             records or the sinks"
        );
        Self {
            cause: Some(Cause::EpochTooLarge),
            ..Self::end_pipeline(codes::DEAD_LETTER_LIMIT, message)
        }
    }

    /// The stop for a dead letter that the dead-letter sink itself rejects.
    pub fn letter_rejected(sink: &SinkId, place: &str, record: u64, reason: &str) -> Self {
        Self::end_pipeline(
            codes::RECORD_REJECTED,
            format!(
                "sink {sink} permanently rejects the dead letter of record {record} of {place}: \
                 {reason}. Weir has no other place for this record, so the checkpoint does not \
                 complete. Make the sink accept the lines that docs/reference/dead-letters.md \
                 describes"
            ),
        )
    }

    /// The stop for a search for refused records that has reached its limit.
    pub(crate) fn narrow_limit(sink: &SinkId, limit: &str, found: &str) -> Self {
        Self::end_pipeline(
            codes::NARROW_LIMIT,
            format!(
                "sink {sink}: its target rejects so many of the epoch's records that the search \
                 for them has reached its limit ({limit}), so the checkpoint does not complete. \
                 When this many records are rejected, the cause is rarely in the records, so \
                 check the target's schema. Found so far:{found}"
            ),
        )
    }

    /// The stop for a target that refuses some records together, but accepts each of them alone.
    pub(crate) fn refused_together(sink: &SinkId, records: &str, words: &str) -> Self {
        Self::end_pipeline(
            plugin_codes::PLUGIN_BAD_DATA,
            format!(
                "sink {sink}: its target rejects these records together, but accepts them in \
                 separate, smaller transactions: {words}\n    the transaction held {records}; \
                 none of them is visible in the target"
            ),
        )
    }
}
