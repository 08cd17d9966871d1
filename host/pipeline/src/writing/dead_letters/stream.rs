//! Dead letters for `weir worker`. A worker cannot end an epoch early, so it writes its dead
//! letters batch by batch, and keeps none.

use weir_protocol::{DeadLetter, PipelineId, Refusal, SinkId, SplitId};
use weir_records::source::MAX_UNDECODABLE_BYTES;
use weir_records::{Batch, Profile};

use super::lines::LetterBatches;
use super::{RefusedRecord, cut, shown};
use crate::base::clock;
use crate::base::letter_limits::{LetterCount, Limits};
use crate::base::stop::Stop;

/// The dead letter of one record that a worker or its sink has refused.
#[derive(Debug)]
pub struct Letter {
    fact: DeadLetter,
    value: RefusedRecord,
}

impl Letter {
    /// Creates the dead letter for the record at `index` of a batch that has `ends`. It appears
    /// under the number `record`.
    pub fn new(batch: &Batch, index: u32, record: u64, mut refusal: Refusal) -> Result<Self, Stop> {
        let value = RefusedRecord::of(batch, index)
            .ok_or_else(|| Stop::internal(format!("a batch of {} cannot be cut", batch.split)))?;
        refusal.reason.truncate(cut(&refusal.reason).len());
        Ok(Self {
            fact: DeadLetter {
                has_details: false,
                split: batch.split.clone(),
                record,
                refusals: vec![refusal],
                source_record: value.source_record,
                has_envelope: value.has_envelope(),
            },
            value,
        })
    }

    /// Keeps only the beginning of a record that is too long.
    #[must_use]
    pub fn shortened(mut self) -> Self {
        if let Some(bytes) = self
            .value
            .bytes
            .as_mut()
            .filter(|bytes| bytes.len() > MAX_UNDECODABLE_BYTES)
        {
            bytes.truncate(MAX_UNDECODABLE_BYTES);
            self.value.is_cut = true;
        }
        self
    }

    fn id(&self) -> (&SplitId, u64) {
        (&self.fact.split, self.fact.record)
    }
}

/// Turns dead letters into batches for their sink, and enforces the limits on their number.
#[derive(Debug)]
pub struct LetterStream {
    pipeline: PipelineId,
    sink: SinkId,
    limits: Limits,
    epoch: LetterCount,
    /// A description of the epoch's first dead letters, for an error message.
    first: String,
}

impl LetterStream {
    /// Creates an empty stream. `sink` is the dead-letter sink.
    pub fn new(pipeline: PipelineId, sink: SinkId, limits: Limits) -> Self {
        Self {
            pipeline,
            sink,
            limits,
            epoch: LetterCount::default(),
            first: String::new(),
        }
    }

    /// Counts `records` more records, and returns batches of the dead letters among them. `place`
    /// describes their split. Fails as soon as there are too many dead letters.
    pub fn add(
        &mut self,
        records: u64,
        mut letters: Vec<Letter>,
        place: &str,
        profile: &Profile,
    ) -> Result<Vec<Batch>, Stop> {
        self.epoch.records += records;
        if letters.is_empty() {
            return Ok(Vec::new());
        }
        letters.sort_by(|a, b| a.id().cmp(&b.id()));
        if self.epoch.letters == 0 {
            self.first = shown(letters.iter().map(|letter| letter.fact.clone()));
        }
        self.epoch.letters += letters.len() as u64;
        // Check only the count for now, because later records of the epoch may still lower the
        // share.
        self.check(LetterCount {
            records: u64::MAX,
            ..self.epoch
        })?;
        let mut batcher = LetterBatches::new(&self.pipeline, &self.sink, profile);
        let mut batches = Vec::new();
        for Letter { fact, value } in &letters {
            batches.extend(batcher.add(place, fact, value)?);
        }
        batches.extend(batcher.finish());
        Ok(batches)
    }

    /// Checks the limits for the whole epoch, and starts counting the next one. Call this before
    /// the epoch is prepared.
    pub fn end_epoch(&mut self) -> Result<(), Stop> {
        self.check(self.epoch)?;
        self.limits
            .decided(std::mem::take(&mut self.epoch), clock::now());
        Ok(())
    }

    fn check(&self, epoch: LetterCount) -> Result<(), Stop> {
        self.limits.allows(epoch, clock::now()).map_err(|too_many| {
            Stop::too_many_letters(&too_many.describe(&self.limits), &self.first)
        })
    }
}
