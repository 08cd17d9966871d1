//! The sink's keys. `config.schema.json` describes each.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Deserializer};
use weir_kafka::Login;
use weir_kafka::batch::Codec;

use crate::error::refused;
use crate::types::Error;

pub(crate) const SCHEMA: &str = include_str!("config.schema.json");

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    pub(crate) brokers: Vec<String>,
    pub(crate) topic: Option<String>,
    pub(crate) topic_field: Option<String>,
    pub(crate) key_field: Option<String>,
    #[serde(default)]
    pub(crate) partition_by: PartitionBy,
    pub(crate) partition_field: Option<String>,
    #[serde(default)]
    pub(crate) timestamp: Timestamp,
    #[serde(default)]
    pub(crate) headers: BTreeMap<String, String>,
    #[serde(default)]
    pub(crate) compression: Codec,
    #[serde(rename = "transaction_timeout", default = "default_timeout_ms", deserialize_with = "timeout_ms")]
    pub(crate) timeout_ms: i32,
    #[serde(default)]
    pub(crate) tls: bool,
    pub(crate) sasl: Option<Login>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PartitionBy {
    #[default]
    Key,
    Source,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Timestamp {
    #[default]
    Source,
    Now,
}

/// The brokers' default maximum.
fn default_timeout_ms() -> i32 {
    900_000
}

fn timeout_ms<'de, D: Deserializer<'de>>(from: D) -> Result<i32, D::Error> {
    let time = humantime::parse_duration(&String::deserialize(from)?).ok().filter(|time| *time >= Duration::from_secs(1));
    let millis = time.and_then(|time| i32::try_from(time.as_millis()).ok());
    millis.ok_or_else(|| serde::de::Error::custom("`transaction_timeout` takes a time from `1s` to `24d`, such as `15m`"))
}

impl Config {
    pub(crate) fn parse(json: &str) -> Result<Self, Error> {
        // Parse through a value, so that errors do not cite lines of JSON that the user never
        // wrote.
        let config: Self = serde_json::from_str(json).and_then(serde_json::from_value).map_err(refused)?;
        if config.topic.is_some() == config.topic_field.is_some() {
            return Err(refused("the sink needs either `topic` or `topic_field`"));
        }
        if config.partition_field.is_some() && config.partition_by == PartitionBy::Source {
            return Err(refused("`partition_field` contradicts `partition_by: source`; remove one of them"));
        }
        Ok(config)
    }
}
