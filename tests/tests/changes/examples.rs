//! The change streams in `examples/`, unchanged.

use std::path::PathBuf;

use serde_json::{Value, json};
use weir_tests::changes::replica::Replica as _;
use weir_tests::changes::workload::Table;
use weir_tests::changes::{Registry, recorded};
use weir_tests::database::Database;
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, says};
use weir_tests::kafka::{Kafka, Record, unique_name};
use weir_tests::paths;
use weir_tests::project::Project;

pub(super) const STOCK: [&str; 3] = ["east|1|1", "east|2|2", "north|1|6"];

fn place(project: &Project, example: &str) -> PathBuf {
    std::os::unix::fs::symlink(paths::steps(), project.join("plugins")).unwrap();
    project.write("weir.yaml", file(&format!("{example}/weir.yaml")))
}

fn file(name: &str) -> String {
    std::fs::read_to_string(paths::root().join("examples").join(name)).unwrap()
}

/// Writes the recorded events of two tables, and returns the prefix of their topics. Those of
/// `notes` end with a truncate and an insert.
fn fill(events: &str, notes: usize) -> String {
    let (kafka, prefix) = (Kafka::shared(), unique_name());
    kafka.write_bytes(
        &kafka.create(&format!("{prefix}.public.stock"), 1, &[]),
        recorded(events, "stock"),
    );
    kafka.write_bytes(
        &kafka.create(&format!("{prefix}.public.notes"), 1, &[]),
        recorded(events, "scratch").into_iter().take(notes),
    );
    prefix
}

#[tokio::test(flavor = "multi_thread")]
async fn debezium_to_doris_goes_on_with_one_table_while_another_is_stopped() {
    let (project, prefix) = (Project::default(), fill("json-with-schema.jsonl", 4));
    let doris = Emulator::start(&project.folder("doris")).await;
    let stock = Table {
        name: "stock",
        keys: 2,
        columns: &[
            ("shop", "text", &[]),
            ("item", "bigint", &[]),
            ("count", "integer", &[]),
        ],
    };
    let notes = Table {
        name: "notes",
        keys: 1,
        columns: &[("id", "integer", &[]), ("v", "text", &[])],
    };
    [stock, notes]
        .iter()
        .for_each(|table| doris.create(table.name, table, true));
    let servers: Vec<String> = serde_json::from_str(&doris.grants()).unwrap();
    let variables = [
        ("KAFKA", &Kafka::shared().brokers[0]),
        ("PREFIX", &prefix),
        ("DORIS_FE", &servers[0]),
        ("DORIS_BE", servers.last().unwrap()),
    ];
    let mut host = Host::start_as(
        "example",
        &place(&project, "debezium-to-doris"),
        &[],
        &variables.map(|(name, value)| (name, value.as_str())),
    );
    let rows = || {
        let rows = doris
            .rows("stock")
            .into_iter()
            .map(|row| serde_json::from_str::<Value>(&row).unwrap());
        let mut rows: Vec<_> = rows
            .map(|row| {
                format!(
                    "{}|{}|{}",
                    row["shop"].as_str().unwrap(),
                    row["item"],
                    row["count"]
                )
            })
            .collect();
        rows.sort();
        rows
    };
    host.says("change-truncate").await;
    host.runs_until("the other table is copied", async || rows() == STOCK)
        .await;
    Kafka::shared().write_bytes(
        &format!("{prefix}.public.stock"),
        recorded("json-with-schema.jsonl", "stock")
            .into_iter()
            .skip(1)
            .take(1),
    );
    host.runs_until("it gets a later change", async || rows().len() == 4)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn debezium_avro_and_canal_to_postgres() {
    let (kafka, db, prefix) = (Kafka::shared(), Database::default(), fill("avro.jsonl", 2));
    let (registry, address) = (
        Registry::start(None).with_recorded(),
        db.config(&json!({})).1,
    );
    db.admin(&file("debezium-avro-to-postgres/tables.sql"));
    let variables = [
        ("KAFKA", &*kafka.brokers[0]),
        ("PREFIX", &prefix),
        ("REGISTRY", &registry.url),
        ("POSTGRES", &address),
        ("DATABASE_URL", &db.url),
    ];
    let notes = || db.admin("select id, v from notes order by id");
    let [avro, canal] = [(); 2].map(|()| Project::default());
    let mut host = Host::start_as(
        "example",
        &place(&avro, "debezium-avro-to-postgres"),
        &[],
        &variables,
    );
    let stock = || db.admin("select shop, item, count from stock order by 1, 2");
    host.runs_until("both tables are copied", async || {
        stock() == STOCK && notes() == ["1|old", "2|gone"]
    })
    .await;
    host.kill().await;

    let config = place(&canal, "canal-to-postgres");
    let test = std::process::Command::new(paths::binary("weir"))
        .args(["test", "--config"])
        .arg(&config)
        .envs(variables)
        .output()
        .unwrap();
    says(
        &String::from_utf8_lossy(&test.stdout),
        &["3 passed, 0 failed"],
    );
    let moved = json!({ "table": "notes", "pkNames": ["id"], "type": "UPDATE", "data": [{ "id": "9", "v": "moved" }], "old": [{ "id": "1" }] });
    let deleted = json!({ "table": "notes", "pkNames": ["id"], "type": "DELETE", "data": [{ "id": "2", "v": "gone" }], "old": null });
    kafka.write(
        &kafka.create(&format!("{prefix}.canal"), 1, &[]),
        [moved, deleted].map(Record::of),
    );
    Host::start_as("example", &config, &[], &variables)
        .runs_until("the changes arrive", async || notes() == ["9|moved"])
        .await;
}
