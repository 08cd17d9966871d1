//! What another Kafka client needs to continue where this source has ended, and the way back.

use std::collections::BTreeMap;
use std::path::Path;

use weir_kafka::{Partition, TopicId};
use weir_protocol::{Position, Positions, SplitId};
use weir_records::source::SourceError;

use super::KafkaSource;
use super::brokers::Brokers;
use super::config::KafkaSourceConfig;
use super::partitions::losses;
use super::position::{KafkaPosition, UNKNOWN_EPOCH};

/// Where a source would go on.
#[derive(Debug)]
pub struct Handover {
    places: BTreeMap<SplitId, KafkaPosition>,
    /// The topics' ids at the brokers, if they have such.
    pub live_ids: BTreeMap<String, TopicId>,
    /// The positions that no decision names yet.
    pub beginnings: Positions,
    /// False after an accepted truncation, since which records are no longer numbered by their
    /// offsets.
    pub numbers_are_offsets: bool,
}

/// How far another client has read: by topic and partition, the next offset and the last version.
pub type Reached = BTreeMap<(String, i32), (i64, Option<i64>)>;

impl Handover {
    /// Each partition, the first offset to read in it, and its last version.
    pub fn starts(&self) -> impl Iterator<Item = (&Partition, i64, Option<i64>)> {
        self.places
            .values()
            .map(|place| (&place.partition, place.offset, place.highest_version()))
    }

    /// The positions at which that client has ended, each with the number of its next record. The
    /// offsets on the way count as skipped.
    pub fn positions_at(
        &self,
        reached: &Reached,
    ) -> impl Iterator<Item = (&SplitId, Position, u64)> {
        self.places.iter().filter_map(|(split, place)| {
            let (mut place, &(offset, version)) = (
                place.clone(),
                reached.get(&(place.partition.topic.clone(), place.partition.index))?,
            );
            if self.beginnings.contains_key(split) {
                place = KafkaPosition::at(place.partition, offset);
            } else if offset > place.offset {
                place.skip_to(offset, UNKNOWN_EPOCH);
            } else if offset < place.offset {
                place.jump_to(offset);
            }
            place.version = place.version.max(version);
            Some((split, place.encode(), place.number()))
        })
    }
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
    /// Asks the brokers, as a start does. Fails if a topic was replaced. It also fails if a split
    /// that `needs_records` no longer has the records at its position.
    pub async fn handover(
        &self,
        folder: &Path,
        (decided, scan_state): (&Positions, Option<&[u8]>),
        needs_records: impl Fn(&SplitId) -> bool,
    ) -> Result<Handover, SourceError> {
        let source = KafkaSource::discovered(self, folder, decided, scan_state).await?;
        let shared = &*source.shared;
        let mut places = source.all_places()?;
        if places.keys().any(&needs_records) {
            for (split, mut place, loss) in losses::at_decided_places(shared)
                .await?
                .into_iter()
                .filter(|(split, ..)| needs_records(split))
            {
                let Some(next) = losses::accepted_next(self, &place) else {
                    return Err(losses::error(shared, &split, &place, loss).await);
                };
                place.jump_to(next);
                // Kafka may have deleted more records since the answer.
                while place.offset < loss.next && loss.code == super::codes::RECORDS_GONE {
                    match losses::accepted_next(self, &place) {
                        Some(next) => place.jump_to(next),
                        None => return Err(losses::error(shared, &split, &place, loss).await),
                    }
                }
                places.insert(split, place);
            }
        }
        let mut live_ids = BTreeMap::from_iter(
            shared
                .state()
                .watched
                .values()
                .map(|watch| (watch.partition.topic.clone(), watch.partition.id)),
        );
        live_ids.retain(|_, id| !id.is_stand_in());
        Ok(Handover {
            numbers_are_offsets: places
                .values()
                .all(|place| place.number() == place.offset.unsigned_abs()),
            places,
            live_ids,
            beginnings: source.undecided_beginnings(decided),
        })
    }

    /// The topics to read.
    pub fn subscription(&self) -> Subscription<'_> {
        self.pattern
            .as_deref()
            .map_or(Subscription::Topics(&self.topics), Subscription::Pattern)
    }

    /// If it counts versions: whether a null value gets one, too.
    pub fn counts_tombstones(&self) -> Option<bool> {
        self.metadata
            .version
            .as_ref()
            .map(|_| self.converts_tombstones())
    }

    /// The bearer token of its login, or the password. Clones of this configuration share a token
    /// until it is due.
    pub async fn secret(&self, folder: &Path) -> Result<String, SourceError> {
        Brokers::new(self, folder)?.secret().await
    }

    /// The settings of Flink's Kafka source that read as this one does, without secrets. The
    /// connector makes a login of those that begin with `weir.`.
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
            (
                "partition.discovery.interval.ms",
                self.discover_every.0.as_millis().max(1).to_string(),
            ),
            (
                "commit.offsets.on.checkpoint",
                self.group.is_some().to_string(),
            ),
        ]);
        properties.extend(self.group.clone().map(|group| ("group.id", group)));
        if let Some(file) = &self.ca_file {
            let files = [
                ("weir.cert-file", &self.cert_file),
                ("weir.key-file", &self.key_file),
            ];
            properties.extend(files.into_iter().filter_map(|(key, file)| {
                Some((key, folder.join(file.as_ref()?).display().to_string()))
            }));
            properties.extend([
                ("ssl.truststore.type", "PEM".to_owned()),
                (
                    "ssl.truststore.location",
                    folder.join(file).display().to_string(),
                ),
            ]);
        }
        properties
    }
}
