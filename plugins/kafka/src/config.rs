//! The sink's keys. Users read their doc comments in the schema.

use std::collections::BTreeMap;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize};
use weir_kafka::Login;
use weir_kafka::batch::Codec;
use weir_sdk::Error;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Apache Kafka sink")]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = {
    "tcp": ["/brokers", "/sasl/token_url", "/sasl/aws/credentials/sts", "/sasl/aws/credentials/url", "/sasl/aws/credentials/instance_url"],
    "files": ["/sasl/token_file", "/sasl/aws/credentials/file", "/sasl/aws/credentials/token_file"],
}))]
#[schemars(extend("x-weir-first-config" = { "brokers": ["localhost:9092"], "topic": "copy" }))]
#[schemars(extend("x-weir-kafka-output" = { "brokers": "brokers", "topic": "topic", "topic_field": "topic_field" }))]
pub(crate) struct Config {
    /// The bootstrap brokers, each as host:port.
    #[schemars(length(min = 1))]
    pub(crate) brokers: Vec<String>,
    /// The topic to write to. It must exist.
    #[schemars(pattern("^[A-Za-z0-9._-]{1,249}$"))]
    pub(crate) topic: Option<String>,
    /// The JSON field or CSV column that contains each record's topic, instead of `topic`.
    pub(crate) topic_field: Option<String>,
    /// The JSON field or CSV column to use as the record key. By default, a record keeps its key
    /// from the source, if it has one.
    pub(crate) key_field: Option<String>,
    /// How to choose the partition. key: hash the key, as Kafka's Java client does. source: use the
    /// record's partition in the Kafka source.
    #[serde(default)]
    pub(crate) partition_by: PartitionBy,
    /// The JSON field or CSV column to hash instead of the key when choosing the partition.
    pub(crate) partition_field: Option<String>,
    /// The record timestamp. source: the timestamp from the source, or the time of writing if there
    /// is none. now: the time of writing. The default is like source, but stops at records that are
    /// older than the topic's retention time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Timestamp")]
    pub(crate) timestamp: Option<Timestamp>,
    /// Headers to add to each record, after its headers from the source.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub(crate) headers: BTreeMap<String, String>,
    /// The compression codec for record batches.
    #[serde(default)]
    #[schemars(with = "String", extend("enum" = ["none", "gzip", "snappy", "lz4", "zstd"], "default" = "none"))]
    pub(crate) compression: Codec,
    /// Join small batches, such as those of a compacted topic, into large requests. With false,
    /// each batch waits for its own round trip.
    #[serde(default = "yes")]
    pub(crate) join_batches: bool,
    /// The time from a transaction's first record until the broker aborts it. It must not exceed
    /// the brokers' transaction.max.timeout.ms.
    #[serde(
        rename = "transaction_timeout",
        default = "default_timeout_ms",
        deserialize_with = "timeout_ms"
    )]
    #[schemars(with = "String", extend("default" = "15m"))]
    pub(crate) timeout_ms: i32,
    /// The client's name in the brokers' logs, metrics and quotas.
    #[serde(default = "weir")]
    #[schemars(length(min = 1, max = 255))]
    pub(crate) client_id: String,
    /// Encrypt the connections with TLS. Set certificate files under the sink's `grant`.
    #[serde(default)]
    pub(crate) tls: bool,
    /// The credentials for SASL authentication.
    #[schemars(default, schema_with = "login_schema")]
    pub(crate) sasl: Option<Login>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PartitionBy {
    #[default]
    Key,
    Source,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Timestamp {
    Source,
    Now,
}

fn login_schema(_: &mut SchemaGenerator) -> Schema {
    Login::schema().try_into().unwrap_or_default()
}

fn weir() -> String {
    "weir".to_owned()
}

fn yes() -> bool {
    true
}

/// The brokers' default maximum.
fn default_timeout_ms() -> i32 {
    900_000
}

fn timeout_ms<'de, D: Deserializer<'de>>(from: D) -> Result<i32, D::Error> {
    let millis = Duration::deserialize(from)?.ms(1000..);
    millis.ok_or_else(|| {
        serde::de::Error::custom(
            "`transaction_timeout` must be a time from `1s` to `24d`, such as `15m`",
        )
    })
}

impl Config {
    pub(crate) fn check(&self) -> Result<(), Error> {
        if self.topic.is_some() == self.topic_field.is_some() {
            return Err(refused("the sink needs either `topic` or `topic_field`"));
        }
        if self.partition_field.is_some() && self.partition_by == PartitionBy::Source {
            return Err(refused(
                "`partition_field` contradicts `partition_by: source`; remove one of them",
            ));
        }
        self.sasl.iter().try_for_each(Login::check).map_err(refused)
    }
}
