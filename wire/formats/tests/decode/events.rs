//! Events that the recorded ones do not cover.

use proptest::prelude::*;
use serde_json::{Value, json};
use weir_formats::decode::Datum;
use weir_formats::decode::changes::{Change, Events, Rows, next_version};

const MISSING: &str = "__debezium_unavailable_value";

/// The row, or else the outcome.
fn row(events: Events, key: &str, value: Value) -> String {
    let mut rows = Rows::new(events, key.starts_with('"').then(|| "id".to_owned()));
    let mut out = Vec::new();
    let value = value.to_string();
    let write_key = |out: &mut Vec<u8>| {
        out.extend_from_slice(key.as_bytes());
        Ok::<(), String>(())
    };
    match rows.write(Some(Datum::Json(value.as_bytes())), write_key, &mut out) {
        Ok(Change::Row { .. }) => String::from_utf8(out).unwrap(),
        other => format!("{other:?}"),
    }
}

#[test]
fn an_upsert_has_the_fields_of_its_key_and_keeps_a_mark() {
    for (key, value, expected) in [
        (
            r#"{"id":1}"#,
            json!({ "id": null, "v": 2 }),
            r#"{"id":1,"v":2,"__deleted":false}"#,
        ),
        (r#""k""#, json!({}), r#"{"id":"k","__deleted":false}"#),
        (r#""k""#, json!(null), r#"{"id":"k","__deleted":true}"#),
        (
            "",
            json!({ "__deleted": "true", "id": 1 }),
            r#"{"id":1,"__deleted":true}"#,
        ),
        (
            "",
            json!({ "__deleted": "false", "id": 1 }),
            r#"{"id":1,"__deleted":false}"#,
        ),
        ("", json!(null), "has no record key"),
        ("7", json!({}), "`key_field`"),
        ("", json!([1]), "not a JSON object"),
    ] {
        let found = row(Events::Upsert, key, value);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn an_envelope_gives_a_row_or_says_which_key_would_read_it() {
    for (value, expected) in [
        (
            json!({ "op": "d", "before": null }),
            r#"{"id":1,"__deleted":true}"#,
        ),
        (json!({ "op": "c", "after": {} }), r#"{"__deleted":false}"#),
        (
            json!({ "op": "u", "after": { "__deleted": true, "id": 1 } }),
            r#"{"id":1,"__deleted":true}"#,
        ),
        (
            json!({ "op": "u", "after": "{}" }),
            "`after` is not an object",
        ),
        (json!({ "op": "m" }), "its `op` is not"),
        (
            json!({ "schema": {}, "payload": { "op": "c" } }),
            "`format: connect-json`",
        ),
        (json!({ "id": 1 }), "`changes: upsert`"),
    ] {
        let found = row(Events::Debezium, r#"{"id":1}"#, value);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn a_placeholder_of_any_type_never_reaches_a_row() {
    let base64 = data_encoding::BASE64.encode(MISSING.as_bytes());
    let hex = data_encoding::HEXLOWER.encode(MISSING.as_bytes());
    let map = json!({ MISSING: MISSING });
    let uuid = "b68a35a7-17ad-35b3-af2a-ae46edb4545a";
    let large = json!("long text ".repeat(3));
    let forms = json!([
        MISSING,
        [MISSING],
        base64,
        [base64],
        hex,
        [uuid],
        MISSING.as_bytes(),
        map,
        map.to_string()
    ]);
    for form in forms.as_array().unwrap() {
        let event = |op: &str, old: &Value| {
            row(
                Events::Debezium,
                "",
                json!({ "op": op, "before": { "v": old }, "after": { "v": form } }),
            )
        };
        assert_eq!(
            event("u", &large),
            format!(r#"{{"v":{large},"__deleted":false}}"#)
        );
        for invented in [&json!(null), &json!(""), &json!([]), form] {
            assert_eq!(event("u", invented), r#"Ok(Incomplete("`v`"))"#, "{form}");
        }
        assert_eq!(event("d", form), r#"{"__deleted":true}"#);
    }
    let mention = json!({ "op": "c", "after": { "v": format!("what is {MISSING}?") } });
    assert!(row(Events::Debezium, "", mention).ends_with(r#"?","__deleted":false}"#));
}

#[test]
fn a_version_is_frozen_as_the_timestamp_shifted_by_twenty_bits() {
    assert_eq!(
        [
            next_version(None, 3),
            next_version(Some(3 << 20), 3),
            next_version(None, -1)
        ],
        [3 << 20, (3 << 20) + 1, 1]
    );
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]
    #[test]
    fn versions_rise_whatever_the_timestamps_are(timestamps in prop::collection::vec(prop_oneof![any::<i64>(), 0..1_i64 << 44], 1..50)) {
        let mut previous = None;
        for timestamp in timestamps {
            let next = Some(next_version(previous, timestamp));
            prop_assert!(next > previous);
            previous = next;
        }
    }
}
