//! Refuses a pipeline whose Kafka source would read the pipeline's own output or dead letters.

use serde_json::Value;
use weir_sources::SourceConfig;
use weir_sources::kafka::{Output, codes};

use super::check::{Draft, keys, under};
use super::node::{Node, Segment};

/// Tells the source of each Kafka sink, so that it can also compare the addresses that its brokers
/// advertise.
pub(super) fn check(draft: &mut Draft, at_pipeline: &[Segment], source: Option<&mut SourceConfig>) {
    let Some(SourceConfig::Kafka(source)) = source else { return };
    let (at_sinks, has_steps) = (under(at_pipeline, "sinks"), !draft.items(&under(at_pipeline, "steps")).is_empty());
    let sinks = keys(draft.node(&at_sinks)).into_iter().map(|name| (under(&at_sinks, &name), format!("sink {name}")));
    for (at, name) in sinks.chain([(under(at_pipeline, "dead_letter"), "the dead-letter sink".to_owned())]) {
        let Some(sink) = draft.node(&at).map(Node::to_json).filter(|sink| sink.get("plugin") == Some(&"kafka".into())) else { continue };
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let lists = ["/config/brokers", "/grant/tcp"].into_iter().filter_map(|list| sink.pointer(list)?.as_array());
        let output = Output {
            sink: name,
            topic: sink.pointer("/config/topic").and_then(text),
            topic_field: sink.pointer("/config/topic_field").and_then(text).filter(|_| !has_steps),
            brokers: lists.flatten().filter_map(text).collect(),
        };
        if let Some(found) = source.add_output(output) {
            let help = "narrow the source's `topics` or `pattern`, or write to another topic";
            draft.refuse::<()>(&at, codes::OWN_OUTPUT, format!("{found}, so each record would be copied for ever"), help);
        }
    }
}
