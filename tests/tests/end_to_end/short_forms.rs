//! Jobs without `grant`, `ledger` and `mode`, as `weir init` begins them.

use std::fs;
use std::path::PathBuf;

use serde_json::json;
use weir_tests::compare::Records;
use weir_tests::host::{Host, says, weir};
use weir_tests::paths;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};

/// Without this line, the Doris sink asks the front end for its back ends.
const BACK_END: &str = "          be: [http://localhost:8040]\n";

/// A job for a file of two orders.
async fn init(sink: &str) -> (Project, PathBuf) {
    let project = Project::default();
    let (orders, config) = (
        project.write("Orders.CSV", "id,note\n1,a\n2,b\n"),
        project.join("weir.yaml"),
    );
    expect(
        &config,
        &["init", "--from", orders.to_str().unwrap(), "--to", sink],
        0,
    )
    .await;
    (project, config)
}

async fn expect(config: &std::path::Path, arguments: &[&str], code: i32) -> String {
    let end = weir(config, arguments).await;
    assert_eq!(end.code, Some(code), "{end:?}");
    end.stdout + &end.stderr
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_folder_serves_and_a_copy_of_the_config_needs_its_own_ledger() {
    let (project, config) = init("file").await;
    says(
        &expect(&config, &["check"], 0).await,
        &["grant: { folders: { /out: ./out } }"],
    );
    project.crash_at("sink.commit.before").await;
    project.run(0).await;

    let copy = project.write(
        "copy.yaml",
        fs::read_to_string(&config)
            .unwrap()
            .replace("./out", "other"),
    );
    says(&expect(&copy, &["run"], 3).await, &["other does not exist"]);
    project.folder("other");
    says(
        &expect(&copy, &["run"], 3).await,
        &["belongs to", "weir.yaml"],
    );
    edit(&copy, "pipelines:", "ledger: sqlite://copy.db\npipelines:");
    says(&expect(&copy, &["run"], 5).await, &["earlier-run"]);
    weir_tests::host::answer(&copy, "load").await;
    expect(&copy, &["run"], 0).await;
    for folder in ["out", "other"] {
        let mut shown = Records::default();
        shown.add_folder(&project.join(folder), Some("id,note".as_ref()));
        assert_eq!(shown.len(), 2, "{folder}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_in_place_of_a_pipeline_and_the_reverse_get_a_tip() {
    let (project, config) = init("file").await;
    let status = expect(&config, &["status", "weir.yaml"], 2).await;
    says(&status, &["write `--config weir.yaml`"]);
    let mut run = std::process::Command::new(paths::binary("weir"));
    let end = run
        .args(["run", "orders"])
        .current_dir(project.path())
        .output()
        .unwrap();
    says(
        &String::from_utf8_lossy(&end.stderr),
        &["weir run --pipeline orders"],
    );
    expect(&config, &["run", "--pipeline", "orders"], 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_written_grant_or_a_plugin_from_a_file_gets_nothing_by_itself() {
    let (project, config) = init("http").await;
    says(&expect(&config, &["check"], 8).await, &["keys_kept"]);
    edit(&config, "config:\n", "config:\n          keys_kept: 24h\n");
    let line = r#"grant: { http: ["api.example.com:443"] }"#;
    for (grant, code) in [("{}", 3), ("{ http: ['api.example.com:80'] }", 8)] {
        let other = project.write(
            "other.yaml",
            format!(
                "{}        grant: {grant}\n",
                fs::read_to_string(&config).unwrap()
            ),
        );
        says(
            &expect(&other, &["check"], code).await,
            &["config-grant-missing", line],
        );
    }
    fs::copy(
        paths::plugins().join("http.wasm"),
        project.folder("plugins").join("http.wasm"),
    )
    .unwrap();
    says(
        &expect(&config, &["check"], 3).await,
        &["config-grant-missing", line],
    );
    edit(
        &config,
        "plugin: http",
        &format!("plugin: http\n        {line}"),
    );
    expect(&config, &["check"], 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redirect_leads_to_no_second_server() {
    let ((project, config), named, second) =
        (init("doris").await, Webhook::start(), Webhook::start());
    let place = second.url("/api/shop/orders/_stream_load");
    named.reply(move |_, _| Reply::Answer(307, vec![("location", place.clone())], String::new()));
    edit(&config, "localhost:8030", &named.address);
    edit(&config, BACK_END, "");
    // The server describes no table.
    edit(&config, "create: true", "unchecked: true");
    Host::start(&project.join("weir.yaml"), &[])
        .says(&format!(
            r#"add `grant: {{ http: ["{}", "{}"] }}`"#,
            named.address, second.address
        ))
        .await;
    assert!(second.requests().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_corrected_address_works_after_a_kill() {
    let ((_project, config), server) = (init("doris").await, Webhook::start());
    edit(&config, "localhost:8030", "127.0.0.1:1");
    edit(&config, BACK_END, "");
    let mut host = Host::start(&config, &[]);
    host.says("127.0.0.1:1 cannot be reached").await;
    assert!(host.kill().await);
    edit(&config, "127.0.0.1:1", &server.address);
    let mut host = Host::start(&config, &[]);
    host.runs_until("the server is asked", async || {
        !server.requests().is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plugin_without_hints_is_owed_nothing_at_a_dead_address() {
    let project = Project::default();
    let sink =
        "plugin: profile, config: { target: 'db://127.0.0.1:1' }, grant: { tcp: ['127.0.0.1:1'] }";
    let config = project.config(
        &paths::test_guests(),
        &format!(
            "a: {{ source: {{ file: {{ path: weir.yaml }} }}, sinks: {{ out: {{ {sink} }} }} }}"
        ),
    );
    let host = Host::start(&config, &[]);
    host.says("127.0.0.1:1 cannot be reached").await;
    assert!(!host.read_log().contains("generation raised"));
}

mod with_all_plugins {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_kafka_sink_reaches_its_issuer_as_it_does_a_broker() {
        let (_project, config) = init("kafka").await;
        let login = "sasl: { mechanism: OAUTHBEARER, token_url: 'https://localhost/token', \
                     client_id: a, client_secret: bcdefgh }";
        edit(
            &config,
            "topic: copy",
            &format!("topic: copy\n          {login}"),
        );
        says(
            &expect(&config, &["check"], 0).await,
            &[r#"grant: { tcp: ["localhost:9092", "localhost:443"] }"#],
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_sink_passes_the_check_and_reaches_what_it_names() {
        for (sink, grant) in [
            ("clickhouse", r#"http: ["localhost:8123"]"#),
            ("doris", r#"http: ["localhost:8030", "localhost:8040"]"#),
            (
                "doris-decoupled",
                r#"http: ["localhost:8030", "localhost:8040"]"#,
            ),
            ("iceberg", r#"http: ["localhost:8181", "localhost:9000"]"#),
            ("kafka", r#"tcp: ["localhost:9092"]"#),
            ("mysql", r#"tcp: ["localhost:3306"]"#),
            ("postgres", r#"tcp: ["localhost:5432"]"#),
            (
                "s3",
                r#"http: ["your-bucket.s3.eu-west-1.amazonaws.com:443"]"#,
            ),
        ] {
            let (project, of_file) = init(sink).await;
            let of_topic = project.join("topic.yaml");
            expect(
                &of_topic,
                &[
                    "init",
                    "--from",
                    "kafka://127.0.0.1:9/shop.orders",
                    "--to",
                    sink,
                ],
                0,
            )
            .await;
            // A job for Doris also has the keys for a new table on one node.
            assert!(
                fs::read_to_string(&of_topic).unwrap().lines().count()
                    <= if sink.starts_with("doris") { 17 } else { 12 }
            );
            for config in [of_file, of_topic] {
                project.write("secret", "a-secret");
                let variables = ["DB_PASSWORD", "CLICKHOUSE_PASSWORD", "HOME"];
                fs::write(
                    &config,
                    variables
                        .iter()
                        .fold(fs::read_to_string(&config).unwrap(), |text, name| {
                            text.replace(name, "file:secret")
                        }),
                )
                .unwrap();
                says(
                    &expect(&config, &["check"], 0).await,
                    &[&format!("`grant: {{ {grant} }}")],
                );
            }
        }
    }
}

mod on_postgres {
    use weir_tests::database::{Database, PREPARED_SLOTS};
    use weir_tests::postgres::Server;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_stock_server_gets_staging_which_settles_after_its_setting_has_changed() {
        let ((project, config), mut server) = (init("postgres").await, Server::start());
        let db = Database::on(&server);
        db.sql("create table orders (id int, note text)");
        let (keys, address) = db.config(&json!({}));
        let [user, password] = ["user", "password"].map(|key| keys[key].as_str().unwrap());
        let password: String = password
            .bytes()
            .map(|byte| format!("%{byte:02X}"))
            .collect();
        edit(
            &config,
            "loader:${DB_PASSWORD}@localhost/shop",
            &format!("{user}:{password}@{address}/{user}"),
        );
        assert_eq!(fs::read_to_string(&config).unwrap().lines().count(), 12);

        db.admin("create publication everything for all tables");
        says(
            &expect(&config, &["check", "--connect"], 8).await,
            &["max_prepared_transactions is 0"],
        );
        db.admin("drop publication everything");
        project.crash_at("sink.commit.before").await;
        assert_eq!(db.staged().len(), 1);
        db.admin(&format!("alter system set {PREPARED_SLOTS}"));
        server.crash();
        db.recover(&mut server);
        says(&project.run(0).await, &["uses `mode: staged`"]);
        assert_eq!((db.count("orders"), db.unfinished()), (2, 0));
    }
}

mod on_s3 {
    use weir_tests::kafka::{Kafka, Record};
    use weir_tests::s3::{ACCESS_KEY, SECRET_KEY, Store, credentials_file};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_topic_reaches_a_bucket_in_twelve_lines_with_a_secret_file() {
        let (project, kafka, bucket) = (Project::default(), Kafka::shared(), Store::MinIo.bucket());
        let (config, topic, place) = (
            project.join("weir.yaml"),
            kafka.topic(1),
            bucket.config("lake"),
        );
        kafka.write(&topic, ["{}", "{}"].map(Record::of));
        expect(
            &config,
            &[
                "init",
                "--from",
                &format!(
                    "kafka://{}/{topic}?format=json&follow=false",
                    kafka.brokers.join(",")
                ),
                "--to",
                "s3",
            ],
            0,
        )
        .await;
        project.write("keys", credentials_file(ACCESS_KEY, SECRET_KEY));
        edit(&config, "s3://your-bucket", place["url"].as_str().unwrap());
        edit(
            &config,
            "region: eu-west-1",
            &format!("endpoint: {}", place["endpoint"]),
        );
        edit(&config, "${HOME}/.aws/credentials", "./keys");
        let text = fs::read_to_string(&config).unwrap();
        assert!(
            text.lines().count() == 12 && !text.contains(['{', '[']),
            "{text}"
        );
        says(&expect(&config, &["check"], 0).await, &["it reads ./keys"]);
        project.run(0).await;
        let files = bucket
            .keys("lake/")
            .into_iter()
            .filter(|key| !key.contains("_weir"));
        assert_eq!(
            files
                .flat_map(|key| bucket.get(&key).unwrap())
                .collect::<Vec<_>>(),
            b"{}\n{}\n"
        );
    }
}
