//! `format: registry` against a scripted registry.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use super::*;
use crate::kafka::codes;

/// A status that makes the registry keep the connection open without an answer.
const SILENT: u16 = 0;

#[derive(Default)]
struct Script {
    /// By path. Any other path gets 404.
    answers: BTreeMap<String, Value>,
    /// The answer to every request.
    status: Option<u16>,
    paths: Vec<String>,
    last_head: Vec<String>,
}

struct Registry {
    url: String,
    script: Arc<Mutex<Script>>,
}

impl Registry {
    /// Schema 1 is a record with the int `n`, and schema 2 is a JSON Schema.
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let registry = Self {
            url: format!("http://{}/base/", listener.local_addr().unwrap()),
            script: Arc::default(),
        };
        registry.serve("schemas/ids/1", record("One", "int", &[]));
        registry.serve(
            "schemas/ids/2",
            json!({ "schema": "{}", "schemaType": "JSON" }),
        );
        let script = registry.script.clone();
        let mut silent = Vec::new();
        std::thread::spawn(move || {
            for mut client in listener.incoming().flatten() {
                let head: Vec<String> = BufReader::new(&client)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .collect();
                let path = head[0].split(' ').nth(1).unwrap().to_owned();
                let mut script = script.lock().unwrap();
                let body = script.answers.get(&path).map(Value::to_string);
                script.paths.push(path);
                script.last_head = head;
                match script
                    .status
                    .unwrap_or(if body.is_some() { 200 } else { 404 })
                {
                    SILENT => silent.push(client),
                    status => drop(write!(
                        client,
                        "HTTP/1.1 {status} X\r\n\r\n{}",
                        body.unwrap_or_default()
                    )),
                }
            }
        });
        registry
    }

    fn serve(&self, path: &str, answer: Value) {
        self.script
            .lock()
            .unwrap()
            .answers
            .insert(format!("/base/{path}"), answer);
    }

    fn fail(&self, status: Option<u16>) {
        self.script.lock().unwrap().status = status;
    }

    fn requests(&self) -> usize {
        self.script.lock().unwrap().paths.len()
    }

    fn keys(&self, mut keys: Value) -> Value {
        (keys["format"], keys["registry"]) = (json!("registry"), json!({ "url": self.url }));
        keys
    }
}

fn record(name: &str, kind: &str, subjects: &[&str]) -> Value {
    let schema =
        json!({ "type": "record", "name": name, "fields": [{ "name": "n", "type": kind }] });
    let references: Vec<_> = subjects
        .iter()
        .map(|subject| json!({ "name": "x", "subject": subject, "version": 1 }))
        .collect();
    json!({ "schema": schema.to_string(), "references": references })
}

async fn stop(cluster: &Cluster, keys: Value) -> SourceError {
    Run::to_end(cluster, keys, &Ledger::default())
        .await
        .err()
        .unwrap()
}

#[tokio::test]
async fn each_record_is_read_with_its_own_schema_which_is_asked_for_once() {
    let cluster = cluster_with(&[&[
        "\0\0\0\0\x01\x02",
        "\0\0\0\0\x02{}",
        "\0\0\0\0\x01",
        "{}",
        "\0\0\0\0\x02{",
    ]]);
    let registry = Registry::start();
    registry.serve(
        "schemas/guids/07070707-0707-0707-0707-070707070707",
        record("Top", "Middle", &["a/b c", "one"]),
    );
    registry.serve(
        "subjects/a%2Fb%20c/versions/1?deleted=true",
        record("Middle", "One", &["one"]),
    );
    registry.serve(
        "subjects/one/versions/1?deleted=true",
        record("One", "int", &[]),
    );
    let guid = [&[1], &[7; 16][..]].concat();
    cluster
        .state()
        .log("t", 0)
        .push(None, Some(&[0]), &[(b"__value_schema_id", Some(&guid))]);
    cluster.state().log("t", 0).push(None, None, &[]);
    let first = Run::to_end(&cluster, registry.keys(json!({})), &Ledger::default())
        .await
        .unwrap();
    let expected = [
        (0, r#"{"n":1}"#),
        (1, "{}"),
        (5, r#"{"n":{"n":{"n":0}}}"#),
        (6, "null"),
    ];
    assert_eq!(
        first.records,
        expected.map(|(number, value)| (number, value.to_owned()))
    );
    let letters: Vec<_> = first
        .undecodable
        .iter()
        .map(|bad| (&*bad.bytes, bad.error.code))
        .collect();
    assert_eq!(
        letters,
        [&b"\0\0\0\0\x01"[..], b"{}", b"\0\0\0\0\x02{"].map(|bytes| (bytes, codes::BAD_RECORD))
    );
    let rewound = Ledger {
        positions: Positions::new(),
        ..first.ledger
    };
    let second = Run::to_end(&cluster, registry.keys(json!({})), &rewound)
        .await
        .unwrap();
    assert_eq!((second.records, registry.requests()), (first.records, 7));
}

#[tokio::test]
async fn keys_are_read_like_values_or_as_json_or_text() {
    let cluster = cluster_with(&[&[]]);
    let registry = Registry::start();
    let enveloped = br#"{"schema":{"type":"int32","name":"io.debezium.time.Date"},"payload":0}"#;
    for key in [
        &b"\0\0\0\0\x01\x02"[..],
        br#"{"n":2}"#,
        enveloped,
        b"7",
        b"007",
        b"\xff",
    ] {
        cluster.state().log("t", 0).push(Some(key), None, &[]);
    }
    cluster.state().log("t", 0).push(
        Some(&[6]),
        None,
        &[(b"__key_schema_id", Some(b"\0\0\0\0\x01"))],
    );
    let keys =
        registry.keys(json!({ "changes": "upsert", "key_field": "n", "metadata": { "key": "k" } }));
    let run = Run::to_end(&cluster, keys, &Ledger::default())
        .await
        .unwrap();
    let rows: Vec<Value> = run
        .records
        .iter()
        .map(|(_, row)| serde_json::from_str(row).unwrap())
        .collect();
    assert_eq!(
        rows.iter().map(|row| row["n"].clone()).collect::<Value>(),
        json!([1, 2, "1970-01-01", 7, "007", 3])
    );
    assert_eq!(
        (&rows[0], run.undecodable.len()),
        (&json!({ "n": 1, "__deleted": true, "k": { "n": 1 } }), 1)
    );
}

#[tokio::test]
async fn a_registry_that_is_down_blocks_only_the_records_that_need_it() {
    for status in [503, 429, SILENT] {
        let cluster = cluster_with(&[&["\0\0\0\0\x01\x02"], &[]]);
        let registry = Registry::start();
        let mut run = Run::new(
            &cluster,
            registry.keys(json!({ "timeout": "1s" })),
            &Ledger::default(),
        );
        run.until_records(1).await;
        registry.fail(Some(status));
        cluster
            .state()
            .log("t", 0)
            .write(&["\0\0\0\0\x02[]", "\0\0\0\0\x01\x04"]);
        run.until(|run| {
            run.source
                .blocked()
                .iter()
                .any(|split| split.message.contains("[registry-unavailable]"))
        })
        .await
        .unwrap();
        cluster.state().log("t", 1).write(&["\0\0\0\0\x01\x06"]);
        run.until_records(2).await;
        registry.fail(None);
        run.until(|run| run.records.len() == 4 && run.source.blocked().is_empty())
            .await
            .unwrap();
        let values: Vec<_> = run.records.iter().map(|(_, value)| value).collect();
        assert_eq!(values, [r#"{"n":1}"#, r#"{"n":3}"#, "[]", r#"{"n":2}"#]);
        assert!(run.undecodable.is_empty());
    }
}

#[tokio::test]
async fn only_an_outage_is_retried() {
    let cluster = cluster_with(&[&["\0\0\0\0\x01\x02"]]);
    let registry = Registry::start();
    for (status, is_outage) in [
        (408, true),
        (500, true),
        (401, false),
        (403, false),
        (302, false),
    ] {
        registry.fail(Some(status));
        let error = stop(&cluster, registry.keys(json!({ "timeout": "1s" }))).await;
        assert_eq!(
            (error.code, error.retry),
            (
                if is_outage {
                    codes::REGISTRY_UNAVAILABLE
                } else {
                    codes::REGISTRY_REFUSED
                },
                is_outage
            )
        );
    }
}

#[tokio::test]
async fn a_schema_that_cannot_be_used_stops_until_it_is_rejected() {
    let registry = Registry::start();
    registry.serve("schemas/ids/4", record("Broken", "Undefined", &[]));
    registry.serve(
        "schemas/ids/5",
        json!({ "schema": "syntax = \"proto3\";", "schemaType": "PROTOBUF" }),
    );
    registry.serve("schemas/ids/6", record("Orphan", "int", &["gone"]));
    let unknown = codes::REGISTRY_UNKNOWN_SCHEMA;
    for (id, code) in [
        (3, unknown),
        (4, codes::REGISTRY_BAD_SCHEMA),
        (5, codes::REGISTRY_BAD_SCHEMA),
        (6, unknown),
    ] {
        let cluster = cluster_with(&[&[
            &format!("\0\0\0\0{}\x02", char::from(id)),
            "\0\0\0\0\x01\x02",
        ]]);
        let error = stop(&cluster, registry.keys(json!({ "timeout": "1s" }))).await;
        assert_eq!(
            (error.code, error.retry, events(&error)),
            (code, false, json!([format!("unusable schema {id}")]))
        );
        let run = Run::to_end(
            &cluster,
            registry.keys(json!({ "answered": events(&error) })),
            &Ledger::default(),
        )
        .await
        .unwrap();
        assert_eq!((run.records.len(), run.undecodable.len()), (1, 1));
    }
}

#[tokio::test]
async fn a_new_schema_may_reach_the_registry_after_its_first_record() {
    let cluster = cluster_with(&[&["\0\0\0\0\x03\x02"]]);
    let registry = Registry::start();
    let late = async {
        while registry.requests() == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        registry.serve("schemas/ids/3", record("Late", "int", &[]));
    };
    let ledger = Ledger::default();
    let (run, ()) = tokio::join!(
        Run::to_end(&cluster, registry.keys(json!({})), &ledger),
        late
    );
    assert_eq!(run.unwrap().values(), [r#"{"n":1}"#]);
}

#[tokio::test]
async fn the_subject_finds_the_context_except_in_a_repair_for_the_old_version() {
    let cluster = cluster_with(&[&["\0\0\0\0\x01\x02"]]);
    let registry = Registry::start();
    let mut linked = record("Linked", "One", &["one"]);
    let mut keys = registry.keys(json!({}));
    (linked["subject"], keys["registry"]["token"]) = (json!(":.far:t-value"), json!("abc\n"));
    registry.serve("schemas/ids/1?subject=t-value", linked);
    registry.serve(
        "subjects/%3A.far%3Aone/versions/1?deleted=true",
        record("One", "int", &[]),
    );
    let first = Run::to_end(&cluster, keys.clone(), &Ledger::default())
        .await
        .unwrap();
    assert_eq!(first.values(), [r#"{"n":{"n":1}}"#]);
    assert_eq!(
        super::changes::replay(&cluster, keys, &first, false)
            .await
            .values(),
        [r#"{"n":1}"#]
    );
    assert!(
        registry
            .script
            .lock()
            .unwrap()
            .last_head
            .contains(&"authorization: Bearer abc".to_owned())
    );
}

#[tokio::test]
async fn other_frames_are_read_or_named() {
    let cluster = cluster_with(&[&[
        "\0\0\0\0\0\0\0\0\x09\x02\x02c\x02",
        "\x03\0sixteen bytes of id",
    ]]);
    let registry = Registry::start();
    let row =
        json!({ "type": "record", "name": "Row", "fields": [{ "name": "n", "type": "int" }] });
    let fields = json!([{ "name": "op", "type": "string" }, { "name": "after", "type": row }]);
    for (kind, value) in [("global", b"\x02\x02c\x04"), ("content", b"\x02\x02c\x06")] {
        registry.serve(
            &format!("apis/registry/v2/ids/{kind}Ids/9?dereference=true"),
            json!(["null", { "type": "record", "name": "E", "fields": fields }]),
        );
        cluster.state().log("t", 0).push(
            None,
            Some(value),
            &[(
                format!("apicurio.value.{kind}Id").as_bytes(),
                Some(&9_u64.to_be_bytes()),
            )],
        );
    }
    let mut keys = registry.keys(json!({ "timeout": "1s", "changes": "debezium" }));
    assert!(
        stop(&cluster, keys.clone())
            .await
            .message
            .contains("`apicurio_prefix: true`")
    );
    keys["registry"]["apicurio_prefix"] = json!(true);
    let run = Run::to_end(&cluster, keys, &Ledger::default())
        .await
        .unwrap();
    assert_eq!(
        run.values(),
        [1, 2, 3].map(|n| format!(r#"{{"n":{n},"__deleted":false}}"#))
    );
    assert!(run.undecodable[0].error.message.contains("Glue"));
}

#[tokio::test]
async fn the_next_server_is_asked_while_one_is_down() {
    let cluster = cluster_with(&[&["\0\0\0\0\x01\x02"]]);
    let servers = [Registry::start(), Registry::start()];
    servers[0].fail(Some(503));
    servers[1].serve(
        "schemas/ids/1?subject=t-value",
        json!({ "schema": "\"int\"" }),
    );
    let mut keys = servers[1].keys(json!({}));
    keys["registry"]["url"] = servers
        .each_ref()
        .map(|one| {
            one.keys(json!({}))["registry"]["url"]
                .as_str()
                .unwrap()
                .to_owned()
        })
        .join(", ")
        .into();
    assert_eq!(
        Run::to_end(&cluster, keys, &Ledger::default())
            .await
            .unwrap()
            .values(),
        ["1"]
    );
}
