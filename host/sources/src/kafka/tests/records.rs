//! Values as producers write them.

use weir_protocol::{Position, Slice};

use super::*;
use crate::kafka::position::KafkaPosition;

async fn read(cluster: &Cluster, keys: Value) -> Run {
    Run::to_end(cluster, keys, &Ledger::default())
        .await
        .unwrap()
}

#[tokio::test]
async fn skipped_tombstones_leave_gaps_and_the_other_records_keep_their_numbers() {
    let cluster = cluster_with(&[&[]]);
    [None, Some(&b"a"[..]), None, None, Some(b""), None]
        .into_iter()
        .for_each(|value| cluster.state().log("t", 0).push(Some(b"k"), value, &[]));
    assert_eq!(read(&cluster, json!({})).await.records.len(), 6);
    let run = read(&cluster, json!({ "tombstones": "skip" })).await;
    assert_eq!(
        (run.source.lag(), run.records),
        (Some(0), vec![(1, "a".to_owned()), (4, String::new())])
    );
}

#[tokio::test]
async fn the_prefix_of_a_schema_registry_never_passes_as_json() {
    let cluster = cluster_with(&[&["1", "\0\0\0\0\x07{}", "\0\0\0\0\x07\x02\x06Ann", "\0"]]);
    cluster
        .state()
        .log("t", 0)
        .push(Some(b"k"), Some(b"\0\0\0\0\xc8[2]"), &[(b"h", None)]);
    let run = read(&cluster, json!({ "format": "json" })).await;
    let advises = run
        .undecodable
        .iter()
        .map(|bad| bad.error.message.contains("schema_prefix: strip"));
    assert_eq!(
        (run.values(), advises.collect::<Vec<_>>()),
        (vec!["1"], vec![true, false, false, true])
    );
    let Undecodable {
        bytes, envelope, ..
    } = &run.undecodable[3];
    assert_eq!(
        (&**bytes, envelope.key.as_deref(), envelope.headers.len()),
        (&b"\0\0\0\0\xc8[2]"[..], Some(&b"k"[..]), 1)
    );
    let run = read(
        &cluster,
        json!({ "format": "json", "schema_prefix": "strip" }),
    )
    .await;
    assert_eq!(
        (run.values(), run.undecodable.len()),
        (vec!["1", "[2]", "{}"], 2)
    );
    assert_eq!(read(&cluster, json!({})).await.records.len(), 5);
}

/// An undecodable record has the same bytes as one that passed, so a replay's comparison cannot
/// tell them apart.
#[tokio::test]
async fn a_replay_passes_a_prefix_exactly_if_the_first_read_did() {
    let cluster = cluster_with(&[&["1", "\0\0\0\0\x07{}"]]);
    for (first_read, records) in [("opaque", 2), ("json", 1)] {
        let first = read(&cluster, json!({ "format": first_read })).await;
        let (split, reader) = first.readers.first_key_value().unwrap();
        let to: Position = reader.position();
        let from =
            KafkaPosition::at(KafkaPosition::decode(split, &to).unwrap().partition, 0).encode();
        let tail = weir_protocol::Hash::of(&[]);
        let slice = json!({ "split": split, "from": from, "to": to, "first": 0, "records": 2, "bytes": 0, "tail": tail });
        let slice: Slice = serde_json::from_value(slice).unwrap();
        let mut run = Run::new(&cluster, json!({ "format": "json" }), &first.ledger);
        run.read().await.unwrap();
        let mut reader = run.source.replay(&slice).await.unwrap();
        run.drain(reader.as_mut()).await.unwrap();
        assert_eq!(
            (run.records.len(), run.undecodable.len()),
            (records, 2 - records)
        );
    }
}

#[tokio::test]
async fn metadata_becomes_fields_that_replace_those_of_the_same_name() {
    let values = [
        " { }\n",
        r#"{"n": 1.10, "in": {"o": 1}}"#,
        r#"{"\u006f": 7, "big": 123456789012345678901234567890}"#,
        "[]",
        r#"{"o": }"#,
    ];
    let cluster = cluster_with(&[&[], &values]);
    let run = read(
        &cluster,
        json!({ "format": "json", "metadata": { "offset": "o" } }),
    )
    .await;
    let expected = [
        r#"{"o":0}"#,
        r#"{"n":1.10,"in":{"o": 1},"o":1}"#,
        r#"{"big":123456789012345678901234567890,"o":2}"#,
    ];
    assert_eq!(
        run.records
            .iter()
            .map(|(_, value)| value)
            .collect::<Vec<_>>(),
        expected
    );
    assert_eq!(
        run.undecodable
            .iter()
            .map(|bad| &*bad.bytes)
            .collect::<Vec<_>>(),
        [b"[]", values[4].as_bytes()]
    );

    let cluster = cluster_with(&[&[]]);
    cluster.state().log("t", 0).push(
        Some(b"k\"1"),
        Some(b"{\"a\":1}"),
        &[(b"h", Some(b"old")), (b"h", Some(b"new")), (b"null", None)],
    );
    cluster
        .state()
        .log("t", 0)
        .push(Some(b"\xff"), Some(b"{}"), &[]);
    cluster.state().log("t", 0).push(None, None, &[]);
    let all = json!({ "topic": "t", "partition": "p", "timestamp": "at", "key": "k", "headers": "all", "headers_base64": { "h": "h", "x": "x" } });
    let run = read(&cluster, json!({ "format": "json", "metadata": all })).await;
    let first = r#"{"a":1,"t":"t","p":0,"at":"2026-03-01T12:00:00.250Z","k":"k\"1","all":{"h":"new","null":null},"h":"bmV3","x":null}"#;
    assert_eq!(run.records, [(0, first.to_owned()), (2, "null".to_owned())]);
    assert!(run.undecodable[0].error.message.contains("`key_base64`"));
    assert_eq!(
        read(
            &cluster,
            json!({ "format": "json", "metadata": { "key_base64": "k" } })
        )
        .await
        .records[1]
            .1,
        r#"{"k":"/w=="}"#
    );
}

#[tokio::test]
async fn metadata_becomes_columns_of_csv() {
    let cluster = cluster_with(&[&["1,x\r\n"]]);
    cluster
        .state()
        .log("t", 0)
        .push(Some(b"k\"1"), Some(b"2,y"), &[(b"h", Some(b"v"))]);
    let keys = json!({ "format": "csv", "columns": ["a", "b"], "metadata": { "offset": "o", "key": "k", "headers": "h" } });
    let mut run = read(&cluster, keys).await;
    assert_eq!(
        run.values(),
        [r#"1,x,0,,"{}""#, r#"2,y,1,"k""1","{""h"":""v""}""#]
    );
    assert_eq!(
        run.source.prepare().await.unwrap().columns,
        ["a", "b", "o", "k", "h"]
    );
    for keys in [
        json!({ "metadata": { "key": "k" } }),
        json!({ "format": "csv", "columns": ["k"], "metadata": { "key": "k" } }),
    ] {
        assert_eq!(
            config(&cluster, keys)
                .contradiction(Path::new(""))
                .unwrap()
                .key,
            "metadata"
        );
    }
}
