//! Finds the topics from which a pattern of `each` makes its pipelines, and the routed tables
//! that would be written to the source's own topics.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use weir_kafka::{Address, Topic};
use weir_protocol::Positions;
use weir_records::source::SourceError;

use super::PREPARE_LIMIT;
use super::brokers::Brokers;
use super::config::KafkaSourceConfig;
use super::config::own_output::Output;
use super::config::start::Origin;
use super::position::KafkaPosition;

impl KafkaSourceConfig {
    /// Lists all topics that the user may see. Also returns the topics that the pipeline's own
    /// sinks write to in the same cluster.
    pub async fn list_topics(
        &self,
        folder: &Path,
    ) -> Result<(Vec<String>, Vec<String>), SourceError> {
        let (topics, brokers) = self.describe_cluster(folder).await?;
        let outputs = self.outputs.iter().filter(|it| it.goes_to(&brokers));
        Ok((
            topics.into_iter().map(|topic| topic.name).collect(),
            outputs.filter_map(|output| output.topic.clone()).collect(),
        ))
    }

    /// Describes the loop, if a routed sink would write one table to a topic that this source
    /// reads. `for_table` turns a sink's configured topic into that table's.
    pub async fn routed_loop(
        &self,
        folder: &Path,
        for_table: impl Fn(&str) -> String,
    ) -> Result<Option<String>, SourceError> {
        for template in &self.outputs {
            let topic = template.topic.as_deref().map(&for_table);
            if topic == template.topic || !topic.as_ref().is_some_and(|it| self.reads(it)) {
                continue;
            }
            let (_, brokers) = self.describe_cluster(folder).await?;
            let output = Output {
                topic,
                ..template.clone()
            };
            if let Some(found) = self.reads_back(&output, &brokers) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Lists the topics, and both the configured and the advertised addresses of the brokers.
    async fn describe_cluster(
        &self,
        folder: &Path,
    ) -> Result<(Vec<Topic>, Vec<Address>), SourceError> {
        let (topics, mut brokers) = Brokers::new(self, folder)?
            .ask_within(PREPARE_LIMIT, |cluster| {
                Ok((cluster.describe(None)?, cluster.brokers()))
            })
            .await?;
        brokers.extend(self.brokers().unwrap_or_default());
        Ok((topics, brokers))
    }

    /// The topics that the key `topics` names.
    pub fn topics(&self) -> &[String] {
        &self.topics
    }

    /// The value of the key `discover_every`.
    pub fn discovery_interval(&self) -> Duration {
        self.discover_every.0
    }

    /// Whether a new pipeline reads its topics from their beginning.
    pub fn starts_at_beginning(&self) -> bool {
        matches!(
            self.origin(),
            Ok(Origin::Moment(weir_kafka::Moment::Earliest))
        )
    }
}

/// The topics of a Kafka source's positions.
pub fn topics_in(positions: &Positions) -> BTreeSet<String> {
    let places = positions
        .iter()
        .filter_map(|(split, position)| KafkaPosition::decode(split, position).ok());
    places.map(|place| place.partition.topic).collect()
}
