#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use serde_json::{Value, json};
use weir_sdk::schema::{Column, Type};
use weir_sdk::{Format, Input, testing};
use weir_table::zone::ZoneOption;

use super::*;
use crate::table::tests::table;

/// JSON values at the limits of each type, and some that are invalid.
const VALUES: &str = include_str!("../../../../../../wire/table/src/model/ordinary/values.txt");

/// Encodes one batch. Returns each record's line, or the reason for its rejection.
fn encode(
    (encoder, mapping): &(JsonRowEncoder, Mapping<LoadColumn>),
    schema: &Schema,
    records: &[String],
) -> Vec<Result<String, String>> {
    let batch = testing::batch("split", 0, records.iter().map(String::as_str));
    let rows = encoder
        .rows(mapping, Some(schema), Batch::from(&batch))
        .unwrap();
    let mut lines = str::from_utf8(&rows.bytes).unwrap().lines();
    let outcome = |index| match rows.rejections.iter().find(|it| it.index == index) {
        Some(rejection) => Err(rejection.reason.clone()),
        None => Ok(lines.next().unwrap().to_owned()),
    };
    (0..batch.count).map(outcome).collect()
}

/// A record alone is always checked and written again, and a later one of a batch may be copied.
#[test]
fn a_record_gives_the_same_row_alone_and_in_a_batch() {
    let table = table("all_types");
    let config =
        json!({ "fe": ["http://fe:8030"], "database": "shop", "table": "t", "user": "root" });
    let config = DorisConfig::parse(&config.to_string()).unwrap();
    let meaning = |line: Result<String, String>| {
        line.map(|line| line.parse::<Value>().map_err(|_| line.replace(' ', "")))
    };
    let mut copied = 0;
    for (zone, kind) in [
        (None, "timestamp"),
        (None, "local_timestamp"),
        (Some("UTC"), "timestamp"),
        (Some("Europe/Berlin"), "timestamp"),
    ] {
        let zone = LoadZone {
            of_table: ZoneOption::Server.at_server(zone),
            header: zone.map(str::to_owned),
        };
        for column in &table.columns {
            let name = &column.name;
            let table = DorisTable {
                columns: vec![column.clone()],
                ..table.clone()
            };
            let schema = Schema::from_iter([Column::new(name, kind.parse::<Type>().unwrap())]);
            let input = Input {
                format: Format::Json,
                columns: Vec::new(),
            };
            let mapping = crate::encode::mapping::mapping(&table, &config, &input).unwrap();
            let encoder = (JsonRowEncoder::new(&table, &config, &zone, false), mapping);
            let values = VALUES.lines().chain(VALUES.lines()).chain(["[1,\n2]"]);
            let records = Vec::from_iter(values.map(|value| format!(r#"{{"{name}": {value}}}"#)));
            for (record, line) in records.iter().zip(encode(&encoder, &schema, &records)) {
                copied += usize::from(line.as_ref() == Ok(record));
                let alone = encode(&encoder, &schema, std::slice::from_ref(record)).remove(0);
                assert_eq!(meaning(line), meaning(alone), "{record}");
            }
        }
    }
    assert!(copied > 500, "{copied}");
}
