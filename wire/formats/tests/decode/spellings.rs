//! Freezes the spelling of each type. A repair after an upgrade must give the same bytes, so never
//! change an expected text here.

use data_encoding::BASE64;
use serde_json::json;
use weir_formats::decode::{Datum, avro, connect};

use super::{from_avro, from_connect, long, sized, text};

#[test]
fn times_of_connect_and_debezium_are_the_same_in_avro_and_in_json() {
    for (name, count, expected) in [
        ("Date", -1, "1969-12-31"),
        ("Time", 30_600_250, "08:30:00.250"),
        ("Timestamp", 1_709_296_496_000, "2024-03-01T12:34:56.000Z"),
        ("time.Date", 19_782, "2024-02-29"),
        ("time.Date", -719_528, "0000-01-01"),
        ("time.Date", -719_529, "-0001-12-31"),
        ("time.Date", 2_932_897, "+10000-01-01"),
        ("time.Date", 2_146_033_979, "infinity"),
        ("time.Date", -2_147_472_691, "-infinity"),
        ("time.Time", 86_400_000, "24:00:00.000"),
        ("time.MicroTime", -3_020_399_000_000, "-838:59:59.000000"),
        ("time.NanoTime", 1, "00:00:00.000000001"),
        ("time.Timestamp", -1, "1969-12-31T23:59:59.999"),
        ("time.Timestamp", 9_223_372_036_825_200_000, "infinity"),
        ("time.Timestamp", -9_223_372_036_832_400_000, "-infinity"),
        (
            "time.MicroTimestamp",
            1_709_296_496_789_012,
            "2024-03-01T12:34:56.789012",
        ),
        ("time.MicroTimestamp", i64::MAX, "infinity"),
        ("time.NanoTimestamp", 1, "1970-01-01T00:00:00.000000001"),
        ("time.NanoTimestamp", i64::MIN, "-infinity"),
        ("time.MicroDuration", -500_000, "PT-0.500000S"),
        ("time.NanoDuration", 61_000_000_001, "PT61.000000001S"),
    ] {
        let name = if name.starts_with("time.") {
            format!("io.debezium.{name}")
        } else {
            format!("org.apache.kafka.connect.data.{name}")
        };
        let expected = Ok(format!("\"{expected}\""));
        assert_eq!(
            from_avro(
                json!({ "type": "long", "connect.name": name }),
                &long(count)
            ),
            expected
        );
        assert_eq!(
            from_connect(json!({ "type": "int64", "name": name }), &count.to_string()),
            expected
        );
    }
}

#[test]
fn decimals_are_strings_without_an_exponent() {
    let name = "org.apache.kafka.connect.data.Decimal";
    let long_negative = [&[0xff][..], &[0; 16]].concat();
    for (unscaled, scale, numeric, expected) in [
        (&[0x07, 0xcf][..], 2, "19.99", "19.99"),
        (&[0xfb], 2, "-0.05", "-0.05"),
        (&[0], 8, "0E-8", "0.00000000"),
        (&[12], -2, "1.2E+3", "1200"),
        (&[0], -2, "0E+2", "0"),
        (
            &long_negative,
            0,
            "-340282366920938463463374607431768211456",
            "-340282366920938463463374607431768211456",
        ),
    ] {
        let parameters = json!({ "scale": scale.to_string() });
        let expected = Ok(format!("\"{expected}\""));
        assert_eq!(
            from_avro(
                json!({ "type": "bytes", "connect.name": name, "connect.parameters": parameters }),
                &sized(unscaled)
            ),
            expected
        );
        let schema = json!({ "type": "bytes", "name": name, "parameters": parameters });
        let base64 = json!(BASE64.encode(unscaled));
        assert_eq!(from_connect(&schema, &base64.to_string()), expected);
        assert_eq!(from_connect(&schema, numeric), expected);
        let variable = json!({ "type": "struct", "name": "io.debezium.data.VariableScaleDecimal" });
        assert_eq!(
            from_connect(
                variable,
                &json!({ "scale": scale, "value": base64 }).to_string()
            ),
            expected
        );
    }
}

#[test]
fn floats_are_as_short_as_possible() {
    for (java, expected) in [
        ("0.1", "0.1"),
        ("-0.0", "-0.0"),
        ("1.0E10", "10000000000.0"),
        ("1.0E30", "1e+30"),
        ("1.5E-9", "1.5e-9"),
    ] {
        let single = java.parse::<f32>().unwrap().to_le_bytes();
        let double = java.parse::<f64>().unwrap().to_le_bytes();
        for (kind, bytes) in [("float", &single[..]), ("double", &double)] {
            assert_eq!(from_avro(json!(kind), bytes).unwrap(), expected);
            assert_eq!(
                from_connect(json!({ "type": kind }), java).unwrap(),
                expected
            );
        }
    }
    for (float, expected) in [
        (f64::NAN, r#""NaN""#),
        (f64::INFINITY, r#""Infinity""#),
        (f64::NEG_INFINITY, r#""-Infinity""#),
    ] {
        assert_eq!(
            from_avro(json!("double"), &float.to_le_bytes()).unwrap(),
            expected
        );
        assert_eq!(
            from_connect(json!({ "type": "double" }), expected).unwrap(),
            expected
        );
    }
}

#[test]
fn the_other_types_of_avro() {
    let logical = |kind: &str, logical: &str, size: u8| json!({ "type": kind, "logicalType": logical, "name": "F", "size": size });
    let document = json!({ "type": "string", "connect.name": "io.debezium.data.Json" });
    for (schema, bytes, expected) in [
        (
            json!("string"),
            sized("é\"\\/\n\u{1f}\u{7f}".as_bytes()),
            "\"é\\\"\\\\/\\n\\u001f\u{7f}\"",
        ),
        (json!(["bytes"]), vec![0, 4, 0xff, 0xfe], r#""//4=""#),
        (json!("bytes"), vec![0xff, 0xfe], r#""//4=""#),
        (
            json!({ "type": { "type": "long" } }),
            long(i64::MIN),
            "-9223372036854775808",
        ),
        (
            json!({ "type": "map", "values": "boolean" }),
            vec![1, 6, 2, b'b', 1, 2, 2, b'a', 0, 0],
            r#"{"b":true,"a":false}"#,
        ),
        (
            logical("fixed", "uuid", 16),
            (0..16).collect(),
            r#""00010203-0405-0607-0809-0a0b0c0d0e0f""#,
        ),
        (
            logical("fixed", "duration", 12),
            vec![14, 0, 0, 0, 2, 0, 0, 0, 0xe9, 3, 0, 0],
            r#""P14M2DT1.001S""#,
        ),
        (
            logical("bytes", "big-decimal", 0),
            sized(&[2, 15, 2]),
            r#""1.5""#,
        ),
        (
            logical("long", "timestamp-millis", 0),
            long(i64::MAX),
            r#""+292278994-08-17T07:12:55.807Z""#,
        ),
        (
            logical("long", "timestamp-nanos", 0),
            long(0),
            r#""1970-01-01T00:00:00.000000000Z""#,
        ),
        (
            logical("long", "local-timestamp-millis", 0),
            long(0),
            r#""1970-01-01T00:00:00.000""#,
        ),
        (logical("long", "date", 0), long(7), "7"),
        (logical("fixed", "decimal", 1), vec![7], r#""Bw==""#),
        (
            document.clone(),
            sized(b" {\"a\": [2.50]}\n"),
            r#"{"a": [2.50]}"#,
        ),
        (document, sized(b"{"), r#""{""#),
    ] {
        assert_eq!(from_avro(&schema, &bytes).unwrap(), expected, "{schema}");
    }
}

#[test]
fn an_avro_name_is_looked_up_in_its_namespace_and_in_references() {
    let symbol = |name: &str, symbol: &str| {
        json!({ "type": "enum", "name": name, "symbols": [symbol] }).to_string()
    };
    let inner = json!({ "type": "record", "name": "b.In", "namespace": "a", "fields": [{ "name": "e", "type": "E" }] });
    let fields = json!([{ "name": "own", "type": "E" }, { "name": "inner", "type": inner }, { "name": "bare", "type": "N" }]);
    let schema =
        json!({ "type": "record", "name": "Out", "namespace": "a", "fields": fields }).to_string();
    let parsed = avro::Schema::parse(
        &schema,
        &[symbol("a.E", "A"), symbol("b.E", "B"), symbol("N", "N")],
    )
    .unwrap();
    assert_eq!(
        text(Datum::Avro(&parsed, &[0, 0, 0])).unwrap(),
        r#"{"own":"A","inner":{"e":"B"},"bare":"N"}"#
    );
    assert_eq!(
        avro::Schema::parse(&schema, &[]).unwrap_err(),
        "the type `E` is not defined"
    );
}

#[test]
fn the_containers_of_connect() {
    let date =
        json!({ "type": "int32", "name": "io.debezium.time.Date", "default": 5, "field": "d" });
    let map = |keys: &str| json!({ "type": "map", "keys": { "type": keys }, "values": date });
    for (schema, payload, expected) in [
        (
            json!({ "type": "array", "items": date }),
            "[0, null]",
            r#"["1970-01-01",null]"#,
        ),
        (
            json!({ "type": "struct", "fields": [date] }),
            r#"{"x": [1, 2], "d": null}"#,
            r#"{"x":[1, 2],"d":null}"#,
        ),
        (map("string"), r#"{"k":0}"#, r#"{"k":"1970-01-01"}"#),
        (
            map("int32"),
            "[[7,0]]",
            r#"[{"key":7,"value":"1970-01-01"}]"#,
        ),
        (json!(null), r#" {"a": 1} "#, r#"{"a": 1}"#),
    ] {
        assert_eq!(from_connect(&schema, payload).unwrap(), expected);
    }
    let turned = format!(r#"{{ "payload": 0, "schema": {date} }}"#);
    assert_eq!(
        text(
            connect::Schemas::default()
                .open(turned.as_bytes())
                .unwrap()
                .unwrap()
        )
        .unwrap(),
        r#""1970-01-01""#
    );
    for payload in [r#""1970-01-01""#, "1.5", "0,\"third\":1", "{"] {
        assert!(from_connect(&date, payload).is_err(), "{payload}");
    }
}
