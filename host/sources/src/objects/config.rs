//! The configuration of an `s3` source. It combines the keys of the S3 client with the keys of the
//! file source, except for those about growing logs.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};

use crate::common::config::FileSourceConfig;

const OF_CLIENT: [&str; 6] = [
    "url",
    "region",
    "endpoint",
    "bucket_in_host",
    "credentials",
    "expected_owner",
];
const ONLY_FOR_FILES: [&str; 3] = ["path", "identity", "complete_after"];
/// The default for `poll`. It is longer than for files, because each poll lists all objects, and stores charge for that.
const POLL: &str = "10s";

/// Reads the objects that match a pattern, in name order.
#[derive(Clone, Debug)]
pub struct S3SourceConfig {
    /// The keys of the S3 client. Its URL names only the bucket, without the pattern.
    pub(super) client: weir_s3::Config,
    pub(super) ca_file: Option<String>,
    /// The keys that this source shares with the file source. Their patterns start at the bucket's root.
    pub files: FileSourceConfig,
}

impl<'de> Deserialize<'de> for S3SourceConfig {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let mut keys = Map::deserialize(from)?;
        let mut client = Map::from_iter(OF_CLIENT.iter().filter_map(|key| keys.remove_entry(*key)));
        let url = client
            .get("url")
            .and_then(Value::as_str)
            .unwrap_or_default()
            .to_owned();
        let start = url
            .match_indices('/')
            .nth(2)
            .map_or(url.len(), |(at, _)| at);
        let (bucket, pattern) = url.split_at_checked(start).unwrap_or_default();
        let pattern = pattern.strip_prefix('/').unwrap_or_default();
        keys.insert(
            "path".to_owned(),
            json!(if pattern.is_empty() || pattern.ends_with('/') {
                format!("{pattern}**/*")
            } else {
                pattern.to_owned()
            }),
        );
        client.insert("url".to_owned(), json!(bucket));
        keys.entry("poll").or_insert(json!(POLL));
        let ca_file = keys
            .remove("ca_file")
            .and_then(|file| file.as_str().map(str::to_owned));
        let mut files =
            FileSourceConfig::deserialize(Value::Object(keys)).map_err(D::Error::custom)?;
        // `exclude` may hold whole URLs, because messages name an object by its URL, and users copy
        // that.
        for excluded in &mut files.exclude.0 {
            *excluded = excluded
                .strip_prefix(bucket)
                .filter(|rest| rest.starts_with('/'))
                .unwrap_or(excluded)
                .to_owned();
        }
        Ok(Self {
            client: weir_s3::Config::deserialize(Value::Object(client))
                .map_err(D::Error::custom)?,
            ca_file,
            files,
        })
    }
}

impl JsonSchema for S3SourceConfig {
    fn schema_name() -> Cow<'static, str> {
        "S3SourceConfig".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let properties = |schema: Schema| {
            schema
                .get("properties")
                .and_then(Value::as_object)
                .cloned()
                .unwrap_or_default()
        };
        let mut keys = properties(weir_s3::Config::json_schema(generator));
        keys.retain(|key, _| OF_CLIENT.contains(&key.as_str()));
        keys.insert("ca_file".to_owned(), json!({ "type": "string" }));
        keys.extend(
            properties(FileSourceConfig::json_schema(generator))
                .into_iter()
                .filter(|(key, _)| !ONLY_FOR_FILES.contains(&key.as_str())),
        );
        let differences = json!({
            "url": {
                "description": "The bucket, followed by a pattern for the objects to read. The \
                    pattern has the same syntax as the file source's `path`. A URL that ends in \
                    `/` selects all objects below that folder.",
                "examples": ["s3://lake/orders/**/*.csv.gz"],
            },
            "ca_file": { "description": "A PEM file with certificate authorities (CAs) to trust \
                in addition to the public ones." },
            "exclude": { "description": "The objects to skip, as one pattern or a list of \
                patterns. A pattern without a `/` matches the object's name in any folder. Other \
                patterns start at the root of the bucket." },
            "follow": { "description": "Whether to keep running and wait for new objects. With \
                `false`, the pipeline ends after it has read the existing objects." },
            "poll": { "description": "With `follow: true`: how long Weir waits between two \
                listings of the bucket.", "default": POLL },
        });
        for (name, key) in keys
            .iter_mut()
            .filter_map(|(name, key)| Some((name, key.as_object_mut()?)))
        {
            key.extend(
                differences
                    .get(name)
                    .and_then(Value::as_object)
                    .cloned()
                    .unwrap_or_default(),
            );
        }
        let description = "Reads the objects that match a pattern, in name order.";
        schemars::json_schema!({ "description": description, "type": "object", "properties": keys, "required": ["url", "credentials"], "additionalProperties": false, "x-weir-removed": crate::kind::removed_options() })
    }
}
