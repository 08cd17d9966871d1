//! The options that map records to a table's rows. The doc comments of these types appear in each
//! sink's JSON Schema, where users read them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_contract::Error;
use weir_contract::error::refused;
use weir_formats::time::{Order, Unit};

use super::Column;
use super::changes::Deleted;

/// Flatten it into a sink's config.
#[derive(Clone, Default, Deserialize, JsonSchema)]
pub struct Keys {
    /// For upserts: the columns that identify a row. The table must have a unique key or index of
    /// these columns. The default is the table's key.
    #[serde(default)]
    #[schemars(extend("default" = null))]
    pub key: Vec<String>,
    /// For upserts: the field that marks a record as a delete, such as __deleted. If the sink writes
    /// that field to a column, a delete keeps the row and marks it (a soft delete). With false, no
    /// record is a delete.
    #[serde(default)]
    pub deleted: Deleted,
    /// For upserts: a numeric or time column that orders the changes to a row. The sink skips a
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
    /// Whether the table has one row for each key.
    #[serde(skip)]
    pub is_keyed: bool,
}

impl Keys {
    /// Takes the sink's `mode`, and checks that the keys are consistent. [`Mapping::new`](super::Mapping::new)
    /// checks them against the table.
    pub(crate) fn check(&mut self, is_keyed: bool) -> Result<(), Error> {
        self.is_keyed = is_keyed;
        let given = [
            ("key", !self.key.is_empty()),
            ("deleted", self.deleted.field().is_some()),
            ("version", self.version.is_some()),
        ];
        if let Some((key, _)) = given.iter().find(|(_, is_given)| *is_given && !is_keyed) {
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

    /// Returns the key columns: the configured `key`, or the table's primary key in an upsert
    /// without `key`.
    pub fn key_in<K>(&self, columns: &[Column<K>]) -> Vec<String> {
        let primary = columns
            .iter()
            .filter(|column| column.is_primary)
            .map(|column| column.name.clone());
        if self.is_keyed && self.key.is_empty() {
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

    /// Warns if an older record can replace a newer record with the same key. Call this once in
    /// each writer and probe.
    pub fn warn_if_unordered(&self, relation: &str) {
        if self.is_keyed && self.version.is_none() {
            weir_contract::log::warn_if_unordered(&format!("table {relation}"));
        }
    }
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
