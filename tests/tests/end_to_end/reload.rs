//! SIGHUP reads the configuration again.

use std::time::Duration;

use weir_tests::host::{Host, eventually, says, signal, weir};
use weir_tests::moments::Moments;
use weir_tests::pipeline::edit;

use crate::end_to_end::admin::{get, metric, serve_admin};
use crate::end_to_end::fixture::Orders;

const PIPELINES: &str = "pipelines:\n";
const WITH_SECOND: &str = "pipelines:\n  second: { source: { generate: { rate: 100 } }, sinks: { \
                           files: { plugin: file, config: { directory: /out, prefix: second }, \
                           grant: { folders: { /out: ./second } } } } }\n";

/// A pipeline that runs until a test lifts its rate.
async fn running() -> (Orders, Host) {
    let orders = Orders::new(200_000, ", rate: 1_000", "interval: 100ms").await;
    orders.project.folder("second");
    serve_admin(&orders.config);
    let host = Host::start(&orders.config, &[]);
    eventually("something is visible", async || orders.visible().await > 0).await;
    (orders, host)
}

async fn reload(orders: &Orders, host: &Host, (old, new): (&str, &str), answer: &str) {
    let before = host.read_log().len();
    edit(&orders.config, old, new);
    signal(host.pid(), "HUP");
    eventually(answer, async || host.read_log()[before..].contains(answer)).await;
}

async fn finish(orders: &Orders, host: Host) {
    reload(
        orders,
        &host,
        (", rate: 1_000", ""),
        r#"changed=["orders"]"#,
    )
    .await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

fn generations(host: &Host) -> usize {
    host.read_log()
        .matches("generation raised pipeline=orders")
        .count()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_is_added_and_removed_while_another_runs_undisturbed() {
    let (orders, host) = running().await;
    let admin = host.admin().await;
    reload(
        &orders,
        &host,
        (PIPELINES, WITH_SECOND),
        r#"added=["second"] changed=[]"#,
    )
    .await;
    eventually("it reads", async || {
        metric(&admin, r#"weir_records_read_total{pipeline="second"}"#) > Some(0.0)
    })
    .await;
    let checkpoint = weir(&orders.config, &["checkpoint", "second", "--admin", &admin]).await;
    assert_eq!(checkpoint.code, Some(0), "{checkpoint:?}");
    reload(
        &orders,
        &host,
        (WITH_SECOND, PIPELINES),
        r#"removed=["second"]"#,
    )
    .await;
    eventually("it is gone", async || {
        !get(&admin, "/api/v1/status").1.contains("second")
    })
    .await;
    assert_eq!(generations(&host), 1);
    finish(&orders, host).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_command_says_what_has_changed_or_why_the_reload_was_refused() {
    let (orders, mut host) = running().await;
    let reloads = async |code, parts: &[&str]| {
        let end = weir(&orders.config, &["reload"]).await;
        assert_eq!(end.code, Some(code), "{end:?}");
        says(&end.stderr, parts);
    };
    reloads(0, &["no pipeline has changed"]).await;
    edit(&orders.config, PIPELINES, WITH_SECOND);
    edit(&orders.config, "generate: { rate: 100 }", "generat: {}");
    reloads(3, &["reload-refused", "generat"]).await;
    edit(&orders.config, "generat: {}", "generate: { rate: 100 }");
    edit(&orders.config, "rate: 1_000", "rate: 2_000");
    reloads(0, &["added second; changed orders"]).await;
    assert!(host.kill().await);
    reloads(8, &["reload-not-made", "no host is running"]).await;
}

mod on_postgres {
    use serde_json::json;
    use weir_tests::database::Database;
    use weir_tests::project::Project;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_sink_that_does_not_open_ends_no_healthy_pipeline() {
        let (project, db) = (Project::default(), Database::default());
        db.sql("create table orders (id int)");
        project.write("1.jsonl", "{\"id\":1}\n");
        let keys = json!({ "table": "orders" });
        let config = project.quick_config(
            "file: { path: '*.jsonl', format: json, follow: true }",
            &db.sink(&keys),
            "",
        );
        let mut host = Host::start(&config, &[]);
        host.runs_until("the first row is visible", async || db.count("orders") == 1)
            .await;

        edit(
            &config,
            &db.config(&keys).0["password"].to_string(),
            "wrong",
        );
        signal(host.pid(), "HUP");
        host.says("reload-refused").await;
        // Only a writer needs the table, so a committer would open.
        let password = db.config(&keys).0["password"].to_string();
        edit(&config, "wrong", &password);
        edit(&config, r#""orders""#, r#""absent""#);
        let refused = weir(&config, &["reload"]).await;
        says(&refused.stderr, &["reload-refused", "absent"]);
        project.write("2.jsonl", "{\"id\":2}\n");
        host.runs_until("the second row is visible", async || {
            db.count("orders") == 2
        })
        .await;
        assert_eq!(generations(&host), 1);
    }
}

mod kills_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kills_in_the_middle_of_reloads_lose_and_double_nothing() {
        let (orders, mut host) = running().await;
        let mut moments = Moments::new("kills among reloads");
        for round in 0..8 {
            orders.lanes(2 + round % 2);
            signal(host.pid(), "HUP");
            tokio::time::sleep(moments.within(Duration::from_millis(150))).await;
            assert!(host.kill().await);
            let before = generations(&host);
            host = Host::start(&orders.config, &[]);
            eventually("the next host runs", async || generations(&host) > before).await;
        }
        finish(&orders, host).await;
    }
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_mistake_changes_nothing_and_the_log_names_what_needs_a_restart() {
        let (orders, host) = running().await;
        reload(
            &orders,
            &host,
            ("checkpoint:", "chekpoint:"),
            "config-unknown-key",
        )
        .await;
        edit(&orders.config, "chekpoint:", "lanes: 2\n    checkpoint:");
        reload(
            &orders,
            &host,
            ("weir.db", "other.db"),
            "a change of `ledger` needs a restart",
        )
        .await;
        assert_eq!(
            (
                host.read_log().matches("reload-refused").count(),
                generations(&host)
            ),
            (2, 1)
        );
        edit(&orders.config, "other.db", "weir.db");
        reload(
            &orders,
            &host,
            ("127.0.0.1:0", "127.0.0.2:0"),
            "a change of `admin` needs a restart",
        )
        .await;
        eventually("the other change is applied", async || {
            generations(&host) == 2
        })
        .await;
        finish(&orders, host).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_pipeline_that_is_removed_while_it_owes_commits_shows_as_stopped_until_it_is_back() {
        let (orders, host) = running().await;
        let admin = host.admin().await;
        orders.emulator.fail_commits(true).await;
        eventually("two epochs wait", async || {
            orders.emulator.unfinished().await >= 2
        })
        .await;
        let whole = std::fs::read_to_string(&orders.config).unwrap();
        let without = format!("{}{WITH_SECOND}", whole.split_once(PIPELINES).unwrap().0);
        reload(&orders, &host, (&whole, &without), "unsettled-obligations").await;
        eventually("the host is unhealthy", async || {
            get(&admin, "/health").0 == 503
        })
        .await;
        orders.emulator.fail_commits(false).await;
        reload(&orders, &host, (&without, &whole), r#"added=["orders"]"#).await;
        finish(&orders, host).await;
    }
}
