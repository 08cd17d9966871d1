//! Compares the quick way for Kafka Connect's JSON with the general one. A space after the payload
//! changes no value, but only the general way takes it.

use proptest::prelude::*;
use proptest::sample::{Index, select};
use serde_json::Value;
use weir_formats::decode::changes::{Events, Rows};
use weir_formats::decode::{Datum, connect};
use weir_formats::json;

use super::{root, text};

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
fn outcomes(datum: Datum<'_>) -> [Result<String, String>; 2] {
    let mut rows = Rows::new(Events::Debezium, None);
    rows.shaping.reads_source = true;
    let mut row = Vec::new();
    let change = rows.write(Some(datum), |_| Ok::<(), String>(()), &mut row);
    let change = change.map(|change| format!("{change:?} {}", row.escape_ascii()));
    [text(datum), change].map(|it| it.map_err(|why| format!("{why:.28}")))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn both_ways_give_the_same_bytes_and_refuse_the_same_payloads(
        event in select(events()),
        edits in prop::collection::vec((any::<Index>(), 0..3_usize, select(&EDITS[..])), 0..3),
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
        let quick = outcomes(Datum::Connect(schema, &payload));
        if let Ok(written) = &quick[0] {
            prop_assert_eq!(json::check(written.as_bytes(), json::Depth::Any), Ok(()));
        }
        payload.push(b' ');
        prop_assert_eq!(quick, outcomes(Datum::Connect(schema, &payload)));
    }
}
