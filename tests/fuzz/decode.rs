//! An input is an Avro schema, a zero byte and a datum, or else a record of JSON. No input may
//! cause a panic, and each output must be valid JSON.

#![no_main]

use weir_formats::decode::changes::{Change, Events, Rows};
use weir_formats::decode::{Datum, avro, connect};
use weir_formats::json::{self, Depth};

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    if let Some(end) = input.iter().position(|byte| *byte == 0) {
        if let Ok(schema) = avro::Schema::parse(&String::from_utf8_lossy(&input[..end]), &[]) {
            read(Datum::Avro(&schema, &input[end + 1..]));
        }
    } else if let Ok(datum) = connect::Schemas::default().open(input) {
        read(datum.unwrap_or(Datum::Json(input)));
    }
});

fn read(datum: Datum<'_>) {
    let mut out = Vec::new();
    if datum.write(&mut out).is_ok() {
        json::check(&out, Depth::Any).unwrap();
    }
    for events in [Events::Debezium, Events::Upsert] {
        out.clear();
        if let Ok(Change::Row { .. }) = Rows::new(events, None).write(
            Some(datum),
            |key| Datum::Json(br#"{"id":1}"#).write(key),
            &mut out,
        ) {
            json::check(&out, Depth::Any).unwrap();
        }
    }
}
