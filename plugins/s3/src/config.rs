//! The sink's config keys. Users read their doc comments in the schema.

use schemars::JsonSchema;
use serde::Deserialize;
use weir_s3_link::Limits;
use weir_sdk::Error;
use weir_sdk::config::Duration;
use weir_sdk::error::refused;
use weir_sdk::files::{Keys, Settings, Template};

use crate::note;

const SETTLE_MS: u32 = 10_000;
const MAX_SETTLE_MS: u32 = 3_600_000;
/// The room in an object key for the expanded `prefix`, a label, a number and an extension.
const LONGEST_NAME_BYTES: usize = 640;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-weir-checks-config" = true, "x-weir-reach" = {
    "bucket": true, "http": ["/credentials/sts", "/credentials/url", "/credentials/instance_url"],
    "files": ["/credentials/file", "/credentials/token_file"],
}))]
#[schemars(extend("x-weir-first-config" = {
    "url": "s3://your-bucket", "region": "eu-west-1", "prefix": "NAME",
    "credentials": { "file": "${HOME}/.aws/credentials" },
}))]
#[schemars(extend("x-weir-adds" = { "what": "files to each folder", "most_a_day": 1440 }))]
#[schemars(title = "S3 sink", extend("x-weir-needs-fields" = { "format": "parquet" }))]
#[schemars(extend("x-weir-dated-names" = { "template": "prefix", "time": "time_field", "zone": "zone" }))]
#[schemars(example = serde_json::json!({
    "url": "s3://lake/orders", "region": "eu-west-1", "credentials": { "file": "/aws/credentials" }, "prefix": "orders",
}))]
pub(crate) struct Raw {
    #[serde(flatten)]
    place: weir_s3::Config,
    /// The start of each file's object key below `url`: `<prefix>-<label>.<number>.<extension>`. It
    /// may have folders, date parts such as `%Y`, and fields such as `{country}`.
    #[schemars(extend("examples" = ["orders", "dt=%Y-%m-%d/country={country}/orders"]))]
    prefix: String,
    #[serde(flatten)]
    files: Keys,
    /// The storage class of the files, such as STANDARD_IA.
    storage_class: Option<String>,
    /// The S3 object tags to set on each file.
    #[serde(default)]
    tags: std::collections::BTreeMap<String, String>,
    /// The memory that one writer may use for records that the store has not yet confirmed. Above
    /// this limit, the sink closes the largest files early. Set the sink's `limits.memory` to at
    /// least twice this size plus 64 MiB.
    #[schemars(range(min = 1 << 20, max = 1 << 30), extend("default" = Limits::DEFAULT.buffer_bytes))]
    buffer_bytes: Option<usize>,
    /// The age at which the bucket's lifecycle rule deletes the sink's marker objects in `_weir/`.
    /// It must exceed the longest outage. Without this option, Weir expects that the marker objects
    /// are never deleted.
    #[schemars(extend("examples" = ["30d"]))]
    labels_kept: Option<Duration>,
    /// How long a request can still take effect after its sender is gone. The range is 100ms to 1h.
    #[schemars(extend("default" = "10s"))]
    settle: Option<Duration>,
    /// Not supported: each epoch makes its own files. Set a long `checkpoint.interval` instead.
    roll_interval: Option<Duration>,
}

/// The config after validation.
pub(crate) struct Config {
    pub(crate) place: weir_s3::Bucket,
    pub(crate) files: Settings,
    pub(crate) limits: Limits,
    pub(crate) labels_kept_s: Option<u32>,
    pub(crate) settle_ms: u32,
}

impl Raw {
    pub(crate) fn check(self, limits: Limits) -> Result<Config, Error> {
        if self.roll_interval.is_some() {
            return Err(refused(
                "a bucket cannot concatenate files, so this sink does not support \
                 `roll_interval`; remove it, and set a long `checkpoint.interval` such as 5m \
                 instead",
            ));
        }
        let tags: Vec<_> = self
            .tags
            .iter()
            .map(|(name, value)| (name.as_str(), value.clone()))
            .collect();
        let place = self
            .place
            .check()
            .and_then(|place| place.with_uploads(self.storage_class.as_deref(), &tags))
            .map_err(refused)?;
        if place.key(&"x".repeat(LONGEST_NAME_BYTES)).is_err() {
            return Err(refused(
                "the path in `url` is too long to leave room for file names in an object key; use \
                 at most 383 bytes",
            ));
        }
        let mut files = self.files.check(template(&self.prefix)?)?;
        files.roll_bytes = Some(
            files
                .roll_bytes
                .map_or(limits.file_bytes, |bytes| bytes.min(limits.file_bytes)),
        );
        let labels_kept_s = self.labels_kept.map(|time| {
            time.seconds(1..)
                .ok_or_else(|| no_time("labels_kept", &time, "30d"))
        });
        let settle_ms = self.settle.map(|time| {
            time.ms(100..=MAX_SETTLE_MS)
                .ok_or_else(|| no_time("settle", &time, "10s, from 100ms to 1h"))
        });
        Ok(Config {
            place,
            files,
            limits: Limits {
                buffer_bytes: self.buffer_bytes.unwrap_or(limits.buffer_bytes),
                ..limits
            },
            labels_kept_s: labels_kept_s.transpose()?,
            settle_ms: settle_ms.transpose()?.unwrap_or(SETTLE_MS),
        })
    }
}

fn template(prefix: &str) -> Result<Template, Error> {
    let invalid = |reason: &str| refused(format!("prefix cannot be {prefix:?}: {reason}"));
    // A field's value cannot begin a name with `_`, but `_{field}` could expand to `_weir`.
    let may_spell_folder = prefix
        .split_once('{')
        .is_some_and(|(start, _)| !start.is_empty() && note::FOLDER.starts_with(start));
    if prefix.starts_with(note::FOLDER) || may_spell_folder {
        return Err(invalid(
            "the folder `_weir/` holds the sink's marker objects, and a lifecycle rule may empty \
             it; start the prefix with another name",
        ));
    }
    Template::parse(prefix).map_err(|reason| invalid(&reason))
}

fn no_time(key: &str, time: &Duration, example: &str) -> Error {
    refused(format!(
        "{key} cannot be {:?}; write a time such as {example}",
        time.0
    ))
}
