//! What the host checks for the sinks that users write: values, migrations, and upserts on Flink.

use serde_json::{Value, json};
use weir_tests::host::Host;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;
use weir_tests::worker::Worker;
use weir_tests::{database, languages, letters, paths};

/// The records that Debezium sends for a change. The field `status` has a default.
fn events(operation: &str, row: &Value) -> Vec<Record> {
    let field = |name: &String| match name.as_str() {
        "id" => json!({ "field": name, "type": "int64" }),
        "status" => json!({ "field": name, "type": "string", "default": "new" }),
        _ => json!({ "field": name, "type": "string", "optional": true }),
    };
    let fields = Vec::from_iter(row.as_object().unwrap().keys().map(field));
    let side =
        |name| json!({ "field": name, "type": "struct", "optional": true, "fields": fields });
    let sides = [
        side("before"),
        side("after"),
        json!({ "field": "op", "type": "string" }),
    ];
    let is_delete = operation == "d";
    let payload = json!({ "op": operation, "before": is_delete.then_some(row), "after": (!is_delete).then_some(row) });
    let key = json!({ "schema": { "type": "struct", "fields": [field(&"id".into())] }, "payload": { "id": row["id"] } });
    let event = Record {
        key: Some(key.to_string()),
        ..Record::of(json!({ "schema": { "type": "struct", "fields": sides }, "payload": payload }))
    };
    let tombstone = is_delete.then(|| Record {
        value: None,
        ..event.clone()
    });
    std::iter::once(event).chain(tombstone).collect()
}

/// A project whose pipeline copies `source` with the plugin of `weir new`.
fn copying(built: &Project, source: &str, keys: &str) -> Project {
    let project = Project::default();
    project.folder("out");
    let sink = "plugin: orders, config: { directory: /out, deleted: __deleted }, grant: { folders: { /out: ./out } }";
    let pipeline =
        format!("copy: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {keys} }}");
    project.config(&built.join("orders/plugins"), &pipeline);
    project
}

fn copying_events(built: &Project, records: Vec<Record>) -> Project {
    let kafka = Kafka::shared();
    let topic = kafka.topic(1);
    kafka.write(&topic, records);
    let keys = format!("topics: [{topic}], format: connect-json, changes: debezium, follow: false");
    copying(built, &kafka.source(&keys), "checkpoint: { interval: 1m }")
}

/// The template keeps each row in a file.
fn rows(project: &Project) -> usize {
    let paths = std::fs::read_dir(project.join("out"))
        .unwrap()
        .map(|entry| entry.unwrap().path());
    paths
        .filter(|path| path.extension().is_some_and(|ending| ending == "jsonl"))
        .count()
}

async fn rejects_values_that_do_not_fit_their_types(built: &Project) {
    let types =
        "types: { id: long key, price: 'decimal(6,2)', at: timestamp, day: date, raw: bytes }";
    let source = "file: { path: 'in/*.jsonl', format: json, ordered: true, follow: false }";
    let project = copying(built, source, &format!("{types}, {}", letters::TO_FOLDER));
    let fields = [
        r#""price":"1.50""#,
        r#""price":0.005"#,
        r#""price":10000"#,
        r#""at":"now""#,
        r#""day":"2026-02-30""#,
        r#""raw":"no bytes!""#,
    ];
    let line = |(id, field)| format!("{{\"id\":{id},{field},\"__deleted\":false}}\n");
    project.write(
        "in/a.jsonl",
        String::from_iter(fields.iter().enumerate().map(line)),
    );
    let refused = project.folder("refused");
    project.run(0).await;
    assert_eq!([rows(&project), letters::in_folder(&refused).len()], [1, 5]);
}

async fn stops_before_a_renamed_column(built: &Project) {
    let changes = [
        json!({ "id": 1, "lang": "de" }),
        json!({ "id": 2, "language": "it" }),
    ];
    let project = copying_events(
        built,
        changes.iter().flat_map(|row| events("c", row)).collect(),
    );
    let end = Host::start(&project.join("weir.yaml"), &[]).wait().await;
    assert!(
        end.code != Some(0) && end.log.contains("language"),
        "{}",
        end.log
    );
    assert_eq!(rows(&project), 1);
}

async fn keeps_tombstones_in_their_batches(built: &Project) {
    let operations = |id: u32| {
        ["c", "d"]
            .into_iter()
            .take(1 + id as usize % 2)
            .map(move |it| (it, id))
    };
    let change = |(operation, id)| events(operation, &json!({ "id": id, "name": "a" }));
    let project = copying_events(
        built,
        (0..200).flat_map(operations).flat_map(change).collect(),
    );
    let end = Host::start_to_crash(&project.join("weir.yaml"), "sink.invoke.after:20")
        .wait()
        .await;
    assert_eq!((end.code, rows(&project)), (Some(0), 100), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_changes_sink_gets_checked_values_in_whole_batches_until_a_migration() {
    let built = Project::default();
    let commands = "weir new orders --lang c --pattern changes && make -C orders";
    languages::run(built.path(), commands).await;
    rejects_values_that_do_not_fit_their_types(&built).await;
    stops_before_a_renamed_column(&built).await;
    keeps_tombstones_in_their_batches(&built).await;
}

#[test]
fn on_flink_a_table_sink_appends_but_does_not_upsert() {
    let (project, database) = (Project::default(), database::Database::default());
    database.sql("create table t (id bigint primary key)");
    let plugins = paths::guests().display().to_string();
    let open = |mode: &str| {
        let (config, address) = database.config(&json!({ "table": "t", "mode": mode }));
        let grant = json!({ "tcp": [address] });
        let yaml = json!({ "config": config, "grant": grant }).to_string();
        let options = [
            ("plugins", &*plugins),
            ("plugin", "postgres-go"),
            ("format", "json"),
            ("yaml", &yaml),
        ];
        Worker::start(project.path()).open(false, &options).err()
    };
    assert_eq!(open("append"), None);
    assert!(open("upsert").is_some_and(|error| error.contains("config-not-on-flink")));
}
