//! The records in `tests/data/changes`, which Debezium and Confluent's serializers wrote.

use data_encoding::BASE64;
use serde_json::Value;
use weir_formats::decode::changes::{Change, Events, Rows};
use weir_formats::decode::frame::{self, SchemaId};
use weir_formats::decode::{Datum, avro, connect};

use super::{root, text};

fn read(name: &str) -> Vec<Value> {
    let file = std::fs::read(root().join("tests/data/changes").join(name)).unwrap();
    serde_json::Deserializer::from_slice(&file)
        .into_iter()
        .map(Result::unwrap)
        .collect()
}

/// The key or the value.
fn part(record: &Value, name: &str) -> Option<Vec<u8>> {
    let base64 = record[format!("{name}_base64")]
        .as_str()
        .map(|text| BASE64.decode(text.as_bytes()).unwrap());
    base64.or_else(|| record[name].as_str().map(Vec::from))
}

fn avro_schema(id: SchemaId) -> avro::Schema {
    let registry = read("schemas.json").remove(0);
    let all = registry["schemas"].as_array().unwrap();
    let found = match id {
        SchemaId::Number(number) => &all[number as usize - 1],
        _ => all
            .iter()
            .find(|schema| schema["guid"] == id.to_string())
            .unwrap(),
    };
    let references = found
        .get("references")
        .map(|_| all[0]["schema"].as_str().unwrap().to_owned());
    avro::Schema::parse(found["schema"].as_str().unwrap(), references.as_slice()).unwrap()
}

fn open<T>(file: &str, bytes: &[u8], take: impl FnOnce(Datum<'_>) -> T) -> T {
    match file {
        "avro.jsonl" => frame::open(bytes, None)
            .map(|(id, datum)| take(Datum::Avro(&avro_schema(id), datum)))
            .unwrap(),
        "json-with-schema.jsonl" => take(connect::Schemas::default().open(bytes).unwrap().unwrap()),
        _ => take(Datum::Json(bytes)),
    }
}

/// Each event's row, or the code that it stops a pipeline with.
fn rows(file: &str, events: Events) -> Vec<String> {
    let mut rows = Rows::new(events, None);
    let row = |record: &Value| {
        let mut write = |value: Option<Datum<'_>>| {
            let (mut out, key) = (Vec::new(), |out: &mut Vec<u8>| {
                open(file, &part(record, "key").unwrap(), |key| key.write(out))
            });
            match rows.write(value, key, &mut out).unwrap() {
                Change::Row { .. } => String::from_utf8(out).unwrap(),
                Change::Truncate => "change-truncate".to_owned(),
                Change::Incomplete(_) => "change-incomplete".to_owned(),
            }
        };
        match part(record, "value") {
            Some(value) => open(file, &value, |value| write(Some(value))),
            None => write(None),
        }
    };
    read(file).iter().map(row).collect()
}

#[test]
fn debezium_gives_the_same_rows_in_avro_and_in_json() {
    let expected = read("must-give.jsonl");
    let expected: Vec<_> = expected
        .iter()
        .map(|event| event["row"].as_str().or(event["stop"].as_str()).unwrap())
        .collect();
    for file in ["avro.jsonl", "json-with-schema.jsonl"] {
        let rows = rows(file, Events::Debezium);
        assert_eq!(rows.len(), expected.len());
        // The Avro was made of the JSON, and Kafka Connect reads its "NaN" as zero.
        let nan = if file == "avro.jsonl" {
            "0.0"
        } else {
            r#""NaN""#
        };
        rows.iter().zip(&expected).for_each(|(row, expected)| {
            assert_eq!(*row, expected.replace(r#""NaN""#, nan), "{file}")
        });
    }
}

/// The transform drops tombstones and truncates, and writes a delete as `null`.
#[test]
fn unwrapped_events_give_the_rows_of_their_envelopes() {
    let mut expected = rows("json-without-schema.jsonl", Events::Debezium);
    assert!(expected[0].contains(r#""price":"B88=""#));
    let is_delete_event = |row: &str| row.ends_with(r#""__deleted":true}"#) && row.contains("null");
    expected.retain(|row| row != "change-truncate" && !is_delete_event(row));
    assert_eq!(rows("json-unwrapped.jsonl", Events::Upsert), expected);
}

#[test]
fn the_records_of_confluents_serializer_are_read_and_damaged_ones_refused() {
    let records = read("serializers.jsonl");
    let decode = |record: &Value| {
        let header = record["headers_base64"]["__value_schema_id"]
            .as_str()
            .map(|id| BASE64.decode(id.as_bytes()).unwrap());
        let value = part(record, "value").unwrap();
        let (id, datum) = frame::open(&value, header.as_deref())?;
        text(Datum::Avro(&avro_schema(id), datum)).ok()
    };
    for record in &records[..4] {
        assert_eq!(
            serde_json::from_str::<Value>(&decode(record).unwrap()).unwrap(),
            record["must_give"]
        );
    }
    assert_eq!(
        records[5..8].iter().map(decode).collect::<Vec<_>>(),
        [None, None, None]
    );
}
