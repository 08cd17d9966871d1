//! The keys of a Kafka source, and their checks. This is only data.

pub(super) mod changes;
pub(super) mod end;
pub(super) mod metadata;
pub(super) mod own_output;
pub(super) mod registry;
pub(super) mod start;
pub(super) mod tables;

use std::path::PathBuf;
use std::time::Duration;

use regex_lite::Regex;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use weir_kafka::{Address, Login, is_topic_name};
use weir_protocol::Hash;
use weir_protocol::question::AnsweredEvents;
use weir_records::source::SourceError;
use weir_records::{Format, Input};

use self::changes::{ByteSpelling, Changes, KeyFormat, Names, TruncateAnswer, Unchanged};
use self::end::End;
use self::metadata::MetadataConfig;
use self::own_output::Output;
use self::registry::RegistryConfig;
use self::start::{Origin, Start};
use self::tables::TableRouting;
use super::codes;
use crate::kind::Contradiction;
use crate::values::{Count, Time};

const LONGEST_TIMEOUT: Duration = Duration::from_secs(3600);

/// Reads committed records from Kafka topics. See docs/reference/kafka-source.md.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-weir-removed" = crate::kind::removed_options()))]
pub struct KafkaSourceConfig {
    /// The bootstrap brokers, each as `host:port`. Weir discovers the other brokers from them.
    #[schemars(length(min = 1), extend("examples" = [["kafka1:9092"]]))]
    pub(super) brokers: Vec<String>,
    /// The names of the topics to read. Set either `topics` or `pattern`.
    #[serde(default)]
    pub(super) topics: Vec<String>,
    /// A regular expression that selects the topics, instead of `topics`. It must match the whole
    /// topic name.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", extend("examples" = ["orders-.*"]))]
    pub(super) pattern: Option<String>,
    /// Where the pipeline's first run starts reading: `earliest`, `latest`, a time in UTC such as
    /// `2026-03-01T00:00:00Z`, `{ group: NAME }` or `{ offsets: … }`. Later runs continue at the
    /// offsets in the ledger. `start` also applies to a topic that you add to `topics` later. Other
    /// partitions that appear later start at their earliest offset.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Start", extend("default" = "earliest"))]
    #[schemars(extend("x-weir-drops" = "earlier records"))]
    pub(super) start: Option<Start>,
    /// Where the pipeline ends, as in a backfill: a time in UTC such as `2026-03-02T00:00:00Z`, or
    /// `{ offsets: … }`. Each partition ends before its first record from that time on, or before
    /// the given offset. `end` implies `follow: false`.
    #[serde(default, skip_serializing)]
    #[schemars(with = "End")]
    #[schemars(extend("x-weir-drops" = "later records"))]
    pub(super) end: Option<End>,
    /// Whether to keep running and wait for new records. With `false`, the pipeline ends when it
    /// reaches the offsets that were the latest when it started.
    #[serde(default, skip_serializing)]
    #[schemars(with = "bool", extend("default" = true))]
    follow: Option<bool>,
    /// The maximum number of records per second, across all partitions. By default the rate is
    /// unlimited.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Count")]
    pub(super) rate: Option<Count>,
    /// The format of the record values. `opaque`: any bytes, passed on unchanged. `lines`: plain
    /// text. `json`: one JSON value. `csv`: one comma-separated row. `registry`: Avro, Protobuf or
    /// JSON Schema, with the id of a schema in a schema registry. `connect-json`: Kafka Connect's
    /// JSON with `schema` and `payload`. Weir converts `registry` and `connect-json` records to
    /// JSON. See docs/reference/formats.md.
    #[serde(default)]
    pub(super) format: ValueFormat,
    /// The connection to the schema registry. Required for `format: registry`. See
    /// docs/reference/formats.md.
    #[serde(default, skip_serializing)]
    #[schemars(with = "RegistryConfig")]
    pub(super) registry: Option<RegistryConfig>,
    /// The format of the change events, if the topics contain change data capture (CDC).
    /// `debezium`: each record is a Debezium change event with its envelope. `upsert`: each record
    /// is the new version of a row. `canal` and `maxwell`: each record is a JSON message of that
    /// program. Weir turns each change into a row with the extra field `__deleted`, which marks
    /// deletes. With `debezium` and `upsert`, a record with a null value (a tombstone) deletes the
    /// row that its record key identifies. See docs/reference/cdc.md.
    #[serde(default, skip_serializing)]
    #[schemars(with = "Changes")]
    pub(super) changes: Option<Changes>,
    /// With `changes`: the name of the field that receives the record key, if that key is a single
    /// value and not an object.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", length(min = 1), extend("examples" = ["id"]))]
    pub(super) key_field: Option<String>,
    /// How the record keys are encoded, for `changes` and for formats with a schema. `auto`: Weir
    /// decodes a key with its schema if it has one, otherwise as JSON, and otherwise as text.
    /// `text`: always as text. `json`: always as JSON. `integer`: as an integer of 2, 4 or 8 bytes,
    /// as Kafka's serializers write it. `bytes`: as raw bytes.
    #[serde(default)]
    pub(super) key_format: KeyFormat,
    /// With `changes: debezium`: whether to add fields to the row that appear only in the record
    /// key, such as the name of a shard. If this option is not set, such a field stops the pipeline
    /// with a question. With `false`, Weir leaves them out.
    #[serde(default, skip_serializing)]
    #[schemars(with = "bool")]
    pub(super) whole_key: Option<bool>,
    /// With `changes`: what Weir does if an update contains Debezium's placeholder instead of a
    /// large value that has not changed. `stop`: the pipeline stops. `omit`: Weir leaves that field
    /// out of the row, so a sink with `missing_fields: default` keeps the stored value. `reject`:
    /// the update becomes a dead letter.
    #[serde(default)]
    pub(super) unchanged: Unchanged,
    /// With `changes`: what Weir does at a truncate. `ask`: the pipeline stops with a question.
    /// `apply`: Weir empties the copies if the topic has one partition, and otherwise marks them.
    /// `skip`: Weir marks them.
    #[serde(default)]
    pub(super) truncates: TruncateAnswer,
    /// For Canal and Maxwell: whether MySQL's date `0000-00-00` becomes null.
    #[serde(default)]
    pub(super) zero_dates_as_null: bool,
    /// With `changes`: the fields to remove from each row, so that they do not reach the sinks.
    #[serde(default)]
    pub(super) omit: Vec<String>,
    /// With `changes`: the letter case of the field names. `exact`: Weir keeps the names unchanged.
    /// `lower`: Weir converts them to lower case.
    #[serde(default)]
    pub(super) names: Names,
    /// For records with a schema: how Weir encodes binary values in the decoded JSON. `base64`: as
    /// base64 text. `hex`: as hexadecimal text in upper case, as the Doris Kafka connector does.
    #[serde(default)]
    pub(super) bytes: ByteSpelling,
    /// The column names, in the order of the fields. Required for `format: csv`.
    #[serde(default)]
    pub(super) columns: Vec<String>,
    /// For `format: json`: whether Weir checks that each value is valid JSON. With `false`, Weir
    /// checks only that the value is UTF-8.
    #[serde(default)]
    pub(super) validate: bool,
    /// What Weir does with tombstones, which are records whose value is null. `keep`: they go to
    /// the sinks. `skip`: Weir drops them before they reach the steps.
    #[serde(default)]
    #[schemars(extend("x-weir-drops" = "with `skip`: records without a value"))]
    pub(super) tombstones: Tombstones,
    /// For `format: json`: what Weir does with a value that begins with the five-byte prefix of a
    /// schema registry. `reject`: Weir treats it as a record that cannot be decoded. `strip`: Weir
    /// removes the prefix and reads the JSON after it.
    #[serde(default)]
    pub(super) schema_prefix: SchemaPrefix,
    /// For JSON or CSV: Kafka metadata to add to each record as extra fields. Map each kind of
    /// metadata to a field name, as in `{ topic: kafka_topic, offset: kafka_offset }`.
    #[serde(default, skip_serializing)]
    pub(super) metadata: MetadataConfig,
    /// A consumer group to which Weir commits the offsets of completed checkpoints, so that
    /// monitoring tools can show consumer lag. Weir does not start reading at these offsets, unless
    /// you also set `start: { group: NAME }`. If the group already has offsets from Weir, a
    /// pipeline that is new to its ledger stops with a question.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String", length(min = 1))]
    pub(super) group: Option<String>,
    /// The Kafka client id, which identifies Weir in the brokers' logs, metrics and quotas.
    #[serde(default = "weir")]
    #[schemars(length(min = 1, max = 255))]
    pub(super) client_id: String,
    /// Whether to encrypt the connections to the brokers with TLS.
    #[serde(default)]
    pub(super) tls: bool,
    /// A PEM file with certificate authorities (CAs) to trust in addition to the public ones. A
    /// relative path starts at the folder of the configuration file.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) ca_file: Option<PathBuf>,
    /// A PEM file with the client certificate, for mutual TLS.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) cert_file: Option<PathBuf>,
    /// A PEM file with the private key for `cert_file`. The private key must have no passphrase.
    #[serde(default, skip_serializing)]
    #[schemars(with = "String")]
    pub(super) key_file: Option<PathBuf>,
    /// The credentials for SASL authentication.
    #[serde(default, skip_serializing)]
    #[schemars(schema_with = "login_schema")]
    pub(super) sasl: Option<Login>,
    /// How often Weir looks for new topics and partitions.
    #[serde(default = "seconds::<30>")]
    pub(super) discover_every: Time,
    /// How long Weir retries a failed request to the brokers. After this time, the pipeline
    /// restarts from its last completed checkpoint.
    #[serde(default = "seconds::<15>")]
    pub(super) timeout: Time,
    /// The topics that you delete regularly, as patterns such as `day-*`. The pipeline continues
    /// without such a topic if Weir has read it to its last known end. For any other deleted topic,
    /// the pipeline stops with a question.
    #[serde(default)]
    #[schemars(extend("examples" = [["day-*"]]))]
    #[schemars(extend("x-weir-drops" = "unread records of matching topics that are deleted"))]
    pub(super) may_vanish: Vec<String>,
    /// An operator's answers to the source's questions. They are absent in a preview, such as `weir
    /// test`, where nobody can answer.
    #[serde(skip)]
    pub answers: Option<AnsweredEvents>,
    /// Whether `metadata.version` is set for a sink, and not by the user.
    #[serde(skip)]
    pub(super) has_automatic_version: bool,
    /// Whether a sink keeps the last record of each key, and has no version to tell which that is.
    #[serde(skip)]
    pub(crate) needs_order: bool,
    /// Whether every sink applies deletes, and so uses only the key and the version of a tombstone.
    #[serde(skip)]
    pub has_only_copies: bool,
    /// The columns in the option `key` of any sink.
    #[serde(skip)]
    pub copy_key: Vec<String>,
    /// The pipeline's Kafka sinks.
    #[serde(skip)]
    pub(super) outputs: Vec<Output>,
    /// Present if the pipeline routes the change events by their table.
    #[serde(skip)]
    pub(super) routing: Option<TableRouting>,
    /// A hash of the keys that say how to connect. Sources with the same hash share connections.
    #[serde(skip)]
    pub connection_keys: Option<Hash>,
}

/// What Weir does with tombstones, which are records whose value is null.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(super) enum Tombstones {
    /// Tombstones go to the sinks.
    #[default]
    Keep,
    /// Weir drops tombstones.
    Skip,
}

/// What Weir does with a value that begins with a schema registry's prefix.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(super) enum SchemaPrefix {
    /// Weir treats the value as a record that cannot be decoded.
    #[default]
    Reject,
    /// The prefix is removed.
    Strip,
}

/// The format of the record values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(super) enum ValueFormat {
    /// Any bytes.
    #[default]
    Opaque,
    /// Text without structure.
    Lines,
    /// One JSON value.
    Json,
    /// One comma-separated row.
    Csv,
    /// Avro, Protobuf or JSON Schema, with a schema id.
    Registry,
    /// Kafka Connect's JSON with a schema.
    ConnectJson,
}

fn seconds<const N: u64>() -> Time {
    Time(Duration::from_secs(N))
}

fn login_schema(_: &mut SchemaGenerator) -> Schema {
    Login::schema().try_into().unwrap_or_default()
}

fn weir() -> String {
    "weir".to_owned()
}

impl KafkaSourceConfig {
    /// Whether the values have schemas, by which a host notices the migrations of a table.
    pub fn has_schemas_of_tables(&self) -> bool {
        self.registry.is_some() || self.format == ValueFormat::ConnectJson
    }

    /// The same source for a bounded read of plain values, from `topic` or else from its own topics.
    pub(super) fn for_peek(&self, topic: Option<&str>) -> Self {
        Self {
            topics: topic.map_or_else(|| self.topics.clone(), |topic| vec![topic.to_owned()]),
            pattern: self.pattern.clone().filter(|_| topic.is_none()),
            start: None,
            end: None,
            follow: Some(false),
            rate: None,
            changes: None,
            metadata: MetadataConfig::default(),
            group: None,
            answers: Some(AnsweredEvents::default()),
            needs_order: false,
            outputs: Vec::new(),
            routing: None,
            ..self.clone()
        }
    }

    /// Adds the field `__version` to each change, unless `metadata` names a field for the version.
    pub fn add_automatic_version(&mut self) {
        const FIELD: &str = "__version";
        let is_taken = self.metadata.parts().iter().any(|(name, _)| *name == FIELD);
        if self.metadata.version.is_none() && !is_taken {
            self.metadata.version = Some(FIELD.to_owned());
            self.has_automatic_version = true;
        }
    }

    pub(super) fn brokers(&self) -> Result<Vec<Address>, Box<Contradiction>> {
        let all: Result<_, weir_kafka::Error> =
            self.brokers.iter().map(|broker| broker.parse()).collect();
        all.map_err(|error| wrong("brokers", "a broker's address is not valid", &error.message))
    }

    pub(super) fn pattern(&self) -> Result<Option<Regex>, Box<Contradiction>> {
        let whole = self.pattern.as_ref().map(|pattern| {
            Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")))
        });
        whole.transpose().map_err(|error| {
            wrong(
                "pattern",
                &format!("`pattern` is not a valid regular expression: {error}"),
                "write one such as `orders-.*`",
            )
        })
    }

    /// Whether `topics` or `pattern` selects a topic.
    pub(super) fn reads(&self, topic: &str) -> bool {
        self.topics.iter().any(|name| name == topic)
            || self
                .pattern()
                .ok()
                .flatten()
                .is_some_and(|pattern| pattern.is_match(topic))
    }

    /// Whether the source waits for new records.
    pub(super) fn is_following(&self) -> bool {
        self.follow.unwrap_or(self.end.is_none())
    }

    /// Where the pipeline's first run begins.
    pub(super) fn origin(&self) -> Result<Origin<'_>, Box<Contradiction>> {
        match &self.start {
            Some(start) => start.origin(),
            None => Ok(Origin::Moment(weir_kafka::Moment::Earliest)),
        }
    }

    /// Whether an operator has answered the question about an event.
    pub(super) fn is_answered(&self, event: &str) -> bool {
        self.answers
            .as_ref()
            .is_some_and(|answers| answers.covers(event))
    }

    /// Whether a pattern in `may_vanish` matches a topic.
    pub(super) fn deletes_by_routine(&self, topic: &str) -> bool {
        self.may_vanish
            .iter()
            .any(|entry| glob::Pattern::new(entry).is_ok_and(|pattern| pattern.matches(topic)))
    }

    /// Debezium creates a table's topic with its first row. With `start: latest`, a restart could skip that row.
    pub fn awaits_topics(&self) -> bool {
        self.is_following()
            && self.changes.is_some()
            && !matches!(
                self.origin(),
                Ok(Origin::Moment(weir_kafka::Moment::Latest))
            )
    }

    /// Whether values have a schema or are changes.
    pub fn converts(&self) -> bool {
        self.changes.is_some()
            || matches!(
                self.format,
                ValueFormat::Registry | ValueFormat::ConnectJson
            )
    }

    /// Whether a null value becomes a row, and so gets a version.
    pub(super) fn converts_tombstones(&self) -> bool {
        self.changes.is_some() && self.tombstones == Tombstones::Keep
    }

    pub(super) fn decoded_format(&self) -> Format {
        match self.format {
            ValueFormat::Opaque => Format::Opaque,
            ValueFormat::Lines => Format::Lines,
            ValueFormat::Json | ValueFormat::Registry | ValueFormat::ConnectJson => Format::Json,
            ValueFormat::Csv => Format::Csv,
        }
    }

    /// Whether the login would send a secret without encryption to a broker on another machine.
    pub fn exposes_secret(&self) -> bool {
        let is_local = |broker: &String| {
            let host = broker
                .rsplit_once(':')
                .map_or(broker.as_str(), |(host, _)| host);
            let address = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
            host == "localhost" || address.is_ok_and(|address| address.is_loopback())
        };
        let needs_tls = |login: &Login| login.warnings(self.tls).len() > login.warnings(true).len();
        self.sasl.as_ref().is_some_and(needs_tls) && !self.brokers.iter().all(is_local)
    }

    pub(super) fn risky_settings(&self) -> Vec<String> {
        let logins = self.sasl.iter().flat_map(|login| login.warnings(self.tls));
        logins
            .chain(self.registry.as_ref().and_then(RegistryConfig::warning))
            .chain(self.risks_of_changes())
            .collect()
    }

    /// The format of the records, with the columns that `metadata` adds.
    pub fn decoded_input(&self) -> Input {
        let columns = match self.columns.as_slice() {
            [] => Vec::new(),
            columns => columns
                .iter()
                .chain(self.metadata.names())
                .cloned()
                .collect(),
        };
        Input {
            format: self.decoded_format(),
            columns,
        }
    }

    fn check_new_fields(&self) -> Result<(), Box<Contradiction>> {
        let fields = self.metadata.parts();
        let mut names = self.columns.iter().collect::<Vec<_>>();
        if !fields.is_empty() && !matches!(self.decoded_format(), Format::Json | Format::Csv) {
            return Err(wrong(
                "metadata",
                "`metadata` can add fields only to JSON and CSV records",
                "add `format: json` or `format: csv`",
            ));
        }
        for (name, _) in fields {
            if names.contains(&name) {
                return Err(wrong(
                    "metadata",
                    "a name in `metadata` is used twice, or is one of `columns`",
                    "give each field its own name",
                ));
            }
            names.push(name);
        }
        Ok(())
    }

    pub(super) fn check(&self) -> Result<(), Box<Contradiction>> {
        let has_files =
            self.ca_file.is_some() || self.cert_file.is_some() || self.key_file.is_some();
        self.brokers()?;
        self.check_changes()?;
        self.check_new_fields()?;
        let start = self.origin()?;
        self.check_end(&start)?;
        refuse(
            self.topics.is_empty() == self.pattern()?.is_none(),
            "topics",
            "a Kafka source needs either `topics` or `pattern`",
            "write one of them, such as `topics: [orders]`",
        )?;
        refuse(
            !self.topics.iter().all(|name| is_topic_name(name)),
            "topics",
            "a topic name may contain only letters, digits, `.`, `_` and `-`",
            "write a regular expression under `pattern`",
        )?;
        refuse(
            (self.format == ValueFormat::Csv) == self.columns.is_empty(),
            "format",
            "`format: csv` and `columns` must be used together",
            "write both or neither",
        )?;
        refuse(
            self.validate && self.format != ValueFormat::Json,
            "validate",
            "only JSON can be validated",
            "add `format: json`",
        )?;
        let strips = self.schema_prefix == SchemaPrefix::Strip;
        refuse(
            strips && self.format != ValueFormat::Json,
            "schema_prefix",
            "`schema_prefix: strip` applies only to JSON",
            "add `format: json`",
        )?;
        refuse(
            matches!(start, Origin::Offsets(given) if !given.keys().all(|(topic, _)| self.reads(topic))),
            "start",
            "`start` has offsets for a topic that the source does not read",
            "correct the topic's name, or remove its offsets",
        )?;
        self.sasl
            .iter()
            .try_for_each(Login::check)
            .map_err(|error| wrong("sasl", "the `sasl` options are not valid", &error.message))?;
        refuse(
            has_files && !self.tls && !self.sasl.as_ref().is_some_and(Login::has_tls_issuer),
            "tls",
            "certificate files are set, but TLS is off",
            "add `tls: true`",
        )?;
        refuse(
            self.timeout.0 > LONGEST_TIMEOUT,
            "timeout",
            "`timeout` is too long",
            "write at most `1h`",
        )
    }
}

fn refuse(
    is_wrong: bool,
    key: &'static str,
    message: &str,
    help: &str,
) -> Result<(), Box<Contradiction>> {
    if is_wrong {
        Err(wrong(key, message, help))
    } else {
        Ok(())
    }
}

pub(super) fn wrong(key: &'static str, message: &str, help: &str) -> Box<Contradiction> {
    Box::new(Contradiction {
        key,
        code: None,
        message: message.to_owned(),
        help: help.to_owned(),
        is_about_value: false,
    })
}

/// The error for a source that was opened with an unchecked, invalid configuration.
pub(super) fn unchecked(wrong: impl AsRef<Contradiction>) -> SourceError {
    let Contradiction { message, help, .. } = wrong.as_ref();
    SourceError::stop(codes::REFUSED, format!("{message}; {help}"))
}
