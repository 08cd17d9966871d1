//! Reads the fields of records, for steps and sinks alike. This crate keeps I/O and Weir's own
//! types out, so it builds on both sides of the sandbox.
//!
//! In reading order: a [`Picker`] finds each wanted [`Field`] in a record, and gives its [`Value`].
//! [`json`] and [`csv`] have the syntax, [`Number`] reads decimals exactly, and [`time`] reads
//! times. [`types`] names the types of fields, and [`guess`] finds them. An error in a record is a
//! text: the reason for rejecting it. With the feature `cut`, the module `cut` finds the records in
//! the bytes of a file. With `decode`, the module of that name turns Avro, Protobuf, Kafka
//! Connect's JSON and change events into plain JSON. With `zones`, time zones have names. With
//! `url`, the module of that name splits the URLs of HTTP servers.
//!
//! ```
//! use weir_formats::{Field, Picker, Value};
//!
//! let mut picker = Picker::json();
//! let country = picker.want(&Field::path("customer.country")?)?;
//! let record = picker.pick(br#"{"customer": {"country": "NZ"}}"#)?;
//! assert_eq!(record.get(&country)?, Value::Text("NZ".into()));
//! # Ok::<(), String>(())
//! ```

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

pub mod changes;
pub mod csv;
#[cfg(feature = "cut")]
pub mod cut;
#[cfg(feature = "decode")]
pub mod decode;
mod field;
pub mod guess;
pub mod json;
mod mark;
pub mod names;
mod number;
mod picker;
pub mod plain;
pub mod search;
pub mod short;
pub mod time;
pub mod types;
#[cfg(feature = "url")]
pub mod url;
mod uuid;

pub use field::Field;
pub use mark::Mark;
pub use number::Number;
pub use picker::{Picked, Picker, Rows, Slot, Value};
pub use uuid::spell_uuid;
