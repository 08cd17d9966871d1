//! Reads Apache Kafka topics. A split is a partition of a topic with a specific id, and a record's
//! number is its offset. Positions come only from the ledger; Weir joins no consumer group.
//!
//! Modules in reading order: `config` holds the keys, and `place` is a position. `survey` tracks
//! partitions and their ends. `reader` reads one partition, with `cursor` for one fetch and
//! `columns` for one batch. `group` reports offsets for lag tools, `probe` serves
//! `check --connect`, and `brokers` and `network` manage connections.

mod brokers;
pub mod codes;
mod columns;
mod config;
mod cursor;
mod group;
mod network;
mod place;
mod probe;
mod reader;
mod survey;

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use weir_protocol::{Position, Positions, Slice, SplitId};
use weir_records::Input;
use weir_records::source::{Source, SourceError, SplitReader};

use crate::SourceKind as _;
use brokers::Brokers;
pub use config::KafkaSourceConfig;
pub use network::{Socket, Sockets};
use place::Place;
use reader::{KafkaReader, Purpose};
use survey::Survey;

/// The timeout for the first response. It is shorter than the source timeout of
/// `weir check --connect`.
const PREPARE_LIMIT: Duration = Duration::from_secs(5);

struct KafkaSource {
    shared: Arc<Shared>,
    /// These tasks update the survey and the group after the first discovery. They end with the
    /// source.
    tasks: JoinSet<()>,
}

/// State shared by the source, its readers and its tasks.
struct Shared {
    config: KafkaSourceConfig,
    brokers: Arc<Brokers>,
    survey: Mutex<Survey>,
    surveyed: Notify,
}

impl Shared {
    fn survey(&self) -> MutexGuard<'_, Survey> {
        self.survey.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KafkaSource {
    fn new(config: &KafkaSourceConfig, folder: &Path) -> Result<Self, SourceError> {
        let brokers = Brokers::new(config, folder)?;
        let shared = Shared { config: config.clone(), brokers, survey: Mutex::default(), surveyed: Notify::new() };
        Ok(Self { shared: Arc::new(shared), tasks: JoinSet::new() })
    }

    fn reader(&self, split: &SplitId, from: Option<&Position>, purpose: Purpose) -> Result<Box<dyn SplitReader>, SourceError> {
        let place = match from {
            Some(position) => Place::decode(split, position)?,
            None => self.shared.survey().place(split)?,
        };
        Ok(Box::new(KafkaReader::new(self.shared.clone(), split.clone(), place, purpose)))
    }
}

#[async_trait]
impl Source for KafkaSource {
    /// Omits addresses and topics, because each position names its topic by a globally unique id.
    fn identity(&self) -> String {
        "kafka".to_owned()
    }

    fn bounded(&self) -> bool {
        !self.shared.config.follow
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        let Shared { config, brokers, .. } = &*self.shared;
        brokers.ask_within(PREPARE_LIMIT, |cluster| cluster.identify()).await?;
        Ok(Input { format: config.format(), columns: config.columns.clone() })
    }

    async fn discover(&mut self, known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        if self.tasks.is_empty() {
            self.shared.survey().take_decided(known)?;
            survey::first_look(&self.shared, known.is_empty()).await?;
            if self.shared.config.follow {
                self.tasks.spawn(survey::keep_looking(self.shared.clone()));
            }
            self.tasks.spawn(group::keep_reporting(self.shared.clone()));
            // A window must know the empty partitions too, because they hold its time back.
            if self.shared.config.follow {
                return Ok(self.shared.survey().splits().map(|(split, ..)| split.clone()).collect());
            }
        }
        Ok(self.shared.survey().unread())
    }

    fn beginnings(&self) -> Positions {
        self.shared.survey().beginnings()
    }

    async fn open(&self, split: &SplitId, from: Option<&Position>) -> Result<Box<dyn SplitReader>, SourceError> {
        let end = self.shared.survey().end(split).filter(|_| self.bounded());
        self.reader(split, from, end.map_or(Purpose::Follow, Purpose::ReadTo))
    }

    async fn replay(&self, slice: &Slice) -> Result<Box<dyn SplitReader>, SourceError> {
        self.reader(&slice.split, slice.from.as_ref(), Purpose::Replay { records: slice.records })
    }

    fn decided(&self, positions: &Positions) {
        // `discover` reports a position of another source.
        drop(self.shared.survey().take_decided(positions));
    }

    fn lag(&self) -> Option<u64> {
        self.shared.survey().lag()
    }

    async fn close(&self) {
        if let Err(error) = group::report(&self.shared).await {
            tracing::debug!(%error, "the last offsets were not reported to the group");
        }
    }

    async fn probe(&self, replay_within: Option<Duration>) -> Result<Vec<String>, SourceError> {
        probe::probe(&self.shared, replay_within).await
    }

    async fn changed(&self) -> Result<(), SourceError> {
        self.shared.surveyed.notified().await;
        self.shared.survey().failure.take().map_or(Ok(()), Err)
    }

    fn describe(&self, split: &SplitId, position: Option<&Position>) -> String {
        let described = match position {
            Some(position) => Place::decode(split, position).map(|place| place.to_string()),
            None => self.shared.survey().place(split).map(|place| place.partition.to_string()),
        };
        described.unwrap_or_else(|_| split.to_string())
    }
}
