//! The pipeline that delivers a queue of `weir replay`. It is an ordinary one, with its own name and decisions.
//! Design note 34 says why each record arrives once.

mod source;

use weir_ledger::queues::Queue;
use weir_protocol::{Hash, PipelineId, ProtocolError, SinkId};
use weir_records::Input;
use weir_steps::Steps;

use crate::base::settings::{CheckpointConfig, Settings};
use crate::running::host::Pipeline;
use crate::writing::dead_letters::limits::{Limits, Recent};
pub use source::{QueueSource, encode};

/// All of them may be refused again.
const RECORDS_PER_EPOCH: u64 = 1_000;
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

/// `None` if `of` no longer has the queue's sink.
pub(crate) fn pipeline(of: &Pipeline, source: QueueSource) -> Option<Pipeline> {
    let all = of.settings.clone();
    let unlimited =
        |limits| Limits { stop_after: u64::MAX, stop_at_share: None, narrow_at_most: u64::MAX, recent: Recent::default(), ..limits };
    let settings = Settings {
        lanes: 1,
        steps: Steps { types: all.steps.declared_for(&source.queue.sink), ..Steps::default() },
        checkpoint: CheckpointConfig { records: Some(all.checkpoint.records.unwrap_or(u64::MAX).min(RECORDS_PER_EPOCH)), ..all.checkpoint },
        dead_letters: all.dead_letters.map(unlimited),
        ..all
    };
    Some(Pipeline { settings, endpoints: of.endpoints.for_queue(source)? })
}
