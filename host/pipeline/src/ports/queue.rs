//! A queue in the ledger holds records that `weir replay` or a fix has put there, or the dead letters of
//! records that were refused after their checkpoint. An ordinary pipeline delivers it, with its own
//! name and decisions. docs/internals/design/dead-letters.md says why each record arrives once.

mod source;

use serde::{Deserialize, Serialize};
use weir_ledger::queues::Queue;
use weir_protocol::{Hash, PipelineId, ProtocolError, SinkId};
use weir_records::Input;
use weir_records::schema::Schema;
use weir_steps::Steps;

use crate::base::settings::DEAD_LETTER_SINK;

pub use source::{QueueSource, encode, table_of};

const HASH_DIGITS: usize = 10;

/// The format of a queue's records.
#[derive(Serialize, Deserialize)]
pub struct Records {
    /// The format in which the sink gets the records.
    #[serde(flatten)]
    pub input: Input,
    /// Whether the records are known to have passed no step.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub before_steps: bool,
    /// Whether the records are rows of `weir compare --fix`, which must precede all later events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_fix: bool,
}

impl Records {
    /// Reads the format of a queue's records. Returns `None` if the ledger is damaged.
    pub fn of(queue: &Queue) -> Option<Self> {
        serde_json::from_str(&queue.format).ok()
    }
}

/// Describes an empty queue. The ledger stores its name, so the way to derive the name must not
/// change.
pub fn new(
    pipeline: &PipelineId,
    sink: &SinkId,
    records: &Records,
) -> Result<Queue, ProtocolError> {
    let format = serde_json::json!(records).to_string();
    let hash = Hash::of(format!("{pipeline} {sink} {format}").as_bytes()).to_string();
    let id = format!(
        "{}{:.14}-{hash:.HASH_DIGITS$}",
        prefix(pipeline.as_str()),
        sink.as_str()
    )
    .try_into()?;
    Ok(Queue {
        id,
        pipeline: pipeline.clone(),
        sink: sink.clone(),
        format,
        waiting: 0..0,
        calls: 0,
    })
}

/// Whether a queue holds the dead letters of records that were refused after their checkpoint,
/// instead of replayed records.
pub fn has_late_letters(queue: &Queue) -> bool {
    queue.sink.as_str() == DEAD_LETTER_SINK
}

/// Whether a queue holds the rows of `weir compare --fix`.
pub fn has_fixed_rows(queue: &Queue) -> bool {
    Records::of(queue).is_some_and(|records| records.is_fix)
}

/// The types that the pipeline's `steps` declare for the records of a queue.
pub fn declared_types(queue: &Queue, steps: &Steps) -> Schema {
    if has_late_letters(queue) || has_fixed_rows(queue) {
        Schema::default()
    } else {
        steps.declared_for(&queue.sink)
    }
}

/// The source identity that all replay queues of a pipeline share.
pub fn identity(pipeline: &PipelineId) -> String {
    format!("dead letters of {pipeline}")
}

/// The id of a queue's only split.
pub fn split_name(queue: &PipelineId) -> String {
    format!("replay:{queue}")
}

/// Whether `name` has the form of the name of a replay queue of `pipeline`.
pub fn is_of(name: &str, pipeline: &str) -> bool {
    let hash = name
        .strip_prefix(&prefix(pipeline))
        .and_then(|rest| rest.rsplit_once('-'));
    hash.is_some_and(|(_, hash)| {
        hash.len() == HASH_DIGITS && hash.bytes().all(|digit| digit.is_ascii_hexdigit())
    })
}

fn prefix(pipeline: &str) -> String {
    format!("{pipeline:.30}-replay-")
}
