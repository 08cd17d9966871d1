//! Events that would give a wrong copy in silence.

use serde_json::{Value, json};
use weir_tests::host::{says, weir};
use weir_tests::kafka::{Kafka, Record};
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
