//! A queue of `weir replay`. An ordinary pipeline delivers it, with its own name and decisions.
//! Design note 34 says why each record arrives once.

mod source;

use weir_ledger::queues::Queue;
use weir_protocol::{Hash, PipelineId, ProtocolError, SinkId};
use weir_records::Input;

pub use source::{QueueSource, encode};

const HASH_DIGITS: usize = 10;

/// An empty queue. Its name is durable.
pub fn new(pipeline: &PipelineId, sink: &SinkId, input: &Input) -> Result<Queue, ProtocolError> {
    let format = serde_json::json!(input).to_string();
    let hash = Hash::of(format!("{pipeline} {sink} {format}").as_bytes()).to_string();
    let id = format!("{}{:.14}-{hash:.HASH_DIGITS$}", prefix(pipeline.as_str()), sink.as_str()).try_into()?;
    Ok(Queue { id, pipeline: pipeline.clone(), sink: sink.clone(), format, waiting: 0..0, calls: 0 })
}

/// Whether a name has the form of this pipeline's queues.
pub fn is_of(name: &str, pipeline: &str) -> bool {
    let hash = name.strip_prefix(&prefix(pipeline)).and_then(|rest| rest.rsplit_once('-'));
    hash.is_some_and(|(_, hash)| hash.len() == HASH_DIGITS && hash.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

fn prefix(pipeline: &str) -> String {
    format!("{pipeline:.30}-replay-")
}
