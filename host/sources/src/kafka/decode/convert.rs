//! Makes plain JSON of a record that has a schema, or that is a change.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_formats::decode::changes::binlog::Messages;
use weir_formats::decode::changes::{Change, Envelope, Rows, Rules, Shaping, source_of};
use weir_kafka::batch::Record;
use weir_records::schema::{Schema, Wanted};

use super::describe::{Described, Key};
use super::gaps::may_be_shared;
use super::halt::{self, Halt};
use super::metadata::Origin;
use super::registry::Registry;
use super::remarks::{self, Remarked};
use super::tables::{EventSource, SourceTable, source_of_tombstone};
use super::unpack::{Encoding, Lookup, Unpacker};
use super::{Decoder, Problem};
use crate::kafka::codes;
use crate::kafka::config::changes::{Changes, KeyFormat, Unchanged};
use crate::kafka::config::{KafkaSourceConfig, ValueFormat};
use crate::kafka::position::KafkaPosition;

/// Why a record gives no value.
pub(crate) enum Refusal {
    /// It cannot be decoded.
    Bad(Problem),
    /// It changes no row, or is a truncate that an operator has accepted. Only the first read of
    /// such a truncate has a note for the log.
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
    pub(super) messages: Option<Messages>,
    pub(super) shaping: Shaping,
    /// Holds a row while it gets the metadata.
    pub(super) row: Vec<u8>,
    key: Vec<u8>,
    /// The rows since the last look at a key.
    unchecked: u8,
    has_null_list: bool,
    pub(super) described: Described,
    last_delete: Option<Delete>,
    remarked: Remarked,
}

/// The parts of a delete event by which the reader recognises the tombstone that follows it.
struct Delete {
    offset: i64,
    key: Vec<u8>,
    /// Its source table, if the pipeline routes by that.
    table: Option<String>,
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
    /// The first read has passed every record here, so none needs an answer.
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
            .and_then(Changes::events)
            .map(|events| Rows::new(events, config.key_field.clone()));
        rows.iter_mut()
            .for_each(|rows| rows.shaping = config.shaping());
        let keys = Unpacker::new(config);
        let values = Unpacker::new(config);
        let (row, key) = Default::default();
        config.converts().then_some(Self {
            keys,
            values,
            rows,
            messages: config
                .changes
                .and_then(Changes::producer)
                .map(Messages::new),
            shaping: config.shaping(),
            row,
            key,
            unchecked: 0,
            has_null_list: false,
            described: Described::default(),
            last_delete: None,
            remarked: Remarked::default(),
        })
    }
}

impl<'a> Converter<'a> {
    pub(super) fn context(&self) -> EventContext<'a> {
        EventContext {
            config: self.config,
            decoder: self.decoder,
            reading: self.reading,
        }
    }

    /// That of the last converted record, if the sinks want it.
    pub(crate) fn schema(&self) -> Option<&Arc<Schema>> {
        self.buffers.described.newest()
    }

    /// Writes the JSON of the record at `place`, with its metadata. Returns the last version that
    /// it has used, which is `version` unless the record changes several rows.
    #[inline]
    pub(crate) fn convert(
        &mut self,
        record: &Record<'_>,
        place: &KafkaPosition,
        version: Option<i64>,
        out: &mut Vec<u8>,
    ) -> Result<Option<i64>, Refusal> {
        if self.buffers.messages.is_some() {
            return self.convert_message(record, place, version, out);
        }
        self.convert_row(record, place, version, out)
            .map(|()| version)
    }

    fn convert_row(
        &mut self,
        record: &Record<'_>,
        place: &KafkaPosition,
        version: Option<i64>,
        out: &mut Vec<u8>,
    ) -> Result<(), Refusal> {
        let context = self.context();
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
            messages: _,
            shaping,
            row,
            key,
            unchecked,
            has_null_list,
            described,
            last_delete,
            remarked,
        } = &mut *self.buffers;
        let topic = place.partition.topic.as_str();
        let rules = reading.rules();
        // In a table without a primary key, Debezium's tombstone names no row. Its delete comes first.
        let is_empty = record.key.is_none() && record.value.is_none();
        if is_empty && config.row_field().is_some() && !matches!(reading, Reading::Replay(_)) {
            return Err(Refusal::Skip(None));
        }
        let encoding = match (registry, config.format) {
            (Some(registry), _) => Encoding::Registry(Lookup {
                registry,
                config,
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
        let mut of_tombstone = None;
        if value.is_none() && config.routing.is_some() {
            let key_schema = match keys.describe_key(record, encoding, decoder, key)? {
                Some(Key::Typed(datum)) => datum.schema_name().map(str::to_owned),
                Some(Key::Plain(_)) | None => None,
            };
            key.clear();
            keys.write_key(record, encoding, decoder, key)?;
            of_tombstone = Some(source_of_tombstone(key, key_schema.as_deref(), topic));
        }
        let of_tombstone = of_tombstone.as_deref().map(EventSource::of);
        let follows_its_delete = last_delete.take().is_some_and(|delete| {
            value.is_none()
                && delete.offset + 1 == record.offset
                && record.key == Some(delete.key.as_slice())
                && delete.table.as_deref() == of_tombstone.map(|it| it.table_name()).as_deref()
        });
        match decoder.describes.get().copied().unwrap_or_default() {
            Wanted::Nothing => {}
            // Debezium sends a tombstone after each delete. It removes the same row whether it has
            // the delete's schema or its own, and with the delete's it stays in its batch.
            _ if follows_its_delete => {}
            Wanted::Values if value.is_some() => described.add(config, value, None),
            // A tombstone has nothing to check, so it stays in its batch, unless the record before
            // it may belong to another table.
            Wanted::Values if !decoder.mixes_schemas.load(Ordering::Relaxed) => {}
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
                rows.shaping.reads_source |=
                    decoder.snapshots.are_watched() || may_be_shared(topic);
                rows.write(value, &mut write_key, out)?
            }
            None => value
                .map_or(Ok(()), |value| value.write(out))
                .map(|()| Change::Row(Envelope::default()))?,
        };
        let envelope = match change {
            Change::Row(envelope) => envelope,
            Change::Truncate => {
                let source = value.map(source_of).unwrap_or_default();
                let table = EventSource::of(&source).to_table();
                return Err(context.truncate(place, version, table));
            }
            Change::Incomplete(field) => return Err(incomplete(config, reading, place, &field)),
        };
        let own_source = envelope.source.map(EventSource::of);
        let source = own_source.or(of_tombstone).unwrap_or_default();
        let routing = config.routing.as_ref();
        if config.has_only_copies
            && routing.is_none_or(|it| it.is_by_table)
            && value.is_some()
            && envelope.is_delete()
        {
            *last_delete = record.key.map(|key| Delete {
                offset: record.offset,
                key: key.to_vec(),
                table: routing.map(|_| source.table_name().into_owned()),
            });
        }
        if own_source.is_some() {
            context.note_source(place, &source, record.timestamp)?;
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
            if let Some(before) = envelope
                .before
                .filter(|_| record.key.is_none() && !envelope.is_delete())
            {
                decoder.gaps.note_keyless_update(
                    &decoder.traps,
                    source.table_name().into_owned(),
                    &config.copy_key,
                    [before, out],
                );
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
                    source,
                    key,
                    record_name,
                },
                out,
            )
            .map_err(Refusal::Bad)
    }
}

/// What the events of all change formats need besides their rows.
#[derive(Clone, Copy)]
pub(super) struct EventContext<'a> {
    config: &'a KafkaSourceConfig,
    decoder: &'a Decoder,
    reading: Reading,
}

impl EventContext<'_> {
    /// Whether the record is read for the first time, and not for a repair or a replay.
    pub(super) fn is_first_read(self) -> bool {
        self.reading == Reading::First
    }

    /// Notes the snapshot and the database that an event's field `source` names.
    #[inline]
    pub(super) fn note_source(
        self,
        place: &KafkaPosition,
        source: &EventSource<'_>,
        timestamp: i64,
    ) -> Result<(), Refusal> {
        if self.reading != Reading::First {
            return Ok(());
        }
        let snapshots = &self.decoder.snapshots;
        let Some(routing) = &self.config.routing else {
            let topic = &place.partition.topic;
            snapshots.note(topic, source, timestamp);
            if !self.config.has_rows_in_lines() {
                self.decoder
                    .gaps
                    .note_table_of_topic(&self.decoder.traps, topic, source);
            }
            return Ok(());
        };
        let table = source.to_table();
        snapshots.note(&table.name, source, timestamp);
        if !routing.is_by_table || routing.skipped.contains(&table.name) {
            return Ok(());
        }
        self.decoder
            .databases
            .check(&table, place)
            .map_err(Refusal::Halt)
    }

    /// What becomes of a truncate of this table.
    pub(super) fn truncate(
        self,
        place: &KafkaPosition,
        version: Option<i64>,
        table: SourceTable,
    ) -> Refusal {
        let mut routing = self.config.routing.iter();
        if routing.any(|it| it.skipped.contains(&table.name))
            || matches!(self.reading, Reading::Replay(_))
        {
            return Refusal::Skip(None);
        }
        self.decoder.truncate(self.config, place, version, table)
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
    if matches!(reading, Reading::Replay(_)) || config.unchanged == Unchanged::Reject {
        Refusal::Bad((codes::CHANGE_INCOMPLETE, what))
    } else {
        Refusal::Halt(halt::incomplete(place, &what))
    }
}
