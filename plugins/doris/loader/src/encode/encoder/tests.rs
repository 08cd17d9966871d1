#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use serde_json::{Value, json};
use weir_sdk::schema::{Column, Type};
use weir_sdk::{Format, Input, testing};
use weir_table::zone::ZoneOption;

use super::*;
use crate::table::definition::{KeyModel, SequenceColumn};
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

/// The fields of a line, sorted by name. A number that no float holds stays text.
fn meaning(line: Result<String, String>) -> Result<Vec<(String, Value)>, String> {
    let line = line?;
    let members = weir_sdk::formats::json::members(line.as_bytes()).unwrap();
    let mut fields = Vec::from_iter(members.map(|(name, written)| {
        let as_written = |_| json!({ "written": written.replace(' ', "") });
        (
            name.into_owned(),
            written.parse().unwrap_or_else(as_written),
        )
    }));
    fields.sort_by_key(|(name, _)| name.clone());
    Ok(fields)
}

/// An encoder for JSON records into a table, with further keys in its config.
fn encoder_for(table: &DorisTable, keys: Value) -> (JsonRowEncoder, Mapping<LoadColumn>) {
    let mut config =
        json!({ "fe": ["http://fe:8030"], "database": "shop", "table": "t", "user": "root" });
    let all = config.as_object_mut().unwrap();
    all.extend(keys.as_object().unwrap().clone());
    let config = DorisConfig::parse(&config.to_string()).unwrap();
    let zone = LoadZone {
        of_table: ZoneOption::Server.at_server(Some("Asia/Shanghai")),
        header: Some("Asia/Shanghai".to_owned()),
    };
    let input = Input {
        format: Format::Json,
        columns: Vec::new(),
    };
    let mapping = crate::encode::mapping::mapping(table, &config, &input).unwrap();
    (JsonRowEncoder::new(table, &config, &zone, false), mapping)
}

/// A record alone is always checked and written again, and a later one of a batch may be copied.
#[test]
fn a_record_gives_the_same_row_alone_and_in_a_batch() {
    let table = table("all_types");
    let config =
        json!({ "fe": ["http://fe:8030"], "database": "shop", "table": "t", "user": "root" });
    let config = DorisConfig::parse(&config.to_string()).unwrap();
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

/// The table of all types has the key `id`. Each value of each column follows a valid insert, from
/// which the quick way takes its fields.
#[test]
fn a_change_gives_the_same_row_alone_and_in_a_batch() {
    let all = table("all_types");
    let mut copied = 0;
    for column in all.columns.iter().skip(1) {
        let mut key = all.columns[0].clone();
        key.is_key = Some(true);
        let table = DorisTable {
            columns: vec![key, column.clone()],
            model: KeyModel::Unique,
            sequence: SequenceColumn::None,
            ..all.clone()
        };
        let (id, name) = (&table.columns[0].name, &column.name);
        for mark in [json!(null), json!("comma")] {
            let keys = json!({ "deleted": "gone", "decimal_mark": mark });
            let encoder = encoder_for(&table, keys);
            let record =
                |value: &str, gone: &str| format!(r#"{{"{name}":{value},"gone":{gone},"{id}":1}}"#);
            let marks = ["false", "true", "0", "null"];
            let records = VALUES
                .lines()
                .flat_map(|it| marks.map(|gone| record(it, gone)));
            let records = Vec::from_iter(records);
            let schema = Schema::default();
            for (record, line) in records.iter().zip(encode(&encoder, &schema, &records)) {
                copied += usize::from(
                    line.as_ref()
                        .is_ok_and(|it| it.ends_with(":1}") && it.contains("SIGN__\":0")),
                );
                let alone = encode(&encoder, &schema, std::slice::from_ref(record)).remove(0);
                assert_eq!(meaning(line), meaning(alone), "{record}");
            }
        }
    }
    assert!(copied > 300, "{copied}");
}

#[test]
fn text_takes_the_shortcut_only_if_the_checks_would_leave_it_unchanged() {
    let table = table("all_types");
    let (encoder, mapping) = &encoder_for(&table, json!({}));
    let dialect = JsonLine {
        encoder,
        removes_rows: false,
    };
    for to in mapping.written.iter().map(|it| &it.kind) {
        for text in VALUES.lines().map(|it| it.trim_matches('"')) {
            let write = || {
                let mut out = Vec::new();
                let cell = weir_table::Value::Cell(text.as_bytes());
                encoder.write_value(to, cell, &mut out).map(|()| out).ok()
            };
            to.ordinary.set(weir_table::model::OrdinaryValues::NONE);
            let checked = write();
            dialect.set_field_type(to, None);
            assert_eq!(write(), checked, "{text} in {}", to.name);
        }
    }
}

#[test]
fn each_record_of_a_batch_gets_null_for_a_missing_field_with_set_null() {
    let all = table("all_types");
    let table = DorisTable {
        columns: all.columns[..4].to_vec(),
        ..all
    };
    let encoder = encoder_for(&table, json!({ "missing_fields": "set_null" }));
    let records = vec![format!(r#"{{"{}":1}}"#, table.columns[0].name); 3];
    for line in encode(&encoder, &Schema::default(), &records) {
        assert_eq!(line.unwrap().matches(":null").count(), 3);
    }
}
