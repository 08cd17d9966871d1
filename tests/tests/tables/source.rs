//! Debezium's events for a table, in Kafka Connect's JSON.

use serde_json::{Value, json};
use weir_tests::kafka::Record;

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: String,
    /// Its name in the target, and in a row of the model.
    pub(super) column: String,
    pub(super) kind: String,
    pub(super) is_key: bool,
    pub(super) is_required: bool,
}

impl Field {
    /// From `NAME[>COLUMN] TYPE [key] [required]`.
    pub(super) fn parse(text: &str) -> Self {
        let words: Vec<_> = text.split(' ').collect();
        let (name, column) = words[0].split_once('>').unwrap_or((words[0], words[0]));
        Self {
            name: name.into(),
            column: column.into(),
            kind: words[1].into(),
            is_key: words.contains(&"key"),
            is_required: words.contains(&"required"),
        }
    }

    fn schema(&self) -> Value {
        let mut schema = match Vec::from_iter(self.kind.split(['(', ',', ')']))[..] {
            ["int"] => json!({ "type": "int32" }),
            ["long"] => json!({ "type": "int64" }),
            ["json"] => json!({ "type": "string", "name": "io.debezium.data.Json" }),
            ["decimal", digits, scale, ""] => {
                let parameters = json!({ "scale": scale, "connect.decimal.precision": digits });
                json!({ "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": parameters })
            }
            _ => json!({ "type": self.kind }),
        };
        schema["field"] = json!(self.name);
        schema["optional"] = json!(!self.is_required);
        schema
    }
}

/// A delete is followed by its tombstone. Even ids are in one partition, and odd ids in the other.
pub(super) fn events(op: &str, fields: &[Field], row: &Value) -> Vec<Record> {
    let payload = |fields: &[Field]| {
        Value::from_iter(
            fields
                .iter()
                .map(|field| (&field.name, row[&field.column].clone())),
        )
    };
    let schemas = |fields: &[Field]| Value::from_iter(fields.iter().map(Field::schema));
    let framed = |fields: Value, payload: Value| {
        json!({ "schema": { "type": "struct", "fields": fields }, "payload": payload }).to_string()
    };
    let image = |name: &str| json!({ "field": name, "type": "struct", "optional": true, "fields": schemas(fields) });
    let envelope = json!([image("before"), image("after"), { "field": "op", "type": "string" }]);
    let value = framed(
        envelope,
        json!({ "op": op, (if op == "d" { "before" } else { "after" }): payload(fields) }),
    );
    let key: Vec<_> = fields
        .iter()
        .filter(|field| field.is_key)
        .cloned()
        .collect();
    let record = Record {
        partition: row["id"].as_i64().unwrap() as i32 % 2,
        key: Some(framed(schemas(&key), payload(&key))),
        ..Record::of(value)
    };
    let tombstone = (op == "d").then(|| Record {
        value: None,
        ..record.clone()
    });
    [record].into_iter().chain(tombstone).collect()
}
