//! A topic whose records carry their schemas.

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::paths;
use weir_tests::project::Project;

pub(super) const CHANGES: &str = "changes: upsert, metadata: { version: __version }";

pub(super) struct Typed {
    pub(super) project: Project,
    topic: String,
}

impl Typed {
    pub(super) fn new() -> Self {
        Self {
            project: Project::default(),
            topic: Kafka::shared().topic(2),
        }
    }

    /// Each key of `row` is a name and a type of Kafka Connect, such as `n:int32`. A third part is
    /// a default. Null is a tombstone.
    pub(super) fn send(&self, partition: i32, id: &str, row: Value) {
        let (key, value) = (
            envelope(id, &json!({})),
            row.is_object().then(|| envelope(id, &row)),
        );
        Kafka::shared().write(
            &self.topic,
            [Record {
                partition,
                key: Some(key),
                value,
                ..Record::of("")
            }],
        );
    }

    /// The pipeline has two lanes, and one epoch for each run.
    pub(super) fn configure(&self, source: &str, sink: &str, keys: &str) -> PathBuf {
        let source = Kafka::shared().source(&format!(
            "topics: [{}], format: connect-json, follow: false, {source}",
            self.topic
        ));
        let usual = "lanes: 2, checkpoint: { interval: 1m }, restart: { backoff: 100ms }";
        self.project.config(
            &paths::steps(),
            &format!(
                "copy: {{ source: {{ {source} }}, sinks: {{ db: {{ {sink} }} }}, {usual}, {keys} \
                 }}"
            ),
        )
    }

    /// Returns what this run has logged.
    pub(super) async fn run(&self, code: i32) -> String {
        let end =
            weir_tests::host::weir(&self.project.join("weir.yaml"), &["run", "--log", "info"])
                .await;
        assert_eq!(end.code, Some(code), "{}", end.stderr);
        end.stderr
    }
}

fn envelope(id: &str, row: &Value) -> String {
    let (mut fields, mut payload) = (
        vec![json!({ "field": "id", "type": "string" })],
        json!({ "id": id }),
    );
    for (key, value) in row.as_object().unwrap() {
        let parts: Vec<_> = key.split(':').collect();
        fields.push(json!({ "field": parts[0], "type": parts[1], "default": parts.get(2), "optional": true }));
        payload[parts[0]] = value.clone();
    }
    json!({ "schema": { "type": "struct", "fields": fields }, "payload": payload }).to_string()
}
