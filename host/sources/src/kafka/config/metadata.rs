//! The keys under `metadata`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

/// Each option specifies the name of the field or column that receives that piece of Kafka
/// metadata.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct MetadataConfig {
    /// The name of the field that receives the topic name.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) topic: Option<String>,
    /// The name of the field that receives the partition number.
    #[schemars(with = "String", length(min = 1))]
    partition: Option<String>,
    /// The name of the field that receives the record's offset.
    #[schemars(with = "String", length(min = 1))]
    offset: Option<String>,
    /// The name of the field that receives the record's timestamp. The value looks like
    /// `2026-03-01T12:00:00.250Z`.
    #[schemars(with = "String", length(min = 1))]
    timestamp: Option<String>,
    /// The name of the field that receives the record key as text. With `format: registry` or
    /// `connect-json`, the field receives the decoded key.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) key: Option<String>,
    /// The name of the field that receives the record key in base64. Use it for keys that are not
    /// UTF-8.
    #[schemars(with = "String", length(min = 1))]
    key_base64: Option<String>,
    /// The name of one field that receives all headers as a JSON object, or a mapping from header
    /// names to field names.
    #[schemars(with = "Headers")]
    headers: Option<Headers>,
    /// Like `headers`, but the header values are encoded in base64. Use it for values that are not
    /// UTF-8.
    #[schemars(with = "Headers")]
    headers_base64: Option<Headers>,
    /// With `changes: debezium`: the name of the field that receives the row as it was before the
    /// change.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) before: Option<String>,
    /// The name of the field that receives a version number for the record. The number increases
    /// with each record of a partition, and follows the record timestamps across partitions. Use
    /// this field in a sink's `version` option, so that an older change cannot overwrite a newer
    /// one.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) version: Option<String>,
    /// With Debezium, Canal or Maxwell: the name of the field that receives the operation. Its value is
    /// `c` (create), `r` (snapshot read), `u` (update) or `d` (delete).
    #[schemars(with = "String", length(min = 1))]
    pub(crate) op: Option<String>,
    /// With Debezium, Canal or Maxwell: the name of the field that receives the table's name in the source
    /// database.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) source_table: Option<String>,
    /// With Debezium, Canal or Maxwell: the name of the field that receives the name of the table's
    /// schema, or of its database if that has no schemas.
    #[schemars(with = "String", length(min = 1))]
    source_schema: Option<String>,
    /// With Debezium, Canal or Maxwell: the name of the field that receives the time of the change in the
    /// source database.
    #[schemars(with = "String", length(min = 1))]
    source_time: Option<String>,
    /// For `format: registry`: the name of the field that receives the full name of the Avro record
    /// or Protobuf message.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) record_name: Option<String>,
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "a field, or a mapping from headers to fields")]
enum Headers {
    /// The name of one field that receives all headers.
    All(String),
    /// A mapping from header names to field names.
    Some(BTreeMap<String, String>),
}

/// The fact about a Kafka record that one field of `metadata` holds.
#[derive(Clone, Debug)]
pub(crate) enum MetadataValue {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key(Spelling),
    Headers(Spelling),
    Header(String, Spelling),
    Before,
    Version,
    Op,
    SourceTable,
    SourceSchema,
    SourceTime,
    RecordName,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Spelling {
    Text,
    Base64,
}

impl MetadataConfig {
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.parts().into_iter().map(|(name, _)| name)
    }

    pub(crate) fn reads_source(&self) -> bool {
        self.source_table.is_some() || self.source_schema.is_some() || self.source_time.is_some()
    }

    /// The fields to add, in their order.
    pub(crate) fn parts(&self) -> Vec<(&String, MetadataValue)> {
        let plain = [
            (&self.topic, MetadataValue::Topic),
            (&self.partition, MetadataValue::Partition),
            (&self.offset, MetadataValue::Offset),
            (&self.timestamp, MetadataValue::Timestamp),
            (&self.key, MetadataValue::Key(Spelling::Text)),
            (&self.key_base64, MetadataValue::Key(Spelling::Base64)),
            (&self.before, MetadataValue::Before),
            (&self.version, MetadataValue::Version),
            (&self.op, MetadataValue::Op),
            (&self.source_table, MetadataValue::SourceTable),
            (&self.source_schema, MetadataValue::SourceSchema),
            (&self.source_time, MetadataValue::SourceTime),
            (&self.record_name, MetadataValue::RecordName),
        ];
        let mut all: Vec<(&String, MetadataValue)> = plain
            .into_iter()
            .filter_map(|(name, part)| Some((name.as_ref()?, part)))
            .collect();
        for (headers, spelling) in [
            (&self.headers, Spelling::Text),
            (&self.headers_base64, Spelling::Base64),
        ] {
            match headers {
                Some(Headers::All(name)) => all.push((name, MetadataValue::Headers(spelling))),
                Some(Headers::Some(some)) => {
                    all.extend(some.iter().map(|(header, name)| {
                        (name, MetadataValue::Header(header.clone(), spelling))
                    }))
                }
                None => {}
            }
        }
        all
    }
}
