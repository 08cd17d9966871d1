//! Compares the Avro reader with Apache Avro for Java, on random schemas and values.

use std::process::{Command, Stdio};

use data_encoding::BASE64;
use serde_json::Value;
use weir_formats::decode::{Datum, avro};
use weir_formats::json::{self, Depth};

use super::{root, text};

const SCHEMAS: usize = 500;

#[test]
fn apache_avro_reads_the_same_values_and_damaged_copies_never_give_invalid_json() {
    let seed = std::env::var("WEIR_TEST_SEED").unwrap_or_else(|_| "1".to_owned());
    let mut java = Command::new(root().join("scripts/debezium.sh"));
    let output = java
        .args(["run", "RandomAvro", &seed, &SCHEMAS.to_string()])
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    let lines = String::from_utf8(output.stdout).unwrap();
    assert_eq!(lines.lines().count(), SCHEMAS);
    for case in lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
    {
        let schema = avro::Schema::parse(case["schema"].as_str().unwrap(), &[]).unwrap();
        for value in case["values"].as_array().unwrap() {
            let bytes = BASE64
                .decode(value["bytes"].as_str().unwrap().as_bytes())
                .unwrap();
            let ours = text(Datum::Avro(&schema, &bytes)).unwrap();
            assert!(
                is_same(&ours, &value["read"]),
                "{}\nours: {ours}\nJava: {}",
                case["schema"],
                value["read"]
            );
            damage(&schema, &bytes);
        }
    }
}

fn is_same(ours: &str, theirs: &Value) -> bool {
    match theirs {
        _ if theirs.get("$float").is_some() => ours
            .parse::<f32>()
            .is_ok_and(|float| theirs["$float"] == float.to_bits()),
        _ if theirs.get("$double").is_some() => ours
            .parse::<f64>()
            .is_ok_and(|float| theirs["$double"] == float.to_bits().cast_signed()),
        Value::Array(items) => {
            let ours: Vec<_> = json::items(ours.as_bytes()).unwrap().collect();
            ours.len() == items.len()
                && ours
                    .iter()
                    .zip(items)
                    .all(|(ours, theirs)| is_same(ours, theirs))
        }
        Value::Object(fields) => {
            let ours: Vec<_> = json::members(ours.as_bytes()).unwrap().collect();
            ours.len() == fields.len()
                && ours.iter().all(|(name, ours)| {
                    fields
                        .get(&**name)
                        .is_some_and(|theirs| is_same(ours, theirs))
                })
        }
        scalar => serde_json::from_str::<Value>(ours).unwrap() == *scalar,
    }
}

fn damage(schema: &avro::Schema, bytes: &[u8]) {
    assert!(text(Datum::Avro(schema, &[bytes, &[0]].concat())).is_err());
    for at in (0..bytes.len()).step_by(1 + bytes.len() / 8) {
        assert!(text(Datum::Avro(schema, &bytes[..at])).is_err());
        let mut changed = bytes.to_vec();
        changed[at] ^= 1 << (at % 8);
        if let Ok(read) = text(Datum::Avro(schema, &changed)) {
            json::check(read.as_bytes(), Depth::Limited).unwrap();
        }
    }
}
