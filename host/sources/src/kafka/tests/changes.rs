//! `changes`, and the versions that the source counts.

use super::*;
use crate::kafka::codes;
use crate::kafka::position::KafkaPosition;

/// The version of a first record with the timestamp that the cluster gives to all.
const FIRST: i64 = 1_772_366_400_250 << 20;
const INSERT: &str = r#"{"op":"c","before":null,"after":{"id":1}}"#;
const INCOMPLETE: &str = r#"{"op":"u","after":{"id":1,"note":"__debezium_unavailable_value"}}"#;

fn keys(answered: &Value) -> Value {
    json!({ "format": "json", "changes": "debezium", "metadata": { "version": "v" }, "answered": answered })
}

fn versions(run: &Run) -> Vec<i64> {
    run.records
        .iter()
        .map(|(_, row)| {
            serde_json::from_str::<Value>(row).unwrap()["v"]
                .as_i64()
                .unwrap()
                - FIRST
        })
        .collect()
}

/// Reads the first partition of a run again. Without `second_rules`, Weir 0.3.0 has made that run.
pub(super) async fn replay(cluster: &Cluster, keys: Value, first: &Run, second_rules: bool) -> Run {
    let (split, reader) = first.readers.first_key_value().unwrap();
    let mut to = KafkaPosition::decode(split, &reader.position()).unwrap();
    assert!(std::mem::replace(&mut to.second_rules, second_rules));
    let from = KafkaPosition::at(to.partition.clone(), 0).encode();
    let tail = weir_protocol::Hash::of(&[]);
    let records = first.records.len() + first.undecodable.len();
    let gaps = to.offset as usize - records;
    let slice = json!({ "split": split, "from": from, "to": to.encode(), "first": 0, "records": records, "gaps": gaps, "bytes": 0, "tail": tail });
    let mut again = Run::new(cluster, keys, &first.ledger);
    again.read().await.unwrap();
    let mut reader = again
        .source
        .replay(&serde_json::from_value(slice).unwrap())
        .await
        .unwrap();
    again.drain(reader.as_mut()).await.unwrap();
    again
}

#[tokio::test]
async fn a_delete_and_its_tombstone_become_rows_unless_tombstones_are_skipped() {
    let cluster = cluster_with(&[&[r#"{"op":"d","before":{"id":1,"a":2},"after":null}"#]]);
    cluster
        .state()
        .log("t", 0)
        .push(Some(br#"{"id":1}"#), None, &[]);
    let mut keys =
        json!({ "format": "json", "changes": "debezium", "metadata": { "before": "old" } });
    let rows = [
        r#"{"id":1,"__deleted":true,"old":null}"#,
        r#"{"id":1,"a":2,"__deleted":true,"old":{"id":1,"a":2}}"#,
    ];
    assert_eq!(
        Run::to_end(&cluster, keys.clone(), &Ledger::default())
            .await
            .unwrap()
            .values(),
        rows
    );
    keys["tombstones"] = json!("skip");
    assert_eq!(
        Run::to_end(&cluster, keys, &Ledger::default())
            .await
            .unwrap()
            .values(),
        rows[1..]
    );
}

#[tokio::test]
async fn metadata_stops_at_a_column_of_its_name_but_not_at_a_nested_field() {
    let event = |name: &str, value: Value| {
        let fields = json!([{ "field": name, "type": "array", "items": { "type": "struct", "fields": [] } }]);
        let row = json!({ "field": "after", "type": "struct", "fields": fields });
        let schema =
            json!({ "type": "struct", "fields": [row, { "field": "op", "type": "string" }] });
        json!({ "schema": schema, "payload": { "after": { name: value }, "op": "c" } }).to_string()
    };
    let read = async |event: String| {
        let keys = json!({ "format": "connect-json", "changes": "debezium", "metadata": { "op": "v" }, "answered": [] });
        Run::to_end(&cluster_with(&[&[&event]]), keys, &Ledger::default()).await
    };
    let nested = read(event("a", json!([{ "v": 1 }]))).await.unwrap();
    assert_eq!(
        nested.values(),
        [r#"{"a":[{"v":1}],"__deleted":false,"v":"c"}"#]
    );
    let error = read(event("v", json!([]))).await.err().unwrap();
    assert!(
        error.message.contains("would replace the field `v`"),
        "{error}"
    );
}

#[tokio::test]
async fn a_routed_tombstone_has_the_schema_of_its_delete_only_in_the_same_table() {
    let fields = json!([{ "field": "id", "type": "int32" }, { "field": "n", "type": "int32" }]);
    let row = json!({ "field": "after", "type": "struct", "fields": fields });
    let delete = json!({ "op": "d", "before": { "id": 1, "n": 2 }, "source": { "table": "a" } });
    let event = json!({ "schema": { "type": "struct", "fields": [row] }, "payload": delete });
    for (topic_in_key, has_field, is_key_only) in [
        ("db.public.a", false, false),
        ("db.public.b", false, true),
        ("db.public.a", true, true),
    ] {
        let key = json!({ "id": 1, "__dbz__physicalTableIdentifier": topic_in_key }).to_string();
        let cluster = cluster_with(&[&[]]);
        for value in [Some(event.to_string().as_bytes()), None] {
            let mut state = cluster.state();
            state.log("t", 0).push(Some(key.as_bytes()), value, &[]);
        }
        let keys = json!({ "format": "connect-json", "changes": "debezium", "metadata": { "source_table": "t" } });
        let mut config = config(&cluster, keys);
        config.has_only_copies = true;
        config.route_by_table(Default::default(), has_field);
        let mut source = KafkaSource::new(&config, Path::new(""), Default::default()).unwrap();
        source.describe_records(weir_records::schema::Wanted::Columns);
        source.mix_schemas();
        let split = source
            .discover(&Positions::default())
            .await
            .unwrap()
            .remove(0);
        let beginnings = source.beginnings();
        source.decided(&beginnings);
        let mut reader = source.open(&split, beginnings.get(&split)).await.unwrap();
        let mut has_n = Vec::new();
        while has_n.len() < 2 {
            match reader.read(&LIMITS).await.unwrap() {
                Read::Batch(batch) => has_n.extend(
                    (0..batch.count).map(|at| batch.schema_at(at).unwrap().get("n").is_some()),
                ),
                Read::Idle => source.changed().await.unwrap(),
                _ => panic!("the topic has two good records"),
            }
        }
        assert_eq!(has_n, [true, !is_key_only], "{topic_in_key} {has_field}");
    }
}

#[tokio::test]
async fn versions_do_not_depend_on_batches_or_restarts() {
    let cluster = cluster_with(&[&[INSERT; 150]]);
    let first = Run::to_end(&cluster, keys(&json!([])), &Ledger::default())
        .await
        .unwrap();
    assert_eq!(versions(&first), (0..150).collect::<Vec<_>>());
    cluster.state().log("t", 0).write(&["no event", INSERT]);
    assert_eq!(
        versions(
            &Run::to_end(&cluster, keys(&json!([])), &first.ledger)
                .await
                .unwrap()
        ),
        [151]
    );
}

/// Weir 0.2.0 refuses a position with a field that it does not know.
#[tokio::test]
async fn a_position_holds_a_version_only_on_request() {
    let run = Run::to_end(
        &cluster_with(&[&[INSERT]]),
        json!({ "format": "json", "changes": "debezium" }),
        &Ledger::default(),
    )
    .await
    .unwrap();
    assert!(
        run.ledger
            .positions
            .values()
            .all(|position| !String::from_utf8_lossy(&position.0).contains("version"))
    );
}

#[tokio::test]
async fn a_truncate_and_a_placeholder_stop_the_first_read_but_no_replay() {
    let cluster = cluster_with(&[&[INSERT, r#"{"op":"t"}"#, INCOMPLETE, INSERT]]);
    let run = async |keys: &Value| Run::to_end(&cluster, keys.clone(), &Ledger::default()).await;
    let truncate = run(&keys(&json!([]))).await.err().unwrap();
    let delete = format!("WHERE v < {}`", FIRST + 1);
    assert_eq!(truncate.code, codes::CHANGE_TRUNCATE);
    assert!(
        truncate.question.as_ref().unwrap().choices[0]
            .effect
            .contains(&delete)
    );
    let mut answered = keys(&events(&truncate));
    let incomplete = run(&answered).await.err().unwrap();
    assert_eq!(incomplete.code, codes::CHANGE_INCOMPLETE);
    assert!(incomplete.message.contains("`note`"), "{incomplete}");
    answered["unchanged"] = json!("reject");
    let first = run(&answered).await.unwrap();
    assert_eq!(
        (versions(&first), &*first.undecodable[0].bytes),
        (vec![0, 3], INCOMPLETE.as_bytes())
    );

    let again = replay(&cluster, keys(&json!([])), &first, true).await;
    assert_eq!((again.records, again.undecodable.len()), (first.records, 1));
}

#[test]
fn a_test_gets_the_rows_of_its_events() {
    let config = config(
        &cluster_with(&[]),
        json!({ "format": "connect-json", "changes": "debezium", "metadata": { "version": "v" } }),
    );
    let values = [
        Some(INSERT.to_owned()),
        Some(format!(r#"{{"schema":null,"payload":{INSERT}}}"#)),
        Some("{}".to_owned()),
        None,
    ];
    let done = config
        .rehearse(
            Some(br#"{"id":2}"#),
            values.map(|value| value.map(String::into_bytes)).into(),
        )
        .unwrap();
    let rows = [
        r#"{"id":1,"__deleted":false,"v":1}"#,
        r#"{"id":1,"__deleted":false,"v":2}"#,
        r#"{"id":2,"__deleted":true,"v":4}"#,
    ];
    assert_eq!(
        (done.records, done.undecodable.len()),
        (rows.map(|row| Some(row.into())).into(), 1)
    );
}

#[tokio::test]
async fn a_placeholder_in_a_list_of_times_passes_only_in_a_repair_for_the_old_version() {
    for name in ["Date", "MicroTimestamp", "Time"] {
        let list = json!({ "field": "a", "type": "array", "items": { "type": "int64", "name": format!("io.debezium.time.{name}") } });
        let event = json!({ "schema": { "type": "struct", "fields": [list] }, "payload": { "a": b"__debezium_unavailable_value" } });
        let cluster = cluster_with(&[&[&event.to_string()]]);
        let keys = json!({ "format": "connect-json", "changes": "upsert", "unchanged": "reject" });
        let first = Run::to_end(&cluster, keys.clone(), &Ledger::default())
            .await
            .unwrap();
        assert_eq!(first.undecodable[0].error.code, codes::CHANGE_INCOMPLETE);
        assert_eq!(
            replay(&cluster, keys.clone(), &first, true)
                .await
                .undecodable
                .len(),
            1
        );
        assert_eq!(
            replay(&cluster, keys, &first, false).await.values()[0]
                .split(',')
                .count(),
            29
        );
    }
}

#[tokio::test]
async fn a_missing_topic_is_waited_for_unless_a_restart_could_skip_its_rows() {
    let cluster = Cluster::start(1);
    let mut keys = json!({ "format": "json", "changes": "debezium", "discover_every": "1s" });
    let mut run = Run::new(&cluster, keys.clone(), &Ledger::default());
    run.until(|run| {
        run.source
            .blocked()
            .iter()
            .any(|split| split.cause.name() == "no-topic")
    })
    .await
    .unwrap();
    keys["start"] = json!("latest");
    assert_eq!(
        Run::new(&cluster, keys, &Ledger::default())
            .read()
            .await
            .unwrap_err()
            .code,
        codes::NO_TOPIC
    );
    cluster.state().create("t", 1);
    cluster.state().log("t", 0).write(&[INSERT]);
    run.until_records(1).await;
    assert_eq!(run.source.blocked(), []);
}

#[test]
fn keys_shape_the_row() {
    let bytes = json!({ "type": "struct", "fields": [{ "field": "after", "type": "struct", "fields": [{ "field": "A", "type": "bytes" }] }] });
    let payload =
        json!({ "op": "r", "after": { "A": "3q0=" }, "source": { "table": "T", "ts_ms": 1 } });
    let keyed = |format| json!({ "whole_key": true, "key_field": "id", "key_format": format, "omit": ["A"] });
    let metadata = json!({ "omit": ["A"], "metadata": { "op": "o", "source_table": "t", "source_time": "at" } });
    for (mut keys, key, mut row) in [
        (
            json!({ "bytes": "hex", "names": "lower" }),
            &b""[..],
            json!({ "a": "DEAD" }),
        ),
        (
            metadata,
            b"",
            json!({ "o": "r", "t": "T", "at": "1970-01-01T00:00:00.001Z" }),
        ),
        (keyed("text"), b"7", json!({ "id": "7" })),
        (keyed("json"), b"7", json!({ "id": 7 })),
        (
            keyed("integer"),
            &(-2_i32).to_be_bytes(),
            json!({ "id": -2 }),
        ),
        (
            keyed("integer"),
            &258_i64.to_be_bytes(),
            json!({ "id": 258 }),
        ),
        (keyed("bytes"), b"\xff", json!({ "id": "/w==" })),
    ] {
        (keys["format"], keys["changes"], row["__deleted"]) =
            (json!("connect-json"), json!("debezium"), json!(false));
        let event = json!({ "schema": bytes, "payload": payload }).to_string();
        let done = config(&cluster_with(&[]), keys)
            .rehearse(Some(key), vec![Some(event.into())])
            .unwrap();
        assert_eq!(
            serde_json::from_slice::<Value>(done.records[0].as_ref().unwrap()).unwrap(),
            row
        );
    }
}
