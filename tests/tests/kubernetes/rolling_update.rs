//! A rolling update of the manifest's two pods loses and duplicates no record.

use std::collections::VecDeque;
use std::time::Duration;

use serde_json::json;
use tokio::sync::oneshot;
use weir_tests::database::Database;
use weir_tests::host::eventually;
use weir_tests::kafka::{Kafka, Record};

use super::object;
use super::pod::{Files, Pod};

/// The load ends by itself after this many batches, which take at least ten minutes.
const MOST_BATCHES: u64 = 6_000;
const BATCH_RECORDS: u64 = 100;

/// Writes records until `stop` closes, and returns their number.
fn produce(topic: &str, mut stop: oneshot::Receiver<()>) -> u64 {
    let mut batches = 0;
    while batches < MOST_BATCHES && stop.try_recv() == Err(oneshot::error::TryRecvError::Empty) {
        let ids = batches * BATCH_RECORDS..(batches + 1) * BATCH_RECORDS;
        let records = ids.map(|id| Record::of(json!({ "id": id })));
        Kafka::shared().write(topic, records);
        batches += 1;
        std::thread::sleep(Duration::from_millis(100));
    }
    batches * BATCH_RECORDS
}

/// The manifest's ConfigMap, for the test's topic and with another checkpoint interval.
fn config_map(topic: &str, interval: &str) -> Files {
    let mut files: Files = serde_json::from_value(object("ConfigMap")["data"].take()).unwrap();
    let config = files.get_mut("weir.yaml").unwrap();
    let source = format!("{}/{topic}", Kafka::shared().brokers[0]);
    for (sample, own) in [("kafka.example:9092/orders", &*source), ("10s", interval)] {
        assert!(config.contains(sample), "{config}");
        *config = config.replace(sample, own);
    }
    files
}

fn url_of(database: &Database) -> String {
    let (_, address) = database.config(&json!({}));
    let Database { name, password, .. } = database;
    format!("postgres://{name}:{password}@{address}/{name}")
}

async fn more_rows_arrive(target: &Database, pods: &VecDeque<Pod>) {
    let before = target.count("orders");
    eventually("more rows arrive", async || {
        for pod in pods {
            assert!(pod.passes("livenessProbe"), "{}", pod.log());
        }
        target.count("orders") > before
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_record_arrives_once_while_both_pods_are_replaced() {
    let (ledger, target) = (Database::default(), Database::default());
    target.sql("create table orders (id bigint)");
    let secret = Files::from([
        ("ledger-url".to_owned(), url_of(&ledger)),
        ("database-url".to_owned(), url_of(&target)),
    ]);
    let topic = Kafka::shared().topic(1);
    let (old, new) = (config_map(&topic, "1s"), config_map(&topic, "500ms"));
    let deployment = object("Deployment")["spec"].take();
    let spec = &deployment["template"]["spec"];
    let (stop, stopped) = oneshot::channel();
    let load = std::thread::spawn(move || produce(&topic, stopped));

    let mut pods = VecDeque::new();
    for _ in 0..deployment["replicas"].as_u64().unwrap() {
        let mut pod = Pod::start(spec, &old, &secret);
        pod.becomes_ready().await;
        pods.push_back(pod);
        more_rows_arrive(&target, &pods).await;
    }
    let active = Vec::from_iter(pods.iter().map(|pod| pod.responds_to("/health")));
    assert_eq!(active, [true, false]);

    // This strategy starts one new pod, and deletes an old one when the new one is ready.
    let strategy = json!({ "maxSurge": 1, "maxUnavailable": 0 });
    assert_eq!(deployment["strategy"]["rollingUpdate"], strategy);
    for _ in 0..pods.len() {
        let mut pod = Pod::start(spec, &new, &secret);
        pod.becomes_ready().await;
        pods.push_back(pod);
        pods.pop_front().unwrap().delete().await;
        more_rows_arrive(&target, &pods).await;
    }
    assert!(pods.iter().all(|pod| pod.passes("readinessProbe")));

    drop(stop);
    let records = load.join().unwrap();
    eventually("all records arrive", async || {
        target.count("(select distinct id from orders) ids") == records
    })
    .await;
    for pod in pods {
        pod.delete().await;
    }
    assert_eq!(target.count("orders"), records);
    assert_eq!(target.unfinished(), 0);
}
