//! The vocabulary of types, and the columns of schemas.

use proptest::prelude::*;
use serde_json::json;
use weir_formats::decode::{Datum, avro};
use weir_formats::types::{Column, Schema, Type, counts};

pub(super) fn shown(columns: &[Column]) -> String {
    Vec::from_iter(
        columns
            .iter()
            .map(|column| format!("{} {}", column.name, column.kind.as_ref().unwrap())),
    )
    .join("; ")
}

fn any_type() -> impl Strategy<Value = Type> {
    let single = "(int|uuid|json|decimal|bytes(\\(hex\\))?|decimal\\([3-9],[0-3]\\)|date\\(days\\\
                  )|(time|local_timestamp)(\\([mun]?s\\))?)";
    single
        .prop_map(|text| text.parse().unwrap())
        .prop_recursive(4, 20, 3, |inner: BoxedStrategy<Type>| {
            prop_oneof![
                inner.clone().prop_map(|item| Type::List(item.into())),
                inner.clone().prop_map(|value| Type::Map(value.into())),
                prop::collection::btree_map("[aü\" ,>]{0,3}", inner, 1..4)
                    .prop_map(|fields| Type::Struct(fields.into_iter().collect())),
            ]
        })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(46), ..ProptestConfig::with_cases(300) })]

    #[test]
    fn each_type_reads_back_from_its_spelling(kind in any_type()) {
        prop_assert_eq!(Column::declare("a", &format!("{kind} key")), Ok(Column { key: true, required: true, ..Column::new("a", kind) }));
    }
}

#[test]
fn a_wrong_type_gets_advice() {
    let deep = "list<".repeat(100_000);
    for (text, advice) in [
        ("text", "boolean"),
        ("decimal(12", "in quotes"),
        ("time(days)", "a unit"),
        ("struct<a int, a int>", "once"),
        (&deep, "16"),
    ] {
        assert!(
            text.parse::<Type>().unwrap_err().contains(advice),
            "{advice}"
        );
    }
}

#[test]
fn a_number_becomes_a_time_only_in_its_own_unit() {
    let types = [
        ("a", "timestamp(ms)"),
        ("b", "local_timestamp(s)"),
        ("c", "date(days)"),
        ("d", "time(s)"),
    ];
    let schema = Schema::from_iter(types.map(|(name, kind)| Column::declare(name, kind).unwrap()));
    let mut out = Vec::new();
    counts::respell(
        br#"{"a":-1,"b":"60","c":"2024-02-29","d":86400,"e":1.50}"#,
        &schema,
        None,
        &mut out,
    );
    let expected = r#"{"a":"1969-12-31T23:59:59.999+00:00","b":"1970-01-01T00:01:00","c":"2024-02-29","d":"no time(s): 86400","e":1.50}"#;
    assert_eq!(String::from_utf8(out).unwrap(), expected);
}

#[test]
fn endless_and_multiplying_schemas_end_in_json() {
    let record = |name: String, a, b| json!({ "type": "record", "name": name, "fields": [{ "name": "a", "type": a }, { "name": "b", "type": b }] });
    let columns = |schema: serde_json::Value| {
        shown(
            &Datum::Avro(&avro::Schema::parse(&schema.to_string(), &[]).unwrap(), &[])
                .columns(None),
        )
    };
    let list = record("R0".into(), json!(["int", "string"]), json!(["null", "R0"]));
    assert_eq!(columns(list.clone()), "a json; b struct<a json, b json>");
    assert!(
        columns((0..30).fold(list, |inner, level| record(
            format!("R{}", level + 1),
            inner,
            json!(format!("R{level}"))
        )))
        .len()
            < 300_000
    );
}

#[test]
fn a_default_is_spelled_as_a_value_of_its_field() {
    let price = json!({ "type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2 });
    let day = json!({ "type": "int", "connect.name": "io.debezium.time.Date" });
    let row = json!({ "type": "record", "name": "Row", "fields": [
        { "name": "none", "type": ["null", "int"], "default": null },
        { "name": "text", "type": ["string", "null"], "default": "a \"b\"" },
        { "name": "large", "type": "long", "default": 9_007_199_254_740_993_i64 },
        { "name": "price", "type": price, "default": "\u{7}\u{cf}" },
        { "name": "day", "type": day, "default": 1 },
    ] });
    let after = json!({ "name": "after", "type": ["null", row] });
    let envelope = json!({ "type": "record", "name": "Envelope", "fields": [after] });
    let schema = avro::Schema::parse(&envelope.to_string(), &[]).unwrap();
    let defaults = Datum::Avro(&schema, &[]).defaults(Some("after"));
    let shown = Vec::from_iter(defaults.iter().map(|(name, it)| format!("{name} {it}")));
    let expected = [
        r#"text "a \"b\"""#,
        "large 9007199254740993",
        r#"price "19.99""#,
        r#"day "1970-01-02""#,
    ];
    assert_eq!(shown, expected);
}
