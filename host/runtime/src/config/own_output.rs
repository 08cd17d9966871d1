//! Refuses a pipeline whose Kafka source would read the pipeline's own output or dead letters.

use serde::Deserialize;
use serde_json::Value;
use weir_sources::SourceConfig;
use weir_sources::kafka::{Output, codes};

use super::Catalog;
use super::check::{Draft, keys, under};
use super::hints::{self, Hint};
use super::node::Segment;

/// The keys of a sink that writes to Kafka.
#[derive(Deserialize)]
struct KafkaOutput {
    brokers: String,
    topic: String,
    topic_field: Option<String>,
}

impl Hint for KafkaOutput {
    const KEYWORD: &str = "x-weir-kafka-output";
}

/// Tells the source of each Kafka sink, so that it can also compare the addresses that its brokers
/// advertise.
pub(super) fn check(draft: &mut Draft, at_pipeline: &[Segment], source: Option<&mut SourceConfig>, catalog: &dyn Catalog) {
    let Some(SourceConfig::Kafka(source)) = source else { return };
    let (at_sinks, has_steps) = (under(at_pipeline, "sinks"), !draft.items(&under(at_pipeline, "steps")).is_empty());
    let sinks = keys(draft.node(&at_sinks)).into_iter().map(|name| (under(&at_sinks, &name), format!("sink {name}")));
    for (at, name) in sinks.chain([(under(at_pipeline, "dead_letter"), "the dead-letter sink".to_owned())]) {
        let Some(node) = draft.node(&at) else { continue };
        let Some(KafkaOutput { brokers, topic, topic_field }) = hints::of_sink(node, catalog) else { continue };
        let sink = node.to_json();
        let config = |key: String| sink.get("config")?.get(key);
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let lists = [config(brokers), sink.pointer("/grant/tcp")].into_iter().filter_map(|list| list?.as_array());
        let output = Output {
            sink: name,
            topic: config(topic).and_then(text),
            topic_field: topic_field.and_then(config).and_then(text).filter(|_| !has_steps),
            brokers: lists.flatten().filter_map(text).collect(),
        };
        if let Some(found) = source.add_output(output) {
            let help = "narrow the source's `topics` or `pattern`, or write to another topic";
            draft.refuse::<()>(&at, codes::OWN_OUTPUT, format!("{found}, so each record would be copied for ever"), help);
        }
    }
}
