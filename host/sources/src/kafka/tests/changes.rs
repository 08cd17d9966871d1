//! `changes`, and the versions that the source counts.

use super::*;
use crate::kafka::codes;
use crate::kafka::position::Place;

/// The version of a first record with the timestamp that the cluster gives to all.
const FIRST: i64 = 1_772_366_400_250 << 20;
const INSERT: &str = r#"{"op":"c","before":null,"after":{"id":1}}"#;
const INCOMPLETE: &str = r#"{"op":"u","after":{"id":1,"note":"__debezium_unavailable_value"}}"#;

fn keys(abandon: &Value) -> Value {
    json!({ "format": "json", "changes": "debezium", "metadata": { "version": "v" }, "abandon": abandon })
}

fn versions(run: &Run) -> Vec<i64> {
    run.records.iter().map(|(_, row)| serde_json::from_str::<Value>(row).unwrap()["v"].as_i64().unwrap() - FIRST).collect()
}

#[tokio::test]
async fn a_delete_and_its_tombstone_become_rows_unless_tombstones_are_skipped() {
    let cluster = cluster_with(&[&[r#"{"op":"d","before":{"id":1,"a":2},"after":null}"#]]);
    cluster.state().log("t", 0).push(Some(br#"{"id":1}"#), None, &[]);
    let mut keys = json!({ "format": "json", "changes": "debezium", "metadata": { "before": "old" } });
    let rows = [r#"{"id":1,"__deleted":true,"old":null}"#, r#"{"id":1,"a":2,"__deleted":true,"old":{"id":1,"a":2}}"#];
    assert_eq!(Run::to_end(&cluster, keys.clone(), &Ledger::default()).await.unwrap().values(), rows);
    keys["tombstones"] = json!("skip");
    assert_eq!(Run::to_end(&cluster, keys, &Ledger::default()).await.unwrap().values(), rows[1..]);
}

#[tokio::test]
async fn versions_do_not_depend_on_batches_or_restarts() {
    let cluster = cluster_with(&[&[INSERT; 150]]);
    let first = Run::to_end(&cluster, keys(&json!([])), &Ledger::default()).await.unwrap();
    assert_eq!(versions(&first), (0..150).collect::<Vec<_>>());
    cluster.state().log("t", 0).write(&["no event", INSERT]);
    assert_eq!(versions(&Run::to_end(&cluster, keys(&json!([])), &first.ledger).await.unwrap()), [151]);
}

/// Weir 0.2.0 refuses a position with a field that it does not know.
#[tokio::test]
async fn a_position_holds_a_version_only_on_request() {
    let run =
        Run::to_end(&cluster_with(&[&[INSERT]]), json!({ "format": "json", "changes": "debezium" }), &Ledger::default()).await.unwrap();
    assert!(run.ledger.positions.values().all(|position| !String::from_utf8_lossy(&position.0).contains("version")));
}

#[tokio::test]
async fn a_truncate_and_a_placeholder_stop_the_first_read_but_no_replay() {
    let (cluster, mut abandon) = (cluster_with(&[&[INSERT, r#"{"op":"t"}"#, INCOMPLETE, INSERT]]), Vec::new());
    let delete = format!("WHERE v < {}`", FIRST + 1);
    for (code, entry, advice) in
        [(codes::CHANGE_TRUNCATE, "truncate:t/0@1", &*delete), (codes::CHANGE_INCOMPLETE, "incomplete:t", "`note`")]
    {
        let error = Run::to_end(&cluster, keys(&json!(abandon)), &Ledger::default()).await.err().unwrap();
        assert_eq!((error.code, error.retry, entries(&error)), (code, false, json!([entry])));
        assert!(error.message.contains(advice), "{error}");
        abandon.push(entry);
    }
    let first = Run::to_end(&cluster, keys(&json!(abandon)), &Ledger::default()).await.unwrap();
    assert_eq!((versions(&first), &*first.undecodable[0].bytes), (vec![0, 3], INCOMPLETE.as_bytes()));

    let (split, reader) = first.readers.first_key_value().unwrap();
    let from = Place::at(Place::decode(split, &reader.position()).unwrap().partition, 0).encode();
    let tail = weir_protocol::Hash::of(&[]);
    let slice =
        json!({ "split": split, "from": from, "to": reader.position(), "first": 0, "records": 3, "gaps": 1, "bytes": 0, "tail": tail });
    let mut again = Run::new(&cluster, keys(&json!([])), &first.ledger);
    again.read().await.unwrap();
    let mut reader = again.source.replay(&serde_json::from_value(slice).unwrap()).await.unwrap();
    again.drain(reader.as_mut()).await.unwrap();
    assert_eq!((again.records, again.undecodable.len()), (first.records, 1));
}

#[test]
fn a_test_gets_the_rows_of_its_events() {
    let config = config(&cluster_with(&[]), json!({ "format": "connect-json", "changes": "debezium", "metadata": { "version": "v" } }));
    let values = [Some(INSERT.to_owned()), Some(format!(r#"{{"schema":null,"payload":{INSERT}}}"#)), Some("{}".to_owned()), None];
    let done = config.rehearse(Some(br#"{"id":2}"#), values.map(|value| value.map(String::into_bytes)).into()).unwrap();
    let rows = [r#"{"id":1,"__deleted":false,"v":1}"#, r#"{"id":1,"__deleted":false,"v":2}"#, r#"{"id":2,"__deleted":true,"v":4}"#];
    assert_eq!((done.records, done.undecodable.len()), (rows.map(|row| Some(row.into())).into(), 1));
}
