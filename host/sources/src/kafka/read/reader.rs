//! Reads one partition from its position, and stops if the log no longer contains that position.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use weir_formats::decode::changes::Rules;
use weir_kafka::{Error, ErrorKind};
use weir_protocol::{Position, SplitId};
use weir_records::Batch;
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader};

use super::Readers;
use super::columns::Columns;
use super::cursor::{Cursor, Obstacle};
use super::fetch::{Answer, fetch};
use crate::kafka::codes;
use crate::kafka::codes::coded;
use crate::kafka::decode::convert::{Buffers, Converter, Reading};
use crate::kafka::decode::halt::Halt;
use crate::kafka::partitions::Shared;
use crate::kafka::partitions::losses::{self, Loss};
use crate::kafka::partitions::state::{PartitionState, Trouble};
use crate::kafka::partitions::topics::{self, Fate};
use crate::kafka::position::KafkaPosition;

/// Bytes that the readers of all partitions hold together, unless single batches are larger than
/// their share.
const ALL_FETCH_BYTES: usize = 16 * 1024 * 1024;
const MIN_FETCH_BYTES: usize = 64 * 1024;
const MAX_FETCH_BYTES: usize = 2 * 1024 * 1024;
/// How long a fetch or the registry keeps a lane from the other partitions. The request then goes
/// on without the lane.
const LANE_PATIENCE: Duration = Duration::from_secs(2);

/// How far a reader goes.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Purpose {
    Follow,
    /// Up to this offset.
    ReadTo(i64),
    /// Re-reads records up to this offset.
    Replay {
        end: i64,
        /// Whether the first read passed on the values that cannot be rewritten, as Weir 0.2.0 did,
        /// or had other settings. Leaving them out now would lose them unnoticed.
        passes_all: bool,
        /// Those of the first read.
        rules: Rules,
    },
}

pub(crate) struct KafkaReader {
    shared: Arc<Shared>,
    readers: Arc<Readers>,
    split: SplitId,
    place: KafkaPosition,
    purpose: Purpose,
    spans_gaps: bool,
    cursor: Cursor,
    buffers: Option<Box<Buffers>>,
    /// Stored here, so that a cancelled read loses nothing.
    fetching: Option<Fetching>,
}

pub(super) type Fetching = Pin<Box<dyn Future<Output = Result<Answer, SourceError>> + Send>>;

impl KafkaReader {
    pub(crate) fn new(
        shared: Arc<Shared>,
        readers: Arc<Readers>,
        split: SplitId,
        place: KafkaPosition,
        purpose: Purpose,
    ) -> Self {
        let buffers = Buffers::new(&shared.config).map(Box::new);
        Self {
            shared,
            readers,
            split,
            place,
            purpose,
            spans_gaps: false,
            cursor: Cursor::default(),
            buffers,
            fetching: None,
        }
    }

    /// The offset at which it ends.
    fn end(&self) -> Option<i64> {
        match self.purpose {
            Purpose::Follow => None,
            Purpose::ReadTo(end) | Purpose::Replay { end, .. } => Some(end),
        }
    }

    fn watch<T>(&self, look: impl FnOnce(&mut PartitionState) -> T) -> Option<T> {
        self.shared.state().watched.get_mut(&self.split).map(look)
    }

    /// Reads from the last fetch.
    fn read_fetched(&mut self, limits: &BatchLimits) -> Result<Option<Read>, Obstacle> {
        let end = self.end().unwrap_or(i64::MAX);
        let passes_all = matches!(
            self.purpose,
            Purpose::Replay {
                passes_all: true,
                ..
            }
        );
        let config = &self.shared.config;
        let Readers {
            decoder, registry, ..
        } = &*self.readers;
        let reading = if let Purpose::Replay { rules, .. } = self.purpose {
            Reading::Replay(rules)
        } else {
            Reading::First
        };
        let converter = self.buffers.as_deref_mut().map(|buffers| Converter {
            config,
            decoder,
            registry: registry.as_ref(),
            buffers,
            reading,
        });
        self.cursor.read(
            &mut self.place,
            end,
            self.spans_gaps,
            Columns::new(decoder, converter, passes_all, &self.split, limits),
        )
    }

    /// Waits until the source's `rate` allows some records, and reads at most that many.
    async fn read_at_pace(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let readers = self.readers.clone();
        let Some(pace) = &readers.pace else {
            return self.read_now(limits).await;
        };
        let limits = BatchLimits {
            records: pace.due(limits.records.into()).await as u32,
            ..*limits
        };
        let read = self.read_now(&limits).await?;
        match &read {
            Read::Batch(batch) => pace.took(batch.count.into()),
            Read::Undecodable(_) => pace.took(1),
            Read::Skipped | Read::Idle | Read::End => {}
        }
        Ok(read)
    }

    async fn read_now(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let read = match self.read_fetched(limits) {
            Ok(Some(read)) => return Ok(read),
            Ok(None) => {
                self.cursor = Cursor::default();
                Box::pin(self.read_on(limits)).await
            }
            Err(obstacle) => Box::pin(self.after_obstacle(obstacle, limits)).await,
        };
        match read {
            // The other partitions go on, and the state shows this one.
            Err(error) if error.retry && self.end().is_none() => {
                self.watch(|watch| Trouble::note(&mut watch.failed_fetch, error));
                Ok(Read::Idle)
            }
            read => read,
        }
    }

    /// Fetches once, and reads from that.
    async fn read_on(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let nothing = if self.end().is_some() {
            Read::End
        } else {
            Read::Idle
        };
        let before = self.place.offset;
        let end = self.end().or_else(|| self.shared.state().end(&self.split));
        if end == Some(before) {
            self.watch(|watch| watch.failed_fetch = None);
            return Ok(nothing);
        }
        let read = match self.fetch().await.transpose()? {
            None => return Ok(nothing),
            Some(Answer::Nothing) => Some(nothing),
            Some(Answer::Lost(loss)) => return self.after_loss(loss).await,
            Some(Answer::NoTopic) => return self.without_topic().await,
            Some(Answer::Records(cursor)) => {
                self.cursor = cursor;
                match self.read_fetched(limits) {
                    Ok(None) if end.is_some_and(|end| self.place.offset >= end) => Some(nothing),
                    Ok(None) if self.place.offset > before => Some(Read::Skipped),
                    Ok(read) => read,
                    Err(obstacle) => Some(self.after_obstacle(obstacle, limits).await?),
                }
            }
        };
        let read = read.ok_or_else(|| {
            coded(Error::unavailable(format!(
                "{}: the broker sent no complete batch",
                self.place
            )))
        })?;
        self.watch(|watch| watch.failed_fetch = None);
        Ok(read)
    }

    /// `None`: the answer is not here yet, and the lane should read other partitions meanwhile.
    async fn fetch(&mut self) -> Option<Result<Answer, SourceError>> {
        let follows = self.end().is_none();
        let mut patience = LANE_PATIENCE;
        if follows && self.fetching.is_none() {
            let slow = self
                .readers
                .slow_fetches()
                .remove(&self.split)
                .filter(|(place, _)| *place == self.place);
            let (is_down, has_failed) =
                self.watch(|watch| (watch.is_down(), watch.failed_fetch.is_some()))?;
            if is_down && slow.is_none() {
                return None;
            }
            patience = if has_failed || slow.is_some() {
                Duration::ZERO
            } else {
                patience
            };
            self.fetching = slow.map(|(_, fetching)| fetching);
        }
        let end = self.end();
        let fetching = self.fetching.get_or_insert_with(|| {
            let state = self.shared.state();
            let wanted = self.place.fetch(state.marks.real(&self.place.partition));
            let share = (ALL_FETCH_BYTES / state.watched.len().max(1))
                .clamp(MIN_FETCH_BYTES, MAX_FETCH_BYTES);
            // A slice may have a single record.
            let is_short = end.is_some_and(|end| end - wanted.offset < 100);
            let bytes = if is_short { MIN_FETCH_BYTES } else { share } as i32;
            Box::pin(
                self.shared
                    .brokers
                    .ask(move |cluster| fetch(cluster, &wanted, end, bytes)),
            )
        });
        let answer = if follows {
            tokio::time::timeout(patience, fetching).await.ok()
        } else {
            Some(fetching.await)
        };
        if let Some(slow) = self.fetching.take().filter(|_| answer.is_none()) {
            // The lane may close this reader before the split's next turn.
            self.readers
                .slow_fetches()
                .insert(self.split.clone(), (self.place.clone(), slow));
            let waiting = coded(Error::unavailable(
                "the partition's leader has not responded to the last fetch",
            ));
            self.watch(|watch| Trouble::prolong(&mut watch.failed_fetch, waiting));
        }
        answer
    }

    /// Continues behind a loss if an operator has accepted exactly this one.
    async fn after_loss(&mut self, loss: Loss) -> Result<Read, SourceError> {
        let Loss { code, what, .. } = &loss;
        if matches!(self.purpose, Purpose::Replay { .. }) {
            return Err(SourceError::stop(*code, format!("{}: {what}", self.place)));
        }
        let Some(next) = losses::accepted_next(&self.shared.config, &self.place) else {
            return Err(losses::error(&self.shared, &self.split, &self.place, loss).await);
        };
        tracing::info!(
            code = code.text,
            "{}: {what}. Continuing at offset {next}, as an operator has answered",
            self.place
        );
        self.place.jump_to(next);
        Ok(Read::Skipped)
    }

    /// Reads on once the registry has sent the schemas of the next record's value and key.
    async fn after_obstacle(
        &mut self,
        mut obstacle: Obstacle,
        limits: &BatchLimits,
    ) -> Result<Read, SourceError> {
        loop {
            let (wanted, is_needed) = match obstacle {
                Obstacle::Batch(error) => return self.after_bad_batch(error).await,
                Obstacle::Record(halt) => match *halt {
                    Halt::Stop(error) => return Err(error),
                    Halt::Truncate => return Ok(Read::Idle),
                    Halt::NeedsSchema(wanted) => (wanted, true),
                    Halt::WantsSchema(wanted) => (wanted, false),
                },
            };
            if let Some(registry) = &self.readers.registry
                && let Err(error) = registry
                    .load(
                        &wanted,
                        (self.end().is_none() || !is_needed).then_some(LANE_PATIENCE),
                    )
                    .await
                && is_needed
            {
                // The next read begins with a fetch, so it pauses as after any failure.
                self.cursor = Cursor::default();
                return Err(SourceError {
                    message: format!("{}: {error}", self.place),
                    ..error
                });
            }
            match self.read_fetched(limits) {
                Ok(read) => return Ok(read.unwrap_or(Read::Skipped)),
                Err(next) => obstacle = next,
            }
        }
    }

    async fn after_bad_batch(&mut self, error: Error) -> Result<Read, SourceError> {
        self.cursor = Cursor::default();
        match error.kind {
            ErrorKind::Unreadable { last_offset } => {
                self.after_loss(Loss {
                    code: codes::UNREADABLE,
                    what: error.message,
                    next: last_offset.saturating_add(1),
                })
                .await
            }
            _ => Err(coded(Error {
                message: format!("{}: {error}", self.place.partition),
                ..error
            })),
        }
    }

    /// Notices records without a record key in a topic with several partitions. Their producer
    /// spreads the records of one row over the partitions, so they have no order.
    fn check_order(&self, batch: &Batch) {
        let topic = &self.place.partition.topic;
        let has_several = || {
            let state = self.shared.state();
            let mut partitions = state.watched.values().map(|watch| &watch.partition);
            partitions.any(|it| it.topic == *topic && it.index > 0)
        };
        if batch
            .keys
            .as_ref()
            .is_none_or(|keys| !keys.absent.is_empty())
            && has_several()
        {
            let message = format!(
                "topic {topic} has several partitions, and records without a record key, so an \
                 older record can replace a newer one in an upsert. Set the sink's `version`, for \
                 example to a field from `metadata: {{ version: __version }}`, or let the producer \
                 set record keys"
            );
            let traps = &self.readers.decoder.traps;
            traps.suspect(format!("records without keys in {topic}"), message);
        }
    }

    /// No broker knew the topic. That may pass.
    async fn without_topic(&mut self) -> Result<Read, SourceError> {
        let shared = &*self.shared;
        let partition = &self.place.partition;
        let is_gone = if self.end().is_some() {
            let real = shared.state().marks.real(partition);
            !matches!(
                topics::fates(shared, vec![real]).await?.as_slice(),
                [Fate::Exists(_)]
            )
        } else {
            shared.misses_a_topic.notify_one();
            self.watch(|watch| watch.is_deleted) == Some(true)
        };
        if !is_gone {
            return Err(coded(Error::unavailable(format!(
                "the brokers do not list topic {}",
                partition.topic
            ))));
        }
        let state = shared.state();
        let is_read = state
            .last_known_end(&self.split)
            .is_some_and(|end| end <= self.place.offset);
        match self.purpose {
            Purpose::Follow if is_read => Ok(Read::Idle),
            _ if shared
                .config
                .is_answered(&losses::deletion(&partition.topic, partition.id)) =>
            {
                Ok(Read::End)
            }
            _ => Err(losses::replaced(
                shared,
                &state,
                &[(partition.topic.clone(), partition.id)],
            )),
        }
    }
}

#[async_trait]
impl SplitReader for KafkaReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        // A repair is not slowed down, because later commits wait for it.
        let read = match (&self.purpose, &self.readers.pace) {
            (Purpose::Replay { .. }, _) => return self.read_now(limits).await,
            (_, None) => self.read_now(limits).await?,
            (_, Some(_)) => Box::pin(self.read_at_pace(limits)).await?,
        };
        if let Read::Batch(batch) = &read
            && self.shared.config.needs_order
        {
            self.check_order(batch);
        }
        self.readers.decoder.traps.check().map(|()| read)
    }

    fn position(&self) -> Position {
        self.place.encode()
    }

    fn next_record(&self) -> u64 {
        self.place.number()
    }

    fn span_gaps(&mut self) {
        self.spans_gaps = true;
    }

    fn skipped(&self) -> u64 {
        self.place.skipped
    }
}
