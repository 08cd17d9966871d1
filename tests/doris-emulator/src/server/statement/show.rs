//! `SHOW CREATE TABLE`, `SHOW FULL COLUMNS`, and variables.

use serde_json::{Value, json};

use super::Outcome;
use crate::options::Settings;
use crate::server::schema::aggregation;
use crate::table::{Column, ColumnType, KeyType, TableSpec};

const DEFAULT_REPLICAS: usize = 3;

pub(super) fn result<'a>(
    names: impl IntoIterator<Item = &'a str>,
    kind: &str,
    rows: impl IntoIterator<Item = Value>,
) -> Value {
    let meta = names
        .into_iter()
        .map(|name| json!({ "name": name, "type": kind }));
    json!({ "data": Value::from_iter(rows), "meta": Value::from_iter(meta), "time": 0, "type": "result_set" })
}

pub(super) fn variable(name: &str, settings: &Settings) -> Outcome {
    let value = match name {
        "time_zone" => &settings.time_zone,
        "version_comment" => "doris version doris-0.0.0-Unknown",
        _ => return Err(format!("Unknown system variable '{name}'")),
    };
    Ok(result([&*format!("@@{name}")], "VARCHAR", [json!([value])]))
}

pub(super) fn zone(settings: &Settings) -> Value {
    let zone = &settings.time_zone;
    let names = ["Variable_name", "Value", "Default_Value", "Changed"];
    result(names, "CHAR", [json!(["time_zone", zone, zone, "0"])])
}

pub(super) fn columns(spec: &TableSpec) -> Value {
    let word = |holds: bool| if holds { "YES" } else { "NO" };
    let row = |column: &Column| {
        let Column {
            name,
            nullable,
            default,
            comment,
            ..
        } = column;
        json!([
            name,
            kind(column, true),
            "",
            word(*nullable),
            word(spec.keys.contains(name)),
            default,
            aggregation(spec, column),
            "",
            comment
        ])
    };
    result(
        "Field Type Collation Null Key Default Extra Privileges Comment".split(' '),
        "CHAR",
        spec.columns.iter().map(row),
    )
}

pub(super) fn create(spec: &TableSpec) -> Value {
    let clauses = &spec.clauses;
    let names =
        |all: &[String]| Vec::from_iter(all.iter().map(|name| format!("`{name}`"))).join(", ");
    let rule = if spec.hashed().is_empty() {
        "RANDOM".to_owned()
    } else {
        format!("HASH({})", names(spec.hashed()))
    };
    let lines = [
        Some(format!(
            "CREATE TABLE `{}` (\n{}\n) ENGINE=OLAP",
            spec.table,
            Vec::from_iter(spec.columns.iter().map(declare)).join(",\n")
        )),
        (!spec.keys.is_empty()).then(|| {
            format!(
                "{} KEY({})",
                format!("{:?}", spec.key_type).to_uppercase(),
                names(&spec.keys)
            )
        }),
        (!clauses.comment.is_empty()).then(|| format!("COMMENT '{}'", clauses.comment)),
        clauses.partitions.as_ref().map(|(column, unit)| {
            format!("AUTO PARTITION BY RANGE (date_trunc(`{column}`, '{unit}'))\n()")
        }),
        Some(format!(
            "DISTRIBUTED BY {rule} BUCKETS {}",
            clauses
                .buckets
                .map_or("AUTO".to_owned(), |count| count.to_string())
        )),
        Some(format!("PROPERTIES (\n{}\n);", properties(spec))),
    ];
    result(
        ["Table", "Create Table"],
        "CHAR",
        [json!([
            spec.table,
            Vec::from_iter(lines.into_iter().flatten()).join("\n")
        ])],
    )
}

pub(super) fn replicas(spec: &TableSpec) -> usize {
    let given = spec
        .property("replication_num")
        .or_else(|| spec.property("replication_allocation")?.rsplit(' ').next());
    given
        .and_then(|count| count.parse().ok())
        .unwrap_or(DEFAULT_REPLICAS)
}

fn properties(spec: &TableSpec) -> String {
    let is_unique = spec.key_type == KeyType::Unique;
    let allocation = format!("tag.location.default: {}", replicas(spec));
    let defaults = [
        ("replication_allocation", Some(&*allocation)),
        ("min_load_replica_num", Some("-1")),
        ("is_being_synced", Some("false")),
        ("storage_medium", Some("hdd")),
        ("storage_format", Some("V2")),
        ("inverted_index_storage_format", Some("V3")),
        (
            "enable_unique_key_merge_on_write",
            is_unique.then_some(if spec.merge_on_write { "true" } else { "false" }),
        ),
        ("enable_unique_key_skip_bitmap_column", None),
        ("light_schema_change", Some("true")),
        (
            "function_column.sequence_col",
            spec.sequence.as_deref().filter(|_| !spec.has_sequence_type),
        ),
        (
            "function_column.sequence_type",
            spec.has_sequence_type.then_some("bigint"),
        ),
        ("disable_auto_compaction", Some("false")),
        ("enable_single_replica_compaction", Some("false")),
        ("group_commit_interval_ms", Some("10000")),
        ("group_commit_data_bytes", Some("134217728")),
        ("enable_mow_light_delete", is_unique.then_some("false")),
    ];
    Vec::from_iter(defaults.iter().filter_map(|(key, default)| {
        Some(format!(
            "\"{key}\" = \"{}\"",
            spec.property(key).or(*default)?
        ))
    }))
    .join(",\n")
}

fn declare(column: &Column) -> String {
    let quoted = |text: &str| format!("\"{}\"", text.replace('"', "\\\""));
    let default = column.default.as_deref().map(|value| match value {
        "\0" => "BITMAP_EMPTY".to_owned(),
        "CURRENT_TIMESTAMP" => value.to_owned(),
        _ => quoted(value),
    });
    let words = [
        Some(format!("  `{}` {}", column.name, kind(column, false))),
        column.aggregation.clone(),
        column
            .generated
            .as_ref()
            .map(|expression| format!("AS (({expression}))")),
        Some(if column.nullable { "NULL" } else { "NOT NULL" }.to_owned()),
        column
            .auto_increment
            .then(|| "AUTO_INCREMENT(1)".to_owned()),
        default.map(|value| format!("DEFAULT {value}")),
        (!column.comment.is_empty()).then(|| format!("COMMENT {}", quoted(&column.comment))),
    ];
    Vec::from_iter(words.into_iter().flatten()).join(" ")
}

fn kind(column: &Column, with_version: bool) -> String {
    let name = format!("{:?}", column.kind).to_lowercase();
    let (precision, scale) = column.precision_and_scale();
    let part = |part: &Column| {
        format!(
            "{}{}{}",
            part.name,
            if part.name.is_empty() { "" } else { ":" },
            kind(part, with_version)
        )
    };
    match (column.kind, column.length, column.time_decimals()) {
        (ColumnType::String, None, _) => "text".to_owned(),
        (_, Some(length), _) => format!("{}({length})", column.primitive().to_lowercase()),
        (ColumnType::Decimal, ..) => format!(
            "decimal{}({precision},{scale})",
            if with_version { "v3" } else { "" }
        ),
        (ColumnType::Date, ..) if with_version => "datev2".to_owned(),
        (ColumnType::Datetime, _, decimals) if with_version => format!("datetimev2({decimals})"),
        (ColumnType::Datetime, _, decimals @ 1..) => format!("datetime({decimals})"),
        (own, ..) if own.is_nested() => format!(
            "{name}<{}>",
            Vec::from_iter(column.parts.iter().map(part)).join(",")
        ),
        _ => name,
    }
}
