//! Reads one partition from its position, and stops if the log no longer contains that position.

use std::pin::Pin;
use std::sync::Arc;

use async_trait::async_trait;
use weir_kafka::{Error, Fetch, Fetched, Isolation, Moment};
use weir_protocol::{Code, Position, SplitId};
use weir_records::source::{BatchLimits, Read, SourceError, SplitReader};

use super::brokers::{Client, coded};
use super::columns::Columns;
use super::cursor::Cursor;
use super::place::Place;
use super::{Shared, codes, survey};

/// Bytes that the readers of all partitions hold together, unless single batches are larger than
/// their share.
const ALL_FETCH_BYTES: usize = 16 * 1024 * 1024;
const MIN_FETCH_BYTES: usize = 64 * 1024;
const MAX_FETCH_BYTES: usize = 2 * 1024 * 1024;

/// How far a reader goes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    Follow,
    /// Up to this offset.
    ReadTo(i64),
    /// Re-reads a given number of records.
    Replay {
        records: u64,
    },
}

pub(super) struct KafkaReader {
    shared: Arc<Shared>,
    split: SplitId,
    place: Place,
    /// The offset at which it ends.
    end: Option<i64>,
    is_replay: bool,
    cursor: Cursor,
    /// Stored here, so that a cancelled read loses nothing.
    fetching: Option<Fetching>,
}

type Fetching = Pin<Box<dyn Future<Output = Result<Answer, SourceError>> + Send>>;

enum Answer {
    Records(Cursor),
    Nothing,
    /// The log begins here now.
    Overtaken(i64),
    /// The log has diverged from this offset on.
    Truncated(i64),
    Deleted,
}

impl KafkaReader {
    pub(super) fn new(shared: Arc<Shared>, split: SplitId, place: Place, purpose: Purpose) -> Self {
        let (end, is_replay) = match purpose {
            Purpose::Follow => (None, false),
            Purpose::ReadTo(end) => (Some(end), false),
            Purpose::Replay { records } => (Some(place.offset.saturating_add_unsigned(records)), true),
        };
        Self { shared, split, place, end, is_replay, cursor: Cursor::default(), fetching: None }
    }

    async fn fetch(&mut self) -> Result<Answer, SourceError> {
        let fetching = self.fetching.get_or_insert_with(|| {
            let (wanted, end) = (self.place.fetch(), self.end);
            let share = (ALL_FETCH_BYTES / self.shared.survey().partitions().max(1)).clamp(MIN_FETCH_BYTES, MAX_FETCH_BYTES);
            // Between two gaps a slice may have a single record.
            let is_short = end.is_some_and(|end| end - wanted.offset < 100);
            let bytes = if is_short { MIN_FETCH_BYTES } else { share } as i32;
            Box::pin(self.shared.brokers.ask(move |cluster| fetch(cluster, &wanted, end, bytes)))
        });
        let answer = fetching.await;
        self.fetching = None;
        answer
    }

    /// Continues at `next` if `abandon` lists exactly this loss.
    fn after_loss(&mut self, code: Code, what: &str, next: i64) -> Result<Read, SourceError> {
        let partition = &self.place.partition;
        let (what, entry) = (format!("{}: {what}", self.place), format!("{}/{}@{}", partition.topic, partition.index, self.place.number()));
        if self.is_replay {
            return Err(SourceError::stop(code, what));
        }
        if !self.shared.config.abandon.contains(&entry) {
            return Err(SourceError::stop(
                code,
                format!("{what}. To continue at offset {next}, add `abandon: [\"{entry}\"]` to the source"),
            ));
        }
        tracing::warn!(code = code.text, "{what}. Continuing at offset {next}, as configured in `abandon`");
        self.place.jump_to(next);
        Ok(Read::Skipped)
    }
}

fn fetch(cluster: &mut Client, wanted: &Fetch, end: Option<i64>, bytes: i32) -> Result<Answer, Error> {
    let Fetch { partition, offset, .. } = wanted;
    let behind = || Err(Error::unavailable(format!("the leader of {partition} has not caught up with offset {offset}")));
    let mut fetched = cluster.fetch(wanted, Isolation::Committed, bytes)?;
    if matches!(fetched, Fetched::Deleted) {
        std::thread::sleep(survey::METADATA_DELAY);
        fetched = cluster.fetch(wanted, Isolation::Committed, bytes)?;
    }
    match fetched {
        Fetched::Records { bytes, aborted, .. } if !bytes.is_empty() => Ok(Answer::Records(Cursor::new(bytes, aborted))),
        // A new leader briefly reports a lower stable offset. That is not the end.
        Fetched::Records { stable, .. } if end.is_some_and(|end| stable < end) => behind(),
        Fetched::Records { .. } => Ok(Answer::Nothing),
        Fetched::Diverged { end } => Ok(Answer::Truncated(end.min(*offset))),
        Fetched::Deleted => Ok(Answer::Deleted),
        Fetched::OutOfRange => {
            let mut ask = |moment| cluster.offsets(std::slice::from_ref(partition), moment).map(|found| found.get(partition).copied());
            match (ask(Moment::Earliest)?, ask(Moment::Latest)?) {
                (Some(start), _) if start > *offset => Ok(Answer::Overtaken(start)),
                (_, Some(stable)) => Ok(Answer::Truncated(stable.min(*offset))),
                (_, None) => behind(),
            }
        }
    }
}

#[async_trait]
impl SplitReader for KafkaReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let nothing = if self.end.is_some() { Read::End } else { Read::Idle };
        for has_fetched in [false, true] {
            let columns = Columns::new(&self.shared.config, &self.split, limits);
            let read = self.cursor.read(&mut self.place, self.end.unwrap_or(i64::MAX), columns);
            if let Some(read) = read.map_err(|error| coded(Error { message: format!("{}: {error}", self.place.partition), ..error }))? {
                return Ok(read);
            }
            self.cursor = Cursor::default();
            let end = self.end.or_else(|| self.shared.survey().end(&self.split));
            if has_fetched && self.end.is_some_and(|end| self.place.offset < end) {
                return Err(coded(Error::unavailable(format!("{}: the broker sent no complete batch", self.place))));
            }
            if has_fetched || end == Some(self.place.offset) {
                break;
            }
            match self.fetch().await? {
                Answer::Records(cursor) => self.cursor = cursor,
                Answer::Nothing => break,
                Answer::Overtaken(start) => {
                    return self.after_loss(codes::RECORDS_GONE, &format!("Kafka has deleted the records before offset {start}"), start);
                }
                Answer::Truncated(end) => {
                    return self.after_loss(
                        codes::LOG_TRUNCATED,
                        &format!("the log was truncated to offset {end} after Weir read it"),
                        end,
                    );
                }
                Answer::Deleted if self.shared.config.abandon.contains(&survey::entry_for_topic(&self.place.partition)) => {
                    return Ok(Read::End);
                }
                Answer::Deleted => return Err(survey::replaced(&self.place.partition)),
            }
        }
        Ok(nothing)
    }

    fn position(&self) -> Position {
        self.place.encode()
    }

    fn next_record(&self) -> u64 {
        self.place.number()
    }

    fn skipped(&self) -> u64 {
        self.place.skipped
    }
}
