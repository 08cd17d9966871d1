//! Converts JSON and CSV records into the rows of a SQL table.
//!
//! A sink's configuration contains a [`Server`] and the [`Keys`]. The sink reads its table's
//! [`Column`]s from the database, and implements a [`Dialect`]. A [`Mapping`] then says which field
//! fills which column, and a [`Converter`] writes the rows.
//!
//! | module | task |
//! | --- | --- |
//! | [`model`], [`ddl`] | compare the table with the records' types, and create or alter it |
//! | [`changes`], [`effects`] | apply deletes and versions, and count the changes without an effect |
//! | [`number`], [`time`] | find values that a column would round or truncate |
//! | [`zone`] | resolves the option `time_zone` |
//! | [`faults`] | completes the reasons for the rejections of a batch |
//! | [`bytes`], [`geometry`] | decode binary and spatial values |
//! | [`search`] | finds the rows that made the server refuse a statement |
//! | [`sessions`] | keeps an idle connection between calls |
//! | [`labels`] | tells from a table of labels how a transaction ended |

pub mod bytes;
pub mod changes;
#[cfg(feature = "tls")]
mod connect;
pub mod ddl;
#[cfg(feature = "parquet")]
mod declared;
pub mod effects;
pub mod faults;
mod gaps;
pub mod geometry;
mod in_order;
mod keys;
pub mod labels;
mod mapping;
pub mod model;
pub mod number;
pub mod refused;
mod rows;
mod rules;
pub mod search;
mod server;
pub mod sessions;
mod shuffled;
pub mod time;
mod url;
pub mod zone;

use serde::Deserialize;
use weir_formats::names;

#[cfg(feature = "tls")]
pub use connect::{cut_off, libpq_variables};
pub use gaps::Gaps;
pub(crate) use in_order::check_nested;
pub use keys::{DateOrder, DecimalMark, Keys, Missing, Mode, TimeUnit, Unknown};
pub use mapping::warn_of_dropped;
pub use mapping::{Mapping, NO_COLUMN, Written};
pub use names::respell;
#[cfg(feature = "parquet")]
pub(crate) use rows::NOT_UNICODE;
pub use rows::{Converter, decode};
pub use server::Server;
#[cfg(feature = "parquet")]
pub(crate) use shuffled::value_of;
pub use url::{Product, Url};

/// The wire format of one database: how it encodes values and rows for loading.
pub trait Dialect {
    /// The dialect's description of a column's type.
    type Type;

    /// Whether a column of the type `to` receives a field as raw JSON, so that a string keeps its
    /// quotes.
    fn takes_json(&self, to: &Self::Type) -> bool;

    /// Appends a value for a column of the type `to`, followed by a separator. An error is the
    /// reason for rejecting the record.
    fn value(&self, to: &Self::Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String>;

    /// Like [`Dialect::value`], for the object or list at the start of `json`. That JSON is not
    /// validated yet, so a dialect that parses it needs only one pass. Returns the number of bytes
    /// read, or `None` if the value is invalid or does not fit.
    fn nested(&self, to: &Self::Type, json: &str, out: &mut Vec<u8>) -> Option<usize> {
        check_nested(self, to, json, out)
    }

    /// Appends the column's default for a missing field. Unlike [`Value::Default`], it also replaces
    /// the stored value in an upsert.
    fn default(&self, to: &Self::Type, out: &mut Vec<u8>) -> Result<(), String> {
        self.value(to, Value::Default, out)
    }

    /// Says whether the field of a column has the type `local_timestamp` in the current batch. Such
    /// a time is stored as it is written, although Debezium may put a `Z` behind it.
    fn set_local(&self, _to: &Self::Type, _is_local: bool) {}

    /// Appends the flag that says whether the row is a delete. If the configuration has `deleted`,
    /// this is called after each row's last value, for hard and soft deletes alike.
    fn mark(&self, is_delete: bool, out: &mut Vec<u8>);

    /// Finishes a row. This is the last call for each row.
    fn end_row(&self, out: &mut Vec<u8>);
}

/// A field's value, as a [`Dialect`] receives it. Only `Json` is guaranteed to be UTF-8.
#[derive(Clone, Copy)]
pub enum Value<'a> {
    /// JSON's `null`, CSV's unquoted `\N`, or an empty CSV field without quotes for a column that
    /// allows NULL.
    Null,
    /// The column gets its default: the record lacks the field, and the configuration has
    /// `missing_fields: default`.
    Default,
    /// The value does not matter: the record is a delete, and the column is not part of the key,
    /// the version or the delete marker.
    Unused,
    /// A CSV field. An empty field may stand for NULL.
    Cell(&'a [u8]),
    /// A JSON string, with its escapes decoded.
    Text(&'a [u8]),
    /// A JSON string without a control character, a double quote or a backslash.
    PlainText(&'a [u8]),
    /// A JSON number or boolean, as written.
    Literal(&'a [u8]),
    /// A JSON object or list. A column that [takes JSON](Dialect::takes_json) receives every value
    /// except `null` in this form.
    Json(&'a str),
}

/// A column, as the database's catalog describes it. `K` is the sink's description of its type.
#[derive(Clone, Default, Deserialize)]
pub struct Column<K> {
    /// The column's name, without quotes.
    pub name: String,
    /// How the server fills the column if the sink does not write it.
    pub fill: Fill,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
    /// Whether the column is part of the primary key.
    pub is_primary: bool,
    /// The column's type, as the catalog describes it.
    pub kind: K,
}

/// How the server fills a column that is not written.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fill {
    /// The column has no default, and becomes NULL.
    #[default]
    Null,
    /// The column's default is a constant or an expression.
    Default,
    /// The column gets the next number: it is a serial, identity or auto-increment column.
    Sequence,
    /// The server computes the column from other columns. The sink cannot write it.
    Generated,
}
