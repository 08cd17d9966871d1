//! Turns JSON and CSV records into the rows of a SQL table. A sink's config has a [`Server`] and
//! the [`Keys`]. The sink reads its table's [`Column`]s, and supplies a [`Dialect`]. A [`Mapping`]
//! then says which field fills which column, and a [`Converter`] writes the rows. [`changes`] has
//! the rules of deletes and versions. [`number`], [`time`] and [`bytes`] find values that a column
//! would change, [`search`] finds the rows that the server refuses, and [`labels`] tells how a
//! transaction ended. [`model`] compares the table with the records' types, and changes it.

pub mod bytes;
pub mod changes;
#[cfg(feature = "tls")]
mod connect;
pub mod ddl;
#[cfg(feature = "parquet")]
mod declared;
pub mod effects;
mod gaps;
pub mod geometry;
mod in_order;
mod keys;
pub mod labels;
mod mapping;
pub mod model;
pub mod number;
mod rows;
mod rules;
pub mod search;
mod server;
mod shuffled;
pub mod time;
mod url;

use serde::Deserialize;
use weir_formats::names;

#[cfg(feature = "tls")]
pub use connect::cut_off;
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

/// How one database spells values and rows.
pub trait Dialect {
    /// A column's type.
    type Type;

    /// Whether the column gets a JSON field as it is written, so that a string keeps its quotes.
    fn takes_json(&self, to: &Self::Type) -> bool;

    /// Appends a value and a separator. An error is the reason for rejecting the record.
    fn value(&self, to: &Self::Type, value: Value<'_>, out: &mut Vec<u8>) -> Result<(), String>;

    /// Like [`Dialect::value`], for the object or list that `json` begins with. That is not checked
    /// yet, so a dialect that takes it apart needs only one pass. It gives the bytes that it has
    /// read, or `None` for a mistake.
    fn nested(&self, to: &Self::Type, json: &str, out: &mut Vec<u8>) -> Option<usize> {
        check_nested(self, to, json, out)
    }

    /// With `deleted`, this is called after a row's last value, for hard and soft deletes alike.
    fn mark(&self, is_delete: bool, out: &mut Vec<u8>);

    /// Called last for each row.
    fn end_row(&self, out: &mut Vec<u8>);
}

/// A field's value. Only `Json` is certain to be UTF-8.
#[derive(Clone, Copy)]
pub enum Value<'a> {
    /// JSON's `null`, or CSV's unquoted `\N`.
    Null,
    /// The record lacks the field, and the config has `missing_fields: default`.
    Default,
    /// The record is a delete, and the column is neither its key, its version nor its mark.
    Unused,
    /// A CSV field. An empty one may stand for NULL.
    Cell(&'a [u8]),
    /// A JSON string, decoded.
    Text(&'a [u8]),
    /// A JSON string without a control character, a double quote or a backslash.
    PlainText(&'a [u8]),
    /// A JSON number or boolean, as written.
    Literal(&'a [u8]),
    /// An object or a list. For a column that [takes JSON](Dialect::takes_json), any value but
    /// `null`.
    Json(&'a str),
}

/// A column, as the database's catalogue describes it.
#[derive(Clone, Default, Deserialize)]
pub struct Column<K> {
    /// Without quotes.
    pub name: String,
    /// Its value if it is not written.
    pub fill: Fill,
    /// Whether it refuses NULL.
    pub not_null: bool,
    /// Whether it is part of the primary key.
    pub is_primary: bool,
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
