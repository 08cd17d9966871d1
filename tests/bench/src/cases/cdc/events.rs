//! The change events of a table: six inserts, three updates and one delete in ten. Debezium's have
//! the envelope of a recorded event, the whole old row, and a tombstone after each delete.

use anyhow::Context as _;
use serde_json::{Value, json};
use weir_tests::changes::{Registry, recorded};
use weir_tests::kafka::{Kafka, Record};

use super::avro;
use super::tables::{Kind, Table};
use crate::data::scattered;

/// The ids of the Avro schemas in the registry.
const KEY_SCHEMA: u32 = 1;
const VALUE_SCHEMA: u32 = 2;
/// The events are written in chunks, because all together take gigabytes.
const CHUNK_EVENTS: usize = 10_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    DebeziumJson,
    DebeziumAvro,
    Canal,
}

/// The contents of one topic.
#[derive(Clone, Copy)]
pub(super) struct Events<'a> {
    pub(super) table: &'a Table,
    pub(super) format: Format,
    /// The number of source tables, which all have the same columns.
    pub(super) tables: u64,
    pub(super) count: u64,
}

/// One change of a row.
struct Change {
    table: String,
    id: u64,
    op: &'static str,
    before: Value,
    after: Value,
}

/// A schema of Kafka Connect, with its text.
struct ConnectSchema(Value, String);

impl Events<'_> {
    /// The number of records in the topic, with the tombstones.
    pub(super) fn records(self) -> u64 {
        let tombstones = self.count / 10 * u64::from(self.format != Format::Canal);
        self.count + tombstones
    }

    /// Writes the events to a new topic, and returns its name.
    pub(super) fn write(self, kafka: &Kafka, registry: &Registry) -> anyhow::Result<String> {
        let template = recorded("json-with-schema.jsonl", "stock").swap_remove(0);
        let template: Value = serde_json::from_slice(&template.value.context("no event")?)?;
        let schemas = |table| self.schemas(&template["schema"], &table_name(table));
        let schemas = Vec::from_iter((0..self.tables).map(schemas));
        for (id, schema) in [KEY_SCHEMA, VALUE_SCHEMA].into_iter().zip(&schemas[0]) {
            let avro = avro::schema(&schema.0, &mut Vec::new()).to_string();
            std::fs::write(registry.schemas.path().join(id.to_string()), avro)?;
        }
        let topic = kafka.topic(1);
        for first in (0..self.count).step_by(CHUNK_EVENTS) {
            let mut records = Vec::new();
            for number in (first..self.count).take(CHUNK_EVENTS) {
                let (table, change) = self.change(number);
                if self.format == Format::Canal {
                    records.push(record(None, Some(self.canal_message(change))));
                    continue;
                }
                let [key_schema, value_schema] = &schemas[table as usize];
                let key = self.encode(KEY_SCHEMA, key_schema, &json!({ "id": change.id }))?;
                let tombstone = (change.op == "d").then(|| record(Some(key.clone()), None));
                let envelope = envelope(&template["payload"], change);
                let value = self.encode(VALUE_SCHEMA, value_schema, &envelope)?;
                records.push(record(Some(key), Some(value)));
                records.extend(tombstone);
            }
            kafka.write_bytes(&topic, records);
        }
        Ok(topic)
    }

    /// Generates the change event at position `number`. Returns the index of its table, and the event.
    fn change(self, number: u64) -> (u64, Change) {
        let spell = match self.format {
            Format::Canal => Kind::canal_value,
            Format::DebeziumJson | Format::DebeziumAvro => Kind::debezium_value,
        };
        let row = |id, updates| self.table.row(id, updates, spell);
        // The last four of ten events change the rows that the first four have inserted.
        let id = number - if number % 10 < 6 { 0 } else { 6 };
        let (op, before, after) = match number % 10 {
            ..6 => ("c", Value::Null, row(id, 0)),
            6..9 => ("u", row(id, 0), row(id, 1)),
            _ => ("d", row(id, 0), Value::Null),
        };
        let table = scattered(id) as u64 % self.tables;
        let change = Change {
            table: table_name(table),
            id,
            op,
            before,
            after,
        };
        (table, change)
    }

    /// The schemas of a table's keys and envelopes.
    fn schemas(self, template: &Value, table: &str) -> [ConnectSchema; 2] {
        let name = |part: &str| json!(format!("demo.public.{table}.{part}"));
        let field = |(name, kind): (&str, Kind)| {
            let mut schema = kind.connect_schema();
            schema["optional"] = json!(name != "id");
            schema["field"] = json!(name);
            schema
        };
        let fields = Vec::from_iter(self.table.columns().map(field));
        let key = json!({
            "type": "struct", "fields": [fields[0]], "optional": false, "name": name("Key"),
        });
        let mut envelope = template.clone();
        envelope["name"] = name("Envelope");
        for row in 0..2 {
            envelope["fields"][row]["fields"] = json!(fields);
            envelope["fields"][row]["name"] = name("Value");
        }
        [key, envelope].map(|schema| {
            let text = schema.to_string();
            ConnectSchema(schema, text)
        })
    }

    fn encode(self, id: u32, schema: &ConnectSchema, payload: &Value) -> anyhow::Result<Vec<u8>> {
        let ConnectSchema(schema, text) = schema;
        match self.format {
            Format::DebeziumAvro => avro::framed(id, schema, payload),
            _ => Ok(format!(r#"{{"schema":{text},"payload":{payload}}}"#).into()),
        }
    }

    fn canal_message(self, change: Change) -> Vec<u8> {
        let (kind, data, old) = match change.op {
            "c" => ("INSERT", change.after, Value::Null),
            "u" => ("UPDATE", change.after, json!([change.before])),
            _ => ("DELETE", change.before, Value::Null),
        };
        let columns = || self.table.columns();
        let types: Value = columns().map(|(name, it)| (name, it.in_mysql())).collect();
        let codes: Value = columns().map(|(name, _)| (name, 12)).collect();
        let message = json!({
            "data": [data], "database": "shop", "es": 1_799_117_006_000_u64, "gtid": "",
            "id": change.id, "isDdl": false, "mysqlType": types, "old": old, "pkNames": ["id"],
            "sql": "", "sqlType": codes, "table": change.table, "ts": 1_799_117_008_267_u64,
            "type": kind,
        });
        message.to_string().into()
    }
}

/// The name of the source table with this number.
pub(super) fn table_name(number: u64) -> String {
    format!("orders_{number}")
}

fn envelope(template: &Value, change: Change) -> Value {
    let mut envelope = template.clone();
    envelope["before"] = change.before;
    envelope["after"] = change.after;
    envelope["op"] = json!(change.op);
    envelope["source"]["snapshot"] = json!("false");
    envelope["source"]["table"] = json!(change.table);
    envelope["source"]["txId"] = json!(change.id);
    envelope
}

fn record(key: Option<Vec<u8>>, value: Option<Vec<u8>>) -> Record<Vec<u8>> {
    Record {
        key,
        value,
        timestamp: 1_700_000_000_000,
        ..Record::default()
    }
}
