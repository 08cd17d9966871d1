//! A queue as a source with one split. A position is the number of the next record.

use std::collections::VecDeque;
use std::sync::Arc;

use async_trait::async_trait;
use weir_ledger::codes::LEDGER_UNAVAILABLE;
use weir_ledger::queues::{Queue, Queues};
use weir_protocol::{Position, Positions, SplitId};
use weir_records::batch::Metadata;
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader, Stage};
use weir_records::{Format, Input};
use weir_steps::output::{self, Entry};
use weir_steps::route::TableReader;

use crate::base::codes;

const RECORDS_PER_READ: u64 = 250;

/// Encodes a record as a replay queue in the ledger stores it.
pub fn encode(value: Option<&[u8]>, metadata: Option<Metadata<'_>>) -> Vec<u8> {
    // Bytes and numbers cannot fail to serialize.
    postcard::to_vec(&Entry {
        value,
        metadata,
        rejected: None,
    })
    .unwrap_or_default()
}

/// Reads the table's name from a record that [`encode`] has written.
pub fn table_of(record: &[u8], reader: &mut TableReader) -> Result<String, String> {
    let entry: Entry<'_> = postcard::from_bytes(record).map_err(|error| error.to_string())?;
    reader.read(entry.value, || entry.metadata.as_ref()?.key, str::to_owned)
}

/// A source that reads a replay queue. It ends at the records that were waiting when it was
/// created.
#[derive(Clone)]
pub struct QueueSource {
    /// The queue, as it was when the source was created.
    pub queue: Queue,
    /// The ledger that holds the queue's records.
    pub store: Arc<dyn Queues>,
}

impl std::fmt::Debug for QueueSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.queue.fmt(f)
    }
}

impl QueueSource {
    /// The format of the queue's records.
    pub fn input(&self) -> Input {
        serde_json::from_str(&self.queue.format).unwrap_or(Input {
            format: Format::Opaque,
            columns: Vec::new(),
        })
    }

    fn damaged(&self) -> SourceError {
        SourceError::stop(
            codes::RANGE_GONE,
            format!("the ledger no longer has the records of {}", self.queue.id),
        )
    }
}

#[async_trait]
impl Source for QueueSource {
    fn identity(&self) -> String {
        super::identity(&self.queue.pipeline)
    }

    fn bounded(&self) -> bool {
        true
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        serde_json::from_str(&self.queue.format).map_err(|_| self.damaged())
    }

    async fn discover(&mut self, _: &Positions) -> Result<Vec<SplitId>, SourceError> {
        Ok(vec![
            super::split_name(&self.queue.id)
                .try_into()
                .map_err(|_| self.damaged())?,
        ])
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        let decided = from
            .map_or(Ok(0), |from| from.0[..].try_into().map(u64::from_le_bytes))
            .map_err(|_| self.damaged())?;
        let next = decided.max(self.queue.waiting.start);
        Ok(Box::new(QueueReader {
            source: self.clone(),
            split: split.clone(),
            next,
            skipped: next - decided,
            fetched: VecDeque::new(),
        }))
    }

    async fn changed(&self) -> Result<(), SourceError> {
        std::future::pending().await
    }

    fn describe(&self, _: &SplitId, _: Option<&Position>) -> String {
        if super::has_fixed_rows(&self.queue) {
            return "the rows that `weir compare --fix` has read from the source".to_owned();
        }
        format!("the replayed {}", self.identity())
    }
}

struct QueueReader {
    source: QueueSource,
    split: SplitId,
    next: u64,
    /// The number of records directly before `next` that a rewind has dropped.
    skipped: u64,
    fetched: VecDeque<Vec<u8>>,
}

#[async_trait]
impl SplitReader for QueueReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let QueueSource { queue, store } = &self.source;
        if self.fetched.is_empty() && self.next < queue.waiting.end {
            let count = RECORDS_PER_READ.min(queue.waiting.end - self.next);
            let read = store.read(&queue.id, self.next..self.next + count).await;
            let bodies = read
                .map_err(|error| SourceError::new(LEDGER_UNAVAILABLE, error.to_string(), true))?;
            self.fetched = Some(bodies)
                .filter(|bodies| bodies.len() as u64 == count)
                .ok_or_else(|| self.source.damaged())?
                .into();
        }
        let entries: Result<Vec<Entry<'_>>, _> = self
            .fetched
            .iter()
            .map(|body| postcard::from_bytes(body))
            .collect();
        let entries = entries.map_err(|_| self.source.damaged())?;
        let (read, count) = output::cut(
            entries.into_iter(),
            (&self.split, self.next),
            limits,
            || self.source.identity(),
        );
        self.fetched.drain(..count);
        self.next += count as u64;
        self.skipped = 0;
        Ok(read)
    }

    fn position(&self) -> Position {
        Position(self.next.to_le_bytes().to_vec().into())
    }

    fn next_record(&self) -> u64 {
        self.next
    }

    fn skipped(&self) -> u64 {
        self.skipped
    }

    /// A queued record has passed the steps, and is refused only if it is too long for the sink.
    fn refusal_stage(&self) -> Stage {
        Stage::AfterSteps
    }
}
