//! Turns a Kafka record's value into the one that steps and sinks get, or says why it cannot. No
//! module here knows a broker.
//!
//! `metadata` adds fields. A record with a schema, or a change, goes through `convert`. `unpack`
//! finds its schema, perhaps in the `registry`, `describe` names its columns, and `halt` says why
//! it stops the pipeline. `binlog` converts the messages of Canal and Maxwell. `gaps` notices what events
//! cannot show, `statements` judges the source's statements, and `truncates` its truncates. `snapshots` notes the rows of snapshots, and
//! `tables` finds the table of a change. `relayed` takes the records of
//! Flink, and `supplied` those of `weir test`.

mod binlog;
pub(super) mod convert;
mod describe;
mod gaps;
pub(super) mod halt;
pub(super) mod metadata;
pub(super) mod registry;
pub(super) mod relayed;
mod remarks;
mod snapshots;
pub(super) mod statements;
mod supplied;
pub(super) mod tables;
mod traps;
mod truncates;
mod unpack;

use std::sync::atomic::AtomicBool;

use serde::de::IgnoredAny;
use weir_formats::decode::changes::next_version;
use weir_formats::decode::frame;
use weir_kafka::batch::Record;
use weir_protocol::Code;
use weir_records::Format;

use self::metadata::{Fields, Origin};
use super::config::{KafkaSourceConfig, SchemaPrefix, Tombstones};
use super::position::KafkaPosition;
use crate::codes;

/// A schema registry's serializers write a zero byte and a four-byte schema id before each value.
const PREFIX_BYTES: usize = 5;

/// Why a record cannot be decoded.
pub(super) type Problem = (Code, String);

/// Decodes values as a configuration describes them.
#[derive(Debug)]
pub(crate) struct Decoder {
    pub(super) is_json: bool,
    pub(super) skips_tombstones: bool,
    /// Whether it may change a value.
    pub(super) rewrites: bool,
    /// Whether a null value becomes a row.
    pub(super) has_changes: bool,
    pub(super) fields: Fields,
    /// What the sinks ask of schemas.
    pub(super) describes: std::sync::OnceLock<weir_records::schema::Wanted>,
    pub(super) snapshots: snapshots::Snapshots,
    pub(super) gaps: gaps::Gaps,
    pub(super) truncates: truncates::Truncates,
    pub(super) databases: tables::Databases,
    /// Whether a batch may hold records of several schemas.
    pub(super) mixes_schemas: AtomicBool,
    pub(super) traps: traps::Traps,
    has_registry: bool,
    has_versions: bool,
    validate: bool,
    strips_prefix: bool,
}

impl Decoder {
    /// Uses only the keys that describe values.
    pub(crate) fn new(config: &KafkaSourceConfig) -> Self {
        let fields = Fields::new(&config.metadata);
        let strips_prefix = config.schema_prefix == SchemaPrefix::Strip;
        Self {
            is_json: config.decoded_format() == Format::Json,
            skips_tombstones: config.tombstones == Tombstones::Skip,
            rewrites: strips_prefix || !fields.is_empty() || config.converts(),
            has_changes: config.changes.is_some(),
            has_registry: config.registry.is_some(),
            has_versions: config.metadata.version.is_some(),
            validate: config.validate,
            strips_prefix,
            traps: traps::Traps::new(config),
            describes: Default::default(),
            snapshots: Default::default(),
            gaps: Default::default(),
            truncates: Default::default(),
            databases: Default::default(),
            mixes_schemas: AtomicBool::new(false),
            fields,
        }
    }

    /// The version of the record at `place`, if the source counts versions.
    pub(super) fn version(&self, record: &Record<'_>, place: &KafkaPosition) -> Option<i64> {
        (self.has_versions && !place.omits_version)
            .then(|| next_version(place.previous_version(), record.timestamp))
    }

    /// A decoded value no longer has the schema that this header names.
    #[inline(always)]
    pub(super) fn drops_header(&self, name: &[u8]) -> bool {
        self.has_registry && name == frame::VALUE_HEADER
    }

    /// The value without a registry's prefix and with the metadata, in `out` if it has to be
    /// copied.
    pub(super) fn rewrite<'a>(
        &self,
        value: &'a [u8],
        origin: &Origin<'_>,
        out: &'a mut Vec<u8>,
    ) -> Result<&'a [u8], Problem> {
        let value = self.without_prefix(value)?;
        if self.fields.is_empty() {
            return Ok(value);
        }
        self.add_fields(value, origin, out)?;
        Ok(out)
    }

    /// Replaces the contents of `out`.
    pub(super) fn add_fields(
        &self,
        value: &[u8],
        origin: &Origin<'_>,
        out: &mut Vec<u8>,
    ) -> Result<(), Problem> {
        out.clear();
        let added = if self.is_json {
            self.fields.add_to_json(value, origin, &self.traps, out)
        } else {
            self.fields.add_to_csv(value, origin, out)
        };
        added.map_err(|what| (super::codes::NO_METADATA, what))
    }

    pub(super) fn without_prefix<'a>(&self, value: &'a [u8]) -> Result<&'a [u8], Problem> {
        if self.is_json && value.first() == Some(&0) {
            return self
                .strip_prefix(value)
                .map_err(|what| (codes::BAD_JSON, what.to_owned()));
        }
        Ok(value)
    }

    fn strip_prefix<'a>(&self, value: &'a [u8]) -> Result<&'a [u8], &'static str> {
        // Avro and Protobuf have the same prefix, and may be valid UTF-8.
        match value
            .get(PREFIX_BYTES..)
            .filter(|rest| serde_json::from_slice::<IgnoredAny>(rest).is_ok())
        {
            Some(json) if self.strips_prefix => Ok(json),
            Some(_) => Err(
                "the value begins with the five-byte prefix of a schema registry; add \
                 `schema_prefix: strip` to the source",
            ),
            None => Err(
                "the value begins with a zero byte, as Avro and Protobuf records with a schema \
                 registry do. Use `format: registry` to decode them, or `format: opaque` to pass \
                 on the bytes unchanged",
            ),
        }
    }

    pub(super) fn check_json(&self, value: &[u8]) -> Result<(), Problem> {
        let Ok(text) = simdutf8::basic::from_utf8(value) else {
            return Err((
                codes::BAD_UTF8,
                "the value is not UTF-8; `format: opaque` passes on any bytes unchanged".to_owned(),
            ));
        };
        if !self.validate || weir_formats::json::quick::is_value(value) {
            return Ok(());
        }
        serde_json::from_str::<IgnoredAny>(text)
            .map(drop)
            .map_err(|error| (codes::BAD_JSON, format!("the value is not JSON: {error}")))
    }
}
