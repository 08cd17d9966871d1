//! Compares the quick way for Kafka Connect's JSON with the general one. A space after the payload
//! changes no value, but only the general way takes it.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::{Value, json};
use weir_formats::decode::changes::{Change, Envelope, Events, Rows};
use weir_formats::decode::{Datum, avro, connect};
use weir_formats::json;

use super::{assert_compact, long, root, sized, text};

/// Texts that damage a payload, or change its layout, its types or its values.
const EDITS: [&str; 14] = [
    "", " ", "\n", "0", "-", ".5", "e9", "\"", "\\", "\\u0041", "null", ",\"x\":1", "}", "é",
];

/// The recorded events of a real Debezium, which have values of all its types.
fn events() -> Vec<String> {
    let file = root().join("tests/data/changes/json-with-schema.jsonl");
    let lines = std::fs::read_to_string(file).unwrap();
    let value = |line: &str| Some(line.parse::<Value>().ok()?["value"].as_str()?.to_owned());
    lines.lines().filter_map(value).collect()
}

/// The whole value, and the row with its envelope. An error keeps only its first words, because the
/// space can move the place at which a payload ends too early.
fn outcomes(datum: Datum<'_>, omitted: Option<&str>) -> [Result<String, String>; 2] {
    let mut rows = Rows::new(Events::Debezium, None);
    rows.shaping.reads_source = true;
    rows.shaping.omit.extend(omitted.map(str::to_owned));
    let mut row = Vec::new();
    let change = rows.write(Some(datum), |_| Ok::<(), String>(()), &mut row);
    let change = change.map(|change| match change {
        Change::Row(envelope) => {
            assert_compact(&row, envelope);
            let envelope = Envelope {
                is_compact: false,
                ..envelope
            };
            format!("{envelope:?} {}", row.escape_ascii())
        }
        other => format!("{other:?}"),
    });
    [text(datum), change].map(|it| it.map_err(|why| format!("{why:.28}")))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn both_ways_give_the_same_bytes_and_refuse_the_same_payloads(
        event in select(events()),
        edits in prop::collection::vec((any::<Index>(), 0..3_usize, select(&EDITS[..])), 0..3),
        omitted in prop::option::of(select(&["id", "no such field"][..])),
    ) {
        let mut schemas = connect::Schemas::default();
        let Some(Datum::Connect(schema, payload)) = schemas.open(event.as_bytes()).unwrap() else {
            panic!("no envelope");
        };
        let mut payload = payload.to_vec();
        for (place, removed, added) in edits {
            let start = place.index(payload.len());
            payload.splice(start..payload.len().min(start + removed), added.bytes());
        }
        let quick = outcomes(Datum::Connect(schema, &payload), omitted);
        if let Ok(written) = &quick[0] {
            prop_assert_eq!(json::check(written.as_bytes(), json::Depth::Any), Ok(()));
        }
        payload.push(b' ');
        prop_assert_eq!(quick, outcomes(Datum::Connect(schema, &payload), omitted));
    }
}

/// Debezium's connector for MongoDB sends each row as a string that holds JSON with spaces.
#[test]
fn a_row_that_arrives_as_a_document_does_not_count_as_compact() {
    const DOCUMENT: &str = "io.debezium.data.Json";
    let row = r#"{"\u0069d": 1, "v": 2}"#;
    let event = json!({
        "schema": { "type": "struct", "fields": [
            { "field": "after", "type": "string", "name": DOCUMENT },
            { "field": "op", "type": "string" },
        ] },
        "payload": { "after": row, "op": "c" },
    });
    let in_avro = json!({ "type": "record", "name": "Envelope", "fields": [
        { "name": "after", "type": { "type": "string", "connect.name": DOCUMENT } },
        { "name": "op", "type": "string" },
    ] });
    let in_avro = avro::Schema::parse(&in_avro.to_string(), &[]).unwrap();
    let bytes = [sized(row.as_bytes()), long(1), b"c".to_vec()].concat();
    let (event, mut schemas) = (event.to_string(), connect::Schemas::default());
    let in_json = schemas.open(event.as_bytes()).unwrap().unwrap();
    for datum in [in_json, Datum::Avro(&in_avro, &bytes)] {
        let [_, whole] = outcomes(datum, None);
        assert!(whole.unwrap().contains(r#"v\": 2"#));
        let [_, without_id] = outcomes(datum, Some("id"));
        assert!(
            without_id
                .unwrap()
                .ends_with(r#"{\"v\":2,\"__deleted\":false}"#)
        );
    }
}
