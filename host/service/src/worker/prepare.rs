//! Decodes a batch, applies the steps, and cuts the result to the sink's limits.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_pipeline::schemas::Declared;
use weir_protocol::{Code, SplitId};
use weir_records::batch::Metadata;
use weir_records::schema::Schema;
use weir_records::source::{BatchLimits, MAX_BATCH_RECORDS, MAX_RECORD_BYTES};
use weir_records::{Batch, BatchBuilder, Profile};
use weir_sources::codes::RECORD_TOO_LONG;
use weir_sources::kafka::{BatchDecoder, Decoded};
use weir_steps::Chain;
use weir_steps::codes::STEP_REJECTED;

use super::WorkerError;

/// Turns the caller's batches into batches that the sink accepts.
pub(super) struct BatchPreparer {
    decoder: Option<BatchDecoder>,
    chain: Option<Chain>,
    declared: Option<Declared>,
    limits: BatchLimits,
    /// If there are steps, the number of each split's next output record. The input numbers cannot
    /// be used, because a step may turn one record into many.
    numbers: BTreeMap<SplitId, u64>,
}

/// The result of one input batch: the batches for the sink, and the records that do not reach it.
#[derive(Default)]
pub(super) struct SinkBatches {
    pub(super) batches: Vec<Batch>,
    pub(super) refused: Vec<RefusedRecord>,
}

/// A record that does not reach the sink.
pub(super) struct RefusedRecord {
    /// The record's index in the caller's batch.
    pub(super) index: u32,
    /// The record's number among the sink's records.
    pub(super) record: u64,
    pub(super) code: Code,
    pub(super) reason: String,
}

impl BatchPreparer {
    pub(super) fn new(
        decoder: Option<BatchDecoder>,
        chain: Option<Chain>,
        declared: Option<Declared>,
        profile: &Profile,
    ) -> Self {
        let limits = BatchLimits {
            bytes: profile.batch_bytes(),
            record_bytes: MAX_RECORD_BYTES,
            records: profile.max_batch_records.unwrap_or(MAX_BATCH_RECORDS),
            ends: true,
        };
        Self {
            decoder,
            chain,
            declared,
            limits,
            numbers: BTreeMap::new(),
        }
    }

    /// Whether decoding needs the records' keys, timestamps and headers.
    pub(super) fn reads_metadata(&self) -> bool {
        self.decoder.as_ref().is_some_and(BatchDecoder::rewrites)
    }

    /// Drops the record counter of a split that will get no more records.
    pub(super) fn forget(&mut self, split: &SplitId) {
        self.numbers.remove(split);
    }

    /// Decodes a batch, applies the steps, and cuts the result. `split_name` names the split in
    /// messages, and `version` is the last version of a change stream before the batch.
    pub(super) async fn apply(
        &mut self,
        input: &Batch,
        split_name: &str,
        version: Option<i64>,
    ) -> Result<SinkBatches, WorkerError> {
        let decoded = match &mut self.decoder {
            Some(decoder) => decoder.decode(input, split_name, version).await?,
            None => None,
        };
        if decoded.is_none()
            && self.chain.is_none()
            && input.count <= self.limits.records
            && size(input) <= self.limits.bytes
        {
            return Ok(SinkBatches {
                batches: vec![Batch {
                    schema: self.for_sink(None),
                    ..input.clone()
                }],
                refused: Vec::new(),
            });
        }
        let unchanged = || Decoded {
            values: input.values().collect(),
            origins: (0..input.count).collect(),
            ..Decoded::default()
        };
        let mut decoded = decoded.unwrap_or_else(unchanged);
        if let Some(chain) = &mut self.chain
            && !decoded.origins.is_empty()
        {
            let (passed, _) = chain.apply(&decoded.values).await?;
            let origin = |index: u32| decoded.origins.get(index as usize).copied();
            decoded.refused.extend(
                passed
                    .rejected
                    .into_iter()
                    .filter_map(|bad| Some((origin(bad.index)?, STEP_REJECTED, bad.reason))),
            );
            decoded.origins = passed.origins.into_iter().filter_map(origin).collect();
            decoded.values = passed.values;
        }
        Ok(self.cut(input, decoded))
    }

    /// The schema that the sink sees: the record's `own` schema after the steps, with the declared
    /// types.
    fn for_sink(&mut self, own: Option<Arc<Schema>>) -> Option<Arc<Schema>> {
        let kept = self
            .chain
            .as_mut()
            .map(|chain| chain.schema(own.as_deref()))
            .unwrap_or(own);
        self.declared
            .as_ref()
            .map(|declared| declared.over(kept.as_deref()))
            .unwrap_or(kept)
    }

    /// Packs the records into batches. A new batch begins at a gap in the record numbers, at a
    /// change of schema, and at the sink's limits.
    fn cut(
        &mut self,
        input: &Batch,
        Decoded {
            values,
            origins,
            refused,
            schemas,
        }: Decoded,
    ) -> SinkBatches {
        let mut schema = self.for_sink(None);
        let mut changes = schemas.into_iter().peekable();
        let finish = |open: BatchBuilder, first, schema| Batch {
            schema,
            ..open.finish(input.split.clone(), first)
        };
        let kept = origins.into_iter().zip(values.values().map(Ok));
        let mut outcomes: Vec<_> = kept
            .chain(
                refused
                    .into_iter()
                    .map(|(index, code, reason)| (index, Err((code, reason)))),
            )
            .collect();
        outcomes.sort_by_key(|(index, _)| *index);
        let mut ready = SinkBatches::default();
        let mut open = BatchBuilder::default();
        let mut first = 0;
        let mut next = 0;
        for (index, outcome) in outcomes {
            let record = self.number(input, index);
            let mut metadata = input.metadata(index);
            if let Some((metadata, decoder)) = metadata.as_mut().zip(self.decoder.as_ref()) {
                metadata
                    .headers
                    .retain(|[name, _]| !decoder.drops_header(name.unwrap_or_default()));
            }
            let value = match outcome.and_then(|value| self.check_length(value, metadata.as_ref()))
            {
                Ok(value) => value,
                Err((code, reason)) => {
                    ready.refused.push(RefusedRecord {
                        index,
                        record,
                        code,
                        reason,
                    });
                    continue;
                }
            };
            let change = std::iter::from_fn(|| changes.next_if(|(from, _)| *from <= index)).last();
            if !open.is_empty()
                && (record != next || change.is_some() || !open.has_room(value, &self.limits))
            {
                ready
                    .batches
                    .push(finish(std::mem::take(&mut open), first, schema.clone()));
            }
            schema = change.map_or(schema, |(_, own)| self.for_sink(own));
            if open.is_empty() {
                first = record;
            }
            next = record + 1;
            open.push(value, metadata.as_ref());
        }
        ready
            .batches
            .extend((!open.is_empty()).then(|| finish(open, first, schema)));
        ready
    }

    /// The number of the next output record, which comes from record `index` of `input`. With
    /// steps, the output is numbered without gaps, so that a filter does not cause many small
    /// batches.
    fn number(&mut self, input: &Batch, index: u32) -> u64 {
        if self.chain.is_none() {
            return input.first + u64::from(index);
        }
        let next = self
            .numbers
            .entry(input.split.clone())
            .or_insert(input.first);
        std::mem::replace(next, *next + 1)
    }

    /// Refuses a record whose value, key and headers together exceed the sink's limit.
    fn check_length<'a>(
        &self,
        value: Option<&'a [u8]>,
        metadata: Option<&Metadata<'_>>,
    ) -> Result<Option<&'a [u8]>, (Code, String)> {
        let envelope = metadata
            .into_iter()
            .flat_map(|metadata| metadata.headers.iter().flatten().chain([&metadata.key]));
        let bytes = envelope
            .chain([&value])
            .flatten()
            .map(|part| part.len())
            .sum::<usize>();
        let limit = self.limits.record_bytes;
        if bytes > limit {
            Err((
                RECORD_TOO_LONG,
                format!("the record has {bytes} bytes, and the sink accepts at most {limit}"),
            ))
        } else {
            Ok(value)
        }
    }
}

/// The bytes of a batch's values, keys and headers.
fn size(batch: &Batch) -> usize {
    let headers = batch
        .headers
        .iter()
        .flat_map(|headers| [&headers.names, &headers.values]);
    batch.bytes.len()
        + batch
            .keys
            .iter()
            .chain(headers)
            .map(|column| column.bytes.len())
            .sum::<usize>()
}
