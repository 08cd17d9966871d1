//! The keys of a Kafka source.

use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use regex_lite::Regex;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use weir_kafka::{Address, Login, Mechanism, Moment, is_topic_name};
use weir_records::Format;
use weir_records::source::{Source, SourceError};

use super::{KafkaSource, codes};
use crate::values::Time;
use crate::{Contradiction, SourceKind};

const LONGEST_TIMEOUT: Duration = Duration::from_secs(3600);

/// Committed records of Kafka topics. See [kafka.md](kafka.md).
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KafkaSourceConfig {
    /// Brokers to ask first, each `host:port`. They name the others.
    #[schemars(length(min = 1), extend("examples" = [["kafka1:9092"]]))]
    brokers: Vec<String>,
    /// Topics by name.
    #[serde(default)]
    pub(super) topics: Vec<String>,
    /// A regular expression that the whole name of a topic must match, instead of `topics`.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["orders-.*"]))]
    pattern: Option<String>,
    /// Where the first run begins: `earliest`, `latest`, or a time in UTC such as `2026-03-01T00:00:00Z`. Partitions that appear later begin at their earliest.
    #[serde(default = "earliest")]
    start: String,
    /// With `false`, the pipeline ends at the offsets that were the latest when it started.
    #[serde(default = "yes")]
    pub(super) follow: bool,
    /// What the values are.
    #[serde(default)]
    format: ValueFormat,
    /// The names of the columns, for `format: csv`.
    #[serde(default)]
    pub(super) columns: Vec<String>,
    /// Parse each value of `format: json`. Otherwise Weir only checks that it is UTF-8.
    #[serde(default)]
    pub(super) validate: bool,
    /// A consumer group to which Weir reports decided offsets, for tools that show lag. Weir never reads them.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", length(min = 1))]
    pub(super) group: Option<String>,
    /// Encrypt the connections.
    #[serde(default)]
    pub(super) tls: bool,
    /// Certificate authorities (PEM) to trust beside the public ones. A relative path counts from the folder of this file.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) ca_file: Option<PathBuf>,
    /// A client certificate (PEM).
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) cert_file: Option<PathBuf>,
    /// That certificate's key (PEM, without a passphrase).
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) key_file: Option<PathBuf>,
    /// The login.
    #[serde(default, skip_serializing)]
    #[schemars(schema_with = "login_schema")]
    pub(super) sasl: Option<Login>,
    /// How often Weir looks for new topics and partitions.
    #[serde(default = "seconds::<30>")]
    pub(super) discover_every: Time,
    /// How long Weir retries a request before the pipeline restarts from its last decision.
    #[serde(default = "seconds::<15>")]
    pub(super) timeout: Time,
    /// Losses to accept. Each error about a loss names its entry, which covers that loss alone.
    #[serde(default)]
    #[schemars(extend("examples" = [["orders/3@1200"]]))]
    pub(super) abandon: Vec<String>,
}

/// What the values are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
enum ValueFormat {
    /// Any bytes.
    #[default]
    Opaque,
    /// Text without structure.
    Lines,
    /// One JSON value.
    Json,
    /// One comma-separated row.
    Csv,
}

fn earliest() -> String {
    "earliest".to_owned()
}

fn yes() -> bool {
    true
}

fn seconds<const N: u64>() -> Time {
    Time(Duration::from_secs(N))
}

fn login_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({
        "type": "object",
        "additionalProperties": false,
        "required": ["mechanism", "user", "password"],
        "properties": {
            "mechanism": { "type": "string", "enum": ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"], "description": "As the listener has it." },
            "user": { "type": "string", "description": "The user's name." },
            "password": { "type": "string", "writeOnly": true, "description": "Best from a variable: `${KAFKA_PASSWORD}`." },
        },
    })
}

impl KafkaSourceConfig {
    pub(super) fn brokers(&self) -> Result<Vec<Address>, Box<Contradiction>> {
        let all: Result<_, weir_kafka::Error> = self.brokers.iter().map(|broker| broker.parse()).collect();
        all.map_err(|error| wrong("brokers", "a broker's address is not valid", &error.message))
    }

    pub(super) fn pattern(&self) -> Result<Option<Regex>, Box<Contradiction>> {
        let whole = self.pattern.as_ref().map(|pattern| Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$"))));
        whole
            .transpose()
            .map_err(|error| wrong("pattern", &format!("`pattern` is no regular expression: {error}"), "write one such as `orders-.*`"))
    }

    pub(super) fn start(&self) -> Result<Moment, Box<Contradiction>> {
        let millis = |time| i64::try_from(humantime::parse_rfc3339_weak(time).ok()?.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok();
        match self.start.as_str() {
            "earliest" => Ok(Moment::Earliest),
            "latest" => Ok(Moment::Latest),
            time => millis(time).map(Moment::Time).ok_or_else(|| {
                wrong("start", "`start` is not understood", "write `earliest`, `latest`, or a time in UTC such as `2026-03-01T00:00:00Z`")
            }),
        }
    }

    fn check(&self) -> Result<(), Box<Contradiction>> {
        let refuse = |is_wrong: bool, key, message, help| if is_wrong { Err(wrong(key, message, help)) } else { Ok(()) };
        let has_files = self.ca_file.is_some() || self.cert_file.is_some() || self.key_file.is_some();
        self.brokers()?;
        self.start()?;
        refuse(
            self.topics.is_empty() == self.pattern()?.is_none(),
            "topics",
            "a Kafka source needs either `topics` or `pattern`",
            "write one of them, such as `topics: [orders]`",
        )?;
        refuse(
            !self.topics.iter().all(|name| is_topic_name(name)),
            "topics",
            "a topic's name has only letters, digits, `.`, `_` and `-`",
            "write a regular expression under `pattern`",
        )?;
        refuse(
            (self.format == ValueFormat::Csv) == self.columns.is_empty(),
            "format",
            "`format: csv` and `columns` belong together",
            "write both or neither",
        )?;
        refuse(self.validate && self.format != ValueFormat::Json, "validate", "only JSON can be validated", "add `format: json`")?;
        refuse(has_files && !self.tls, "tls", "certificates are named, and TLS is off", "add `tls: true`")?;
        refuse(self.timeout.0 > LONGEST_TIMEOUT, "timeout", "`timeout` is too long", "write at most `1h`")
    }
}

fn wrong(key: &'static str, message: &str, help: &str) -> Box<Contradiction> {
    Box::new(Contradiction { key, code: None, message: message.to_owned(), help: help.to_owned(), is_about_value: false })
}

/// For a source that was opened without the configuration's check.
pub(super) fn unchecked(wrong: impl AsRef<Contradiction>) -> SourceError {
    let Contradiction { message, help, .. } = wrong.as_ref();
    SourceError::stop(codes::REFUSED, format!("{message}; {help}"))
}

impl SourceKind for KafkaSourceConfig {
    fn open(&self, folder: &Path, _lanes: u32) -> Result<Box<dyn Source>, SourceError> {
        Ok(Box::new(KafkaSource::new(self, folder)?))
    }

    fn format(&self) -> Format {
        match self.format {
            ValueFormat::Opaque => Format::Opaque,
            ValueFormat::Lines => Format::Lines,
            ValueFormat::Json => Format::Json,
            ValueFormat::Csv => Format::Csv,
        }
    }

    fn contradiction(&self, _folder: &Path) -> Option<Contradiction> {
        self.check().err().map(|wrong| *wrong)
    }

    fn doubts(&self) -> Vec<String> {
        let is_exposed = !self.tls && self.sasl.as_ref().is_some_and(|login| login.mechanism == Mechanism::Plain);
        is_exposed.then(|| "SASL PLAIN sends the password unencrypted; add `tls: true`".to_owned()).into_iter().collect()
    }
}
