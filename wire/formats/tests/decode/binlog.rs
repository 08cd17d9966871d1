//! Compares the quick way for Canal's rows with the general one. A space at the start of a row
//! changes no value, but only the general way takes it.

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};
use weir_formats::decode::changes::Shaping;
use weir_formats::decode::changes::binlog::{Event, Messages, Producer};

const TYPES: [&str; 10] = [
    "int",
    "bigint unsigned",
    "double",
    "decimal(6,2)",
    "datetime(3)",
    "varchar(9)",
    "json",
    "binary(3)",
    "enum('a','b')",
    "set('a','b')",
];

/// Values as JSON. Most of them do not fit most of the types.
const VALUES: [&str; 16] = [
    "null",
    "7",
    r#""""#,
    r#""2""#,
    r#""007""#,
    r#""-1.50""#,
    r#""2026-03-01 12:00:00.250""#,
    r#""0000-00-00 00:00:00""#,
    r#""请 \"放\" 在""#,
    r#""{\"a\": [1,\n \"\\u00e9\"]}""#,
    r#"" [1] ""#,
    r#""{\"a\":""#,
    r#""\ud83d""#,
    r#""__debezium_unavailable_value""#,
    "{\"a\" :\n1}",
    "[]",
];

/// A message about the table with the key `id` and the column `v`.
fn message(kind: &str, column: &str, rows: &str, old: &str) -> String {
    let types = json!({ "id": "int", "v": column });
    format!(
        r#"{{"data":[{rows}],"mysqlType":{types},"old":{old},"pkNames":["id"],"type":"{kind}"}}"#
    )
}

/// The flat rows of a message, and the number of its columns.
fn rows(message: &str, shaping: &Shaping) -> Result<(Vec<String>, Option<usize>), String> {
    let mut messages = Messages::new(Producer::Canal);
    let Event::Rows(changes) = messages.read(message.as_bytes(), b"")?.event else {
        panic!("no rows");
    };
    let mut rows = Vec::new();
    let columns = changes.write(shaping, |row, envelope| {
        assert!(envelope.is_compact);
        super::assert_compact(row, envelope);
        rows.push(String::from_utf8(row.to_vec()).unwrap());
        Ok::<(), String>(())
    })?;
    Ok((rows, columns))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]

    #[test]
    fn both_ways_give_the_same_rows_and_refuse_the_same_messages(
        kind in select(&["INSERT", "UPDATE", "DELETE"][..]),
        column in select(&TYPES[..]),
        values in prop::collection::vec(select(&VALUES[..]), 1..4),
        old in select(&["null", r#"[{"v":"1"}]"#, r#"[{"v":null,"id":"1"},{"id":"2"}]"#][..]),
        nulls_zero_dates: bool,
    ) {
        let shaping = Shaping { nulls_zero_dates, ..Shaping::default() };
        let [quick, general] = ["", " "].map(|space| {
            let row = |value| format!(r#"{{{space}"id":"1","v":{value}}}"#);
            let all = Vec::from_iter(values.iter().map(row)).join(",");
            rows(&message(kind, column, &all, old), &shaping)
        });
        prop_assert_eq!(quick, general);
    }
}

#[test]
fn only_an_update_of_the_key_also_deletes_the_old_row() {
    let new = json!({ "id": 1, "v": 5, "__deleted": false });
    let deleted = json!({ "id": 2, "v": 4, "__deleted": true });
    for (old, expected) in [
        (r#"[{"v":"4"}]"#, json!([new])),
        (r#"[{"id":"1","v":"4"}]"#, json!([new])),
        (r#"[{"v":"4","id":"2"}]"#, json!([deleted, new])),
        (r#"[{ "v" : "4", "\u0069d" : "2" }]"#, json!([deleted, new])),
    ] {
        let message = message("UPDATE", "int", r#"{"id":"1","v":"5"}"#, old);
        let (rows, columns) = rows(&message, &Shaping::default()).unwrap();
        let rows: Value = rows.iter().map(|it| it.parse::<Value>().unwrap()).collect();
        assert_eq!((rows, columns), (expected, Some(2)), "{old}");
    }
}
