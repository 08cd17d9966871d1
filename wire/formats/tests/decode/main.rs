//! Avro, Protobuf, Kafka Connect's JSON and change events.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod binlog;
mod choices;
mod columns;
mod damaged;
mod events;
mod in_order;
mod java;
mod protobuf;
mod recorded;
mod spellings;

use std::path::{Path, PathBuf};

use weir_formats::decode::changes::Envelope;
use weir_formats::decode::{Datum, avro, connect};
use weir_formats::json::{self, MemberEdit};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn text(datum: Datum<'_>) -> Result<String, String> {
    let mut out = Vec::new();
    datum
        .write(&mut out)
        .map(|()| String::from_utf8(out).unwrap())
}

/// Checks the promise of `Envelope::is_compact`: if that flag is set, parsing the row and writing it
/// again must give the same bytes.
fn assert_compact(row: &[u8], envelope: Envelope<'_>) {
    let mut again = Vec::new();
    json::write_open_object(row, &mut again, |_| MemberEdit::Keep).unwrap();
    again.push(b'}');
    assert!(
        !envelope.is_compact || again == row,
        "{}",
        row.escape_ascii()
    );
}

fn from_avro(schema: impl ToString, bytes: &[u8]) -> Result<String, String> {
    text(Datum::Avro(
        &avro::Schema::parse(&schema.to_string(), &[])?,
        bytes,
    ))
}

/// The first call parses the schema, and the second finds it again. Both must agree.
fn from_connect(schema: impl std::fmt::Display, payload: &str) -> Result<String, String> {
    let record = format!(r#"{{"schema":{schema},"payload":{payload}}}"#);
    let mut schemas = connect::Schemas::default();
    let [first, second] =
        [(); 2].map(|()| text(schemas.open(record.as_bytes())?.ok_or("no envelope")?));
    assert_eq!(first.as_ref().ok(), second.as_ref().ok());
    first
}

/// Avro's encoding of a number.
fn long(number: i64) -> Vec<u8> {
    let mut bits = (number << 1 ^ number >> 63).cast_unsigned();
    let mut bytes = Vec::new();
    while bits >= 0x80 {
        bytes.push(bits as u8 | 0x80);
        bits >>= 7;
    }
    [bytes, vec![bits as u8]].concat()
}

/// Avro's encoding of bytes or a string.
fn sized(bytes: &[u8]) -> Vec<u8> {
    [&long(bytes.len() as i64), bytes].concat()
}
