//! Decodes records that this source has not fetched, exactly as it decodes its own.

use weir_kafka::batch::{self, Builder, Codec, Record};
use weir_kafka::{Error, Partition, TopicId};
use weir_protocol::Code;
use weir_records::batch::UNKNOWN_TIMESTAMP;
use weir_records::source::SourceError;
use weir_records::{Batch, Column, ColumnBuilder};

use super::Decoder;
use super::convert::{Buffers, Converter, Reading, Refusal};
use super::halt::Halt;
use super::metadata::Origin;
use crate::Rehearsed;
use crate::kafka::codes::coded;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::position::{Place, foreign};

/// Decoding never looks at a topic's id.
const ANY_TOPIC_ID: &str = "AAAAAAAAAAAAAAAAAAAAAA";

/// What the values of a batch became. Skipped tombstones appear nowhere.
#[derive(Debug, Default)]
pub struct Decoded {
    /// The values for the steps and sinks.
    pub values: Column,
    /// For each of them, its index in the batch.
    pub origins: Vec<u32>,
    /// The index of each undecodable record, and why.
    pub refused: Vec<(u32, Code, String)>,
}

impl Decoder {
    /// For a Flink worker. `None` if every record passes unchanged. Records are numbered by their offsets,
    /// and `place` has the form `topic NAME, partition NUMBER`.
    pub fn decode_batch(&self, batch: &Batch, place: &str) -> Result<Option<Decoded>, SourceError> {
        if !self.rewrites && batch.values().all(|value| self.passes(value)) {
            return Ok(None);
        }
        let (partition, wire) = (partition(place).ok_or_else(|| foreign(place))?, as_fetched(batch, place)?);
        let bytes = wire.records().map_err(coded)?;
        let (mut records, mut values, mut decoded, mut scratch) = (&bytes[..], ColumnBuilder::default(), Decoded::default(), Vec::new());
        for index in 0..batch.count {
            let mut record = wire.record(&mut records).map_err(coded)?;
            record.offset = (batch.first + u64::from(index)).cast_signed();
            match self.value(&record, &partition, &mut scratch) {
                Ok(None) if self.skips_tombstones => {}
                Ok(value) => {
                    values.push(value);
                    decoded.origins.push(index);
                }
                Err((code, what)) => decoded.refused.push((index, code, what)),
            }
        }
        Ok(Some(Decoded { values: values.finish(), ..decoded }))
    }

    /// For `weir test`. The records lie at the start of partition 0 of the first topic, and have the timestamp 0.
    pub(crate) fn decode_samples(
        &self,
        config: &KafkaSourceConfig,
        key: Option<&[u8]>,
        values: Vec<Option<Vec<u8>>>,
    ) -> Result<Rehearsed, SourceError> {
        let Some(mut buffers) = Buffers::new(config).filter(|_| !values.is_empty()) else { return Ok(Rehearsed::unchanged(values)) };
        let mut converter = Converter { config, decoder: self, registry: None, buffers: &mut buffers, reading: Reading::Test };
        let topic = config.topics.first().cloned().unwrap_or_default();
        let (mut place, mut done) = (Place::at(Partition { topic, id: TopicId::default(), index: 0 }, 0), Rehearsed::default());
        let batch = samples_as_fetched(key, &values).map_err(coded)?;
        let records = batch.records().map_err(coded)?;
        let mut rest = &*records;
        while !rest.is_empty() {
            let (record, mut out) = (batch.record(&mut rest).map_err(coded)?, Vec::new());
            if record.value.is_none() && (self.skips_tombstones || config.changes.is_none()) {
                done.records.extend((!self.skips_tombstones).then_some(None));
            } else {
                place.version = self.version(&record, &place);
                match converter.convert(&record, &place, place.version, &mut out) {
                    Ok(()) => done.records.push(Some(out)),
                    Err(Refusal::Bad((_, why))) => done.undecodable.push((record.value.map(Vec::from), why)),
                    Err(Refusal::Halt(Halt::Stop(error))) => return Err(error),
                    Err(Refusal::Skip(_) | Refusal::Halt(Halt::NeedsSchema(_) | Halt::WantsSchema(_))) => {}
                }
            }
            place.step(0);
        }
        Ok(done)
    }

    fn passes(&self, value: Option<&[u8]>) -> bool {
        match value {
            None => !self.skips_tombstones,
            Some(value) => !self.is_json || value.first() != Some(&0) && self.check_json(value).is_ok(),
        }
    }

    fn value<'a>(&self, record: &Record<'a>, partition: &Partition, scratch: &'a mut Vec<u8>) -> Result<Option<&'a [u8]>, (Code, String)> {
        let Some(value) = record.value else { return Ok(None) };
        let value = self.rewrite(value, &Origin { record, partition, version: None, envelope: Default::default(), key: None }, scratch)?;
        if self.is_json {
            self.check_json(value)?;
        }
        Ok(Some(value))
    }
}

fn partition(place: &str) -> Option<Partition> {
    let (topic, index) = place.strip_prefix("topic ")?.split_once(", partition ")?;
    Some(Partition { topic: topic.to_owned(), id: TopicId::try_from(ANY_TOPIC_ID.to_owned()).ok()?, index: index.parse().ok()? })
}

/// The records in Kafka's own format, which the decoder reads.
fn as_fetched(records: &Batch, place: &str) -> Result<batch::Batch, SourceError> {
    let mut builder = Builder::new(usize::MAX, records.bytes.len());
    for index in 0..records.count {
        let (key, timestamp, headers) =
            records.metadata(index).map_or((None, UNKNOWN_TIMESTAMP, Vec::new()), |known| (known.key, known.timestamp, known.headers));
        let headers = headers.iter().map(|[name, value]| (name.unwrap_or_default(), *value));
        builder.push(timestamp.max(-1), key, records.value(index), headers);
    }
    let mut bytes = builder.finish(Codec::None, None).map_err(coded)?;
    batch::Batch::take(&mut bytes).map_err(coded)?.ok_or_else(|| foreign(place))
}

fn samples_as_fetched(key: Option<&[u8]>, values: &[Option<Vec<u8>>]) -> Result<batch::Batch, Error> {
    let mut builder = Builder::new(usize::MAX / 2, 0);
    for value in values {
        builder.push(0, key, value.as_deref(), std::iter::empty());
    }
    batch::Batch::take(&mut builder.finish(Codec::None, None)?)?.ok_or_else(|| Error::refused("the input has no record"))
}
