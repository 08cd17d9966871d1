//! Decodes the input of a test, exactly as the source decodes its own records.

use weir_kafka::batch::{self, Builder, Codec};
use weir_kafka::{Error, Partition, TopicId};
use weir_records::source::SourceError;

use super::Decoder;
use super::convert::{Buffers, Converter, Reading, Refusal};
use super::halt::Halt;
use crate::kafka::codes::coded;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::position::KafkaPosition;
use crate::kind::Rehearsed;

impl Decoder {
    /// For `weir test`. The records lie at the start of partition 0 of the first topic, and have
    /// the timestamp 0.
    pub(crate) fn decode_samples(
        &self,
        config: &KafkaSourceConfig,
        key: Option<&[u8]>,
        values: Vec<Option<Vec<u8>>>,
    ) -> Result<Rehearsed, SourceError> {
        let Some(mut buffers) = Buffers::new(config).filter(|_| !values.is_empty()) else {
            return Ok(Rehearsed::unchanged(values));
        };
        let mut converter = Converter {
            config,
            decoder: self,
            registry: None,
            buffers: &mut buffers,
            reading: Reading::Test,
        };
        let topic = config.topics.first().cloned().unwrap_or_default();
        let mut place = KafkaPosition::at(
            Partition {
                topic,
                id: TopicId::default(),
                index: 0,
            },
            0,
        );
        let mut done = Rehearsed::default();
        let batch = samples_as_fetched(key, &values).map_err(coded)?;
        let records = batch.records().map_err(coded)?;
        let mut rest = &*records;
        while !rest.is_empty() {
            let record = batch.record(&mut rest).map_err(coded)?;
            let mut out = Vec::new();
            if record.value.is_none() && (self.skips_tombstones || config.changes.is_none()) {
                done.records
                    .extend((!self.skips_tombstones).then_some(None));
            } else {
                // A test compares the record with what the user expects.
                place.omits_version = config.has_automatic_version;
                place.version = self.version(&record, &place);
                match converter.convert(&record, &place, place.version, &mut out) {
                    Ok(last_version) => {
                        place.version = last_version;
                        done.records.push(Some(out));
                    }
                    Err(Refusal::Bad((_, why))) => {
                        done.undecodable.push((record.value.map(Vec::from), why))
                    }
                    Err(Refusal::Halt(Halt::Stop(error))) => return Err(error),
                    Err(
                        Refusal::Skip(_)
                        | Refusal::Halt(Halt::NeedsSchema(_) | Halt::WantsSchema(_) | Halt::Truncate),
                    ) => {}
                }
            }
            place.step(0);
        }
        Ok(done)
    }
}

fn samples_as_fetched(
    key: Option<&[u8]>,
    values: &[Option<Vec<u8>>],
) -> Result<batch::Batch, Error> {
    let mut builder = Builder::new(usize::MAX / 2, 0);
    for value in values {
        builder.push(0, key, value.as_deref(), std::iter::empty());
    }
    batch::Batch::take(&mut builder.finish(Codec::None, None)?)?
        .ok_or_else(|| Error::refused("the input has no record"))
}
