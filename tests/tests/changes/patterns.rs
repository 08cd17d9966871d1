//! `each` with a pattern of topics.

use std::path::PathBuf;

use serde_json::json;
use weir_tests::changes::recorded;
use weir_tests::database::Database;
use weir_tests::host::{Host, says, weir};
use weir_tests::kafka::{Kafka, Record, unique_name};
use weir_tests::project::Project;
use weir_tests::{doris, paths};

use crate::end_to_end::admin::{get, serve_admin};

/// Topics with a common prefix, and the pipeline `shop`, which appends each to its own table.
struct Prefixed {
    prefix: String,
    db: Database,
    project: Project,
}

impl Prefixed {
    fn new() -> Self {
        Self {
            prefix: unique_name(),
            db: Database::default(),
            project: Project::default(),
        }
    }

    fn create(&self, name: &str, id: u32) {
        Kafka::shared().create(&format!("{}.{name}", self.prefix), 1, &[]);
        self.send(name, id);
    }

    fn send(&self, name: &str, id: u32) {
        Kafka::shared().write(
            &format!("{}.{name}", self.prefix),
            [Record::of(json!({ "id": id }))],
        );
    }

    /// `@` in `each` and in the keys of the source stands for the prefix.
    fn configure(&self, each: &str, source: &str) -> PathBuf {
        let sink = self
            .db
            .sink(&json!({ "table": "${each.lower}", "create": true, "mode": "prepared" }));
        self.configure_with(each, source, &sink)
    }

    fn configure_with(&self, each: &str, source: &str, sink: &str) -> PathBuf {
        let source = Kafka::shared().source(&format!("format: json, discover_every: 1s, {source}"));
        let pipeline = format!(
            "shop: {{ each: {each}, source: {{ {source} }}, types: {{ id: long }}, checkpoint: {{ \
             interval: 100ms }}, sinks: {{ db: {{ {sink} }} }} }}"
        );
        self.project
            .config(&paths::plugins(), &pipeline.replace('@', &self.prefix))
    }

    fn ids(&self, table: &str) -> Vec<String> {
        let exists = self
            .db
            .count(&format!("pg_tables where tablename = '{table}'"))
            > 0;
        if exists {
            self.db
                .admin(&format!("select id from {table} order by id"))
        } else {
            Vec::new()
        }
    }

    async fn pipelines(&self) -> Vec<String> {
        let status = weir(&self.project.join("weir.yaml"), &["status", "--json"])
            .await
            .json();
        status["pipelines"]
            .as_object()
            .unwrap()
            .keys()
            .cloned()
            .collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_host_gives_each_new_topic_its_table() {
    let topics = Prefixed::new();
    let config = topics.configure("{ pattern: '@.*', except: [audit] }", "");
    assert_eq!(weir(&config, &["check"]).await.code, Some(0));
    let mut host = Host::start(&config, &[]);
    host.says("no Kafka topic matches").await;
    for (name, id) in [("audit", 1), ("items", 2), ("stock", 3)] {
        topics.create(name, id);
    }
    host.runs_until("both tables appear", async || {
        topics.ids("items") == ["2"] && topics.ids("stock") == ["3"]
    })
    .await;
    // The sources are idle now, and one of them asks for the end offsets of both.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    topics.send("items", 4);
    topics.send("stock", 5);
    host.runs_until("idle pipelines wake", async || {
        topics.ids("items").len() + topics.ids("stock").len() == 4
    })
    .await;
    assert_eq!(topics.pipelines().await, ["shop-items", "shop-stock"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_looks_for_topics_each_second_still_notices_a_changed_file() {
    let topics = Prefixed::new();
    topics.create("audit", 1);
    let config = topics.configure("{ pattern: '@.*', except: [audit] }", "");
    let mut host = Host::start(&config, &["--watch"]);
    host.says("no Kafka topic matches").await;
    topics.configure("'@.*'", "");
    host.runs_until("the table appears", async || topics.ids("audit") == ["1"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_from_a_list_to_a_pattern_keeps_names_and_positions() {
    let topics = Prefixed::new();
    let source = "topics: ['@.${each}'], follow: false";
    topics.create("Items", 1);
    topics.configure("[Items]", source);
    topics.project.run(0).await;
    topics.send("Items", 2);
    let long = ["a", "b"].map(|end| format!("{}{end}", "x".repeat(60)));
    topics.create(&long[0], 3);
    topics.create(&long[1], 4);
    topics.configure("'@.*'", source);
    topics.project.run(0).await;
    assert_eq!(
        [
            topics.ids("items"),
            topics.ids(&long[0]),
            topics.ids(&long[1])
        ],
        [&["1", "2"][..], &["3"], &["4"]]
    );
    let pipelines = topics.pipelines().await;
    assert_eq!((pipelines.len(), pipelines[0].as_str()), (3, "shop-items"));

    topics.create("items", 5);
    says(
        &topics.project.run(5).await,
        &["differs from Items only in case", "each.overrides"],
    );
    topics.configure(
        "{ pattern: '@.*', overrides: { items: { sinks: { db: { config: { table: other } } } } } }",
        source,
    );
    topics.project.run(0).await;
    assert_eq!(
        [topics.ids("items"), topics.ids("other")],
        [&["1", "2"][..], &["5"]]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_name_of_a_pattern_stands_for_all_its_copies_also_for_later_ones() {
    let topics = Prefixed::new();
    topics.create("items", 1);
    topics.create("stock", 2);
    let config = topics.configure("'@.*'", "");
    let command = async |arguments: &[&str]| {
        let end = weir(&config, arguments).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        end.stdout + &end.stderr
    };
    let all = || {
        ["items", "stock", "later"]
            .map(|it| topics.ids(it))
            .concat()
    };
    let mut host = Host::start(&config, &["--pipeline", "shop"]);
    host.runs_until("both tables appear", async || all() == ["1", "2"])
        .await;
    command(&["pause", "shop"]).await;
    topics.send("items", 3);
    topics.create("later", 4);
    host.says("the pipeline is paused pipeline=shop-later")
        .await;
    says(
        &command(&["resume", "shop-items"]).await,
        &["stays paused", "`weir resume shop`"],
    );
    assert!(host.kill().await);

    let mut host = Host::start_as("second", &config, &[], &[]);
    host.says("the pipeline is paused pipeline=shop-later")
        .await;
    says(
        &command(&["status", "shop"]).await,
        &["shop-items  paused", "shop-stock  paused"],
    );
    says(
        &command(&["offsets", "shop"]).await,
        &[
            "shop-items: the total lag is 1",
            "shop-stock: the total lag is 0",
        ],
    );
    assert_eq!(all(), ["1", "2"]);
    command(&["resume", "shop"]).await;
    host.runs_until("all rows appear", async || all() == ["1", "3", "2", "4"])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_cannot_have_a_pipeline_is_one_stopped_copy_until_it_is_left_out() {
    let topics = Prefixed::new();
    let out = topics.project.folder("out");
    let long = "x".repeat(130);
    let names = Vec::from_iter((0..11).map(|number| format!("t{number}")));
    for name in names
        .iter()
        .map(String::as_str)
        .chain([&*long, "Twin", "twin"])
    {
        topics.create(name, 1);
    }
    let configure = |except: &str| {
        let each = format!("{{ pattern: '@.*', except: [{except}] }}");
        let sink = "plugin: file, config: { directory: /out, prefix: '${each}' }, grant: { \
                    folders: { /out: ./out } }";
        let config = topics.configure_with(&each, "", sink);
        serve_admin(&config);
        config
    };
    let config = configure("");
    let mut host = Host::start(&config, &[]);
    let admin = host.admin().await;
    let files = || {
        let all = out.read_dir().unwrap().map(|it| it.unwrap().file_name());
        all.filter(|it| !it.to_string_lossy().starts_with('.'))
            .count()
    };
    host.runs_until("the other topics arrive", async || files() == 11)
        .await;
    let (status, health) = get(&admin, "/health");
    assert_eq!(status, 503);
    says(
        &health,
        &[&long, "differs from Twin only in case", "each.except"],
    );
    host.runs_until("the status sums the copies up", async || {
        let status = weir(&config, &["status"]).await;
        let has = |text| status.stderr.contains(text);
        has("shop: 11 running") && has("shop-twin: stopped") && !status.stdout.contains("shop-t1")
    })
    .await;

    configure(&format!("{long}, Twin"));
    says(
        &weir(&config, &["reload"]).await.stderr,
        &["added shop-twin"],
    );
    host.runs_until("the twin arrives", async || files() == 12)
        .await;
    assert_eq!(get(&admin, "/health").0, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_whose_topic_is_gone_still_commits() {
    let topics = Prefixed::new();
    topics.create("items", 1);
    let config = topics.configure("'@.*'", "");
    topics.project.crash_at("sink.commit.before").await;
    Kafka::shared().delete(&format!("{}.items", topics.prefix));
    let _host = Host::start(&config, &[]);
    weir_tests::host::eventually("the row is committed", async || {
        topics.ids("items") == ["1"]
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_never_matches_its_own_output() {
    let topics = Prefixed::new();
    topics.create("items", 1);
    let copy = Kafka::shared().create(&format!("{}.items.copy", topics.prefix), 1, &[]);
    topics.configure_with(
        "'@.*'",
        "follow: false",
        &Kafka::shared().sink("topic: '@.${each}.copy'"),
    );
    for _ in 0..2 {
        topics.project.run(0).await;
    }
    assert_eq!(Kafka::shared().values(&copy), [r#"{"id":1}"#]);
    assert_eq!(topics.pipelines().await, ["shop-items"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn init_writes_the_job_for_a_debezium_prefix() {
    let (prefix, project) = (unique_name(), Project::default());
    let mut doris = doris::Table::emulated("doris", &json!({}));
    let topic = Kafka::shared().create(&format!("{prefix}.public.stock"), 1, &[]);
    Kafka::shared().write_bytes(&topic, recorded("json-with-schema.jsonl", "stock"));
    let from = format!(
        "kafka://{}/{prefix}.*?follow=false",
        Kafka::shared().brokers[0]
    );
    let to = format!("doris://root@{}/shop", doris.servers[0]);
    let config = project.join("weir.yaml");
    let written = weir(&config, &["init", "--from", &from, "--to", &to]).await;
    assert_eq!(written.code, Some(0), "{}", written.stderr);
    says(
        &std::fs::read_to_string(&config).unwrap(),
        &[&format!("{prefix}.public.*"), "${each}"],
    );
    project.run(0).await;
    doris.name = "stock".to_owned();
    assert_eq!(doris.rows().len(), super::examples::STOCK.len());
}
