//! Decodes the records that Flink has fetched, exactly as this source decodes its own.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use weir_kafka::batch::{self, Builder, Codec, Record};
use weir_kafka::{Partition, TopicId};
use weir_protocol::Code;
use weir_records::batch::UNKNOWN_TIMESTAMP;
use weir_records::schema::{Schema, Wanted};
use weir_records::source::SourceError;
use weir_records::{Batch, Column, ColumnBuilder};

use super::Decoder;
use super::convert::{Buffers, Converter, Reading, Refusal};
use super::halt::Halt;
use super::metadata::Origin;
use super::registry::{Registry, Schemas};
use crate::kafka::codes::coded;
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::position::{KafkaPosition, foreign};

/// How long a batch waits for a schema that only a warning needs.
const PATIENCE: Duration = Duration::from_secs(1);

/// What the values of a batch became. Skipped records appear nowhere.
#[derive(Debug, Default)]
pub struct Decoded {
    /// The values for the steps and sinks.
    pub values: Column,
    /// For each of them, its index in the batch.
    pub origins: Vec<u32>,
    /// The index of each undecodable record, and why.
    pub refused: Vec<(u32, Code, String)>,
    /// Each index at which the schema changes, and the new one.
    pub schemas: Vec<(u32, Option<Arc<Schema>>)>,
}

/// A worker's decoder. It keeps nothing of a partition between two batches.
#[expect(missing_debug_implementations, reason = "it holds passwords")]
pub struct BatchDecoder {
    config: KafkaSourceConfig,
    decoder: Decoder,
    registry: Option<Registry>,
    buffers: Option<Buffers>,
    scratch: Vec<u8>,
}

impl BatchDecoder {
    /// Uses only the keys that describe values.
    pub fn new(
        config: KafkaSourceConfig,
        folder: &Path,
        wanted: Wanted,
    ) -> Result<Self, SourceError> {
        let decoder = Decoder {
            describes: wanted.into(),
            ..Decoder::new(&config)
        };
        let registry = Registry::of(&config, folder, Schemas::default())?;
        Ok(Self {
            decoder,
            registry,
            buffers: Buffers::new(&config),
            scratch: Vec::new(),
            config,
        })
    }

    /// Whether it may read keys, timestamps and headers.
    pub fn rewrites(&self) -> bool {
        self.decoder.rewrites
    }

    /// Whether a decoded record loses this header.
    pub fn drops_header(&self, name: &[u8]) -> bool {
        self.decoder.drops_header(name)
    }

    /// `None` if every record passes unchanged. Records are numbered by their offsets, and `name`
    /// has the form `topic NAME, partition NUMBER`. `version` is the partition's last one before
    /// this batch.
    pub async fn decode(
        &mut self,
        batch: &Batch,
        name: &str,
        version: Option<i64>,
    ) -> Result<Option<Decoded>, SourceError> {
        if !self.decoder.rewrites && batch.values().all(|value| self.passes(value)) {
            return Ok(None);
        }
        let mut place = KafkaPosition::at(
            partition(name).ok_or_else(|| foreign(name))?,
            batch.first.cast_signed(),
        );
        let wire = as_fetched(batch, name)?;
        let bytes = wire.records().map_err(coded)?;
        let mut records = &bytes[..];
        let mut values = ColumnBuilder::default();
        let mut decoded = Decoded::default();
        place.version = version;
        for index in 0..batch.count {
            let mut record = wire.record(&mut records).map_err(coded)?;
            record.offset = place.offset;
            if record.value.is_some() || self.config.converts_tombstones() {
                place.version = self.decoder.version(&record, &place);
                while let Err(refusal) =
                    self.add(&record, &place, index, (&mut values, &mut decoded))
                {
                    match refusal {
                        Refusal::Bad((code, what)) => decoded.refused.push((index, code, what)),
                        Refusal::Skip(warning) => warning
                            .into_iter()
                            .for_each(|warning| tracing::info!("{warning}")),
                        Refusal::Halt(halt) => {
                            self.overcome(halt, &place).await?;
                            continue;
                        }
                    }
                    break;
                }
            } else if !self.decoder.skips_tombstones {
                values.push(None);
                decoded.origins.push(index);
            }
            place.step(0);
        }
        self.decoder.traps.check()?;
        Ok(Some(Decoded {
            values: values.finish(),
            ..decoded
        }))
    }

    fn passes(&self, value: Option<&[u8]>) -> bool {
        match value {
            None => !self.decoder.skips_tombstones,
            Some(value) => {
                !self.decoder.is_json
                    || value.first() != Some(&0) && self.decoder.check_json(value).is_ok()
            }
        }
    }

    fn add(
        &mut self,
        record: &Record<'_>,
        place: &KafkaPosition,
        index: u32,
        (values, decoded): (&mut ColumnBuilder, &mut Decoded),
    ) -> Result<(), Refusal> {
        let Self {
            config,
            decoder,
            registry,
            buffers,
            scratch,
        } = self;
        let value = if let Some(buffers) = buffers {
            let mut converter = Converter {
                config,
                decoder,
                registry: registry.as_ref(),
                buffers,
                reading: Reading::First,
            };
            converter.convert(record, place, place.version, scratch)?;
            if converter.schema().map(|new| new.id())
                != decoded
                    .schemas
                    .last()
                    .and_then(|(_, last)| Some(last.as_ref()?.id()))
            {
                decoded.schemas.push((index, converter.schema().cloned()));
            }
            scratch
        } else {
            let origin = Origin::new(record, &place.partition, place.version);
            decoder
                .rewrite(record.value.unwrap_or_default(), &origin, scratch)
                .map_err(Refusal::Bad)?
        };
        if decoder.is_json {
            decoder.check_json(value).map_err(Refusal::Bad)?;
        }
        values.push(Some(value));
        decoded.origins.push(index);
        Ok(())
    }

    async fn overcome(&self, halt: Halt, place: &KafkaPosition) -> Result<(), SourceError> {
        match (halt, &self.registry) {
            (Halt::Stop(error), _) => Err(error),
            (Halt::NeedsSchema(wanted), Some(registry)) => registry
                .load(&wanted, None)
                .await
                .map_err(|error| SourceError {
                    message: format!("{place}: {error}"),
                    ..error
                }),
            (Halt::WantsSchema(wanted), Some(registry)) => {
                registry.load(&wanted, Some(PATIENCE)).await.or(Ok(()))
            }
            (Halt::Truncate, _) | (_, None) => Err(foreign(place)),
        }
    }
}

/// Decoding never looks at a topic's id.
fn partition(place: &str) -> Option<Partition> {
    let (topic, index) = place.strip_prefix("topic ")?.split_once(", partition ")?;
    Some(Partition {
        topic: topic.to_owned(),
        id: TopicId::default(),
        index: index.parse().ok()?,
    })
}

/// The records in Kafka's own format, which the decoder reads.
fn as_fetched(records: &Batch, place: &str) -> Result<batch::Batch, SourceError> {
    let mut builder = Builder::new(usize::MAX, records.bytes.len());
    for index in 0..records.count {
        let (key, timestamp, headers) = records
            .metadata(index)
            .map_or((None, UNKNOWN_TIMESTAMP, Vec::new()), |known| {
                (known.key, known.timestamp, known.headers)
            });
        let headers = headers
            .iter()
            .map(|[name, value]| (name.unwrap_or_default(), *value));
        builder.push(timestamp.max(-1), key, records.value(index), headers);
    }
    let mut bytes = builder.finish(Codec::None, None).map_err(coded)?;
    batch::Batch::take(&mut bytes)
        .map_err(coded)?
        .ok_or_else(|| foreign(place))
}
