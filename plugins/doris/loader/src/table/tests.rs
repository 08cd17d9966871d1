//! Tests the parser of table definitions on the recorded replies of a real front end.

#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use serde_json::Value;

use crate::client::statement::{ResultRow, rows_of};
use crate::table::definition::{DorisTable, KeyModel, SequenceColumn};

fn recorded(statement: &str) -> Vec<ResultRow> {
    let lines = include_str!("../../../../../tests/doris-emulator/answers.jsonl").lines();
    let line = lines
        .map(|line| line.parse::<Value>().unwrap())
        .find(|line| line["statement"] == statement)
        .unwrap();
    rows_of(&line["answer"]["data"])
}

fn edited(name: &str, edit: impl Fn(&str) -> String) -> DorisTable {
    let definition = &recorded(&format!("SHOW CREATE TABLE `{name}`"))[0]["Create Table"];
    DorisTable::from_shown(
        &recorded(&format!("SHOW FULL COLUMNS FROM `{name}`")),
        &edit(definition),
    )
    .unwrap()
}

pub(crate) fn table(name: &str) -> DorisTable {
    edited(name, str::to_owned)
}

#[test]
fn types_and_defaults_are_read() {
    let columns = table("all_types").columns;
    assert_eq!(
        Vec::from_iter(columns.iter().map(|column| &*column.kind.sql)).join(" "),
        "BIGINT BOOLEAN TINYINT INT LARGEINT FLOAT DOUBLE DECIMAL(12,2) CHAR(3) VARCHAR(20) \
         STRING DATE DATETIME(0) DATETIME(6) JSON VARIANT ARRAY<STRING> MAP<STRING,INT> \
         STRUCT<`city`:STRING,`zip`:INT> ARRAY<STRUCT<`x`:DECIMAL(9,2)>> IPV4 BIGINT DOUBLE"
    );
    assert_eq!(
        Vec::from_iter(
            columns
                .iter()
                .filter(|column| column.has_default())
                .map(|column| &column.name)
        ),
        ["i", "v", "t0", "g"]
    );
}

#[test]
fn models_sequences_and_layouts_are_read() {
    for (name, model, sequence, placed_by, is_complete) in [
        (
            "all_types",
            KeyModel::Duplicate,
            SequenceColumn::None,
            "",
            false,
        ),
        (
            "sequence_column",
            KeyModel::Unique,
            SequenceColumn::Column("changed".into()),
            "shop",
            false,
        ),
        (
            "sequence_type",
            KeyModel::Unique,
            SequenceColumn::ByLoad,
            "id",
            false,
        ),
        (
            "sums",
            KeyModel::Aggregate,
            SequenceColumn::None,
            "id",
            true,
        ),
        (
            "by_month",
            KeyModel::Duplicate,
            SequenceColumn::None,
            "created id",
            true,
        ),
        (
            "flexible",
            KeyModel::Unique,
            SequenceColumn::Column("ver".into()),
            "id",
            true,
        ),
    ] {
        let table = table(name);
        let storage = table.storage.unwrap();
        assert_eq!(
            (table.model, table.sequence, storage.is_complete),
            (model, sequence, is_complete),
            "{name}"
        );
        assert_eq!(
            [storage.partitioned_by, storage.distributed_by]
                .concat()
                .join(" "),
            placed_by
        );
    }
}

#[test]
fn no_comment_fools_the_reader() {
    let forged = "it's \\\",\n  `v` int AS (1) NULL\n) ENGINE=OLAP\nAGGREGATE KEY(`v`)\nPARTITION \
                  BY RANGE(`v`)\nDISTRIBUTED BY HASH(`v`)\nPROPERTIES \
                  (\n\"function_column.sequence_col\" = \"v\",\n);\\";
    let mut plain = table("flexible");
    plain.storage.as_mut().unwrap().is_complete = false;
    for length in 0..=forged.len() {
        let comment = forged.get(..length).unwrap();
        for (place, clause) in [
            ("`id` bigint NOT NULL", format!(" COMMENT \"{comment}\"")),
            ("KEY(`id`)", format!("\nCOMMENT '{comment}'")),
        ] {
            let mut read = edited("flexible", |text| {
                text.replace(place, &format!("{place}{clause}"))
            });
            read.storage.as_mut().unwrap().is_complete = false;
            assert_eq!(read, plain, "{clause}");
        }
    }
}
