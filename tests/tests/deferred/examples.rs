//! `examples/files-to-webhook` and `examples/files-to-clickhouse`.

use std::fs;

use serde_json::{Value, json};
use weir_tests::clickhouse::{self, ClickHouse};
use weir_tests::host::{says, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::{letters, orders, paths};

use super::fixture::{REPAIR, with_extension};

fn read(example: &str, file: &str) -> String {
    fs::read_to_string(paths::root().join("examples").join(example).join(file)).unwrap()
}

/// A copy of an example, with the address in the place of its variable.
fn copy(example: &str, variable: &str, address: &str) -> Project {
    let project = Project::default();
    project.write("orders.jsonl", read(example, "orders.jsonl"));
    edit(
        &project.write("weir.yaml", read(example, "weir.yaml")),
        &format!("${{{variable}}}"),
        address,
    );
    project
}

#[tokio::test(flavor = "multi_thread")]
async fn the_webhook_gets_wrapped_arrays_and_a_rejected_part_becomes_dead_letters() {
    let webhook = Webhook::start();
    webhook.reply(|_, request| {
        if request.text().contains("saw") {
            Reply::status(422, "no saws")
        } else {
            Reply::Accept
        }
    });
    let project = copy("files-to-webhook", "WEBHOOK", &webhook.address);
    project.write("token", "a-token\n");
    let refused = project.folder("refused");
    project.run(0).await;

    let lines = read("files-to-webhook", "orders.jsonl");
    let orders: Vec<Value> = lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let stored = webhook.stored();
    let bodies: Vec<Value> = stored
        .iter()
        .map(|request| serde_json::from_slice(&request.body).unwrap())
        .collect();
    assert_eq!(
        bodies,
        [
            json!({ "orders": orders[..2] }),
            json!({ "orders": orders[4..] })
        ]
    );
    assert_eq!(
        (
            stored[0].header("authorization"),
            stored[0].header("content-type")
        ),
        (Some("Bearer a-token"), Some("application/json"))
    );
    let rejected: Vec<Value> = letters::visible_in_folder(&refused)
        .iter()
        .map(|letter| serde_json::from_slice(&letter.value()).unwrap())
        .collect();
    assert_eq!(rejected, orders[2..4]);
}

mod on_clickhouse {
    use super::*;

    /// The example with an empty table.
    fn into_clickhouse(server: &ClickHouse) -> Project {
        server.sql("DROP TABLE IF EXISTS orders SYNC");
        server.sql(&read("files-to-clickhouse", "orders.sql"));
        let project = copy("files-to-clickhouse", "CLICKHOUSE", &server.address);
        project.write("password", format!("{}\n", clickhouse::PASSWORD));
        project
    }

    /// The same with the `http` sink.
    fn through_http(server: &ClickHouse) -> Project {
        let project = into_clickhouse(server);
        let keys = r#"/?async_insert=0&deduplicate_blocks_in_dependent_materialized_views=1&input_format_skip_unknown_fields=0&query=INSERT+INTO+orders+FORMAT+JSONEachRow", key: { query: insert_deduplication_token },
            keys_kept: 24h, max_records: 50, chunked: true, headers: { X-ClickHouse-User: weir, X-ClickHouse-Key: "${file:password}" }"#;
        edit(
            &project.join("weir.yaml"),
            r#"", table: orders, user: weir, password: "${file:password}""#,
            keys,
        );
        edit(
            &project.join("weir.yaml"),
            "plugin: clickhouse",
            "plugin: http",
        );
        project
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn clickhouse_drops_the_repeats_after_lost_answers_and_a_deleted_spool() {
        let server = ClickHouse::start();
        let project = through_http(&server);
        project.write("orders.jsonl", orders::lines(200).await);
        server.drop_answers(3);
        project.crash_at("sink.send.after:2").await;
        with_extension(project.path(), "spool")
            .iter()
            .for_each(|spool| fs::remove_file(spool).unwrap());
        says(&project.run(0).await, &[REPAIR, "broke"]);
        assert_eq!(
            server.sql("SELECT count(), uniqExact(id), max(id) FROM orders"),
            ["200\t200\t199"]
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn clickhouse_stores_nothing_of_an_interrupted_body_with_or_without_gzip() {
        let server = ClickHouse::start();
        for keys in ["gzip: true, chunked:", "gzip: false, chunked:"] {
            let project = through_http(&server);
            edit(&project.join("weir.yaml"), "chunked:", keys);
            project.write("orders.jsonl", orders::lines(200).await);
            server.cut_bodies(3);
            says(&project.run(0).await, &["broke"]);
            let counts = server.sql("SELECT count(), uniqExact(id) FROM orders");
            assert_eq!(counts, ["200\t200"], "{keys}");
        }
    }

    mod servers_long {
        use super::*;

        #[tokio::test(flavor = "multi_thread")]
        async fn clickhouse_gets_the_orders_once_if_its_table_has_the_window() {
            let server = ClickHouse::start();
            let project = into_clickhouse(&server);
            let check = weir(&project.join("weir.yaml"), &["check", "--connect"]).await;
            assert!(
                check.code == Some(0) && !format!("{check:?}").contains("duplicate"),
                "{check:?}"
            );
            project.crash_at("sink.send.after").await;
            project.run(0).await;
            assert_eq!(
                server.sql("SELECT id, product, price, created FROM orders ORDER BY id"),
                [
                    "1\tdrill\t347.72\t2024-01-01 09:00:00",
                    "2\tscrews, 4 mm\t0.05\t2024-01-31 23:30:00",
                    "3\tladder\t89\t2024-02-01 10:00:00"
                ]
            );

            let project = through_http(&server);
            server.sql("ALTER TABLE orders MODIFY SETTING non_replicated_deduplication_window = 0");
            project.crash_at("sink.send.after").await;
            project.run(0).await;
            assert_eq!(
                server.sql("SELECT count(), uniqExact(id) FROM orders"),
                ["6\t3"]
            );

            edit(
                &project.join("weir.yaml"),
                "{ query: insert_deduplication_token }",
                "{ header: Idempotency-Key }",
            );
            says(
                &format!(
                    "{:?}",
                    weir(&project.join("weir.yaml"), &["check", "--connect"]).await
                ),
                &[
                    "ClickHouse ignores this idempotency key",
                    "`plugin: clickhouse`",
                ],
            );
        }
    }
}
