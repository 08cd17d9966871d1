//! Reads a few records of a source without running its pipeline, for commands that preview or check
//! them.

use std::ops::RangeInclusive;
use std::time::Duration;

use weir_ledger::{LedgerError, LedgerReader};
use weir_protocol::{PipelineFacts, PipelineId, PipelineState, Positions, SplitId};
use weir_records::source::{
    BatchLimits, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, MAX_RECORD_BYTES, Read, Source, SourceError,
    SplitReader, Undecodable,
};
use weir_records::{Batch, Column, Input};

use crate::clock;
use crate::evaluate::Record;

/// How long a source may take to report its format, and again to give its records.
pub const TIME_LIMIT: Duration = Duration::from_secs(10);
/// The host's largest batch, which is the limit for each read of a sample.
pub(crate) const LIMITS: BatchLimits = BatchLimits {
    bytes: MAX_BATCH_BYTES,
    record_bytes: MAX_RECORD_BYTES,
    records: MAX_BATCH_RECORDS,
    ends: true,
};
/// The pause before splits that had no records are read again.
const PAUSE: Duration = Duration::from_millis(500);

/// Prepares a source and returns its format, or `None` after [`TIME_LIMIT`]. That happens while a
/// followed CSV source waits for its first file.
pub async fn prepare(source: &mut dyn Source) -> Result<Option<Input>, SourceError> {
    tokio::time::timeout(TIME_LIMIT, source.prepare())
        .await
        .ok()
        .transpose()
}

/// The splits and positions at which the next run would continue reading.
pub struct Unread {
    /// The splits that may have records, in reading order.
    pub splits: Vec<SplitId>,
    /// The position at which reading continues in each split. A split without one is read from its
    /// start.
    pub positions: Positions,
}

impl Unread {
    /// Discovers what a prepared source has left to read. `decided` holds the source's own
    /// positions, without the part that steps add.
    pub async fn of(source: &mut dyn Source, decided: &Positions) -> Result<Self, SourceError> {
        source.recall(decided, None);
        let splits = source.discover(decided).await?;
        let positions = source
            .beginnings()
            .into_iter()
            .chain(decided.clone())
            .chain(source.corrections(decided))
            .collect();
        Ok(Self { splits, positions })
    }
}

/// The source's own positions after a pipeline's newest decision.
pub fn decided(facts: Option<&PipelineFacts>) -> Positions {
    let state = facts.and_then(|facts| PipelineState::from_facts(facts).ok());
    state
        .map(|state| weir_steps::position::all_of_source(state.positions()))
        .unwrap_or_default()
}

/// The source's own positions of all splits that the ledger lists as finished.
pub async fn finished(
    ledger: &dyn LedgerReader,
    pipeline: &PipelineId,
) -> Result<Positions, LedgerError> {
    let mut all = Positions::new();
    loop {
        let page = ledger.finished(pipeline, all.keys().next_back()).await?;
        if page.is_empty() {
            return Ok(all);
        }
        all.extend(weir_steps::position::all_of_source(&page));
    }
}

/// How many records a sample should have, and whether to wait for them.
pub struct SampleSize {
    /// Reading stops once the sample has the range's start, and never exceeds its end.
    pub records: RangeInclusive<usize>,
    /// Whether to wait for splits that have no records yet.
    pub waits: bool,
}

/// Reads the next batch of a bounded split, or its next undecodable record. At the end of the
/// split, it returns `None`, and sets `reader` to `None`.
pub async fn next_batch(
    reader: &mut Option<Box<dyn SplitReader>>,
) -> Result<Option<Result<Batch, Box<Undecodable>>>, SourceError> {
    while let Some(open) = reader {
        match open.read(&LIMITS).await? {
            Read::Batch(batch) => return Ok(Some(Ok(batch))),
            Read::Undecodable(record) => return Ok(Some(Err(Box::new(record)))),
            Read::Skipped => {}
            Read::Idle => clock::sleep(PAUSE).await,
            Read::End => *reader = None,
        }
    }
    Ok(None)
}

/// Records in reading order, and the schema of the first ones.
#[derive(Default)]
pub struct Sample(
    pub Vec<Result<Record, Box<Undecodable>>>,
    pub Option<std::sync::Arc<weir_records::schema::Schema>>,
);

impl Sample {
    /// Reads a prepared source from its beginning, for at most [`TIME_LIMIT`].
    pub async fn read(source: &mut dyn Source, wanted: &SampleSize) -> Result<Self, SourceError> {
        let mut sample = Self::default();
        tokio::time::timeout(TIME_LIMIT, sample.read_splits(source, wanted))
            .await
            .unwrap_or(Ok(()))?;
        Ok(sample)
    }

    /// Reads the next batch of a bounded split. At the end of the split, the sample is empty and
    /// `reader` is set to `None`.
    pub async fn next(reader: &mut Option<Box<dyn SplitReader>>) -> Result<Self, SourceError> {
        Ok(match next_batch(reader).await? {
            Some(Ok(batch)) => {
                let records = batch.values().map(|value| Ok(value.map(Vec::from)));
                Self(records.collect(), batch.schema)
            }
            Some(Err(record)) => Self(vec![Err(record)], None),
            None => Self::default(),
        })
    }

    /// The records that the source could decode.
    pub fn decoded(&self) -> Column {
        self.0.iter().flatten().map(Option::as_deref).collect()
    }

    async fn read_splits(
        &mut self,
        source: &mut dyn Source,
        wanted: &SampleSize,
    ) -> Result<(), SourceError> {
        let mut idle = Vec::new();
        for split in source.discover(&Positions::new()).await? {
            let reader = source.open(&split, source.beginnings().get(&split)).await?;
            if let Some(reader) = self.read_split(reader, wanted).await?
                && wanted.waits
            {
                idle.push(reader);
            }
            if self.0.len() >= *wanted.records.start() {
                return Ok(());
            }
        }
        while !idle.is_empty() {
            clock::sleep(PAUSE).await;
            let before = self.0.len();
            for reader in std::mem::take(&mut idle) {
                idle.extend(self.read_split(reader, wanted).await?);
            }
            if before > 0 && self.0.len() == before {
                break;
            }
        }
        Ok(())
    }

    /// Adds records of one split to the sample. Returns the reader if the split is idle and the
    /// sample still needs records.
    async fn read_split(
        &mut self,
        mut reader: Box<dyn SplitReader>,
        wanted: &SampleSize,
    ) -> Result<Option<Box<dyn SplitReader>>, SourceError> {
        while self.0.len() < *wanted.records.start() {
            let records = (wanted.records.end() - self.0.len()) as u32;
            match reader.read(&BatchLimits { records, ..LIMITS }).await? {
                Read::Batch(batch) => {
                    self.0
                        .extend(batch.values().map(|value| Ok(value.map(Vec::from))));
                    self.1 = self.1.take().or(batch.schema);
                }
                Read::Undecodable(record) => self.0.push(Err(Box::new(record))),
                Read::Skipped => {}
                Read::Idle => return Ok(Some(reader)),
                Read::End => break,
            }
        }
        Ok(None)
    }
}
