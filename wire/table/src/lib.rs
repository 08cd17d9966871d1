//! The table layer: the rules for the values and the schema of a table. It does no I/O. The host
//! runs it natively for each table sink, and the shipped sinks link it.
//! docs/internals/design/table-layer.md has the design.
//!
//! The options are the [`TableOptions`]. A [`Mapping`] says which field fills which of a table's
//! [`Column`]s, and a [`Converter`] passes the values of each record to a [`Dialect`].
//!
//! | module | task |
//! | --- | --- |
//! | [`model`], [`ddl`] | compare the table with the records' types, and create or alter it |
//! | [`changes`] | applies deletes and versions |
//! | [`number`], [`time`] | find values that a column would round or truncate |
//! | [`zone`] | resolves the option `time_zone` |
//! | [`faults`] | holds the reasons for rejecting a record |
//! | [`bytes`] | decodes binary values |

#![warn(clippy::indexing_slicing, clippy::string_slice)]

pub mod bytes;
pub mod changes;
pub mod ddl;
mod declared;
pub mod faults;
mod in_order;
mod keys;
mod mapping;
pub mod model;
pub mod number;
mod options;
mod rows;
mod rules;
pub mod time;
mod value;
pub mod zone;

use serde::Deserialize;
use weir_formats::names;

pub use faults::{Misfit, Reason};
pub use in_order::check_nested;
pub use keys::{DateOrder, DecimalMark, Keys, Missing, TimeUnit, Unknown};
pub use mapping::{Mapping, NO_COLUMN, Written, warn_of_dropped};
pub use names::respell;
pub use options::TableOptions;
pub use rows::Converter;
pub use value::{NOT_UNICODE, Value, decode, value_of};

/// The wire format of one database: how it encodes values and rows for loading.
pub trait Dialect {
    /// The dialect's description of a column's type.
    type Type;

    /// Whether a column of the type `to` receives a field as raw JSON, so that a string keeps its
    /// quotes.
    fn takes_json(&self, to: &Self::Type) -> bool;

    /// Appends a value for a column of the type `to`, followed by a separator. An error is the
    /// reason for rejecting the record.
    fn value(&self, to: &Self::Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), Reason>;

    /// Like [`Dialect::value`], for the object or list at the start of `json`. That JSON is not
    /// validated yet, so a dialect that parses it needs only one pass. Returns the number of bytes
    /// read, or `None` if the value is invalid or does not fit.
    fn nested(&self, to: &Self::Type, json: &str, out: &mut Vec<u8>) -> Option<usize> {
        check_nested(self, to, json, out)
    }

    /// Appends the column's default for a missing field. Unlike [`Value::Default`], it also replaces
    /// the stored value in an upsert.
    fn default(&self, to: &Self::Type, out: &mut Vec<u8>) -> Result<(), Reason> {
        self.value(to, Value::Default, out)
    }

    /// Reports the type that a column's field has in the current batch. For example, a
    /// `local_timestamp` is stored as it is written, although Debezium may put a `Z` behind it.
    fn set_field_type(&self, _to: &Self::Type, _kind: Option<&weir_contract::schema::Type>) {}

    /// Appends the flag that says whether the row is a delete. If the configuration has `deleted`,
    /// this is called after each row's last value, for hard and soft deletes alike.
    fn mark(&self, is_delete: bool, out: &mut Vec<u8>);

    /// Finishes a row. This is the last call for each row.
    fn end_row(&self, out: &mut Vec<u8>);
}

/// A column, as the database's catalog describes it. `K` is the sink's description of its type.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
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
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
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
