//! Whole pipelines into a table.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use serde_json::{Value, json};
use weir_tests::compare::Comparison;
use weir_tests::host::Host;
use weir_tests::iceberg::{Catalog, Table};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::moments::Moments;
use weir_tests::parquet::ORDERS;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::s3::{ACCESS_KEY, SECRET_KEY, credentials_file};
use weir_tests::{orders, paths, soak};

/// The other writer's ids are negative.
async fn assert_each_order_once(table: &Table, count: u64) {
    let written = orders::first(count).await;
    let mut shown = written.same_hashes();
    table.java("rows").iter().filter(|row| !row.starts_with(r#"{"id":-"#)).for_each(|row| shown.add(row.as_bytes()));
    assert_eq!(written.compare(&shown), Comparison { found: count, missing: 0, duplicated: 0 });
}

#[tokio::test(flavor = "multi_thread")]
async fn kills_of_the_host_and_the_catalog_lose_and_double_nothing_beside_maintenance() {
    let (count, kills) = soak::size((15_000, 5), (300_000, 100));
    let (project, mut moments) = (Project::default(), Moments::new("iceberg"));
    let table = Catalog::start().table(&json!({ "partition_by": ["day(created)", "bucket(2, id)"] }));
    let config = project.quick_config("file: { path: 'in/*.jsonl', format: json, follow: true }", &table.sink(ORDERS), "lanes: 2");
    let (input, lines, (stop, stopped), other) = (project.folder("in"), orders::lines(count).await, mpsc::channel::<()>(), table.clone());
    let maintenance = std::thread::spawn(move || {
        let orders = (1..).flat_map(|id| [format!("append/-{id}"), "compact".into(), "rewrite-manifests".into(), "expire".into()]);
        let due =
            orders.take_while(|_| stopped.recv_timeout(Duration::from_millis(soak::size(200, 2000))) == Err(RecvTimeoutError::Timeout));
        due.filter(|order| other.try_java(order).is_ok()).collect::<Vec<_>>()
    });
    let lines: Vec<_> = lines.split_inclusive(|byte| *byte == b'\n').collect();
    for (kill, some) in lines.chunks(count as usize / kills).enumerate() {
        some.chunks(1500)
            .enumerate()
            .for_each(|(half, lines)| std::fs::write(input.join(format!("{kill:03}-{half}.jsonl")), lines.concat()).unwrap());
        let (before, mut host) = (table.files(), Host::start(&config, &[]));
        host.runs_until("it writes a file", async || {
            table.files().iter().any(|key| key.contains("-00000.") && before.binary_search(key).is_err())
        })
        .await;
        tokio::time::sleep(moments.within(Duration::from_millis(600))).await;
        if kill % 5 == 2 {
            let mut server = table.catalog.server.lock().unwrap();
            server.crash();
            server.recover();
        }
        assert!(host.kill().await);
    }
    edit(&config, ", follow: true", "");
    project.run(0).await;
    drop(stop);
    let (done, ids) = (maintenance.join().unwrap(), table.agreed_ids(1));
    assert_each_order_once(&table, count).await;
    let appended: Vec<i64> = done.iter().filter_map(|order| order.strip_prefix("append/")?.parse().ok()).collect();
    let counts = ["append", "compact", "expire"].map(|word| done.iter().filter(|order| order.starts_with(word)).count());
    println!("beside {counts:?} appends, compactions and expiries");
    assert!(appended.iter().all(|id| ids.contains(id)) && !soak::size(done.is_empty(), counts.contains(&0)), "{done:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_repairs_a_decided_transaction_whose_files_were_removed() {
    let (project, table) = (Project::default(), Catalog::shared().table(&json!({ "create": true })));
    project.quick_config("generate: { records: 2000 }", &table.sink(""), &format!("types: {ORDERS}"));
    project.crash_at("sink.commit.before").await;
    table.files().iter().for_each(|key| table.catalog.bucket.delete(key));
    project.run(0).await;
    assert!(table.metadata().to_string().contains(r#""weir.outcome":"lost""#));
    assert_each_order_once(&table, 2000).await;
}

/// `examples/kafka-to-iceberg`, which also creates its namespace.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_appends_orders_from_kafka() {
    let (kafka, table, project) = (Kafka::shared(), Catalog::shared().table(&json!({ "table": "sales.orders" })), Project::default());
    let (config, topic) =
        (project.write("weir.yaml", std::fs::read(paths::root().join("examples/kafka-to-iceberg/weir.yaml")).unwrap()), kafka.topic(1));
    edit(&config, "topics: [orders]", &format!("topics: [{topic}], follow: false"));
    std::fs::write(project.folder("aws").join("credentials"), credentials_file(ACCESS_KEY, SECRET_KEY)).unwrap();
    let orders: Vec<Value> =
        (1..4).map(|id| json!({ "id": id, "product": "oar", "price": 0.05, "created": format!("2026-03-0{id} 23:59:59") })).collect();
    kafka.write(&topic, orders.iter().map(Record::of));
    let variables = [("KAFKA", &*kafka.brokers[0]), ("CATALOG", &table.catalog.url), ("S3", &table.catalog.bucket.address())];
    let end = Host::start_as("example", &config, &[], &variables).wait().await;
    assert_eq!((end.code, table.rows()), (Some(0), orders), "{}", end.log);
}
