//! The configuration keys that all SQL sinks have. The doc comments of these types appear in each
//! sink's JSON Schema, where users read them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};
use weir_formats::time::{Order, Unit};

use super::Column;
use super::changes::Deleted;
use crate::config::Duration;
use crate::error::refused;
use crate::{Error, Profile, Setup};

/// Flatten it into a sink's config.
#[derive(Deserialize, JsonSchema)]
pub struct Keys {
    /// The exact name of the table, without its schema and without quotes.
    pub table: String,
    /// How the sink writes rows. prepared: insert in prepared transactions. staged: insert through
    /// a staging table. upsert: insert, update or delete by `key`, through a staging table. If you
    /// omit this option and the server does not support prepared transactions, the sink uses
    /// staged.
    #[serde(default)]
    pub mode: Mode,
    /// For upsert: the columns that identify a row. They must be the columns of a unique index. The
    /// default is the primary key.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub key: Vec<String>,
    /// For upsert: the field that marks a record as a delete, such as __deleted. If the sink writes
    /// that field to a column, a delete keeps the row and marks it (a soft delete). With false, no
    /// record is a delete.
    #[serde(default)]
    pub deleted: Deleted,
    /// For upsert: a numeric or time column that orders the changes to a row. The sink skips a
    /// record if the stored row has a greater value.
    pub version: Option<String>,
    /// Maps a column to the JSON field or CSV column that fills it. By default, each column gets
    /// the field with the same name.
    #[serde(default)]
    pub columns: BTreeMap<String, String>,
    /// Columns that the sink does not write. They get their default values.
    #[serde(default)]
    pub omit: Vec<String>,
    /// What to do with a record that has no field for a column. default: use the column's default,
    /// and keep the stored value in an upsert.
    #[serde(default)]
    pub missing_fields: Missing,
    /// What to do with a record that has a field for which the sink writes no column.
    #[serde(default)]
    pub unknown_fields: Unknown,
    /// Columns whose numbers may be rounded, and whose times may be truncated.
    #[serde(default)]
    pub round: Vec<String>,
    /// The unit of a number in a date or timestamp column. It counts from 1970 in UTC.
    pub time_unit: Option<TimeUnit>,
    /// The order of day and month in dates such as 01/02/2024. dmy: the day is first. mdy: the
    /// month is first.
    pub date_order: Option<DateOrder>,
    /// The decimal separator of numbers in CSV fields and JSON strings. If you set it, numbers may
    /// also have thousands separators. comma: 1.234,5. point: 1,234.5.
    pub decimal_mark: Option<DecimalMark>,
    /// For staged and upsert: accept a table with triggers. A trigger that fails or skips a row
    /// then blocks the commit until you change the trigger.
    #[serde(default)]
    pub trust_triggers: bool,
    /// How long the database keeps the label of a transaction. It must be longer than the longest
    /// outage.
    #[serde(
        rename = "labels_kept",
        default = "default_kept_s",
        deserialize_with = "kept_s"
    )]
    #[schemars(with = "String", extend("default" = "30d"))]
    pub labels_kept_s: u32,
}

impl Keys {
    /// Checks that the keys are consistent with each other. [`Mapping::new`](super::Mapping::new)
    /// checks them against the table.
    pub fn check(&self) -> Result<(), Error> {
        let given = [
            ("key", !self.key.is_empty()),
            ("deleted", self.deleted.field().is_some()),
            ("version", self.version.is_some()),
        ];
        if let Some((key, _)) = given
            .iter()
            .find(|(_, is_given)| *is_given && self.mode != Mode::Upsert)
        {
            return Err(refused(format!(
                "`{key}` needs `mode: upsert`; set that mode, or remove `{key}`"
            )));
        }
        if let Some(column) = self.omit.iter().find(|column| self.asks_for(column)) {
            return Err(refused(format!(
                "column {column:?} is in `omit`, and also in `columns`, `key` or `version`; \
                 remove one of them"
            )));
        }
        Ok(())
    }

    /// The field with the version of each change: the option `version`, or else the field that the
    /// host offers. The sink takes that offer if its table has the column, or if it creates the table.
    pub fn choose_version(
        &self,
        creates_table: bool,
        read_table: impl FnOnce() -> Result<super::model::Table, Error>,
    ) -> Result<Option<String>, Error> {
        if self.deleted.field().is_none() || self.version.is_some() {
            return Ok(self.version.clone());
        }
        crate::schema::table::take_version(|field| {
            read_table().map(|table| table.wants_version(field, creates_table))
        })
    }

    /// Switches to `mode: staged`, unless the configuration sets a `mode`. `why` names the
    /// permanent server setting that rules out prepared transactions. Each transaction's handle
    /// stores its own mode, so the choice may change between runs.
    pub fn stage_by_default(&mut self, setup: &crate::Setup, why: &str) {
        #[derive(Deserialize)]
        struct ModeKey {
            mode: Option<Mode>,
        }
        if let Ok(ModeKey { mode: None }) = serde_json::from_str(&setup.config) {
            self.mode = Mode::Staged;
            if setup.lane == 0 {
                crate::warn!(
                    "the sink uses `mode: staged`, because {why}. That mode is also exactly once; \
                     set it in the config to turn off this warning"
                );
            }
        }
    }

    /// Returns the key columns: the configured `key`, or the table's primary key in an upsert
    /// without `key`.
    pub fn key_in<K>(&self, columns: &[Column<K>]) -> Vec<String> {
        let primary = columns
            .iter()
            .filter(|column| column.is_primary)
            .map(|column| column.name.clone());
        if self.mode == Mode::Upsert && self.key.is_empty() {
            primary.collect()
        } else {
            self.key.clone()
        }
    }

    /// Returns the keys that say how the records write numbers and times.
    pub fn spelling(&self) -> super::model::Spelling {
        let time_unit = self.time_unit.map(Into::into);
        super::model::Spelling {
            time_unit,
            date_order: self.date_order.map(Into::into),
            decimal_mark: self.decimal_mark,
        }
    }

    /// Returns the guard for text in a column of the type `scalar`.
    pub fn guard(&self, column: &String, scalar: super::model::Scalar) -> super::number::Guard {
        super::number::Guard::new(scalar, self.round.contains(column), self.decimal_mark)
    }

    /// Whether `null` is stored as a JSON document in a `NOT NULL` JSON column. A change stream
    /// writes SQL's NULL and JSON's `null` in the same way.
    pub fn takes_null_as_json(&self) -> bool {
        self.deleted.field().is_some() && self.missing_fields != Missing::SetNull
    }

    /// Whether `columns`, `key` or `version` names the column, so that it must be written.
    pub(super) fn asks_for(&self, column: &String) -> bool {
        self.columns.contains_key(column)
            || self.key.contains(column)
            || self.version.as_ref() == Some(column)
    }

    /// Returns the profile of a sink that keeps a table of [labels](super::labels).
    ///
    /// `settle_ms` stays 0, because an abort leaves a row that stops every late request. A batch of
    /// only bad records must fit into one call, so `ms_per_bad_record` limits the records in a
    /// batch.
    pub fn profile(
        &self,
        target: String,
        max_batch_bytes: u32,
        ms_per_bad_record: u32,
        setup: &Setup,
    ) -> Profile {
        Profile {
            ends: true,
            max_batch_bytes,
            max_batch_records: setup.call_limit_ms.div_ceil(ms_per_bad_record.max(1)),
            labels_kept_s: Some(self.labels_kept_s),
            ..Profile::new(target)
        }
    }

    /// Warns if an older record can replace a newer record with the same key. Call this once in
    /// each writer and probe.
    pub fn warn_if_unordered(&self, relation: &str) {
        if self.mode == Mode::Upsert && self.version.is_none() {
            crate::log::warn_if_unordered(&format!("table {relation}"));
        }
    }
}

fn default_kept_s() -> u32 {
    30 * 24 * 3600
}

fn kept_s<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    let seconds = Duration::deserialize(from)?.seconds(1..);
    seconds.ok_or_else(|| {
        serde::de::Error::custom("`labels_kept` must be a time from `1s` to `136y`, such as `30d`")
    })
}

/// How a transaction holds its rows until the commit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum Mode {
    #[default]
    Prepared,
    Staged,
    Upsert,
}

/// What to do with a record that has no field for a column.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum Missing {
    #[default]
    Reject,
    SetNull,
    Default,
}

/// What to do with a record that has a field for which the sink writes no column.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum Unknown {
    #[default]
    Reject,
    Ignore,
}

/// The unit of a number in a date or timestamp column.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum TimeUnit {
    S,
    Ms,
    Us,
    Ns,
}

impl From<TimeUnit> for Unit {
    fn from(unit: TimeUnit) -> Self {
        match unit {
            TimeUnit::S => Self::Seconds,
            TimeUnit::Ms => Self::Milliseconds,
            TimeUnit::Us => Self::Microseconds,
            TimeUnit::Ns => Self::Nanoseconds,
        }
    }
}

/// The order of day and month in a date that ends with its year.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum DateOrder {
    Dmy,
    Mdy,
}

impl From<DateOrder> for Order {
    fn from(order: DateOrder) -> Self {
        match order {
            DateOrder::Dmy => Self::DayFirst,
            DateOrder::Mdy => Self::MonthFirst,
        }
    }
}

/// The decimal separator of a number that is written as text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum DecimalMark {
    Point,
    Comma,
}
