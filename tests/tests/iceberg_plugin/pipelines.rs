//! Whole pipelines into a table.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use serde_json::{Value, json};
use weir_tests::compare::Comparison;
use weir_tests::host::{Host, eventually};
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
    table
        .java("rows")
        .iter()
        .filter(|row| !row.starts_with(r#"{"id":-"#))
        .for_each(|row| shown.add(row.as_bytes()));
    assert_eq!(
        written.compare(&shown),
        Comparison {
            found: count,
            missing: 0,
            duplicated: 0
        }
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_repairs_a_decided_transaction_whose_files_were_removed() {
    let (project, table) = (
        Project::default(),
        Catalog::shared().table(&json!({ "create": true, "time_zone": "UTC" })),
    );
    project.quick_config(
        "generate: { records: 2000 }",
        &table.sink(""),
        &format!("types: {}", ORDERS.replace(", time_zone: UTC", "")),
    );
    project.crash_at("sink.commit.before").await;
    table
        .files()
        .iter()
        .for_each(|key| table.catalog.bucket.delete(key));
    project.run(0).await;
    assert!(
        table
            .metadata()
            .to_string()
            .contains(r#""weir.outcome":"lost""#)
    );
    assert_each_order_once(&table, 2000).await;
}

/// `examples/kafka-to-iceberg`, which also creates its namespace.
#[tokio::test(flavor = "multi_thread")]
async fn the_example_appends_orders_from_kafka() {
    let (kafka, table, project) = (
        Kafka::shared(),
        Catalog::shared().table(&json!({ "table": "sales.orders" })),
        Project::default(),
    );
    let (config, topic) = (
        project.write(
            "weir.yaml",
            std::fs::read(paths::root().join("examples/kafka-to-iceberg/weir.yaml")).unwrap(),
        ),
        kafka.topic(1),
    );
    edit(
        &config,
        "topics: [orders]",
        &format!("topics: [{topic}], follow: false"),
    );
    std::fs::write(
        project.folder("aws").join("credentials"),
        credentials_file(ACCESS_KEY, SECRET_KEY),
    )
    .unwrap();
    let orders: Vec<Value> =
        (1..4).map(|id| json!({ "id": id, "product": "oar", "price": 0.05, "created": format!("2026-03-0{id} 23:59:59") })).collect();
    kafka.write(&topic, orders.iter().map(Record::of));
    let variables = [
        ("KAFKA", &*kafka.brokers[0]),
        ("CATALOG", &table.catalog.url),
        ("S3", &table.catalog.bucket.address()),
    ];
    let end = Host::start_as("example", &config, &[], &variables)
        .wait()
        .await;
    assert_eq!((end.code, table.rows()), (Some(0), orders), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unsorted_backfill_makes_few_files_for_each_partition() {
    let (count, days) = soak::size((10_000, 15), (1_000_000, 365));
    let project = Project::default();
    let table = Catalog::shared()
        .table(&json!({ "partition_by": ["day(created)", "bucket(16, id)"], "time_unit": "s" }));
    let mut draw = fastrand::Rng::with_seed(64);
    let lines = (0..count).map(|id| {
        format!(
            "{{\"id\":{id},\"created\":{},\"note\":\"{id:080}\"}}\n",
            20_000 * 86_400 + draw.usize(..days * 86_400)
        )
    });
    project.write("in.jsonl", String::from_iter(lines));
    let config = project.quick_config(
        "file: { path: in.jsonl, format: json }",
        &table.sink("{ id: long, created: timestamp, note: string }"),
        "lanes: 1",
    );
    edit(&config, "100ms, records: 1000", "1h");
    let host = Host::start(&config, &[]);
    eventually("it writes files", async || table.files().len() >= days * 8).await;
    let end = host.wait().await;
    let metadata = table.metadata();
    let summary = &metadata["snapshots"][1]["summary"];
    println!("{summary}");
    assert_eq!(
        (end.code, &summary["added-records"]),
        (Some(0), &count.to_string().into()),
        "{}",
        end.log
    );
    assert!((days * 16..=days * 48).contains(&table.files().len()));
    let partition = |entry: &String| {
        entry
            .split_once("partition=")
            .unwrap()
            .1
            .split_once('}')
            .unwrap()
            .0
            .to_owned()
    };
    let mut partitions = Vec::from_iter(table.java("entries").iter().map(partition));
    partitions.sort();
    let most = partitions
        .chunk_by(PartialEq::eq)
        .map(<[_]>::len)
        .max()
        .unwrap();
    assert!(most <= 3, "a partition has {most} files");
    assert_eq!(
        metadata["properties"]["write.metadata.delete-after-commit.enabled"],
        "true"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_setting_that_is_not_obeyed_is_named_until_it_is_removed() {
    const FILTER: &str = "write.parquet.bloom-filter-enabled.column.id";
    let kafka = Kafka::shared();
    let project = Project::default();
    let properties = json!({ FILTER: "true", "write.object-storage.enabled": "true", "write.parquet.compression-codec": "zstd" });
    let table = Catalog::shared()
        .table(&json!({ "create": true, "add_columns": true, "properties": properties }));
    let topic = kafka.topic(1);
    for (id, metadata) in [(1, ""), (2, "metadata: { version: change }")] {
        let row = json!({ "id": id });
        kafka.write(
            &topic,
            [Record {
                key: Some(row.to_string()),
                ..Record::of(&row)
            }],
        );
        let source = format!(
            "kafka: {{ brokers: {:?}, topics: [{topic}], format: json, changes: upsert, follow: \
             false, {metadata} }}",
            kafka.brokers
        );
        project.quick_config(&source, &table.sink(""), "types: { id: long key }");
        let log = project.run(0).await;
        assert_eq!(log.matches(FILTER).count(), 1, "{log}");
        table.java(&format!("unset/{FILTER}"));
    }
    assert_eq!(table.agreed_ids(1), [1, 2]);
    assert!(table.files().iter().all(|key| {
        key.split('/')
            .skip(3)
            .take(4)
            .map(str::len)
            .eq([4, 4, 4, 8])
    }));
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kills_of_the_host_and_the_catalog_lose_and_double_nothing_beside_maintenance() {
        let (count, kills) = soak::size((15_000, 5), (300_000, 100));
        let (project, mut moments) = (Project::default(), Moments::new("iceberg"));
        let table =
            Catalog::start().table(&json!({ "partition_by": ["day(created)", "bucket(2, id)"] }));
        let config = project.quick_config(
            "file: { path: 'in/*.jsonl', format: json, follow: true }",
            &table.sink(ORDERS),
            "lanes: 2",
        );
        let (input, lines, (stop, stopped), other) = (
            project.folder("in"),
            orders::lines(count).await,
            mpsc::channel::<()>(),
            table.clone(),
        );
        let maintenance = std::thread::spawn(move || {
            let orders = (1..).flat_map(|id| {
                [
                    format!("append/-{id}"),
                    "compact".into(),
                    "rewrite-manifests".into(),
                    "expire".into(),
                ]
            });
            let due = orders.take_while(|_| {
                stopped.recv_timeout(Duration::from_millis(soak::size(200, 2000)))
                    == Err(RecvTimeoutError::Timeout)
            });
            due.filter(|order| other.try_java(order).is_ok())
                .collect::<Vec<_>>()
        });
        let lines: Vec<_> = lines.split_inclusive(|byte| *byte == b'\n').collect();
        for (kill, some) in lines.chunks(count as usize / kills).enumerate() {
            some.chunks(1500).enumerate().for_each(|(half, lines)| {
                std::fs::write(
                    input.join(format!("{kill:03}-{half}.jsonl")),
                    lines.concat(),
                )
                .unwrap()
            });
            let (before, mut host) = (table.files(), Host::start(&config, &[]));
            host.runs_until("it writes a file", async || {
                table
                    .files()
                    .iter()
                    .any(|key| key.contains("-00000.") && before.binary_search(key).is_err())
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
        let appended: Vec<i64> = done
            .iter()
            .filter_map(|order| order.strip_prefix("append/")?.parse().ok())
            .collect();
        let counts = ["append", "compact", "expire"]
            .map(|word| done.iter().filter(|order| order.starts_with(word)).count());
        println!("beside {counts:?} appends, compactions and expiries");
        assert!(
            appended.iter().all(|id| ids.contains(id))
                && !soak::size(done.is_empty(), counts.contains(&0)),
            "{done:?}"
        );
    }
}
