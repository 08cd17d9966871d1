//! A thousand tables: routed from one input while the host is killed, and from a pattern of topics.

use std::time::Duration;

use serde_json::json;
use weir_tests::database::Database;
use weir_tests::host::{Host, advances_until, says};
use weir_tests::kafka::{Kafka, Record, unique_name};
use weir_tests::postgres::Server;
use weir_tests::{doris, paths};

use super::{Routed, STOPPED};

const RECORDS: u32 = 1_000_000;
const TABLES: u32 = 1_000;
const KEYS: &str = "route: { field: kind, max_tables: 1000 }, types: { id: long, kind: string }, \
                    checkpoint: { records: 250000, interval: 10m }, restart: { backoff: 10ms }";
/// In PostgreSQL, each table connects anew in each epoch, which adds up to minutes.
const PATIENCE: Duration = Duration::from_mins(20);

/// The records are mixed evenly among the tables that have appeared. The last table appears after a
/// fifth of the records.
fn table_of(id: u32) -> u32 {
    id % (1 + id / 200).min(TABLES)
}

fn send(routed: &Routed) {
    let names = Vec::from_iter((0..TABLES).map(|number| format!("t{number}")));
    let records = (0..RECORDS).map(|id| (id, names[table_of(id) as usize].as_str()));
    routed.send("1", &Vec::from_iter(records));
}

/// Routes all records through five kills. `ids` reads the ids of a table.
async fn check_through_kills(sink: &str, mut ids: impl FnMut(&str) -> Vec<String>) {
    let routed = Routed::new();
    send(&routed);
    routed.configure(sink, KEYS);
    let config = routed.0.join("weir.yaml");
    for point in [
        "ledger.raise-generation.after:3",
        "ledger.raise-generation.before:3",
        "sink.precommit.after:150",
        "sink.commit.after:500",
        "ledger.decide.after:1",
    ] {
        let end = Host::start_to_crash(&config, point)
            .wait_at_most(PATIENCE)
            .await;
        assert_eq!(end.code, None, "it did not get to {point}: {}", end.log);
    }
    let end = Host::start(&config, &[]).wait_at_most(PATIENCE).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let mut due = vec![Vec::new(); TABLES as usize];
    (0..RECORDS).for_each(|id| due[table_of(id) as usize].push(id));
    for (number, due) in due.iter().enumerate() {
        let found = ids(&format!("t{number}"));
        let mut found = Vec::from_iter(found.iter().map(|id| id.parse::<u32>().unwrap()));
        found.sort_unstable();
        assert!(found == *due, "t{number} has {} rows", found.len());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_million_records_reach_a_thousand_tables_in_doris() {
    let doris = doris::Table::emulated("doris", &json!({}));
    let sink = doris.sink(&json!({ "table": "${route}", "create": true }));
    check_through_kills(&sink, |table| {
        let rows = doris.run(&format!("SELECT CAST(`id` AS STRING) FROM {table}"));
        rows.into_iter().flatten().flatten().collect()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_million_records_reach_a_thousand_tables_in_postgres() {
    let server = Server::start_with(&["max_prepared_transactions=1100"]);
    let db = Database::on(&server);
    let sink = db.sink(&json!({ "table": "${route}", "create": true }));
    check_through_kills(&sink, |table| db.admin(&format!("select id from {table}"))).await;
    assert_eq!(db.unfinished(), 0);
}

fn with_100_transactions() -> doris::Table {
    doris::Table::emulated("doris", &json!({ "max_running_txn_num_per_db": 100 }))
}

#[tokio::test(flavor = "multi_thread")]
async fn mixed_tables_stop_at_a_quota_of_100_transactions() {
    let (routed, doris) = (Routed::new(), with_100_transactions());
    send(&routed);
    let sink = doris.sink(&json!({ "table": "${route}", "create": true }));
    routed.configure(&sink, KEYS);
    says(
        &routed.0.run(STOPPED).await,
        &["transaction-limit", "transaction quota"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pattern_of_1000_topics_shares_a_quota_of_100_transactions() {
    const ROWS: u32 = 20;
    let (routed, doris) = (Routed::new(), with_100_transactions());
    let (kafka, prefix) = (Kafka::start(&["--optimised"]), unique_name());
    for number in 0..TABLES {
        let topic = kafka.create(&format!("{prefix}.t{number}"), 1, &[]);
        kafka.write(&topic, (0..ROWS).map(|id| Record::of(json!({ "id": id }))));
    }
    let pipeline = format!(
        "shop: {{ each: '{prefix}.*', source: {{ {} }}, types: {{ id: long }}, lanes: 1, sinks: {{ \
         doris: {{ {} }}, again: {{ {} }} }} }}",
        kafka.source("format: json"),
        doris.sink(&json!({ "table": "${each}", "create": true })),
        doris.sink(&json!({ "table": "again_${each}", "create": true })),
    );
    let host = Host::start(&routed.0.config(&paths::plugins(), &pipeline), &[]);
    let names = (0..TABLES).flat_map(|number| [format!("t{number}"), format!("again_t{number}")]);
    let (names, control) = (Vec::from_iter(names), doris.control());
    let rows = |name: &String| control.table_counts("shop", name).map_or(0, |it| it.rows);
    let filled = || {
        std::thread::sleep(Duration::from_secs(1));
        names.iter().filter(|name| rows(name) > 0).count()
    };
    advances_until("the tables fill", filled, |count| *count == names.len()).await;
    host.terminate();
    assert_eq!(host.wait().await.code, Some(0));
    assert!(names.iter().all(|name| rows(name) == u64::from(ROWS)));
}
