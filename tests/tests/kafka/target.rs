//! A topic as the target of a rig.

use serde_json::{Value, json};
use weir_engine::Grants;
use weir_tests::kafka::Kafka;
use weir_tests::rig::{Rig, States, Target};

weir_tests::sink_tests!(common, Topic::new(Kafka::shared()));

pub(crate) struct Topic<'a> {
    kafka: &'a Kafka,
    pub(crate) topic: String,
}

impl<'a> Topic<'a> {
    /// A new topic with one partition.
    pub(crate) fn new(kafka: &'a Kafka) -> Self {
        Self::named(kafka, kafka.topic(1))
    }

    pub(crate) fn named(kafka: &'a Kafka, topic: String) -> Self {
        Self { kafka, topic }
    }
}

impl Target for Topic<'_> {
    const PLUGIN: &'static str = "kafka";

    fn config(&self) -> Value {
        json!({ "brokers": self.kafka.brokers, "topic": self.topic })
    }

    fn grants(&self) -> Grants {
        granted(&self.kafka.brokers)
    }

    fn visible(&self) -> Vec<String> {
        self.kafka.values(&self.topic)
    }

    fn leftovers(&self) -> Vec<String> {
        self.kafka.open_labels(&self.topic)
    }
}

impl States for Topic<'_> {
    type State = String;

    fn state_of(&self, label: &str) -> String {
        self.kafka.describe(label).transaction_state.to_string()
    }
}

/// Lets the sink use other addresses, such as those of a proxy.
pub(crate) fn connect(rig: &mut Rig<Topic<'_>>, brokers: &[String]) {
    (rig.config["brokers"], rig.grants) = (json!(brokers), granted(brokers));
}

fn granted(brokers: &[String]) -> Grants {
    Grants {
        tcp: brokers
            .iter()
            .map(|broker| broker.parse().unwrap())
            .collect(),
        ..Grants::default()
    }
}
