//! Real hosts, under kills, with Parquet, and in the example.

use std::time::Duration;

use serde_json::{Value, json};
use weir_tests::host::{Host, eventually};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::lake::{self, Lake};
use weir_tests::moments::Moments;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::s3::{ACCESS_KEY, Bucket, SECRET_KEY, STORES, Store, credentials_file};
use weir_tests::soak::size;
use weir_tests::sql::target::check;
use weir_tests::{parquet, paths};

use super::stores;

/// Longer than an epoch, and than a recovery.
const KILL_WITHIN: Duration = Duration::from_millis(600);

/// Orders in two lanes, into a folder for each of nine quantities.
struct Job {
    /// Dropped first, so that a failed test shows its log.
    host: Host,
    lake: Lake,
    project: Project,
    /// How often the store lost an upload during its completion.
    resolved: usize,
}

impl Job {
    fn start(bucket: Bucket, orders: u64) -> Self {
        let (lake, project) = (
            Lake::new(bucket, &json!({ "prefix": "quantity={quantity}/orders" })),
            Project::default(),
        );
        let pipeline = format!(
            "orders: {{ source: {{ generate: {{ records: {orders}, splits: 2, rate: 50 }} }}, \
             lanes: 2, sinks: {{ lake: {{ {} }} }}, checkpoint: {{ interval: 200ms }}, restart: \
             {{ backoff: 100ms, max_backoff: 500ms }} }}",
            lake.sink()
        );
        Self {
            host: Host::start(&project.config(&paths::plugins(), &pipeline), &[]),
            lake,
            project,
            resolved: 0,
        }
    }

    fn restart(&mut self) {
        self.host = Host::start(&self.project.join("weir.yaml"), &[]);
    }

    async fn keep_running(&mut self) {
        if self.host.has_ended() {
            self.lake
                .resolve(&self.project, &self.host.read_log())
                .await;
            self.resolved += 1;
            self.restart();
        }
    }

    /// Leaves the host frozen at a moment when the store holds parts that are in no file yet.
    async fn freeze_with_parts(&mut self) {
        eventually("the host has uploaded parts", async || {
            self.keep_running().await;
            if self.lake.bucket.uploads_with_parts().is_empty() {
                return false;
            }
            self.host.freeze().await;
            // Completions may be on their way.
            tokio::time::sleep(KILL_WITHIN).await;
            let has_parts = !self.lake.bucket.uploads_with_parts().is_empty();
            if !has_parts {
                self.host.wake();
            }
            has_parts
        })
        .await;
    }

    /// An unknown transaction takes half a minute to stop the host, so each one resets the time
    /// limit.
    async fn await_new_file(&mut self) {
        loop {
            let files = || self.lake.bucket.keys("orders/quantity=1/").len();
            let before = files();
            eventually("a new file appears", async || {
                self.host.has_ended() || files() > before
            })
            .await;
            if !self.host.has_ended() {
                return;
            }
            self.keep_running().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_of_host_and_store_lose_and_double_nothing() {
    let (orders, host_kills, store_kills) = size((20_000, 5, 1), (300_000, 100_usize, 20));
    for &store in stores() {
        let (mut server, mut moments) = (store.start(&[]), Moments::new(store.name()));
        let (mut job, mut interrupted) = (Job::start(Bucket::on(&server), orders), 0);
        for kill in 0..host_kills {
            if kill % (host_kills / store_kills) == 0 {
                job.await_new_file().await;
                tokio::time::sleep(moments.within(KILL_WITHIN)).await;
                server.crash();
                server.recover();
            }
            // The other kills hit a host that is still recovering.
            if kill % 4 != 3 {
                job.await_new_file().await;
            }
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            job.keep_running().await;
            // A few random kills may all miss the uploads.
            if kill + 1 == host_kills {
                job.freeze_with_parts().await;
            }
            assert!(
                job.host.kill().await,
                "the orders did not outlast the kills"
            );
            interrupted += usize::from(!job.lake.bucket.uploads_with_parts().is_empty());
            if kill + 1 < host_kills {
                job.restart();
            }
        }
        edit(&job.project.join("weir.yaml"), ", rate: 50", "");
        edit(
            &job.project.join("weir.yaml"),
            "interval: 200ms",
            "interval: 2s",
        );
        let resolved = job.resolved + job.lake.finish(&job.project).await;
        job.lake.assert_exactly_once(orders).await;
        println!(
            "{store:?}: {orders} orders once; {host_kills} kills of the host ({interrupted} left \
             parts), {store_kills} of the store; {resolved} transactions needed `weir resolve`; \
             no part is left"
        );
        assert!(interrupted >= host_kills.div_ceil(10));
        // A kill of MinIO can destroy an upload of each lane's commit. `resolve` checks that it
        // did.
        assert!(
            resolved
                <= if store == Store::MinIo {
                    size(2, 10)
                } else {
                    0
                }
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn duckdb_and_pyarrow_read_every_value_of_every_type_from_the_bucket() {
    for store in stores() {
        let (lake, project) = (Lake::new(store.bucket(), &json!({})), Project::default());
        project.write("in.jsonl", parquet::every_type_records());
        project.quick_config(
            "file: { path: in.jsonl, format: json }",
            &lake
                .sink()
                .replace(lake::PREFIX, &parquet::every_type_keys()),
            "",
        );
        project.run(0).await;
        parquet::assert_every_type(&lake.place());
    }
}

/// `examples/kafka-to-parquet`, with only the names of its topic and its bucket changed.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_writes_orders_from_kafka_into_a_folder_for_each_day() {
    let (kafka, lake, project) = (
        Kafka::shared(),
        Lake::new(Store::MinIo.bucket(), &json!({})),
        Project::default(),
    );
    let config = project.write(
        "weir.yaml",
        std::fs::read(paths::root().join("examples/kafka-to-parquet/weir.yaml")).unwrap(),
    );
    let topic = kafka.topic(1);
    edit(&config, "topics: [orders]", &format!("topics: [{topic}]"));
    edit(
        &config,
        "s3://lake/",
        &format!("s3://{}/", lake.bucket.name),
    );
    std::fs::write(
        project.folder("aws").join("credentials"),
        credentials_file(ACCESS_KEY, SECRET_KEY),
    )
    .unwrap();
    let order = |id: u32, created: &str| json!({ "id": id, "customer": "c1", "product": "oar", "quantity": 2, "price": 0.05, "created": created });
    let orders = [
        order(1, "2026-03-01 23:59:59"),
        order(2, "2026-03-02 00:00:00"),
        order(3, "2026-03-02 08:30:00"),
    ];
    kafka.write(&topic, orders.iter().map(Record::of));

    let mut host = Host::start_as(
        "example",
        &config,
        &[],
        &[("KAFKA", &kafka.brokers[0]), ("S3", &lake.bucket.address())],
    );
    // The three records are one batch. A stop ends their epoch.
    host.runs_until("a transaction begins", async || {
        lake.bucket
            .keys("orders/_weir/")
            .iter()
            .any(|key| is_open(&lake, key))
    })
    .await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    let lines = lake.place().json_lines();
    let mut rows: Vec<Value> = str::from_utf8(&lines)
        .unwrap()
        .lines()
        .map(|line| line.parse().unwrap())
        .collect();
    rows.sort_by_key(|row| row["id"].as_u64());
    let days: Vec<Value> = rows
        .iter_mut()
        .map(|row| row.as_object_mut().unwrap().remove("dt").unwrap())
        .collect();
    assert_eq!(rows, orders);
    assert_eq!(days, ["2026-03-01", "2026-03-02", "2026-03-02"]);
    assert_eq!(lake.files().len(), 2);
}

fn is_open(lake: &Lake, note: &str) -> bool {
    lake.bucket
        .get(note)
        .unwrap()
        .starts_with(br#"{"state":"open""#)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_and_a_host_warn_about_a_store_that_can_lose_files() {
    for store in STORES {
        let job = Job::start(store.bucket(), 10);
        for said in [
            check(&job.lake.sink(), true).await,
            job.host.wait().await.log,
        ] {
            assert_eq!(
                said.contains("can lose a new file"),
                store == Store::SeaweedFs,
                "{said}"
            );
        }
    }
}
