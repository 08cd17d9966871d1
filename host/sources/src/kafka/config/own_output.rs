//! Finds a sink that writes to a topic that the source reads.

use weir_kafka::Address;

use super::KafkaSourceConfig;

/// Where a Kafka sink of the same pipeline writes.
#[derive(Clone, Debug)]
pub struct Output {
    /// Names the sink in messages.
    pub sink: String,
    /// Its `topic`.
    pub topic: Option<String>,
    /// Its `topic_field`, if no step can change that field.
    pub topic_field: Option<String>,
    /// Its `brokers`, and the addresses of its grant, which lists every broker of its cluster.
    pub brokers: Vec<String>,
}

impl Output {
    /// Whether the sink writes to the cluster of these brokers.
    pub(crate) fn goes_to(&self, brokers: &[Address]) -> bool {
        let is_ours = |theirs: Address| {
            brokers.iter().any(|ours| {
                ours.port == theirs.port && ours.host.eq_ignore_ascii_case(&theirs.host)
            })
        };
        self.brokers
            .iter()
            .filter_map(|broker| broker.parse().ok())
            .any(is_ours)
    }
}

impl KafkaSourceConfig {
    /// Describes the loop, if the configuration shows one. Otherwise the source looks again when it
    /// knows the addresses that its brokers advertise.
    pub fn add_output(&mut self, output: Output) -> Option<String> {
        let found = self.reads_back(&output, &self.brokers().unwrap_or_default());
        self.outputs.push(output);
        found
    }

    /// A topic of the same name in another cluster is no loop.
    pub(crate) fn reads_back(&self, output: &Output, brokers: &[Address]) -> Option<String> {
        output.goes_to(brokers).then_some(())?;
        let Output {
            sink,
            topic,
            topic_field,
            ..
        } = output;
        if topic_field.is_some() && *topic_field == self.metadata.topic {
            return Some(format!(
                "{sink} writes each record back to the topic that it came from"
            ));
        }
        topic
            .as_ref()
            .filter(|topic| self.reads(topic))
            .map(|topic| format!("{sink} writes to topic {topic}, which the source reads"))
    }
}
