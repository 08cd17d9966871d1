//! What another Kafka client needs to continue where this source has ended.

use std::collections::BTreeMap;
use std::path::Path;

use weir_kafka::Partition;
use weir_protocol::Positions;
use weir_records::source::{Source as _, SourceError};

use super::config::KafkaSourceConfig;
use super::partitions::losses;
use super::position::{entry_for_place, foreign};
use super::{KafkaSource, Schemas};

/// Where a source would go on.
#[derive(Debug)]
pub struct Handover {
    /// The first offset to read in each partition.
    pub offsets: BTreeMap<Partition, i64>,
    /// The positions that no decision names yet.
    pub beginnings: Positions,
    /// False after an accepted truncation, since which records are no longer numbered by their offsets.
    pub numbers_are_offsets: bool,
}

/// The topics of a source.
#[derive(Debug)]
pub enum Subscription<'a> {
    /// Their names.
    Topics(&'a [String]),
    /// A regular expression for whole names.
    Pattern(&'a str),
}

impl KafkaSourceConfig {
    /// Asks the brokers, as a start does. Fails if a topic was replaced. With `needs_records`, it also
    /// fails if a partition no longer has the records at its position.
    pub async fn handover(
        &self,
        folder: &Path,
        (decided, sighting): (&Positions, Option<&[u8]>),
        needs_records: bool,
    ) -> Result<Handover, SourceError> {
        let mut source = KafkaSource::new(self, folder, Schemas::default())?;
        source.recall(decided, sighting);
        source.prepare().await?;
        source.discover(decided).await?;
        // The tasks would report to the group.
        source.tasks.abort_all();
        let shared = &*source.shared;
        let mut places: BTreeMap<_, _> = shared.state().splits().map(|(split, place, _)| (split.clone(), place.clone())).collect();
        if places.len() < shared.state().watched.len() {
            return Err(shared.state().first_trouble().unwrap_or_else(|| foreign("without a leader")));
        }
        if needs_records {
            for (split, mut place, loss) in losses::at_decided_places(shared).await? {
                if !self.abandon.contains(&entry_for_place(&place)) {
                    return Err(losses::error(shared, &split, &place, loss).await);
                }
                place.jump_to(loss.next);
                places.insert(split, place);
            }
        }
        Ok(Handover {
            numbers_are_offsets: places.values().all(|place| place.number() == place.offset.unsigned_abs()),
            offsets: places.into_values().map(|place| (place.partition, place.offset)).collect(),
            beginnings: source.beginnings().into_iter().filter(|(split, _)| !decided.contains_key(split)).collect(),
        })
    }

    /// The topics to read.
    pub fn subscription(&self) -> Subscription<'_> {
        self.pattern.as_deref().map_or(Subscription::Topics(&self.topics), Subscription::Pattern)
    }

    /// Whether it waits for new records.
    pub fn follows(&self) -> bool {
        self.follow
    }

    /// The settings of Flink's Kafka source that read as this one does, except for the login.
    pub fn flink_properties(&self, folder: &Path) -> BTreeMap<&'static str, String> {
        let protocol = match (self.sasl.is_some(), self.tls) {
            (false, false) => "PLAINTEXT",
            (false, true) => "SSL",
            (true, false) => "SASL_PLAINTEXT",
            (true, true) => "SASL_SSL",
        };
        let mut properties = BTreeMap::from([
            ("bootstrap.servers", self.brokers.join(",")),
            ("security.protocol", protocol.to_owned()),
            ("client.id.prefix", self.client_id.clone()),
            // Flink's default also reads aborted transactions.
            ("isolation.level", "read_committed".to_owned()),
            ("allow.auto.create.topics", "false".to_owned()),
            ("partition.discovery.interval.ms", self.discover_every.0.as_millis().max(1).to_string()),
            ("commit.offsets.on.checkpoint", self.group.is_some().to_string()),
        ]);
        properties.extend(self.group.clone().map(|group| ("group.id", group)));
        if let Some(file) = &self.ca_file {
            properties
                .extend([("ssl.truststore.type", "PEM".to_owned()), ("ssl.truststore.location", folder.join(file).display().to_string())]);
        }
        properties
    }
}
