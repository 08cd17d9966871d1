//! Parses the reply of `GET …/_schema` (FE `TableSchemaAction.java`). That reply lacks lengths, the
//! precision of times, defaults, the inner types of nested columns, and the name of the sequence
//! column.

use serde_json::Value;

use crate::table::definition::{
    DorisColumn, DorisTable, HIDDEN_COLUMNS, KeyModel, SequenceColumn, is_hidden,
};
use crate::table::kind::DorisType;

impl DorisTable {
    /// Parses the field `data` of a reply of `_schema`. Returns `None` if it has no list of
    /// columns.
    pub(crate) fn from_schema(data: &Value) -> Option<Self> {
        let properties = data.get("properties")?.as_array()?;
        let model = match text(data, "keysType") {
            "DUP_KEYS" => KeyModel::Duplicate,
            "UNIQUE_KEYS" => KeyModel::Unique,
            "AGG_KEYS" => KeyModel::Aggregate,
            _ => KeyModel::Unknown,
        };
        // Versions before 2025 have no `is_key`. There, only the key's columns lack an aggregation.
        let aggregation = |column: &Value| {
            Some(text(column, "aggregation_type").to_owned()).filter(|word| !word.is_empty())
        };
        let shows_key = properties
            .iter()
            .any(|column| aggregation(column).is_some());
        let column = |column: &Value| {
            let flag = |key: &str| {
                column
                    .get(key)
                    .map(|_| text(column, key).eq_ignore_ascii_case("yes"))
            };
            DorisColumn {
                name: text(column, "name").to_owned(),
                kind: kind(column),
                is_nullable: flag("is_nullable"),
                is_key: flag("is_key").or(shows_key.then(|| aggregation(column).is_none())),
                aggregation: if model == KeyModel::Aggregate {
                    aggregation(column)
                } else {
                    None
                },
                comment: text(column, "comment").to_owned(),
                ..DorisColumn::default()
            }
        };
        let columns: Vec<_> = properties
            .iter()
            .map(column)
            .filter(|column| !is_hidden(&column.name))
            .collect();
        let indexes = data
            .get("materialized_indexes")
            .and_then(Value::as_object)
            .into_iter()
            .flat_map(|all| all.values());
        let indexed: Vec<_> = indexes
            .filter_map(|index| index.get("columns")?.as_array())
            .flatten()
            .chain(properties)
            .collect();
        // If the lists have the delete sign, they include the hidden columns. Only then does a
        // missing sequence column prove that the table has none.
        let sequence = match HIDDEN_COLUMNS
            .map(|hidden| indexed.iter().find(|column| text(column, "name") == hidden))
        {
            [_, Some(column)] => SequenceColumn::OfKind(kind(column)),
            [Some(_), None] => SequenceColumn::None,
            [None, None] => SequenceColumn::Unknown,
        };
        let is_on_old_doris = columns.iter().any(|column| column.is_nullable.is_none());
        Some(Self {
            columns,
            model,
            sequence,
            storage: None,
            is_on_old_doris,
        })
    }
}

fn text<'a>(object: &'a Value, key: &str) -> &'a str {
    object.get(key).and_then(Value::as_str).unwrap_or_default()
}

/// The type of a column in `_schema`. The reply omits a time's precision, so this assumes six
/// decimals, which is the maximum.
fn kind(column: &Value) -> DorisType {
    DorisType::parse(&match text(column, "type") {
        name if name.starts_with("DECIMAL") => format!(
            "{name}({},{})",
            text(column, "precision"),
            text(column, "scale")
        ),
        name @ ("DATETIMEV2" | "TIMESTAMPTZ") => format!("{name}(6)"),
        name => name.to_owned(),
    })
}
