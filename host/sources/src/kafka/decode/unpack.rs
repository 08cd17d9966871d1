//! Finds the schema of a key or a value.

use std::sync::Arc;

use weir_formats::decode::frame::{self, SchemaId};
use weir_formats::decode::{Datum, connect};
use weir_formats::json;
use weir_kafka::batch::Record;

use super::Decoder;
use super::convert::Refusal;
use super::halt::{Halt, entry_for_schema};
use super::registry::{Registry, Schema};

/// How values are written.
#[derive(Clone, Copy)]
pub(super) enum Encoding<'a> {
    Json,
    Connect,
    /// For `weir test`, whose input may leave out the schema.
    ConnectOrJson,
    /// With the entries of `abandon`.
    Registry(&'a Registry, &'a [String]),
}

/// Keeps the schemas of a reader's last keys, or of its last values.
#[derive(Default)]
pub(super) struct Unpacker {
    connect: connect::Schemas,
    registered: Option<(SchemaId, Arc<Schema>)>,
}

impl Unpacker {
    pub(super) fn value<'a>(
        &'a mut self,
        value: &'a [u8],
        record: &Record<'_>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
    ) -> Result<Datum<'a>, Refusal> {
        let refuse = |why: &str| Refusal::from(why.to_owned());
        match encoding {
            Encoding::Json => Ok(Datum::Json(decoder.without_prefix(value).map_err(Refusal::Bad)?)),
            Encoding::ConnectOrJson => Ok(self.connect.open(value)?.unwrap_or(Datum::Json(value))),
            Encoding::Connect => self
                .connect
                .open(value)?
                .ok_or_else(|| refuse("it is not JSON with just `schema` and `payload`; `format: json` reads other JSON")),
            Encoding::Registry(registry, abandon) => {
                let framed = frame::open(value, record.header(frame::VALUE_HEADER));
                self.registered(framed.ok_or_else(|| refuse("it has no schema id, at its start or in a header"))?, registry, abandon)
            }
        }
    }

    /// Appends the key as JSON, if there is one. Keys often have another converter than values, so one
    /// without a schema id is read as Kafka Connect's JSON, as JSON, or else as text.
    pub(super) fn write_key(
        &mut self,
        record: &Record<'_>,
        encoding: Encoding<'_>,
        decoder: &Decoder,
        out: &mut Vec<u8>,
    ) -> Result<(), Refusal> {
        let Some(key) = record.key else { return Ok(()) };
        if let Encoding::Registry(registry, abandon) = encoding
            && let Some(framed) = frame::open(key, record.header(frame::KEY_HEADER))
        {
            return Ok(self.registered(framed, registry, abandon)?.write(out).map_err(|why| format!("in its key, {why}"))?);
        }
        let (key, start) = (decoder.without_prefix(key).unwrap_or(key), out.len());
        for datum in self.connect.open(key).ok().flatten().into_iter().chain([Datum::Json(key)]) {
            if datum.write(out).is_ok() {
                return Ok(());
            }
            out.truncate(start);
        }
        let text = json::utf8(key).ok().filter(|text| !text.contains('\0'));
        json::write_text(text.ok_or_else(|| "its key is neither JSON nor text".to_owned())?, out);
        Ok(())
    }

    /// An abandoned schema is never asked for, so its records are dead letters in every replay, too.
    fn registered<'a>(
        &'a mut self,
        (id, bytes): (SchemaId, &'a [u8]),
        registry: &Registry,
        abandon: &[String],
    ) -> Result<Datum<'a>, Refusal> {
        if self.registered.as_ref().is_none_or(|(last, _)| *last != id) {
            if !abandon.is_empty() && abandon.contains(&entry_for_schema(id)) {
                return Err(format!("`abandon` lists its schema, {id}").into());
            }
            self.registered = registry.known(id).map(|schema| (id, schema));
        }
        match self.registered.as_ref().map(|(_, schema)| &**schema) {
            Some(Schema::Avro(schema)) => Ok(Datum::Avro(schema, bytes)),
            Some(Schema::Json) => Ok(Datum::Json(bytes)),
            None => Err(Refusal::Halt(Halt::NeedsSchema(id))),
        }
    }
}
