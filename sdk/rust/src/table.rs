//! Turns JSON and CSV records into the rows of a SQL table. A sink reads its table's [`Column`]s, and
//! supplies a [`Dialect`]. A [`Mapping`] then says which field fills which column, and a [`Converter`]
//! writes the rows. [`number`] and [`time`] find values that a column would change, and [`search`]
//! finds the rows that the server refuses.

mod flat;
mod mapping;
mod names;
pub mod number;
mod rows;
pub mod search;
pub mod time;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use weir_formats::time::{Order, Unit};

pub use mapping::{Mapping, Written};
pub use rows::{Converter, decode};

/// How one database spells values and rows.
pub trait Dialect {
    /// A column's type.
    type Type;

    /// Whether the column gets a JSON field as it is written, so that a string keeps its quotes.
    fn takes_json(&self, to: &Self::Type) -> bool;

    /// Appends a value and a separator. An error is the reason for rejecting the record.
    fn value(&self, to: &Self::Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String>;

    /// Called after a row's last value.
    fn end_row(&self, out: &mut Vec<u8>);
}

/// A field's value. Only `Json` is certain to be UTF-8.
#[derive(Clone, Copy)]
pub enum Value<'a> {
    /// JSON's `null`, or CSV's unquoted `\N`.
    Null,
    /// The record lacks the field, and the config has `missing_fields: default`.
    Default,
    /// A CSV field. An empty one may stand for NULL.
    Cell(&'a [u8]),
    /// A JSON string, decoded.
    Text(&'a [u8]),
    /// A JSON string without a control character, a double quote or a backslash.
    PlainText(&'a [u8]),
    /// A JSON number or boolean, as written.
    Literal(&'a [u8]),
    /// An object or a list. For a column that [takes JSON](Dialect::takes_json), any value but `null`.
    Json(&'a str),
}

/// A column, as the database's catalogue describes it.
#[derive(Default, Deserialize)]
pub struct Column<K> {
    /// Without quotes.
    pub name: String,
    /// Its value if it is not written.
    pub fill: Fill,
    /// Whether it refuses NULL.
    pub not_null: bool,
    /// Its type, in the catalogue's terms.
    pub kind: K,
}

/// How the server fills a column that is not written.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fill {
    /// It has no default.
    #[default]
    Null,
    /// With a constant or an expression.
    Default,
    /// With the next number: a serial, identity or auto-increment column.
    Sequence,
    /// From the other columns. It cannot be written.
    Generated,
}

/// The keys that all SQL sinks have.
pub struct Options<'a> {
    /// The table's name, for messages.
    pub table: String,
    /// `key`: the columns by which an upsert finds its row.
    pub key: &'a [String],
    /// `columns`: the field of each column that has another name.
    pub columns: &'a BTreeMap<String, String>,
    /// `omit`: the columns that are not written.
    pub omit: &'a [String],
    /// `round`: the columns whose numbers may be rounded, and whose times may be cut.
    pub round: &'a [String],
    /// `missing_fields`
    pub missing: Missing,
    /// `unknown_fields`
    pub unknown: Unknown,
}

impl Options<'_> {
    /// Whether the config explicitly says to write the column.
    pub fn asks_for(&self, column: &String) -> bool {
        self.columns.contains_key(column) || self.key.contains(column)
    }
}

/// What to do with a record that has no field for a column.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the key that has this type describes its words")]
pub enum Missing {
    #[default]
    Reject,
    SetNull,
    Default,
}

/// What to do with a record that has a field without a written column.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the key that has this type describes its words")]
pub enum Unknown {
    #[default]
    Reject,
    Ignore,
}

/// The unit of a number in a column for times.
#[derive(Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the key that has this type describes its words")]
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
#[expect(missing_docs, reason = "the key that has this type describes its words")]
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

/// The mark before the decimals of a number that is written as text.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the key that has this type describes its words")]
pub enum DecimalMark {
    Point,
    Comma,
}
