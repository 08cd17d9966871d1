//! Makes plain JSON of a record that has a schema, or that is a change.

use std::sync::Arc;

use weir_formats::decode::changes::{Change, Envelope, Rows, Rules, Shaping};
use weir_kafka::batch::Record;
use weir_records::schema::{Schema, Wanted};

use super::describe::Described;
use super::halt::{self, Halt};
use super::metadata::Origin;
use super::registry::Registry;
use super::remarks::{self, Remarked};
use super::unpack::{Encoding, Lookup, Unpacker};
use super::{Decoder, Problem};
use crate::kafka::codes;
use crate::kafka::config::changes::KeyFormat;
use crate::kafka::config::{KafkaSourceConfig, ValueFormat};
use crate::kafka::position::KafkaPosition;

/// Why a record gives no value.
pub(crate) enum Refusal {
    /// It cannot be decoded.
    Bad(Problem),
    /// It is a truncate that `abandon` lists. The warning is missing in a replay.
    Skip(Option<String>),
    Halt(Halt),
}

impl From<String> for Refusal {
    fn from(why: String) -> Self {
        Self::Bad((
            codes::BAD_RECORD,
            format!("the record cannot be decoded: {why}"),
        ))
    }
}

/// One reader's schemas and buffers.
pub(crate) struct Buffers {
    keys: Unpacker,
    values: Unpacker,
    rows: Option<Rows>,
    shaping: Shaping,
    /// The row before it gets the metadata.
    row: Vec<u8>,
    key: Vec<u8>,
    /// The rows since the last look at a key.
    unchecked: u8,
    has_null_list: bool,
    described: Described,
    remarked: Remarked,
}

pub(crate) struct Converter<'a> {
    pub(crate) config: &'a KafkaSourceConfig,
    pub(crate) decoder: &'a Decoder,
    pub(crate) registry: Option<&'a Registry>,
    pub(crate) buffers: &'a mut Buffers,
    pub(crate) reading: Reading,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    First,
    /// The first read has passed every record here, so `abandon` may have lost its entries since.
    Replay(Rules),
    /// The input of `weir test`.
    Test,
}

impl Reading {
    pub(crate) fn rules(self) -> Rules {
        if let Self::Replay(rules) = self {
            rules
        } else {
            Rules::default()
        }
    }
}

impl Buffers {
    /// `None` if the source needs no [`Converter`].
    pub(crate) fn new(config: &KafkaSourceConfig) -> Option<Self> {
        let mut rows = config
            .changes
            .map(|changes| Rows::new(changes.into(), config.key_field.clone()));
        rows.iter_mut()
            .for_each(|rows| rows.shaping = config.shaping());
        let (keys, values, (row, key)) = (
            Unpacker::new(config),
            Unpacker::new(config),
            Default::default(),
        );
        config.converts().then_some(Self {
            keys,
            values,
            rows,
            shaping: config.shaping(),
            row,
            key,
            unchecked: 0,
            has_null_list: false,
            described: Described::default(),
            remarked: Remarked::default(),
        })
    }
}

impl Converter<'_> {
    /// That of the last converted record, if the sinks want it.
    pub(crate) fn schema(&self) -> Option<&Arc<Schema>> {
        self.buffers.described.newest()
    }

    /// Writes the JSON of the record at `place`, with its metadata.
    pub(crate) fn convert(
        &mut self,
        record: &Record<'_>,
        place: &KafkaPosition,
        version: Option<i64>,
        out: &mut Vec<u8>,
    ) -> Result<(), Refusal> {
        let Self {
            config,
            decoder,
            registry,
            reading,
            ..
        } = *self;
        let Buffers {
            keys,
            values,
            rows,
            shaping,
            row,
            key,
            unchecked,
            has_null_list,
            described,
            remarked,
        } = &mut *self.buffers;
        let (topic, rules) = (place.partition.topic.as_str(), reading.rules());
        let encoding = match (registry, config.format) {
            (Some(registry), _) => Encoding::Registry(Lookup {
                registry,
                abandon: &config.abandon,
                topic,
                rules,
            }),
            (None, ValueFormat::ConnectJson) if reading == Reading::Test => Encoding::ConnectOrJson,
            (None, ValueFormat::ConnectJson) => Encoding::Connect,
            (None, _) => Encoding::Json,
        };
        let value = record
            .value
            .map(|value| values.value(value, record, encoding, decoder))
            .transpose()?;
        if let Some(value) = value.filter(|value| remarked.is_new(value.schema_id())) {
            remarks::warn(config, decoder, topic, value);
        }
        match decoder.describes.get().copied().unwrap_or_default() {
            Wanted::Nothing => {}
            // A tombstone has nothing to check, so it stays in its batch.
            Wanted::Values if value.is_none() => {}
            Wanted::Values => described.add(config, value, None),
            wanted => {
                let needs_key =
                    wanted == Wanted::Keys || rows.is_some() || config.metadata.key.is_some();
                described.add(
                    config,
                    value,
                    if needs_key {
                        keys.describe_key(record, encoding, decoder, key)?
                    } else {
                        None
                    },
                );
            }
        }
        let mut write_key = |out: &mut Vec<u8>| keys.write_key(record, encoding, decoder, out);
        out.clear();
        let change = match rows {
            Some(rows) => {
                rows.shaping.rules = rules;
                rows.shaping.reads_source |= decoder.snapshots.are_watched();
                rows.write(value, &mut write_key, out)?
            }
            None => value
                .map_or(Ok(()), |value| value.write(out))
                .map(|()| Change::Row(Envelope::default()))?,
        };
        let envelope = match change {
            Change::Row(envelope) => envelope,
            Change::Truncate => return Err(truncate(config, reading, place, version)),
            Change::Incomplete(field) => return Err(incomplete(config, reading, place, &field)),
        };
        if let Some(source) = envelope.source.filter(|_| reading == Reading::First) {
            decoder.snapshots.note(topic, source, record.timestamp);
        }
        if let Some(value) = value.filter(|_| reading == Reading::First && envelope.op.is_some()) {
            // The keys of a topic have one shape, so a sample is enough.
            if *unchecked == 0 && config.whole_key.is_none() {
                key.clear();
                match write_key(key) {
                    Ok(()) => decoder.traps.check_key(topic, key, out, shaping),
                    Err(Refusal::Halt(Halt::NeedsSchema(wanted)))
                        if decoder.traps.is_new(&format!("schema of {topic}")) =>
                    {
                        return Err(Refusal::Halt(Halt::WantsSchema(wanted)));
                    }
                    Err(_) => {}
                }
            }
            if *unchecked == 0 {
                decoder.traps.check_nulls(topic, value);
            }
            if decoder.skips_tombstones && envelope.is_delete() {
                decoder.traps.check_delete(topic, out);
            }
            *unchecked = unchecked.wrapping_add(1);
            if envelope.is_bare_update()
                && !*has_null_list
                && let lists @ [_, ..] = &*value.lists_in_row()
            {
                *has_null_list = decoder.traps.check_lists(topic, lists, out, shaping);
            }
        }
        if decoder.fields.is_empty() {
            return Ok(());
        }
        key.clear();
        if config.metadata.key.is_some()
            && (config.format != ValueFormat::Json || config.key_format != KeyFormat::Auto)
        {
            write_key(key)?;
        }
        std::mem::swap(row, out);
        let record_name = value
            .filter(|_| config.metadata.record_name.is_some())
            .and_then(|value| value.record_name());
        let key = Some(key.as_slice()).filter(|key| !key.is_empty());
        decoder
            .add_fields(
                row,
                &Origin {
                    record,
                    partition: &place.partition,
                    version,
                    envelope,
                    key,
                    record_name,
                },
                out,
            )
            .map_err(Refusal::Bad)
    }
}

fn truncate(
    config: &KafkaSourceConfig,
    reading: Reading,
    place: &KafkaPosition,
    version: Option<i64>,
) -> Refusal {
    let version = config.metadata.version.as_deref().zip(version);
    if matches!(reading, Reading::Replay(_)) {
        Refusal::Skip(None)
    } else if config.abandon.contains(&halt::entry_for_truncate(place)) {
        Refusal::Skip(Some(format!(
            "{place}: skipping a truncate event, as configured in `abandon`. {}",
            halt::after_truncate(version)
        )))
    } else {
        Refusal::Halt(halt::truncate(place, version))
    }
}

fn incomplete(
    config: &KafkaSourceConfig,
    reading: Reading,
    place: &KafkaPosition,
    field: &str,
) -> Refusal {
    let what =
        format!("the change has Debezium's placeholder for the unchanged, large value of {field}");
    if matches!(reading, Reading::Replay(_))
        || config.abandon.contains(&halt::entry_for_incomplete(place))
    {
        Refusal::Bad((codes::CHANGE_INCOMPLETE, what))
    } else {
        Refusal::Halt(halt::incomplete(place, &what))
    }
}
