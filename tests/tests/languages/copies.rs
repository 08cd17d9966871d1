//! Short sinks for changes, on real servers. Each passes `weir verify`, and keeps a copy equal
//! through kills.

use std::process::Command;

use serde_json::{Value, json};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::languages::copy::{self, Change};
use weir_tests::project::Project;
use weir_tests::script::{Served, script};
use weir_tests::{letters, paths};

use crate::conformance::verification::{HISTORIES, verify};

const KILLS: u32 = 10;

/// An example, and its server.
struct Example {
    source: &'static str,
    script: &'static str,
    server: Served,
    /// Its config and its grant for a server and a table.
    keys: fn(&str, &str) -> [Value; 2],
    /// The server refuses a row with this field, in the tables `verified` and `refusing`.
    refused: Value,
}

impl Example {
    fn mongodb() -> Self {
        let server = Served::start(script("mongodb.sh").arg("serve"));
        for table in ["verified", "refusing"] {
            let create = json!({ "create": table, "validator": { "name": { "$ne": "refused" } } });
            output(script("mongodb.sh").args(["run", &server.address, &create.to_string()]));
        }
        let keys = |address: &str, table: &str| {
            [
                json!({ "uri": format!("mongodb://{address}"), "database": "weir", "collection": table }),
                json!({ "tcp": [address] }),
            ]
        };
        Self {
            source: "mongodb-go/sink.go",
            script: "mongodb.sh",
            server,
            keys,
            refused: json!({ "name": "refused" }),
        }
    }

    fn meilisearch() -> Self {
        let server = Served::start(script("meilisearch.sh").arg("serve"));
        for table in ["verified", "refusing"] {
            // The server then checks each `_geo`.
            output(script("meilisearch.sh").args([
                "set",
                &server.address,
                table,
                r#"{"filterableAttributes":["_geo"]}"#,
            ]));
        }
        let keys = |address: &str, table: &str| {
            [
                json!({ "url": format!("http://{address}"), "api_key": "weir-test-master-key", "index": table }),
                json!({ "http": [address] }),
            ]
        };
        Self {
            source: "meilisearch-typescript/sink.ts",
            script: "meilisearch.sh",
            server,
            keys,
            refused: json!({ "_geo": "nowhere" }),
        }
    }

    fn plugin(&self) -> &str {
        self.source.split_once('/').unwrap().0
    }

    fn keys(&self, table: &str) -> [Value; 2] {
        let [mut config, grant] = (self.keys)(&self.server.address, table);
        config["deleted"] = "__deleted".into();
        [config, grant]
    }

    fn sink(&self, table: &str) -> String {
        let [config, grant] = self.keys(table);
        format!(
            "plugin: {}, config: {config}, grant: {grant}",
            self.plugin()
        )
    }

    fn rows(&self, table: &str) -> String {
        output(script(self.script).args(["rows", &self.server.address, table]))
    }

    async fn passes_verify(&self) {
        assert!(
            std::fs::read_to_string(paths::root().join("guest-examples").join(self.source))
                .unwrap()
                .lines()
                .count()
                < 60
        );
        let (project, [mut config, grant]) = (Project::default(), self.keys("verified"));
        // The cases about memory write a hundred full batches, and each later `read` prints them
        // all.
        config["batch"] = 100.into();
        let read = json!([
            paths::root().join("scripts").join(self.script),
            "rows",
            self.server.address,
            "verified"
        ]);
        let file = json!({ "config": config, "grant": grant, "types": { "id": "long key" }, "refused": self.refused, "read": read });
        let (file, plugin) = (
            project.write("verify.yaml", file.to_string()),
            paths::guests().join(format!("{}.wasm", self.plugin())),
        );
        let run = verify(&[
            plugin.to_str().unwrap(),
            "--config",
            file.to_str().unwrap(),
            "--json",
        ])
        .await;
        assert_eq!(
            (run.cases("failed"), run.code),
            (vec![], Some(0)),
            "{run:#?}"
        );
        assert!(
            run.cases("passed").contains(&HISTORIES.to_owned()),
            "{run:#?}"
        );
        let gaps = run.not_checked();
        assert!(
            !gaps.iter().any(|what| what.contains("rejects")),
            "{run:#?}"
        );
    }

    /// The stream has Debezium's events in three partitions, with a tombstone behind each delete.
    async fn keeps_a_copy(&self) {
        let (project, kafka) = (Project::default(), Kafka::shared());
        let topic = kafka.topic(3);
        let config = |follow: bool| {
            let source = kafka.source(&format!(
                "topics: [{topic}], format: json, changes: debezium, follow: {follow}"
            ));
            project.config(
                &paths::guests(),
                &copy::pipeline(&source, &self.sink("orders"), ""),
            )
        };
        copy::stays_equal(
            KILLS,
            config,
            |changes| kafka.write(&topic, changes.iter().flat_map(events)),
            || self.rows("orders"),
        )
        .await;
    }

    /// The earlier change of the refused one's key is in the same batch, and must reach the target.
    async fn keeps_the_change_before_a_refused_one(&self) {
        let project = Project::default();
        let row = |id: i64, name: &str| {
            Change {
                id,
                row: Some(json!({ "id": id, "name": name })),
            }
            .flat()
        };
        let mut refused = row(2, "third");
        refused
            .as_object_mut()
            .unwrap()
            .extend(self.refused.as_object().unwrap().clone());
        let changes = [
            row(1, "first"),
            row(2, "first"),
            row(2, "second"),
            Change { id: 1, row: None }.flat(),
            refused,
            row(3, "first"),
        ];
        project.write(
            "in.jsonl",
            String::from_iter(changes.iter().map(|change| format!("{change}\n"))),
        );
        let letters =
            "dead_letter: { plugin: file, config: { directory: ./rejected, prefix: orders } }";
        project.folder("rejected");
        let source = "file: { path: in.jsonl, format: json, ordered: true, follow: false }";
        project.config(
            &paths::guests(),
            &copy::pipeline(source, &self.sink("refusing"), letters),
        );
        project.run(0).await;

        let names = Vec::from_iter(
            copy::table(&self.rows("refusing"))
                .into_iter()
                .map(|(id, row)| (id, row["name"].clone())),
        );
        assert_eq!(names, [(2, json!("second")), (3, json!("first"))]);
        let letters = letters::in_folder(&project.join("rejected"));
        assert_eq!(
            Vec::from_iter(letters.iter().map(|letter| letter.value())),
            [changes[4].to_string().into_bytes()]
        );
        // A replay could undo a newer change.
        let replay =
            weir_tests::host::weir(&project.join("weir.yaml"), &["replay", "orders"]).await;
        assert_eq!(replay.code, Some(8), "{}{}", replay.stdout, replay.stderr);
    }
}

fn events(Change { id, row }: &Change) -> Vec<Record> {
    let record = |value: Option<Value>| Record {
        partition: (id % 3) as i32,
        key: Some(json!({ "id": id }).to_string()),
        value: value.map(|value| value.to_string()),
        ..Record::of("")
    };
    match row {
        Some(row) => vec![record(Some(json!({ "op": "u", "after": row })))],
        None => vec![
            record(Some(json!({ "op": "d", "before": { "id": id } }))),
            record(None),
        ],
    }
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn mongodb_passes_verify() {
    Example::mongodb().passes_verify().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mongodb_keeps_a_copy() {
    let example = Example::mongodb();
    example.keeps_the_change_before_a_refused_one().await;
    example.keeps_a_copy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn meilisearch_passes_verify() {
    Example::meilisearch().passes_verify().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn meilisearch_keeps_a_copy() {
    let example = Example::meilisearch();
    example.keeps_the_change_before_a_refused_one().await;
    example.keeps_a_copy().await;
}
