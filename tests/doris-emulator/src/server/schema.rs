//! The answer of `_schema` (FE `TableSchemaAction.java`, commit 049410596f).

use serde_json::{Value, json};

use crate::options::{Dialect, Settings};
use crate::rows::DELETE_SIGN;
use crate::table::{Column, ColumnType, KeyType, TableSpec};

pub(super) fn of(spec: &TableSpec, id: i64, settings: &Settings) -> Value {
    let hidden = hidden(spec);
    let all: Vec<_> = spec
        .columns
        .iter()
        .chain(&hidden)
        .enumerate()
        .map(|(uid, column)| property(spec, uid, column, settings.dialect))
        .collect();
    let shown: Vec<_> = all
        .iter()
        .take(if settings.show_hidden_columns {
            all.len()
        } else {
            spec.columns.len()
        })
        .collect();
    let keys = match spec.key_type {
        KeyType::Duplicate => "DUP_KEYS",
        KeyType::Unique => "UNIQUE_KEYS",
        KeyType::Aggregate => "AGG_KEYS",
    };
    let mut data = json!({ "properties": shown, "keysType": keys, "status": 200 });
    if settings.dialect == Dialect::V4_1 {
        let version = spec.clauses.version;
        let index = json!({ "schema_version": version, "storage_type": "COLUMN", "schema_hash": id, "keys_type": keys, "columns": all, "index_id": id });
        data["schema_version"] = version.into();
        data["materialized_indexes"] = json!({ &spec.table: index });
    }
    data
}

/// Empty for a column of the key.
pub(super) fn aggregation<'a>(spec: &TableSpec, column: &'a Column) -> &'a str {
    if spec.keys.contains(&column.name) {
        ""
    } else {
        column.aggregation.as_deref().unwrap_or("NONE")
    }
}

fn property(spec: &TableSpec, uid: usize, column: &Column, dialect: Dialect) -> Value {
    let word = |holds: bool| Value::from(if holds { "Yes" } else { "No" });
    let mut property = json!({ "name": column.name, "type": column.primitive(), "comment": column.comment, "aggregation_type": aggregation(spec, column) });
    if column.kind == ColumnType::Decimal {
        let (precision, scale) = column.precision_and_scale();
        property["precision"] = precision.to_string().into();
        property["scale"] = scale.to_string().into();
    }
    if dialect.is_newest() {
        property["column_uid"] = uid.to_string().into();
        property["is_nullable"] = word(column.nullable);
        property["is_key"] = word(spec.keys.contains(&column.name));
    }
    property
}

fn hidden(spec: &TableSpec) -> Vec<Column> {
    let column = |name: &str, kind, what: &str| Column {
        name: name.into(),
        kind,
        comment: format!("{what} hidden column"),
        ..Column::default()
    };
    let sequence = spec
        .sequence
        .as_ref()
        .and_then(|name| Some(spec.find(name)?.kind))
        .or(spec.has_sequence_type.then_some(ColumnType::Bigint));
    let all = [
        Some(column(
            DELETE_SIGN,
            ColumnType::Tinyint,
            "doris delete flag",
        )),
        Some(column(
            "__DORIS_VERSION_COL__",
            ColumnType::Bigint,
            "doris version",
        )),
        spec.property("enable_unique_key_skip_bitmap_column")
            .map(|_| {
                column(
                    "__DORIS_SKIP_BITMAP_COL__",
                    ColumnType::Bitmap,
                    "doris skip bitmap",
                )
            }),
        sequence.map(|kind| Column {
            nullable: true,
            ..column("__DORIS_SEQUENCE_COL__", kind, "sequence column")
        }),
    ];
    all.into_iter()
        .flatten()
        .filter(|_| spec.key_type == KeyType::Unique)
        .collect()
}
