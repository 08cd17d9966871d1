//! Finds the schema of a key or a value.

use std::sync::Arc;

use weir_formats::decode::changes::Rules;
use weir_formats::decode::frame::{self, SchemaId};
use weir_formats::decode::{Bytes, Datum, connect};
use weir_formats::json;
use weir_formats::types::Type;
use weir_kafka::batch::Record;

use super::Decoder;
use super::convert::Refusal;
use super::describe::Key;
use super::halt::{Halt, schema_event};
use super::registry::{Registry, Schema, Wanted};
use crate::kafka::config::KafkaSourceConfig;
use crate::kafka::config::changes::KeyFormat;

/// How values are written.
#[derive(Clone, Copy)]
pub(super) enum Encoding<'a> {
    Json,
    Connect,
    /// For `weir test`, whose input may leave out the schema.
    ConnectOrJson,
    Registry(Lookup<'a>),
}

/// What it takes to find a registered schema.
#[derive(Clone, Copy)]
pub(super) struct Lookup<'a> {
    pub(super) registry: &'a Registry,
    pub(super) config: &'a KafkaSourceConfig,
    pub(super) topic: &'a str,
    pub(super) rules: Rules,
}

/// Keeps the schemas of a reader's last keys, or of its last values.
pub(super) struct Unpacker {
    key_format: KeyFormat,
    bytes: Bytes,
    connect: connect::Schemas,
    registered: Option<(SchemaId, Arc<Schema>)>,
}

impl Unpacker {
    pub(super) fn new(config: &KafkaSourceConfig) -> Self {
        let bytes = config.bytes.into();
        Self {
            key_format: config.key_format,
            bytes,
            connect: connect::Schemas::spelling(bytes),
            registered: None,
        }
    }

    pub(super) fn value<'a>(
        &'a mut self,
        value: &'a [u8],
        record: &Record<'_>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
    ) -> Result<Datum<'a>, Refusal> {
        let refuse = |why: &str| Refusal::from(why.to_owned());
        match encoding {
            Encoding::Json => Ok(Datum::Json(
                decoder.without_prefix(value).map_err(Refusal::Bad)?,
            )),
            Encoding::ConnectOrJson => Ok(self.connect.open(value)?.unwrap_or(Datum::Json(value))),
            Encoding::Connect => self.connect.open(value)?.ok_or_else(|| {
                refuse(
                    "it is not JSON with just `schema` and `payload`; for other JSON, use \
                     `format: json`",
                )
            }),
            Encoding::Registry(lookup) => {
                match lookup
                    .registry
                    .frames
                    .open(value, record, false, lookup.rules)
                {
                    Some(framed) => self.registered(framed, record, lookup, false),
                    None if frame::is_of_glue(value) => Err(refuse(
                        "it has the prefix of AWS Glue's schema registry, which Weir does not \
                         support; use another converter in the producer",
                    )),
                    None => Err(refuse("it has no schema id, at its start or in a header")),
                }
            }
        }
    }

    /// Appends the key as JSON, if there is one.
    pub(super) fn write_key(
        &mut self,
        record: &Record<'_>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
        out: &mut Vec<u8>,
    ) -> Result<(), Refusal> {
        let Some(key) = record.key else { return Ok(()) };
        let misfit = |what: &str| format!("its key is not {what}, which `key_format` requires");
        match self.key_format {
            KeyFormat::Auto => return self.write_any_key(key, record, encoding, decoder, out),
            KeyFormat::Text => json::write_text(json::utf8(key).map_err(|_| misfit("text"))?, out),
            KeyFormat::Json => self
                .connect
                .open(key)?
                .unwrap_or(Datum::Json(key))
                .write(out)
                .map_err(|_| misfit("JSON"))?,
            KeyFormat::Integer => out.extend_from_slice(
                integer(key)
                    .ok_or_else(|| misfit("an integer of 2, 4 or 8 bytes"))?
                    .to_string()
                    .as_bytes(),
            ),
            KeyFormat::Bytes => self.bytes.write(key, out),
        }
        Ok(())
    }

    /// `None` if the record has no key that can be read.
    pub(super) fn describe_key<'a>(
        &'a mut self,
        record: &Record<'a>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
        scratch: &mut Vec<u8>,
    ) -> Result<Option<Key<'a>>, Refusal> {
        let Some(key) = record.key else {
            return Ok(None);
        };
        if let (Encoding::Registry(lookup), KeyFormat::Auto) = (encoding, self.key_format)
            && let Some(framed) = lookup.registry.frames.open(key, record, true, lookup.rules)
        {
            return match self.registered(framed, record, lookup, true) {
                Ok(Datum::Json(text)) => Ok(Some(Key::of_json(text, None))),
                // Whether a record becomes a dead letter must not depend on the sinks.
                Err(Refusal::Bad(_)) => Ok(None),
                found => Ok(Some(Key::Typed(found?))),
            };
        }
        let kind = match self.key_format {
            KeyFormat::Auto | KeyFormat::Json => None,
            KeyFormat::Text => Some(Type::String),
            KeyFormat::Integer => Some(Type::Long),
            KeyFormat::Bytes => Some(self.bytes.into()),
        };
        if kind.is_none() && matches!(self.connect.open(key), Ok(Some(_))) {
            return Ok(self.connect.open(key)?.map(Key::Typed));
        }
        scratch.clear();
        Ok(self
            .write_key(record, encoding, decoder, scratch)
            .ok()
            .map(|()| Key::of_json(scratch, kind)))
    }

    /// Keys often have another converter than values, so one without a schema id is read as Kafka
    /// Connect's JSON, as JSON, or else as text.
    fn write_any_key(
        &mut self,
        key: &[u8],
        record: &Record<'_>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
        out: &mut Vec<u8>,
    ) -> Result<(), Refusal> {
        if let Encoding::Registry(lookup) = encoding
            && let Some(framed) = lookup.registry.frames.open(key, record, true, lookup.rules)
        {
            return Ok(self
                .registered(framed, record, lookup, true)?
                .write(out)
                .map_err(|why| format!("in its key, {why}"))?);
        }
        let key = decoder.without_prefix(key).unwrap_or(key);
        let start = out.len();
        for datum in self
            .connect
            .open(key)
            .ok()
            .flatten()
            .into_iter()
            .chain([Datum::Json(key)])
        {
            if datum.write(out).is_ok() {
                return Ok(());
            }
            out.truncate(start);
        }
        let text = json::utf8(key).ok().filter(|text| !text.contains('\0'));
        if text.is_some_and(|text| text.contains(char::is_control))
            && decoder.traps.is_new("binary key")
        {
            tracing::warn!(
                "a record key has control characters, and Weir reads it as text. If the keys are \
                 numbers or bytes, set the source's `key_format`"
            );
        }
        json::write_text(
            text.ok_or_else(|| {
                "its key is neither JSON nor text; set the source's `key_format`".to_owned()
            })?,
            out,
        );
        Ok(())
    }

    /// A schema that an operator has rejected is never asked for, so its records are dead letters in every replay,
    /// too.
    fn registered<'a>(
        &'a mut self,
        (id, bytes): (SchemaId, &'a [u8]),
        record: &Record<'_>,
        Lookup {
            registry,
            config,
            topic,
            rules,
        }: Lookup<'_>,
        is_key: bool,
    ) -> Result<Datum<'a>, Refusal> {
        let wanted = || Wanted {
            id,
            topic: (rules >= Rules::Second).then(|| topic.to_owned()),
            is_key,
        };
        if self.registered.as_ref().is_none_or(|(last, _)| *last != id) {
            if config.is_answered(&schema_event(id)) {
                return Err(format!("an operator has rejected its schema, {id}").into());
            }
            self.registered = registry.known(&wanted()).map(|schema| (id, schema));
        }
        match self.registered.as_ref().map(|(_, schema)| &**schema) {
            Some(Schema::Avro(schema)) => Ok(Datum::Avro(schema, bytes)),
            Some(Schema::Protobuf(schema)) => {
                // The message indexes follow the id, also in a header.
                let header = record
                    .header(if is_key {
                        frame::KEY_HEADER
                    } else {
                        frame::VALUE_HEADER
                    })
                    .and_then(frame::prefix);
                let (message, rest) = schema.open(header.map_or(bytes, |(_, indexes)| indexes))?;
                Ok(Datum::Protobuf(
                    message,
                    if header.is_some() {
                        bytes
                    } else {
                        bytes.split_at(bytes.len() - rest.len()).1
                    },
                ))
            }
            Some(Schema::Json) => Ok(Datum::Json(bytes)),
            None => Err(Refusal::Halt(Halt::NeedsSchema(wanted()))),
        }
    }
}

/// Big-endian, with a sign.
fn integer(bytes: &[u8]) -> Option<i64> {
    let sign = -i64::from(*bytes.first()? >= 0x80);
    matches!(bytes.len(), 2 | 4 | 8).then(|| {
        bytes
            .iter()
            .fold(sign, |number, byte| number << 8 | i64::from(*byte))
    })
}
