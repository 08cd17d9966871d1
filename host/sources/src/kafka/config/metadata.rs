//! The keys under `metadata`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

/// Each key names the field or column that gets that part of the Kafka record.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(inline)]
pub(crate) struct MetadataConfig {
    /// The field for the topic's name.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) topic: Option<String>,
    /// The field for the partition's number.
    #[schemars(with = "String", length(min = 1))]
    partition: Option<String>,
    /// The field for the offset.
    #[schemars(with = "String", length(min = 1))]
    offset: Option<String>,
    /// The field for the timestamp, such as `2026-03-01T12:00:00.250Z`.
    #[schemars(with = "String", length(min = 1))]
    timestamp: Option<String>,
    /// The field for the key as text. With `format: registry` or `connect-json`, it gets the decoded key.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) key: Option<String>,
    /// The field for the key in base64, for keys that are not UTF-8.
    #[schemars(with = "String", length(min = 1))]
    key_base64: Option<String>,
    /// The field for all headers as a JSON object, or a field for each of some headers.
    #[schemars(with = "Headers")]
    headers: Option<Headers>,
    /// Like `headers`, with the values in base64.
    #[schemars(with = "Headers")]
    headers_base64: Option<Headers>,
    /// For `changes: debezium`: the field for the old row.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) before: Option<String>,
    /// The field for a number that rises with each record of a partition, and follows the timestamps
    /// across partitions. A sink's `version` takes it.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) version: Option<String>,
    /// For `changes: debezium`: the field for the operation, which is `c`, `r`, `u` or `d`.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) op: Option<String>,
    /// For `changes: debezium`: the field for the name of the source's table.
    #[schemars(with = "String", length(min = 1))]
    source_table: Option<String>,
    /// For `changes: debezium`: the field for the time of the change in the source's database.
    #[schemars(with = "String", length(min = 1))]
    source_time: Option<String>,
    /// For `format: registry`: the field for the full name of the Avro record or the Protobuf message.
    #[schemars(with = "String", length(min = 1))]
    pub(crate) record_name: Option<String>,
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(untagged)]
#[schemars(inline, title = "a field, or a mapping from headers to fields")]
enum Headers {
    /// One field for all.
    All(String),
    /// A field for each named header.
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
        self.source_table.is_some() || self.source_time.is_some()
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
