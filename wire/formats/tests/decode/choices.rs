//! What a schema holds beyond its plain fields, and the choices that keep it.

use serde_json::json;
use weir_formats::decode::{Choices, Datum, Remark, avro, protobuf};

use super::text;

fn all() -> Choices {
    let mut choices = Choices::default();
    choices.branch_field = Some("__type".into());
    choices.extensions = true;
    choices.defaults = true;
    choices
}

fn remarks(datum: Datum<'_>) -> Vec<Remark> {
    datum
        .remarks(None)
        .into_iter()
        .map(|(_, remark)| remark)
        .collect()
}

fn from_protobuf(source: &str, choices: Choices, bytes: &[u8]) -> (String, Vec<Remark>) {
    let schema = protobuf::Schema::parse(source, &[], choices).unwrap();
    let datum = Datum::Protobuf(schema.open(&[0]).unwrap().0, bytes);
    assert_eq!(datum.record_name(), Some("M"));
    (text(datum).unwrap(), remarks(datum))
}

#[test]
fn a_refund_differs_from_a_payment() {
    let union = json!(["Paid", "Refunded"].map(
        |name| json!({ "type": "record", "name": name, "fields": [{ "name": "n", "type": "int" }] })
    ));
    let event =
        json!({ "type": "record", "name": "Event", "fields": [{ "name": "e", "type": union }] });
    for (schema, choices, name, json, columns) in [
        (
            &union,
            Choices::default(),
            "Refunded",
            r#"{"n":6}"#,
            "n int",
        ),
        (
            &union,
            all(),
            "Refunded",
            r#"{"__type":"Refunded","n":6}"#,
            "__type string, n int",
        ),
        (
            &event,
            Choices::default(),
            "Event",
            r#"{"e":{"n":6}}"#,
            "e json",
        ),
        (
            &event,
            all(),
            "Event",
            r#"{"e":{"__type":"Refunded","n":6}}"#,
            "e json",
        ),
    ] {
        let schema = avro::Schema::parse_with(&schema.to_string(), &[], choices).unwrap();
        let datum = Datum::Avro(&schema, b"\x02\x0c");
        let found = Vec::from_iter(
            datum
                .columns(None)
                .into_iter()
                .map(|column| format!("{} {}", column.name, column.kind.unwrap())),
        );
        assert_eq!(
            (
                datum.record_name(),
                &*text(datum).unwrap(),
                &*found.join(", ")
            ),
            (Some(name), json, columns)
        );
        assert_eq!(remarks(datum).is_empty(), json.contains("__type"));
    }
}

#[test]
fn extensions_and_defaults_come_when_asked_for() {
    let source = "syntax = 'proto2'; enum E { A = 0; B = 1; } extend M { optional int32 track = \
                  10; }
        message M { optional E e = 1 [default = B]; optional int32 n = 2; extensions 10 to 20; }";
    assert_eq!(
        from_protobuf(source, Choices::default(), b"\x50\x07"),
        (r#"{"e":null,"n":null}"#.into(), vec![Remark::Extensions])
    );
    assert_eq!(
        from_protobuf(source, all(), b"\x50\x07"),
        (r#"{"e":"B","n":null,"track":7}"#.into(), vec![])
    );
}

#[test]
fn edition_2023_has_presence_unless_a_feature_says_otherwise() {
    let source = r#"edition = "2023"; option features.utf8_validation = NONE;
        message M { int32 a = 1; int32 b = 2 [features.field_presence = IMPLICIT]; int32 c = 3 [default = -4]; map<string, int32> d = 4; }"#;
    assert_eq!(
        from_protobuf(source, all(), b"\x22\x00").0,
        r#"{"a":null,"b":0,"c":-4,"d":{"":0}}"#
    );
}

#[test]
fn the_files_that_a_registry_knows_need_no_reference() {
    let names = [
        "calendar_period",
        "color",
        "expr",
        "localized_text",
        "phone_number",
        "postal_address",
        "quaternion",
    ];
    let imports = names
        .map(|name| format!("import 'google/type/{name}.proto';"))
        .concat();
    let source =
        format!("syntax = 'proto3'; {imports} message M {{ google.type.PostalAddress to = 1; }}");
    assert!(
        from_protobuf(&source, all(), b"\x0a\x04\x12\x02CH")
            .0
            .contains(r#""region_code":"CH""#)
    );
}

#[test]
fn a_decimal_can_really_have_64_digits() {
    for (parameters, kind) in [
        (json!({ "scale": "18" }), "decimal(38,18)"),
        (
            json!({ "scale": "18", "connect.decimal.precision": "64" }),
            "decimal(64,18)",
        ),
    ] {
        let schema = json!({ "type": "bytes", "precision": 64, "connect.name": "org.apache.kafka.connect.data.Decimal", "connect.parameters": parameters });
        let columns =
            Datum::Avro(&avro::Schema::parse(&schema.to_string(), &[]).unwrap(), &[]).columns(None);
        assert_eq!(columns.first().unwrap().kind, kind.parse().ok());
    }
}
