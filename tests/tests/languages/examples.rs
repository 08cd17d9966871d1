//! Short sinks on well-known clients pass `weir verify`, and deliver each record once through
//! kills.

mod jvm;

use serde_json::{Value, json};
use weir_tests::compare::Records;
use weir_tests::database::Database;
use weir_tests::lake::Lake;
use weir_tests::languages::{run_with_so_many_kills, slow_pipeline};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::s3::{ACCESS_KEY, SECRET_KEY, Store};
use weir_tests::webhook::Webhook;

use crate::conformance::verification::verify;

/// `read` prints the target's records.
async fn is_right(
    source: &str,
    config: Value,
    grant: Value,
    read: &[String],
    progress: impl Fn() -> u64,
) {
    let (project, (name, _)) = (Project::default(), source.split_once('/').unwrap());
    assert!(
        std::fs::read_to_string(paths::root().join("guest-examples").join(source))
            .unwrap()
            .lines()
            .count()
            < 60
    );
    let pipeline = slow_pipeline(&format!("plugin: {name}, config: {config}, grant: {grant}"));
    let sent: Records =
        run_with_so_many_kills(10, &project.config(&paths::guests(), &pipeline), progress).await;
    let mut shown = sent.same_hashes();
    shown.add_lines(
        &*std::process::Command::new(&read[0])
            .args(&read[1..])
            .current_dir(project.path())
            .output()
            .unwrap()
            .stdout,
    );
    let compared = sent.compare(&shown);
    assert_eq!(
        (compared.found, compared.missing, compared.duplicated),
        (sent.len(), 0, 0)
    );

    let file = project.write(
        "verify.yaml",
        json!({ "config": config, "grant": grant, "read": read }).to_string(),
    );
    let plugin = paths::guests().join(format!("{name}.wasm"));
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
}

#[tokio::test(flavor = "multi_thread")]
async fn boto3_writes_to_minio() {
    let lake = Lake::new(Store::MinIo.bucket(), &json!({}));
    let bucket = &lake.bucket;
    let config = json!({ "endpoint": bucket.endpoint, "bucket": bucket.name, "access_key": ACCESS_KEY, "secret_key": SECRET_KEY });
    is_right(
        "boto3-python/sink.py",
        config,
        json!({ "tcp": [bucket.address()] }),
        &lake.read_command(),
        || bucket.keys("").len() as u64,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn pg8000_writes_to_postgresql() {
    let db = Database::default();
    db.sql("create table records (id text primary key, line text)");
    let (all, address) = db.config(&json!({ "host": "localhost" }));
    let config = ["host", "port", "database", "user", "password"]
        .map(|key| (key, all[key].clone()))
        .into_iter()
        .collect();
    let script = paths::root().join("scripts/postgres.sh");
    let read = [
        script.to_str().unwrap(),
        "sql",
        &db.url,
        "-c",
        "select line from records",
    ]
    .map(str::to_owned);
    let grant = json!({ "tcp": [address], "ca_file": db.folder().join("ca.pem") });
    is_right("pg8000-python/sink.py", config, grant, &read, || {
        db.count("records")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn fetch_writes_to_a_server_with_keys() {
    let webhook = Webhook::start();
    let (config, grant) = (
        json!({ "url": webhook.url("/orders") }),
        json!({ "http": [webhook.address] }),
    );
    is_right(
        "fetch-typescript/sink.ts",
        config,
        grant,
        &webhook.read_command(),
        || webhook.count(),
    )
    .await;
}
