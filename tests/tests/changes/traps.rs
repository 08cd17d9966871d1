//! Events that would give a wrong copy in silence.

use serde_json::{Value, json};
use weir_tests::changes::{Registry, recorded};
use weir_tests::compare::Records;
use weir_tests::host::{says, weir};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::letters;
use weir_tests::sql::with;

use super::Stream;

fn write(stream: &Stream, key: &Value, event: Value) {
    Kafka::shared().write(
        &stream.topic,
        [Record {
            key: Some(key.to_string()),
            ..Record::of(event)
        }],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn each_trap_is_a_question_of_its_own() {
    let (stream, key) = (
        Stream::new(1, "tags int[], raw bytea, primary key (id, v)"),
        json!({ "id": 1, "shard": "a" }),
    );
    let list = json!({ "field": "tags", "type": "array", "items": { "type": "int16" } });
    let schema = json!({ "type": "struct", "fields": [{ "field": "after", "type": "struct", "fields": [list] }] });
    let update =
        json!({ "op": "u", "after": { "id": 1, "v": "real", "tags": null, "raw": "3q2+7w==" } });
    for payload in [update, json!({ "op": "d", "before": { "id": 1, "v": "" } })] {
        write(
            &stream,
            &key,
            json!({ "schema": schema, "payload": payload }),
        );
    }
    stream.configure("format: connect-json, tombstones: skip", "");
    let mut log = String::new();
    for _ in 0..3 {
        log = stream.project.run(5).await;
        assert!(stream.rows().is_empty());
        stream.project.answer("accept").await;
    }
    says(
        &log,
        &["`whole_key: true`", "sets the list", "can miss a row"],
    );
    says(
        &stream.project.run(0).await,
        &["1 of 1 deletes found no row"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn shards_keep_their_rows_and_a_large_value_stays() {
    let stream = Stream::new(1, "shard text, n int, primary key (id, shard)");
    let send = |shard, op, v, n| {
        write(
            &stream,
            &json!({ "ID": 1, "SHARD": shard }),
            json!({ "op": op, "after": { "ID": 1, "V": v, "N": n } }),
        )
    };
    let source = "whole_key: true, names: lower, unchanged: omit";
    says(
        &weir(&stream.configure(source, ""), &["check"]).await.stderr,
        &["config-changes", "`missing_fields: default`"],
    );
    stream.configure_with(
        source,
        &stream.db.sink(&with(
            &Stream::keys(),
            &json!({ "mode": "upsert", "missing_fields": "default" }),
        )),
        "",
    );
    send("a", "c", "large", 1);
    stream.project.run(0).await;
    send("b", "c", "other", 1);
    ["a", "b"]
        .into_iter()
        .for_each(|shard| send(shard, "u", "__debezium_unavailable_value", 2));
    stream.project.run(0).await;
    assert_eq!(
        stream.db.admin("select shard, v, n from t order by 1"),
        ["a|large|2", "b|other|2"]
    );
    send("c", "c", "__debezium_unavailable_value", 3);
    says(&stream.project.run(5).await, &["change-incomplete"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_tables_that_debezium_has_given_one_topic_are_a_question() {
    for (ending, tables) in [("__", ["订单", "用户"]), ("a_b", ["a b", "a$b"])] {
        let mut stream = Stream::hard(1);
        stream.topic = Kafka::shared().create(&format!("{}.shop.{ending}", stream.topic), 1, &[]);
        let events = tables.map(|table| Record {
            key: Some(json!({ "id": 1 }).to_string()),
            ..Record::of(
                json!({ "op": "c", "source": { "table": table }, "after": { "id": 1, "v": table } }),
            )
        });
        Kafka::shared().write(&stream.topic, events);
        stream.configure("", "");
        let log = stream.project.run(5).await;
        says(
            &log,
            &["kafka-suspect-records", "DefaultUnicodeTopicNamingStrategy"],
        );
        assert_eq!(stream.rows(), [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_truncate_is_a_question_of_its_own() {
    let stream = Stream::hard(1);
    for id in [1, 2] {
        stream.send(0, id.into(), &[("t", 0, ""), ("c", id, "after")]);
        let log = stream.stop().await;
        stream.run_marked("", "").await;
        let delete = log.rsplit('`').find(|it| it.starts_with("DELETE"));
        stream.db.sql(&delete.unwrap().replace('…', "t"));
        assert_eq!(stream.rows(), [format!("{id}|after")]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_unknown_schema_is_a_question_and_its_records_become_dead_letters() {
    let stream = Stream::hard(1);
    let registry = Registry::start(None).with_recorded();
    let [out, refused] = ["out", "refused"].map(|name| stream.project.folder(name));
    let source = registry.keys();
    let sink = "plugin: file, config: { directory: ./out, prefix: out }";
    stream.configure_with(&source, sink, letters::TO_FOLDER);
    let mut rows = Vec::new();
    for (round, id) in [(1, 200), (2, 201)] {
        let mut records = recorded("avro.jsonl", "stock");
        let mut unknown = records[0].clone();
        unknown.value.as_mut().unwrap()[4] = id;
        records.insert(0, unknown);
        Kafka::shared().write_bytes(&stream.topic, records);
        says(&stream.project.run(5).await, &["registry-unknown-schema"]);
        stream.project.answer("reject").await;
        stream.project.run(0).await;
        assert_eq!(letters::in_folder(&refused).len(), round);
        let mut found = Records::default();
        found.add_folder(&out, None);
        rows.push(found.len());
    }
    assert!(rows[0] > 0 && rows[1] == 2 * rows[0], "{rows:?}");
}
