//! Adds the keys `deleted` and `version` to a sink's own config.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};

use super::ChangesSink;

const DELETED: &str =
    "The field that marks a delete, such as `__deleted`. With `false`, each record is a row.";
const VERSION: &str = "The field with the version of a change, such as `__version`. The greatest \
                       version of a key wins.";

/// The configuration of a [`ChangesSink`]: the sink's own keys, and the keys `deleted` and
/// `version` that the SDK adds.
pub struct Config<S: ChangesSink> {
    pub(super) own: S::Config,
    pub(super) marks: Marks,
    pub(super) version: Option<String>,
}

/// What the configuration key `deleted` says about delete markers.
#[derive(PartialEq, Eq)]
pub(super) enum Marks {
    /// The key is not set, so a record with the field `__deleted` is an error.
    Unexpected,
    /// The key is `false`, so every record is a row.
    Ignored,
    /// The field with this name marks a delete.
    In(String),
}

impl<'de, S: ChangesSink> Deserialize<'de> for Config<S> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut keys = Map::deserialize(from)?;
        let marks = match keys.remove("deleted") {
            None => Marks::Unexpected,
            // Flink passes every option as a string, so the string "false" also means false.
            Some(word) if word == false || word == "false" => Marks::Ignored,
            Some(Value::String(field)) => Marks::In(field),
            Some(_) => {
                return Err(D::Error::custom(
                    "`deleted` takes the name of a field, such as `__deleted`, or `false`",
                ));
            }
        };
        let version = if S::COMPARES_VERSIONS {
            keys.remove("version")
        } else {
            None
        };
        let version = version
            .map(serde_json::from_value)
            .transpose()
            .map_err(D::Error::custom)?;
        Ok(Self {
            own: serde_json::from_value(keys.into()).map_err(D::Error::custom)?,
            marks,
            version,
        })
    }
}

impl<S: ChangesSink> JsonSchema for Config<S> {
    fn schema_name() -> Cow<'static, str> {
        S::Config::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = S::Config::json_schema(generator);
        if let Some(keys) = schema
            .ensure_object()
            .entry("properties")
            .or_insert(json!({}))
            .as_object_mut()
        {
            keys.insert(
                "deleted".into(),
                json!({ "type": ["string", "boolean"], "description": DELETED }),
            );
            if S::COMPARES_VERSIONS {
                keys.insert(
                    "version".into(),
                    json!({ "type": "string", "description": VERSION }),
                );
            }
        }
        if S::COMPARES_VERSIONS {
            schema.insert("x-weir-checks-replay".into(), true.into());
        }
        schema
    }
}
