//! Reads Apache Kafka topics. A split is a partition of a topic with a specific id, and a record's
//! number is its offset. Positions come only from the ledger; Weir joins no consumer group.
//!
//! Each module uses only those above it in this table.
//!
//! | module | task |
//! | --- | --- |
//! | `codes` | lists the error codes of this source |
//! | `config` | holds the keys, and only data |
//! | `position` | defines a partition's position, and gives a record its number |
//! | `network`, `brokers` | connect to the brokers |
//! | `decode` | turns one record into a value, and knows no broker |
//! | `partitions` | keeps the state of topics and partitions up to date, and decodes no record |
//! | `read` | fetches one partition, and makes batches |
//! | `discovery` | lists the topics for a pattern of `each` |
//! | `peek` | reads records beside the pipeline |
//! | `connectors` | follows Debezium's schema change topic and its heartbeats |
//! | `probe`, `handover`, `seek` | serve `weir check --connect`, a move to Flink, and `weir rewind` |

mod brokers;
pub mod codes;
mod config;
mod connectors;
mod decode;
mod discovery;
mod handover;
mod network;
mod partitions;
mod peek;
mod position;
mod probe;
mod read;
mod seek;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use tokio::task::JoinSet;
use weir_formats::decode::changes::Rules;
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::migration::{CopiedTables, CopyMark, SnapshotRows, WaitingTruncate};
use weir_records::source::{BlockedSplit, PartitionLag, Source, SourceError, SplitReader};
use weir_records::{Format, Input};

use crate::kind::{Contradiction, Rehearsed, SourceKind};
use crate::tasks::lock;
use brokers::Brokers;
pub use config::KafkaSourceConfig;
pub use config::own_output::Output;
pub use config::start::parse_time;
use connectors::{ConnectorWatch, Connectors};
use decode::Decoder;
use decode::registry::Registry;
pub(crate) use decode::registry::Schemas;
pub use decode::relayed::{BatchDecoder, Decoded};
pub use discovery::topics_in;
pub use handover::{Handover, Reached, Subscription};
pub use network::{Socket, Sockets};
use partitions::state::HELD_AFTER;
use partitions::{Shared, group, refresh};
pub use peek::{EventTable, NewestEvents};
use position::KafkaPosition;
use read::Readers;
use read::reader::{KafkaReader, Purpose};
pub use seek::{OffsetChoice, OffsetChoices, PartitionSeek, RaisedVersions, SeekPlan};
pub use weir_kafka::is_topic_name;

/// The timeout for the first response. It is shorter than the source timeout of
/// `weir check --connect`.
const PREPARE_LIMIT: Duration = Duration::from_secs(5);

struct KafkaSource {
    shared: Arc<Shared>,
    readers: Arc<Readers>,
    /// These tasks update the state and the group after the first discovery. They end with the
    /// source.
    tasks: JoinSet<()>,
    folder: PathBuf,
    connectors: Connectors,
    /// The timestamp of Debezium's last heartbeat, or 0.
    heartbeat: Arc<AtomicI64>,
    /// The number of partitions when the decoder has last learned of them.
    known_partitions: usize,
}

impl SourceKind for KafkaSourceConfig {
    fn follows(&self) -> bool {
        self.is_following()
    }

    fn open(
        &self,
        folder: &Path,
        _lanes: u32,
        state: &crate::kind::SourceState,
    ) -> Result<Box<dyn Source>, SourceError> {
        let mut source = KafkaSource::new(self, folder, state.get::<Schemas>())?;
        source.connectors = state.get();
        Ok(Box::new(source))
    }

    fn format(&self) -> Format {
        self.decoded_format()
    }

    fn contradiction(&self, _folder: &Path) -> Option<Contradiction> {
        self.check().err().map(|wrong| *wrong)
    }

    fn warnings(&self) -> Vec<String> {
        self.risky_settings()
    }

    fn rewrites_values(&self) -> bool {
        decode::Decoder::new(self).rewrites
    }

    fn has_schemas(&self) -> bool {
        self.converts()
    }

    fn hides_defaults(&self) -> bool {
        self.has_rows_in_lines()
    }

    fn gives_changes(&self) -> bool {
        self.changes.is_some()
    }

    fn omits_unchanged(&self) -> bool {
        self.shaping().omits_unchanged
    }

    fn version_field(&self) -> Option<&str> {
        self.metadata.version.as_deref()
    }

    fn has_automatic_version(&self) -> bool {
        self.has_automatic_version
    }

    fn rehearse(
        &self,
        key: Option<&[u8]>,
        values: Vec<Option<Vec<u8>>>,
    ) -> Result<Rehearsed, SourceError> {
        Decoder::new(self).decode_samples(self, key, values)
    }
}

impl KafkaSource {
    fn new(
        config: &KafkaSourceConfig,
        folder: &Path,
        schemas: Schemas,
    ) -> Result<Self, SourceError> {
        let brokers = Brokers::new(config, folder)?;
        let registry = Registry::of(config, folder, schemas)?;
        let readers = Arc::new(Readers::new(config, registry));
        Ok(Self {
            shared: Arc::new(Shared::new(config.clone(), brokers)),
            readers,
            tasks: JoinSet::new(),
            folder: folder.to_owned(),
            connectors: Connectors::default(),
            heartbeat: Arc::default(),
            known_partitions: 0,
        })
    }

    /// Reads what Debezium reports beside its tables, and goes on doing so if the source follows.
    async fn watch_connectors(&mut self) {
        let mut watch = ConnectorWatch {
            shared: self.shared.clone(),
            readers: self.readers.clone(),
            folder: self.folder.clone(),
            connectors: self.connectors.clone(),
            heartbeat: self.heartbeat.clone(),
            passed: BTreeMap::new(),
        };
        watch.look_at_start().await;
        if self.shared.config.is_following() {
            self.tasks.spawn(watch.keep_looking());
        }
    }

    /// Tells the decoder which topics have only one partition.
    fn note_partitions(&mut self) {
        let state = self.shared.state();
        if std::mem::replace(&mut self.known_partitions, state.watched.len()) == state.watched.len()
        {
            return;
        }
        let topics = |index| {
            let partitions = state.watched.values().map(|watch| &watch.partition);
            BTreeSet::from_iter(
                partitions
                    .filter(|it| it.index == index)
                    .map(|it| it.topic.clone()),
            )
        };
        *lock(&self.readers.decoder.truncates.ordered_topics) = &topics(0) - &topics(1);
    }

    /// Opens a source for a command, and asks the brokers as a start does. The source reads
    /// nothing, and reports nothing to the consumer group.
    async fn discovered(
        config: &KafkaSourceConfig,
        folder: &Path,
        decided: &Positions,
        scan_state: Option<&[u8]>,
    ) -> Result<Self, SourceError> {
        let mut source = Self::new(config, folder, Schemas::default())?;
        source.recall(decided, scan_state);
        source.prepare().await?;
        source.discover(decided).await?;
        source.tasks.abort_all();
        Ok(source)
    }

    /// The place of each partition. Fails if a partition has none, because it has no leader.
    fn all_places(&self) -> Result<BTreeMap<SplitId, KafkaPosition>, SourceError> {
        let state = self.shared.state();
        let places: BTreeMap<_, _> = state
            .splits()
            .map(|(split, place, _)| (split.clone(), place.clone()))
            .collect();
        if places.len() < state.watched.len() {
            let trouble = state.first_trouble();
            return Err(trouble.unwrap_or_else(|| position::foreign("without a leader")));
        }
        Ok(places)
    }

    fn undecided_beginnings(&self, decided: &Positions) -> Positions {
        let mut beginnings = self.beginnings();
        beginnings.retain(|split, _| !decided.contains_key(split));
        beginnings
    }

    fn place(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<KafkaPosition, SourceError> {
        from.map_or_else(
            || self.shared.state().place(split),
            |position| KafkaPosition::decode(split, position),
        )
    }

    fn reader(
        &self,
        split: &SplitId,
        place: KafkaPosition,
        purpose: Purpose,
    ) -> Box<dyn SplitReader> {
        Box::new(KafkaReader::new(
            self.shared.clone(),
            self.readers.clone(),
            split.clone(),
            place,
            purpose,
        ))
    }
}

#[async_trait]
impl Source for KafkaSource {
    /// Omits addresses and topics, because each position names its topic by a globally unique id.
    fn identity(&self) -> String {
        "kafka".to_owned()
    }

    fn summary(&self) -> String {
        match self.shared.config.subscription() {
            Subscription::Topics(topics) => format!("kafka {}", topics.join(", ")),
            Subscription::Pattern(pattern) => format!("kafka topics that match {pattern}"),
        }
    }

    fn shares_input(&self, positions: &Positions) -> bool {
        positions.iter().any(|(split, position)| {
            KafkaPosition::decode(split, position)
                .is_ok_and(|place| self.shared.config.reads(&place.partition.topic))
        })
    }

    fn note_new_pipeline(&mut self, was_reset: bool) {
        let state = &mut *self.shared.state();
        state.is_new_pipeline = true;
        state.memory.was_reset = was_reset;
    }

    fn bounded(&self) -> bool {
        !self.shared.config.is_following()
    }

    fn recall(&mut self, decided: &Positions, scan_state: Option<&[u8]>) {
        let state = &mut *self.shared.state();
        // `discover` reports a position of another source.
        drop(state.take_decided(decided));
        if let Some(memory) = scan_state.and_then(|bytes| serde_json::from_slice(bytes).ok()) {
            state.memory = memory;
        }
        let databases = std::mem::take(&mut state.memory.databases);
        self.readers.decoder.databases.recall(databases);
        state.memory.handover = state
            .memory
            .handover
            .take()
            .or_else(|| state.marks.handover());
    }

    fn scan_state(&self) -> Option<Vec<u8>> {
        Some(
            self.shared
                .state()
                .scan_state(self.readers.decoder.databases.all()),
        )
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        let Shared {
            config, brokers, ..
        } = &*self.shared;
        brokers
            .ask_within(PREPARE_LIMIT, |cluster| cluster.identify())
            .await?;
        Ok(config.decoded_input())
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        self.note_partitions();
        if self.tasks.is_empty() {
            self.shared.state().take_decided(known)?;
            refresh::first_refresh(&self.shared, known.is_empty()).await?;
            self.note_partitions();
            let is_watched = lock(&self.readers.decoder.truncates.copies).is_some();
            if is_watched && !self.shared.config.has_rows_in_lines() {
                self.watch_connectors().await;
            }
            if self.shared.config.is_following() {
                self.tasks
                    .spawn(refresh::keep_refreshing(self.shared.clone()));
            }
            if self.shared.config.group.is_some() {
                self.tasks.spawn(group::keep_reporting(self.shared.clone()));
            }
            // A window must know the empty partitions too, because they hold its time back.
            if self.shared.config.is_following() {
                return Ok(self
                    .shared
                    .state()
                    .splits()
                    .map(|(split, ..)| split.clone())
                    .collect());
            }
        }
        Ok(self.shared.state().unread())
    }

    fn beginnings(&self) -> Positions {
        self.shared.state().beginnings()
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        let end = self.shared.state().end(split).filter(|_| self.bounded());
        Ok(self.reader(
            split,
            self.place(split, from)?,
            end.map_or(Purpose::Follow, Purpose::ReadTo),
        ))
    }

    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        let from = self.place(&slice.split, slice.from.as_ref())?;
        let to = KafkaPosition::decode(&slice.split, &slice.to)?;
        let began = self
            .shared
            .state()
            .watched
            .get(&slice.split)
            .and_then(|watch| watch.began.as_ref().map(KafkaPosition::number));
        // In this generation, the settings are those of the first read.
        let passes_all = began.is_none_or(|began| from.number() < began)
            && to.refused.is_none_or(|refused| refused < from.number());
        let end = from
            .offset
            .saturating_add_unsigned(slice.end().saturating_sub(from.number()));
        let rules = if to.third_rules {
            Rules::Third
        } else if to.second_rules {
            Rules::Second
        } else {
            Rules::First
        };
        let mut from = from;
        from.omits_version = to.version.is_none();
        Ok(self.reader(
            &slice.split,
            from,
            Purpose::Replay {
                end,
                passes_all,
                rules,
            },
        ))
    }

    fn decided(&self, positions: &Positions) {
        // `discover` reports a position of another source.
        drop(self.shared.state().take_decided(positions));
    }

    fn describe_records(&self, wanted: weir_records::schema::Wanted) {
        self.readers.decoder.describes.get_or_init(|| wanted);
    }

    fn mix_schemas(&self) {
        let mixes = &self.readers.decoder.mixes_schemas;
        mixes.store(true, Ordering::Relaxed);
    }

    fn watch_snapshots(&self) {
        self.readers.decoder.snapshots.watch();
    }

    fn watch_changes(&self, copies: CopiedTables) {
        *lock(&self.readers.decoder.truncates.copies) = Some(copies);
    }

    fn waiting_truncate(&self) -> Option<WaitingTruncate> {
        let (place, truncate) = self.readers.decoder.truncates.waiting.get()?;
        let state = self.shared.state();
        let mut decided = state.places.values();
        Some(WaitingTruncate {
            is_reached: decided
                .any(|it| it.partition == place.partition && it.number() == place.number()),
            ..truncate.clone()
        })
    }

    fn last_heartbeat(&self) -> Option<i64> {
        Some(self.heartbeat.load(Ordering::Relaxed)).filter(|time| *time > 0)
    }

    fn take_marks(&self) -> Vec<CopyMark> {
        let mut marks = self.readers.decoder.gaps.take_marks();
        marks.extend(self.shared.state().incomplete.take());
        marks
    }

    fn snapshots(&self) -> BTreeMap<String, SnapshotRows> {
        self.readers.decoder.snapshots.by_topic()
    }

    fn lag(&self) -> Option<u64> {
        self.shared.state().lag()
    }

    fn partitions(&self) -> Vec<PartitionLag> {
        self.shared.state().partitions(!self.bounded())
    }

    fn has_undecided_records(&self) -> bool {
        self.shared.state().has_undecided_records()
    }

    fn silence(&self) -> Option<Duration> {
        // A bounded run asks for the end offsets only once, and fails if a fetch fails.
        if self.bounded() {
            return None;
        }
        self.shared.state().silence()
    }

    fn blocked(&self) -> Vec<BlockedSplit> {
        self.shared.state().blocked(if self.bounded() {
            Duration::ZERO
        } else {
            HELD_AFTER
        })
    }

    async fn close(&self) {
        if let Err(error) = group::report(&self.shared).await {
            tracing::debug!(%error, "the last offsets were not reported to the consumer group");
        }
    }

    async fn probe(&self, replay_within: Option<Duration>) -> Result<Vec<String>, SourceError> {
        probe::probe(&self.shared, self.readers.registry.as_ref(), replay_within).await
    }

    async fn changed(&self) -> Result<(), SourceError> {
        self.shared.refreshed.notified().await;
        self.shared.state().failure.take().map_or(Ok(()), Err)
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        let described = match position {
            Some(position) => KafkaPosition::decode(split, position).map(|place| place.to_string()),
            None => self
                .shared
                .state()
                .place(split)
                .map(|place| place.partition.to_string()),
        };
        described.unwrap_or_else(|_| split.to_string())
    }
}
