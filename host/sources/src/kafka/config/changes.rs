//! The words and checks of the keys for schemas and change streams.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_formats::decode::Bytes;
use weir_formats::decode::changes::binlog::Producer;
use weir_formats::decode::changes::{DELETED, Events, Shaping};
use weir_records::Format;

use super::tables::TABLE_IN_KEY;
use super::{KafkaSourceConfig, Tombstones, ValueFormat, refuse};
use crate::kind::Contradiction;

/// The format of the change events.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Changes {
    /// Each record is a Debezium change event with its envelope.
    Debezium,
    /// Each record is the new version of a row.
    Upsert,
    /// Each record is a flat message of Canal, with one or more rows.
    Canal,
    /// Each record is a message of Maxwell.
    Maxwell,
}

impl Changes {
    /// The kind of events, if each record changes exactly one row.
    pub(crate) fn events(self) -> Option<Events> {
        match self {
            Self::Debezium => Some(Events::Debezium),
            Self::Upsert => Some(Events::Upsert),
            Self::Canal | Self::Maxwell => None,
        }
    }

    /// The program that writes this format, if it is Canal or Maxwell.
    pub(crate) fn producer(self) -> Option<Producer> {
        match self {
            Self::Canal => Some(Producer::Canal),
            Self::Maxwell => Some(Producer::Maxwell),
            Self::Debezium | Self::Upsert => None,
        }
    }
}

/// How the record keys are encoded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum KeyFormat {
    #[default]
    Auto,
    Text,
    Json,
    Integer,
    Bytes,
}

/// What Weir does if an update lacks a large value that has not changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Unchanged {
    #[default]
    Stop,
    Omit,
    Reject,
}

/// What Weir does when the source has truncated a table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum TruncateAnswer {
    #[default]
    Ask,
    Apply,
    Skip,
}

/// The letter case of the field names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum Names {
    #[default]
    Exact,
    Lower,
}

/// How binary values are encoded in JSON.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub(crate) enum ByteSpelling {
    #[default]
    Base64,
    Hex,
}

impl From<ByteSpelling> for Bytes {
    fn from(spelling: ByteSpelling) -> Self {
        match spelling {
            ByteSpelling::Base64 => Self::Base64,
            ByteSpelling::Hex => Self::Hex,
        }
    }
}

impl KafkaSourceConfig {
    /// Whether a record can change several rows. Its decoded value then has a line for each.
    pub fn has_rows_in_lines(&self) -> bool {
        self.changes.and_then(Changes::producer).is_some()
    }

    /// Whether the events name their operation and their table.
    pub(super) fn has_envelopes(&self) -> bool {
        self.changes.is_some_and(|it| it != Changes::Upsert)
    }

    /// Whether the source's option `omit` removes the field of this column.
    pub fn omits(&self, column: &str) -> bool {
        self.shaping().name(column).is_none()
    }

    /// Whether the rows have binary values as hexadecimal text, and not in base64.
    pub fn has_hex_bytes(&self) -> bool {
        self.bytes == ByteSpelling::Hex
    }

    /// The names of the fields that `metadata` adds.
    pub fn metadata_fields(&self) -> Vec<String> {
        self.metadata.names().cloned().collect()
    }

    /// Whether the configuration lets tables of several databases fill one target table.
    pub fn merges_tables(&self) -> bool {
        self.whole_key == Some(true) || self.routing.iter().any(|it| !it.is_by_table)
    }

    pub(crate) fn shaping(&self) -> Shaping {
        let mut omit = self.omit.clone();
        if self.omits_table_in_key() {
            omit.push(TABLE_IN_KEY.to_owned());
        }
        Shaping {
            whole_key: self.whole_key == Some(true),
            omits_unchanged: self.unchanged == Unchanged::Omit,
            omit,
            lowers_names: self.names == Names::Lower,
            nulls_zero_dates: self.zero_dates_as_null,
            reads_source: self.metadata.reads_source(),
            ..Shaping::default()
        }
    }

    /// The field of a value that holds its row, unless the value is the row.
    pub(crate) fn row_field(&self) -> Option<&'static str> {
        (self.changes == Some(Changes::Debezium)).then_some("after")
    }

    pub(super) fn check_changes(&self) -> Result<(), Box<Contradiction>> {
        self.registry
            .iter()
            .try_for_each(|registry| registry.check().map(drop))?;
        refuse(
            (self.format == ValueFormat::Registry) != self.registry.is_some(),
            "format",
            "`format: registry` and `registry` must be used together",
            "write both, such as `registry: { url: \"https://registry:8081\" }`, or neither",
        )?;
        let has_changes = self.changes.is_some();
        let help = "add `format: json`, `format: connect-json` or `format: registry`";
        refuse(
            has_changes && self.decoded_format() != Format::Json,
            "changes",
            "`changes` cannot be used with this `format`",
            help,
        )?;
        refuse(
            self.has_rows_in_lines() && (self.format != ValueFormat::Json || self.validate),
            "changes",
            "the messages of Canal and Maxwell are plain JSON, which Weir always checks",
            "write `format: json`, without `validate`",
        )?;
        let has_row_keys = self.changes.and_then(Changes::events).is_some();
        let is_debezium = self.changes == Some(Changes::Debezium);
        let has_schema = self.converts() && self.format != ValueFormat::Json;
        for (key, is_set, has_effect, needed) in [
            (
                "key_field",
                self.key_field.is_some(),
                has_row_keys,
                "`changes: debezium` or `changes: upsert`",
            ),
            (
                "unchanged",
                self.unchanged != Unchanged::Stop,
                has_row_keys,
                "`changes: debezium` or `changes: upsert`",
            ),
            (
                "truncates",
                self.truncates != TruncateAnswer::Ask,
                self.has_envelopes(),
                "`changes: debezium` or `changes: canal`",
            ),
            (
                "zero_dates_as_null",
                self.zero_dates_as_null,
                self.has_rows_in_lines(),
                "`changes: canal` or `changes: maxwell`",
            ),
            ("omit", !self.omit.is_empty(), has_changes, "`changes`"),
            (
                "names",
                self.names != Names::Exact,
                has_changes,
                "`changes`",
            ),
            (
                "whole_key",
                self.whole_key.is_some(),
                is_debezium,
                "`changes: debezium`",
            ),
            (
                "key_format",
                self.key_format != KeyFormat::Auto,
                self.converts(),
                "`changes` or a `format` with a schema",
            ),
            (
                "bytes",
                self.bytes != ByteSpelling::Base64,
                has_schema,
                "a schema",
            ),
        ] {
            refuse(
                is_set && !has_effect,
                key,
                &format!("`{key}` has no effect without {needed}"),
                "remove it",
            )?;
        }
        refuse(
            (self.metadata.op.is_some() || self.metadata.reads_source()) && !self.has_envelopes(),
            "metadata",
            "only the change events of Debezium, Canal and Maxwell have `op` and `source`",
            "add `changes: debezium`, or remove `op` and the options that begin with `source_`",
        )?;
        refuse(
            self.metadata.record_name.is_some() && self.registry.is_none(),
            "metadata",
            "`record_name` needs `format: registry`, because the name comes from the registered \
             schema",
            "remove `record_name`",
        )?;
        refuse(
            self.metadata.before.is_some() && !is_debezium,
            "metadata",
            "only Debezium's change events have `before`",
            "add `changes: debezium`, or remove `before`",
        )?;
        refuse(
            has_changes && self.metadata.names().any(|name| name == DELETED),
            "metadata",
            "the name `__deleted` is reserved for the field that marks deletes",
            "choose another name",
        )
    }

    pub(super) fn risks_of_changes(&self) -> impl Iterator<Item = String> {
        let untyped = "Debezium's JSON without a schema has decimals in base64, and dates and \
                       times as numbers. Set `decimal.handling.mode=string` in Debezium and \
                       convert the times in a `map` step. Or let Debezium send schemas, and write \
                       `format: connect-json`";
        let invented = "By default, PostgreSQL sends only the primary key of the old row, and \
                        Debezium invents the other values. If the source database is PostgreSQL, \
                        run `ALTER TABLE … REPLICA IDENTITY FULL` there";
        let risks = [
            (self.format == ValueFormat::Json, untyped.to_owned()),
            (
                self.tombstones == Tombstones::Skip,
                format!(
                    "with `tombstones: skip`, a delete can miss a row if the target's primary key \
                     has more columns than the source table's. {invented}"
                ),
            ),
            (
                self.metadata.before.is_some(),
                format!("the old row in `metadata.before` can be wrong. {invented}"),
            ),
        ];
        risks
            .into_iter()
            .filter(|(applies, _)| *applies && self.changes == Some(Changes::Debezium))
            .map(|(_, warning)| warning)
    }
}
