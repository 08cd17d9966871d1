//! `tests/data/upgrade-0.6.0/write.sh` created the data, and says where each host died.

use serde_json::Value;
use tokio::task::block_in_place;
use weir_tests::emulator::Emulator;
use weir_tests::host::{says, weir};
use weir_tests::paths;
use weir_tests::pipeline::edit;
use weir_tests::postgres::Server;
use weir_tests::project::Project;
use weir_tests::webhook::Webhook;
use weir_tests::worker::{Prepared, Worker};

use super::left::{Left, bring_up_to_now, sorted_lines};
use super::unfinished::{finish_replay, finish_split, unpack};

const VERSION: &str = "0.6.0";

#[tokio::test(flavor = "multi_thread")]
async fn an_archive_continues_within_its_member() {
    for loses_transactions in [false, true] {
        let left = unpack(VERSION, "zip", None, "");
        if loses_transactions {
            left.lose_transactions().await;
        }
        let log = left.finish().await;
        assert_eq!(left.visible("out"), left.input(), "{log}");
    }
}

async fn resume(server: Option<&Server>) {
    let left = unpack(VERSION, "pause", server, "");
    let status = weir(&left.config, &["status"]).await;
    says(&status.stdout, &["paused"]);
    let delivered = left.visible("out");
    assert!((250..500).contains(&delivered.len()), "{}", delivered.len());
    let mut host = weir_tests::host::Host::start(&left.config, &[]);
    host.says("paused").await;
    host.kill().await;
    assert_eq!(left.visible("out"), delivered);
    let end = weir(&left.config, &["resume", "p"]).await;
    assert_eq!(end.code, Some(0), "{}", end.stderr);
    let log = left.project.run(0).await;
    assert_eq!(left.visible("out"), left.input(), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_pipeline_stays_paused_until_it_is_resumed() {
    resume(None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_split_part_stays_split_also_in_a_repair() {
    finish_split(VERSION, None, false).await;
    finish_split(VERSION, None, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_half_done_replay_delivers_each_letter_once() {
    finish_replay(VERSION, None).await;
}

/// Starts the emulator on the archive's data. With `loses_transactions`, it aborts what is prepared.
async fn start_doris(left: &Left, loses_transactions: bool) -> Emulator {
    bring_up_to_now(&left.project.join("doris/journal.jsonl"));
    let doris = Emulator::start(&left.project.join("doris")).await;
    edit(&left.config, "http://FRONT", &doris.fe());
    edit(&left.config, "BACK", &doris.be().to_string());
    assert_ne!(doris.prepared_labels().await.len(), 0);
    if loses_transactions {
        doris.abort_prepared_by_hand("shop", |_| true).await;
    }
    doris
}

fn rows(doris: &Emulator, table: &str) -> Vec<Value> {
    let rows = block_in_place(|| doris.client.rows("shop", table)).unwrap();
    let mut rows = Vec::from_iter(rows.iter().map(|row| row.parse::<Value>().unwrap()));
    rows.sort_by_key(|row| row["id"].as_u64());
    rows
}

/// Today's checks reject these records, but the repair must write what the lost transaction held.
#[tokio::test(flavor = "multi_thread")]
async fn a_repair_accepts_the_values_that_were_not_checked() {
    let left = Left::unpack(VERSION, "unchecked", &[]);
    let doris = start_doris(&left, true).await;
    let log = left.finish().await;
    says(&log, &["its records have to be read again"]);
    let ids = rows(&doris, "orders")
        .into_iter()
        .map(|row| row["id"].clone());
    assert_eq!(Vec::from_iter(ids), Vec::from_iter(1..=600), "{log}");
}

#[test]
fn a_worker_sends_the_spool_of_a_flink_checkpoint_once() {
    let project = Project::unpack(&paths::released(VERSION, "worker.tar.gz"));
    let prepared = Prepared {
        part: 0,
        format: weir_records::sink::PARTS_FORMAT.to_owned(),
        handle: std::fs::read(project.join("handle")).unwrap(),
        records: 600,
    };
    let webhook = Webhook::start();
    let url = webhook.url("/orders");
    let options = [
        ("plugin", "http"),
        ("format", "json"),
        ("config.url", &url),
        ("config.accept_duplicates", "true"),
    ];
    for _ in 0..2 {
        let mut worker = Worker::start(project.path());
        worker.open(true, &options).unwrap();
        assert!(worker.commit(1, &prepared).unwrap() <= 1);
    }
    let bodies = String::from_iter(webhook.stored().iter().map(|request| request.text()));
    assert_eq!(
        sorted_lines([project.write("sent", bodies)]),
        sorted_lines([project.join("in/orders.jsonl")])
    );
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_paused_pipeline_stays_paused_until_it_is_resumed() {
        resume(Some(&Server::start())).await;
    }
}

mod on_kafka {
    use weir_tests::kafka::Kafka;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn routed_tables_keep_their_schema_histories() {
        let kafka = Kafka::start(&[]);
        for loses_transactions in [false, true] {
            let left = Left::unpack(VERSION, "routed", &[("BROKER", &kafka.brokers[0])]);
            left.restore_broker(&kafka);
            let doris = start_doris(&left, loses_transactions).await;
            let log = left.finish().await;
            let mut found = [rows(&doris, "t0"), rows(&doris, "t1")].concat();
            found.sort_by_key(|row| row["id"].as_u64());
            let source = std::fs::read_to_string(left.project.join("in/orders.jsonl")).unwrap();
            assert_eq!(found.len(), 600, "{log}");
            for (row, line) in found.iter().zip(source.lines()) {
                let order: Value = line.parse().unwrap();
                for (field, after_id) in [("id", 0), ("shop", 0), ("note", 150), ("at", 500)] {
                    let has_field = order["id"].as_u64() > Some(after_id);
                    let expected = if has_field {
                        &order[field]
                    } else {
                        &Value::Null
                    };
                    assert_eq!(&row[field], expected, "{row}");
                }
            }
            let migration = weir(&left.config, &["migration", "p"]).await;
            says(&migration.stderr, &["no migration waits", "no difference"]);
        }
    }
}
