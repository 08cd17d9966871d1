//! Debezium's events for a table, in Kafka Connect's JSON.

use std::sync::atomic::{AtomicI64, Ordering};

use serde_json::{Value, json};
use weir_tests::kafka::Record;

/// The timestamp of the next event. Weir orders the schemas of several partitions by timestamp.
static CLOCK: AtomicI64 = AtomicI64::new(1_700_000_000_000);

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: String,
    /// Its name in the target, and in a row of the model.
    pub(super) column: String,
    pub(super) kind: String,
    pub(super) is_key: bool,
    pub(super) is_required: bool,
    pub(super) default: Option<Value>,
}

impl Field {
    /// From `NAME[>COLUMN] TYPE [key] [required] [default:JSON]`.
    pub(super) fn parse(text: &str) -> Self {
        let words: Vec<_> = text.split(' ').collect();
        let (name, column) = words[0].split_once('>').unwrap_or((words[0], words[0]));
        Self {
            name: name.into(),
            column: column.into(),
            kind: words[1].into(),
            is_key: words.contains(&"key"),
            is_required: words.contains(&"required"),
            default: words
                .iter()
                .find_map(|word| Some(word.strip_prefix("default:")?.parse().unwrap())),
        }
    }

    fn schema(&self) -> Value {
        let mut schema = match Vec::from_iter(self.kind.split(['(', ',', ')']))[..] {
            ["int"] => json!({ "type": "int32" }),
            ["long"] => json!({ "type": "int64" }),
            ["list"] => json!({ "type": "array", "items": { "type": "int32" } }),
            ["json"] => json!({ "type": "string", "name": "io.debezium.data.Json" }),
            ["bits"] => {
                json!({ "type": "bytes", "name": "io.debezium.data.Bits", "parameters": { "length": "16" } })
            }
            ["uuid"] => json!({ "type": "string", "name": "io.debezium.data.Uuid" }),
            ["timestamp"] => json!({ "type": "string", "name": "io.debezium.time.ZonedTimestamp" }),
            ["local_timestamp"] => {
                json!({ "type": "int64", "name": "io.debezium.time.MicroTimestamp" })
            }
            ["decimal", digits, scale, ""] => {
                let parameters = json!({ "scale": scale, "connect.decimal.precision": digits });
                json!({ "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": parameters })
            }
            _ => json!({ "type": self.kind }),
        };
        schema["field"] = json!(self.name);
        schema["optional"] = json!(!self.is_required);
        if let Some(default) = &self.default {
            schema["default"] = default.clone();
        }
        schema
    }
}

/// The events of a blocking snapshot, which marks its first and its last row.
pub(super) fn snapshot(fields: &[Field], rows: &[Value]) -> Vec<Record> {
    let event = |(index, row)| {
        let place = match index {
            _ if index + 1 == rows.len() => "last",
            0 => "first",
            _ => "true",
        };
        event("r", fields, row, place)
    };
    rows.iter().enumerate().map(event).collect()
}

/// A delete is followed by its tombstone.
pub(super) fn events(op: &str, fields: &[Field], row: &Value) -> Vec<Record> {
    let record = event(op, fields, row, "false");
    let tombstone = (op == "d").then(|| Record {
        value: None,
        ..record.clone()
    });
    [record].into_iter().chain(tombstone).collect()
}

/// Even ids are in one partition, and odd ids in the other. `snapshot` is the row's place in one.
fn event(op: &str, fields: &[Field], row: &Value, snapshot: &str) -> Record {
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
    let source = json!({ "field": "source", "type": "struct", "fields": [{ "field": "snapshot", "type": "string" }] });
    let envelope =
        json!([image("before"), image("after"), source, { "field": "op", "type": "string" }]);
    let value = framed(
        envelope,
        json!({ "op": op, "source": { "snapshot": snapshot }, (if op == "d" { "before" } else { "after" }): payload(fields) }),
    );
    let key: Vec<_> = fields
        .iter()
        .filter(|field| field.is_key)
        .cloned()
        .collect();
    Record {
        partition: row["id"].as_i64().unwrap() as i32 % 2,
        timestamp: CLOCK.fetch_add(1, Ordering::Relaxed),
        key: Some(framed(schemas(&key), payload(&key))),
        ..Record::of(value)
    }
}

/// The event of `TRUNCATE`, which has neither a key nor a row.
pub(super) fn truncate(fields: &[Field]) -> Record {
    let record = event("t", fields, &json!({ "id": 0 }), "false");
    let mut value: Value = serde_json::from_slice(record.value.as_ref().unwrap().as_ref()).unwrap();
    value["payload"]["after"] = Value::Null;
    Record {
        timestamp: record.timestamp,
        ..Record::of(value.to_string())
    }
}

/// An event of the schema change topic, about the database `public`.
pub(super) fn schema_change(ddl: &str) -> Record {
    let fields = ["databaseName", "ddl"].map(|name| json!({ "field": name, "type": "string" }));
    let payload = json!({ "databaseName": "public", "ddl": ddl });
    Record::of(
        json!({ "schema": { "type": "struct", "fields": fields }, "payload": payload }).to_string(),
    )
}
