//! `tests/data/upgrade-0.4.0/write.sh` created the data, and says where each host died.

use std::collections::BTreeMap;
use std::fs;

use serde_json::json;
use weir_tests::host::{says, weir};
use weir_tests::paths;
use weir_tests::postgres::Server;
use weir_tests::project::Project;
use weir_tests::webhook::Webhook;

use super::left::{Left, files, sorted_lines};
use super::unfinished::{all_requests, finish_replay, finish_split, port, records, unpack};

const VERSION: &str = "0.4.0";

/// The config now has another type, so only the spool knows the old one. A test plugin takes the
/// place of the sink in Go.
#[tokio::test(flavor = "multi_thread")]
async fn a_spool_keeps_its_schemas() {
    let same_target = "    same_target: [{ was: 'folder:/out', now: 'folder /out' }]\n    sinks:";
    let values = [
        ("decimal(10,2)", "double"),
        ("directory: /out", "directory: /out, logs_columns: true"),
        ("    sinks:", same_target),
    ];
    let left = Left::unpack(VERSION, "spool", &values);
    let plugin = paths::test_guests().join("faithless-deferred.wasm");
    fs::copy(plugin, left.project.folder("plugins").join("in-go.wasm")).unwrap();
    says(
        &left.finish().await,
        &["column price: decimal(10,2)", "column price: double"],
    );
    assert_eq!(left.visible("out"), left.input());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_part_stays_split() {
    finish_split(VERSION, None, false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_keeps_that_split() {
    finish_split(VERSION, None, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_half_done_replay_delivers_each_letter_once() {
    finish_replay(VERSION, None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn letters_that_no_ledger_knows_are_replayed_by_their_columns() {
    let left = unpack(VERSION, "replay", None, "");
    let fresh = Project::default();
    for folder in ["in", "out"] {
        fresh.folder(folder);
    }
    fs::rename(left.project.join("rejected"), fresh.join("rejected")).unwrap();
    fresh.write("in/orders.csv", "id,shop\n");
    let config = fresh.write("weir.yaml", fs::read(&left.config).unwrap());
    fresh.run(0).await;
    let end = weir(&config, &["replay", "p"]).await;
    assert_eq!(end.code, Some(0), "{}", end.stderr);
    let mut refused = left.expected("out");
    refused.retain(|row| row.split(',').next().unwrap().parse::<u32>().unwrap() % 6 == 0);
    assert_eq!(sorted_lines(files(&fresh.join("out"))), refused);
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_split_part_stays_split() {
        finish_split(VERSION, Some(&Server::start()), false).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_half_done_replay_delivers_each_letter_once() {
        finish_replay(VERSION, Some(&Server::start())).await;
    }
}

mod with_parquet {
    use weir_tests::kafka::Kafka;
    use weir_tests::parquet::Place;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn open_windows_keep_their_schemas() {
        let webhook = Webhook::start();
        let left = Left::unpack(
            VERSION,
            "schemas",
            &[("PORT", port(&webhook.address)), ("BROKER", "127.0.0.1:1")],
        );
        // Without a broker, the host only settles.
        let log = left.run(async || true).await;
        assert!(
            !log.contains("reads its records from the source again"),
            "{log}"
        );
        let kafka = Kafka::start(&[]);
        left.restore_broker(&kafka);
        weir_tests::pipeline::edit(
            &left.config,
            "[\"127.0.0.1:1\"]",
            &format!("{:?}", kafka.brokers),
        );
        let end = weir(&left.config, &["close", "p"]).await;
        assert_eq!(end.code, Some(0), "{}", end.stderr);
        let [found, expected] = ["out", "expected/out"]
            .map(|folder| Place::folder(&left.project.join(folder)).table("pyarrow"));
        assert!(
            found
                .columns
                .contains(&("z".to_owned(), "date32[day]".to_owned())),
            "{:?}",
            found.columns
        );
        assert_eq!(
            (found.columns, found.rows),
            (expected.columns, expected.rows)
        );
        assert_eq!(
            records(&all_requests(&left, &webhook)),
            records(&left.requests("expected/requests"))
        );
    }
}

mod with_vrl {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn records_behind_a_step_keep_their_ids() {
        let left = Left::unpack(VERSION, "keyed", &[]);
        for plugin in [
            paths::steps().join("vrl.wasm"),
            paths::test_guests().join("faithless-keyed.wasm"),
        ] {
            std::os::unix::fs::symlink(
                &plugin,
                left.project
                    .folder("plugins")
                    .join(plugin.file_name().unwrap()),
            )
            .unwrap();
        }
        left.project.run(0).await;
        let [found, expected] = ["out", "expected/out"].map(|folder| {
            let files = files(&left.project.join(folder));
            BTreeMap::from_iter(files.iter().map(|file| {
                (
                    file.file_name().unwrap().to_owned(),
                    fs::read_to_string(file).unwrap(),
                )
            }))
        });
        assert_eq!((found.len(), found), (400, expected));
    }
}

mod on_mysql {
    #[tokio::test(flavor = "multi_thread")]
    async fn the_rows_in_lasting_staging_tables_are_committed() {
        let rows_of = |tables: Vec<String>| {
            Vec::from_iter(tables.iter().map(|table| format!("select 1 from {table}")))
                .join(" union ")
        };
        crate::upgrade::from_0_3_0::on_mysql::finish(super::VERSION, rows_of).await;
    }
}

mod on_iceberg {
    use weir_tests::iceberg::{Catalog, Table};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_prepared_transaction_commits_once_by_its_marks() {
        let catalog = Catalog::shared();
        let left = Left::unpack(
            VERSION,
            "iceberg",
            &[
                ("PORT", port(&catalog.url)),
                ("STORE", &catalog.bucket.endpoint),
            ],
        );
        let bucket = left.project.join("bucket");
        for file in files(&bucket) {
            catalog.bucket.put(
                file.strip_prefix(&bucket).unwrap().to_str().unwrap(),
                fs::read(&file).unwrap(),
            );
        }
        let location = fs::read_to_string(left.project.join("metadata-location")).unwrap();
        catalog.ask(
            "POST",
            "/shop/register",
            &json!({ "name": "released", "metadata-location": location }),
        );
        let table = Table {
            name: "released".to_owned(),
            ..catalog.table(&json!({ "table": "shop.released" }))
        };
        // Without the snapshots, only the marks know the earlier commits.
        table.java("compact expire");
        let decided: Vec<_> = table
            .files()
            .into_iter()
            .filter(|key| key.contains("-e4-"))
            .collect();
        assert_eq!(decided.len(), 3);

        left.finish().await;
        assert_eq!(table.agreed_ids(0), Vec::from_iter(1..=600));
        let orphans = table.java("orphans").concat();
        assert!(
            decided
                .iter()
                .all(|key| table.files().contains(key) && !orphans.contains(key)),
            "a repair has replaced a file"
        );
    }
}

mod on_flink {
    use weir_tests::flink::Cluster;
    use weir_tests::flink::commands::outcome;
    use weir_tests::kafka::{Kafka, Record};

    use super::*;

    /// The new changes have older timestamps, so their versions count on from the stored ones.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_change_stream_goes_on_at_the_versions_of_its_savepoint() {
        let kafka = Kafka::start(&[]);
        let left = Left::unpack(VERSION, "flink", &[("BROKER", &kafka.brokers[0])]);
        left.restore_broker(&kafka);
        let change = |id: i32| Record {
            partition: id % 2,
            key: Some(json!({ "id": id }).to_string()),
            ..Record::of(json!({ "id": id }))
        };
        kafka.write("orders", (0..10).map(change));
        let cluster = Cluster::of(&left.project, 1, 2).unwrap();
        let savepoint = left.project.join("savepoint");
        // The savepoint names the folder in which it was made. Each run must have a register of its
        // own.
        let register = format!(
            "--option=register=file://{}",
            left.project.join("checkpoints/weir").display()
        );
        let job = outcome(
            cluster
                .submit(&left.project)
                .args(["--parallelism=2", &register, "--savepoint"])
                .arg(savepoint),
        )
        .unwrap();
        cluster
            .until("the new changes arrive", || {
                Ok((left.visible("out").len() >= 610).then_some(()))
            })
            .unwrap();
        cluster.stop(&job, false).unwrap();

        let alone = Project::default();
        let out = alone.folder("out");
        alone.write(
            "weir.yaml",
            fs::read_to_string(&left.config)
                .unwrap()
                .replace("follow: true", "follow: false"),
        );
        alone.run(0).await;
        assert_eq!(left.visible("out"), sorted_lines(files(&out)));
    }
}
