//! Steps and a window between two topics, with kills and lost transactions.

use std::time::Duration;

use serde_json::Value;
use weir_tests::host::{Host, weir};
use weir_tests::kafka::{Kafka, Pipe, Record};
use weir_tests::moments::Moments;
use weir_tests::window::{self, Order};
use weir_tests::{paths, pipeline};

const PARTITIONS: u64 = 3;
const PRODUCTS: u64 = 7;
const ORDERS_A_SECOND: u64 = 10;
/// Each host finds new orders of this many minutes.
const MINUTES_A_ROUND: u64 = 20;
const ORDERS_A_ROUND: u64 = MINUTES_A_ROUND * 60 * ORDERS_A_SECOND;
/// A kill comes within this time after a round's first row.
const KILL_WITHIN: Duration = Duration::from_millis(50);

/// Late orders are of the first minute, which closes in the first round.
fn is_late(id: u64) -> bool {
    id >= ORDERS_A_ROUND && id.is_multiple_of(499)
}

/// The others are up to four seconds out of order.
fn order(id: u64) -> Order {
    Order {
        id,
        second: if is_late(id) {
            id % 60
        } else {
            id / ORDERS_A_SECOND + id % 5
        },
        product: id % PRODUCTS,
    }
}

/// A record whose key, header and timestamp come from its id.
fn record(id: u64, value: Option<String>) -> Record {
    let headers = vec![("trace".to_owned(), Some(format!("t{id}")))];
    Record {
        partition: 0,
        timestamp: 1 + id as i64,
        key: Some(format!("k{id}")),
        value,
        headers,
    }
}

fn record_of_order(id: u64) -> Record {
    record(id, Some(order(id).to_string()))
}

fn sorted_by_id(mut records: Vec<Record>) -> Vec<Record> {
    records.sort_by_key(|record| record.timestamp);
    records
}

/// Ends a host before its first commit, aborts what it wrote to the output, and returns the labels.
async fn lose_a_transaction(pipe: &Pipe<'_>) -> Vec<String> {
    pipe.crash_at("sink.commit.before").await;
    let labels = pipe.kafka.open_labels(&pipe.output);
    labels.iter().for_each(|label| pipe.kafka.end(label, false));
    assert_eq!(pipe.kafka.read(&pipe.output), []);
    labels
}

/// The handle of an aborted transaction that the ledger shows as replaced.
fn repaired(pipe: &Pipe<'_>, aborted: &[String]) -> Value {
    let epochs = pipe.project.epochs("orders");
    let mut handles = epochs
        .iter()
        .flat_map(|epoch| epoch["handles"].as_array().unwrap());
    let found = handles.find(|handle| {
        aborted.iter().any(|label| handle["label"] == *label) && handle["replaced_by"].is_string()
    });
    found
        .unwrap_or_else(|| panic!("none of {aborted:?} was repaired: {epochs:?}"))
        .clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_window_counts_each_order_once_through_kills_other_lanes_and_a_lost_transaction() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, PARTITIONS as i32);
    let late_topic = kafka.topic(1);
    let yaml = format!(
        "orders:\n  source: {{ {} }}\n  checkpoint: {{ interval: 200ms, records: 1000 }}\n  \
         restart: {{ backoff: 100ms }}\n  sinks: {{ rows: {{ {} }}, too_late: {{ {} }} }}\n{}",
        pipe.source("format: json, follow: true"),
        pipe.sink(""),
        kafka.sink(&format!("topic: {late_topic}")),
        window::yaml("too_late")
    );
    let config = pipe.project.config(&paths::plugins(), &yaml);
    let prepare = |round: u64, lanes| {
        let ids = round * ORDERS_A_ROUND..(round + 1) * ORDERS_A_ROUND;
        kafka.write(
            &pipe.input,
            ids.map(|id| Record {
                partition: (id % PARTITIONS) as i32,
                ..record_of_order(id)
            }),
        );
        pipeline::set_lanes(&config, lanes);
    };

    prepare(0, 2);
    let aborted = lose_a_transaction(&pipe).await;
    let mut moments = Moments::new("window");
    for (round, lanes) in [(1, 3), (2, 1), (3, 2)] {
        prepare(round, lanes);
        let mut host = Host::start(&config, &[]);
        pipe.shows((round * MINUTES_A_ROUND * PRODUCTS + 1) as usize)
            .await;
        tokio::time::sleep(moments.within(KILL_WITHIN)).await;
        assert!(host.kill().await);
        // Look now, because the ledger forgets old decisions.
        if round == 1 {
            assert_eq!(repaired(&pipe, &aborted)["sink"], "rows");
        }
    }
    prepare(4, 3);
    pipeline::edit(&config, "follow: true", "follow: false");
    pipe.run_as_configured(0).await;

    let ids = 0..5 * ORDERS_A_ROUND;
    let (mut rows, late) = (
        kafka.values(&pipe.output),
        sorted_by_id(kafka.read(&late_topic)),
    );
    let counted: u64 = rows
        .iter()
        .map(|row| {
            serde_json::from_str::<Value>(row).unwrap()["orders"]
                .as_u64()
                .unwrap()
        })
        .sum();
    assert!(!late.is_empty());
    assert_eq!(counted + late.len() as u64, ids.end);
    assert_eq!(
        late,
        ids.clone()
            .filter(|id| is_late(*id))
            .map(record_of_order)
            .collect::<Vec<_>>()
    );
    rows.sort();
    assert_eq!(
        rows,
        window::rows(ids.filter(|id| !is_late(*id)).map(order))
    );
    assert_eq!(
        [
            kafka.open_labels(&pipe.output),
            kafka.open_labels(&late_topic)
        ]
        .concat(),
        [""; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_step_keeps_keys_headers_and_tombstones_when_a_lost_transaction_is_repaired_across_gaps()
{
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let or_tombstone = |id: u64, value: String| record(id, (id % 100 != 7).then_some(value));
    for first in (0..1500).step_by(300) {
        for commit in [false, true] {
            let records = (first..first + 300).map(|id| or_tombstone(id, order(id).to_string()));
            kafka.end(&kafka.write_open(&pipe.input, records), commit);
        }
    }
    let steps = "steps: [{ format: { to: csv, columns: [country, id] } }]";
    let config = pipe.config_of(
        &pipe.source("format: json, follow: false"),
        &pipe.sink(""),
        steps,
    );
    // The first epoch then has a thousand records, with three gaps among them.
    pipeline::edit(&config, "interval: 100ms", "interval: 5m");
    let aborted = lose_a_transaction(&pipe).await;
    pipe.run_as_configured(0).await;

    assert!(repaired(&pipe, &aborted)["held"].as_u64() >= Some(1000));
    assert_eq!(
        sorted_by_id(kafka.read(&pipe.output)),
        (0..1500)
            .map(|id| or_tombstone(id, format!("DE,{id}")))
            .collect::<Vec<_>>()
    );
    assert_eq!(kafka.open_labels(&pipe.output), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partition_that_is_empty_at_the_start_holds_the_time_back() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    kafka.grow(&pipe.input, 2);
    let (source, sink, steps) = (
        pipe.source("format: json, follow: true"),
        pipe.sink(""),
        window::yaml("drop"),
    );
    let yaml = format!(
        "orders:\n  source: {{ {source} }}\n  checkpoint: {{ interval: 200ms }}\n  sinks: {{ \
         rows: {{ {sink} }} }}\n{steps}"
    );
    let at = |second| Order {
        id: second,
        second,
        product: 0,
    };
    let write = |partition| {
        kafka.write(
            &pipe.input,
            [1, 300].map(|second| Record {
                partition,
                ..Record::of(at(second))
            }),
        )
    };
    write(0);
    let config = pipe.project.config(&paths::plugins(), &yaml);
    let mut host = Host::start(&config, &[]);
    host.runs_until("both windows are open", async || {
        weir(&config, &["status"])
            .await
            .stderr
            .contains("2 open windows")
    })
    .await;
    write(1);
    pipe.shows(1).await;
    assert_eq!(kafka.values(&pipe.output), window::rows([at(1), at(1)]));
}
