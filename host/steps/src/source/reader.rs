//! Reads a split through the steps, and numbers their output.

use std::collections::VecDeque;
use std::sync::Arc;

use async_trait::async_trait;
use weir_protocol::{Position, SplitId};
use weir_records::source::{
    BatchLimits, EventTimes, MAX_BATCH_BYTES, MAX_BATCH_RECORDS, Read, SourceError, SplitReader,
    Stage, Undecodable,
};
use weir_records::{Batch, Column, Framing};

use super::{Chains, Intake, Stepped};
use crate::output::{self, Entry};
use crate::position::{self, Numbers};

pub(super) struct SteppedReader {
    inner: Box<dyn SplitReader>,
    chains: Arc<Chains>,
    intake: Arc<Intake>,
    /// The split, for messages.
    place: String,
    next: u64,
    /// In a replay: the source's number of the record after the slice.
    end: Option<u64>,
    pending: Option<Pending>,
    times: Option<EventTimes>,
    /// The stage of the last record that was refused.
    refusal_stage: Stage,
}

/// What one input batch became, as far as it is not handed out.
struct Pending {
    input: Batch,
    values: Column,
    /// In input order: the input's index, and the index in `values` or the reason of a rejection.
    left: VecDeque<(u32, Result<u32, String>)>,
    /// The times of the values that are left.
    times: std::vec::IntoIter<Result<(i64, u32), String>>,
}

impl SteppedReader {
    pub(super) fn new(
        source: &Stepped,
        split: &SplitId,
        mut inner: Box<dyn SplitReader>,
        from: Option<Numbers>,
        end: Option<u64>,
    ) -> Self {
        let next = from.map_or_else(
            || inner.next_record().saturating_sub(inner.skipped()),
            |from| from.output,
        );
        // The output has numbers of its own.
        if end.is_none() {
            inner.span_gaps();
        }
        Self {
            inner,
            chains: source.chains.clone(),
            intake: source.intake.clone(),
            place: source.inner.describe(split, None),
            next,
            end,
            pending: None,
            times: None,
            refusal_stage: Stage::Undecoded,
        }
    }

    /// Returns the output if it is one batch as it is. Any other becomes pending.
    async fn apply(
        &mut self,
        mut input: Batch,
        limits: &BatchLimits,
    ) -> Result<Option<Batch>, SourceError> {
        let (passed, times) = self.chains.apply(&mut input).await?;
        self.times = times;
        let fits = (1..=limits.records).contains(&passed.values.count())
            && passed.values.bytes.len() <= limits.bytes.min(limits.record_bytes);
        if fits
            && passed.rejected.is_empty()
            && passed.values.absent.is_empty()
            && input.metadata(0).is_none()
            && input.schemas.is_none()
        {
            let batch = Batch::new(
                input.split,
                self.next,
                passed.values.count(),
                Framing::Bare,
                passed.values.bytes,
                Some(passed.values.ends),
            );
            self.next += u64::from(batch.count);
            return Ok(Some(Batch {
                schema: input.schema,
                ..batch
            }));
        }
        let times = self
            .times
            .as_mut()
            .map(|times| std::mem::take(&mut times.of_batch))
            .unwrap_or_default()
            .into_iter();
        let rejected = passed
            .rejected
            .into_iter()
            .map(|rejection| (rejection.index, Err(rejection.reason)));
        let mut left: Vec<_> = passed
            .origins
            .into_iter()
            .zip((0..).map(Ok))
            .chain(rejected)
            .collect();
        left.sort_by_key(|(origin, _)| *origin);
        self.pending = (!left.is_empty()).then(|| Pending {
            input,
            values: passed.values,
            left: left.into(),
            times,
        });
        Ok(None)
    }

    fn hand_out(&mut self, limits: &BatchLimits) -> Option<Read> {
        let Pending {
            input,
            values,
            left,
            times,
        } = self.pending.as_mut()?;
        let mut entries = left.iter().map(|(origin, output)| match output {
            Ok(index) => Entry {
                value: values.value(*index),
                metadata: input.metadata(*origin),
                rejected: None,
            },
            Err(reason) => Entry {
                value: input.value(*origin),
                metadata: input.metadata(*origin),
                rejected: Some(reason),
            },
        });
        let record = input.number(left.front()?.0);
        let (mut read, count) =
            output::cut(entries.clone(), (&input.split, self.next), limits, || {
                format!("record {record} of {}", self.place)
            });
        if matches!(read, Read::Undecodable(_))
            && let Some(refused) = entries.next()
        {
            self.refusal_stage = refused.refusal_stage();
        }
        // A rewind to an offset must know from which record each dead letter came.
        if input.metadata(0).is_some() {
            match &mut read {
                Read::Batch(batch) => {
                    let origins = left.iter().take(count);
                    batch.source_records =
                        Some(origins.map(|(origin, _)| input.number(*origin)).collect());
                }
                Read::Undecodable(bad) => bad.source_record = Some(record),
                Read::Skipped | Read::Idle | Read::End => {}
            }
        }
        if let (Read::Batch(batch), Some(_)) = (&mut read, &input.schemas) {
            let schemas = left
                .iter()
                .map(|(origin, _)| input.schema_at(*origin).cloned());
            batch.schemas = Some(schemas.take(count).collect());
        }
        let read = read.with_schema(input.schema.as_ref());
        self.next += count as u64;
        let passed = left
            .drain(..count)
            .filter(|(_, output)| output.is_ok())
            .count();
        if let Some(handed) = &mut self.times {
            handed.of_batch = times.take(passed).collect();
        }
        self.pending.take_if(|pending| pending.left.is_empty());
        Some(read)
    }
}

#[async_trait]
impl SplitReader for SteppedReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        if let Some(times) = &mut self.times {
            times.of_read.clear();
        }
        loop {
            if let Some(read) = self.hand_out(limits) {
                return Ok(read);
            }
            let records = match self
                .end
                .map(|end| end.saturating_sub(self.inner.next_record()))
            {
                Some(0) => return Ok(Read::End),
                Some(left) => left.min(MAX_BATCH_RECORDS.into()) as u32,
                None => limits.records,
            };
            let read = self
                .inner
                .read(&BatchLimits {
                    bytes: limits.bytes.min(MAX_BATCH_BYTES),
                    records,
                    ends: true,
                    ..*limits
                })
                .await?;
            if self.end.is_none() {
                self.intake.add(&read);
            }
            match read {
                Read::Batch(batch) => {
                    if let Some(whole) = self.apply(batch, limits).await? {
                        return Ok(Read::Batch(whole));
                    }
                }
                Read::Undecodable(bad) => {
                    self.refusal_stage = self.inner.refusal_stage();
                    self.next += 1;
                    return Ok(Read::Undecodable(Undecodable {
                        record: self.next - 1,
                        source_record: Some(bad.record),
                        ..bad
                    }));
                }
                Read::Skipped => {}
                nothing @ (Read::Idle | Read::End) => return Ok(nothing),
            }
            // A lane must reach its barrier, also if a filter drops everything. A replay has none.
            if self.pending.is_none() && self.end.is_none() {
                return Ok(Read::Skipped);
            }
        }
    }

    fn position(&self) -> Position {
        position::join(
            Numbers {
                input: self.inner.next_record(),
                output: self.next,
            },
            &self.inner.position(),
        )
    }

    fn next_record(&self) -> u64 {
        self.next
    }

    fn has_pending(&self) -> bool {
        self.pending.is_some()
    }

    fn is_costly_to_reopen(&self) -> bool {
        self.inner.is_costly_to_reopen()
    }

    fn event_times(&self) -> Option<&EventTimes> {
        self.times.as_ref()
    }

    fn refusal_stage(&self) -> Stage {
        self.refusal_stage
    }
}
