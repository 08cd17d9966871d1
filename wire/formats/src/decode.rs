//! Turns Avro, Protobuf, Parquet's values, Kafka Connect's JSON and change events into plain JSON.
//! The same input always gives the same bytes, also in a later version, because a repair compares
//! them.
//!
//! Modules in reading order: [`frame`] finds a record's schema id, [`avro`], [`protobuf`] and
//! [`connect`] read schemas and values, `temporal` and `scalar` spell each type, `describe` names
//! it, and [`changes`] makes rows of events.

pub mod avro;
pub mod changes;
pub mod connect;
mod describe;
pub mod frame;
pub mod parquet;
pub mod protobuf;
mod remark;
mod scalar;
mod temporal;

use std::ops::Range;

use crate::json::{self, Depth};
use crate::types::Column;
pub use remark::Remark;
pub use scalar::Bytes;

/// The most JSON that one record may become, in bytes.
pub const MAX_OUTPUT_BYTES: usize = 32 * 1024 * 1024;
/// The longest schema, in bytes.
pub const MAX_SCHEMA_BYTES: usize = 4 * 1024 * 1024;

const TOO_LARGE: &str = "it becomes more than 32 MiB of JSON";

/// The user's choices about the JSON of Avro and Protobuf.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Choices {
    /// The spelling of bytes.
    pub bytes: Bytes,
    /// In a union of several Avro records, the field that gets the record's name.
    pub branch_field: Option<String>,
    /// Protobuf's declared extensions become fields.
    pub extensions: bool,
    /// A Protobuf field that is not set gets its declared default.
    pub defaults: bool,
}

impl From<Bytes> for Choices {
    fn from(bytes: Bytes) -> Self {
        Self {
            bytes,
            ..Self::default()
        }
    }
}

/// An encoded value, with the schema that it was written with.
#[derive(Clone, Copy, Debug)]
pub enum Datum<'a> {
    /// JSON without types.
    Json(&'a [u8]),
    /// The `payload` of Kafka Connect's JSON.
    Connect(&'a connect::Schema, &'a [u8]),
    /// Avro's binary encoding.
    Avro(&'a avro::Schema, &'a [u8]),
    /// Protobuf's binary encoding, without the message indexes.
    Protobuf(protobuf::Message<'a>, &'a [u8]),
}

impl<'a> Datum<'a> {
    /// Appends the value as JSON.
    pub fn write(self, out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Json(text) => connect::Type::PLAIN.write_checked(text, out),
            Self::Connect(schema, text) => schema.root.write_checked(text, out),
            Self::Protobuf(message, bytes) => message.write(bytes, out),
            Self::Avro(schema, bytes) => schema.write(bytes, out),
        }
    }

    /// The fields of a change's row that hold lists, as far as a schema tells.
    pub fn lists_in_row(&self) -> Vec<&str> {
        match self {
            Self::Json(_) | Self::Protobuf(..) => Vec::new(),
            Self::Connect(schema, _) => schema.root.field("after").lists(),
            Self::Avro(schema, _) => schema.lists_in("after"),
        }
    }

    /// Its fields, or those of the field `inside`. A value that is no object is one column without
    /// a name.
    pub fn columns(&self, inside: Option<&str>) -> Vec<Column> {
        match self {
            Self::Json(_) => Vec::new(),
            Self::Connect(schema, _) => schema.columns(inside),
            Self::Avro(schema, _) => schema.columns(inside),
            Self::Protobuf(message, _) => message.columns(inside),
        }
    }

    /// Those about the same fields as [`Datum::columns`]. The name is empty for the whole record.
    pub fn remarks(&self, inside: Option<&str>) -> Vec<(String, Remark)> {
        match self {
            Self::Json(_) => Vec::new(),
            Self::Connect(schema, _) => schema.remarks(inside),
            Self::Avro(schema, _) => schema.remarks(inside),
            Self::Protobuf(message, _) => Vec::from_iter(
                message
                    .drops_extensions()
                    .then(|| (String::new(), Remark::Extensions)),
            ),
        }
    }

    /// The defaults of the same fields as [`Datum::columns`], each as the JSON that a record with
    /// that value would have. A default that cannot be converted is left out.
    pub fn defaults(&self, inside: Option<&str>) -> Vec<(String, String)> {
        match self {
            Self::Json(_) | Self::Protobuf(..) => Vec::new(),
            Self::Connect(schema, _) => schema.defaults(inside),
            Self::Avro(schema, _) => schema.defaults(inside),
        }
    }

    /// The full name of its Avro record or Protobuf message.
    pub fn record_name(self) -> Option<&'a str> {
        match self {
            Self::Json(_) | Self::Connect(..) => None,
            Self::Avro(schema, bytes) => schema.record_name(bytes),
            Self::Protobuf(message, _) => message.name(),
        }
    }

    /// Like [`Datum::record_name`], but also gives the name of a Kafka Connect schema.
    pub fn schema_name(self) -> Option<&'a str> {
        match self {
            Self::Connect(schema, _) => schema.name.as_deref(),
            other => other.record_name(),
        }
    }

    /// Equal numbers mean equal columns. It is 0 without a schema.
    pub fn schema_id(&self) -> u64 {
        match self {
            Self::Json(_) => 0,
            Self::Connect(schema, _) => schema.id,
            Self::Avro(schema, _) => schema.id,
            Self::Protobuf(message, _) => message.id(),
        }
    }

    /// Whether it is the text `null`.
    fn is_null(self) -> bool {
        matches!(self, Self::Json(text) | Self::Connect(_, text) if text.trim_ascii() == b"null")
    }

    /// Appends some fields of an object, and returns their places in `out`. A missing field's place
    /// is empty. The flag says whether each object among them is [compact](changes::Envelope).
    fn pick<const N: usize>(
        self,
        names: [&str; N],
        out: &mut Vec<u8>,
    ) -> Result<([Range<usize>; N], bool), String> {
        let mut places = [const { 0..0 }; N];
        let mut found = |name: &str, place| {
            if let Some(slot) = slot_of(name, &names, &mut places) {
                *slot = place;
            }
        };
        let (kind, text) = match self {
            Self::Json(text) => (&connect::Type::PLAIN, text),
            Self::Connect(schema, text) => (&schema.root, text),
            Self::Protobuf(message, bytes) => {
                return message
                    .write_fields(bytes, out, found)
                    .map(|()| (places, false));
            }
            Self::Avro(schema, bytes) => {
                let are_compact = schema.write_fields(bytes, out, found)?;
                return Ok((places, are_compact));
            }
        };
        if let Some(are_compact) = kind.write_fields_in_order(text, out, &mut found) {
            return Ok((places, are_compact));
        }
        places.fill(0..0);
        for (name, written) in json::members(text)? {
            let Some(slot) = slot_of(&name, &names, &mut places) else {
                continue;
            };
            let start = out.len();
            kind.field(&name).write(written, out)?;
            *slot = start..out.len();
        }
        Ok((places, false))
    }
}

fn slot_of<'a, T>(name: &str, names: &[&str], slots: &'a mut [T]) -> Option<&'a mut T> {
    slots.get_mut(
        names
            .iter()
            .position(|wanted| crate::short::is_same(wanted.as_bytes(), name.as_bytes()))?,
    )
}

/// Checks that bytes are one JSON value, and returns it without the white space around it.
fn checked_json(bytes: &[u8]) -> Result<&str, String> {
    json::check(bytes, Depth::Any)?;
    Ok(json::utf8(bytes.trim_ascii())?)
}

fn parse_schema(text: &str) -> Result<serde_json::Value, String> {
    if text.len() > MAX_SCHEMA_BYTES {
        return Err("it has more than 4 MiB".to_owned());
    }
    serde_json::from_str(text)
        .map_err(|error| format!("it is not JSON of at most 127 levels: {error}"))
}

/// The start of a name from a record or a schema, for a message.
fn quoted(name: &str) -> String {
    format!(
        "`{}`",
        name.chars().take(100).collect::<String>().escape_debug()
    )
}
