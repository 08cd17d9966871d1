//! The configurations in `examples/`, unchanged.

use weir_tests::compare::{Comparison, Records};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{Host, eventually};
use weir_tests::kafka::Kafka;
use weir_tests::paths;
use weir_tests::project::Project;

#[tokio::test(flavor = "multi_thread")]
async fn the_examples_take_orders_from_a_file_through_kafka_to_kafka_and_doris() {
    let (kafka, project) = (Kafka::start(&[]), Project::default());
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_strict_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    let [orders, copy] = ["orders", "orders-copy"].map(|name| kafka.create(name, 2, &[]));
    let place = |file: &str| {
        let (file, folder) = (format!("examples/{file}"), file.split('/').next().unwrap());
        project.folder(&format!("examples/{folder}"));
        project.write(&file, std::fs::read(paths::root().join(&file)).unwrap())
    };
    let lines = std::fs::read_to_string(place("files-to-kafka/orders.jsonl")).unwrap();
    let doris: Vec<String> = serde_json::from_str(&emulator.grants()).unwrap();
    let variables = [
        ("KAFKA", kafka.brokers[0].as_str()),
        ("DORIS_FE", &doris[0]),
        ("DORIS_BE", doris.last().unwrap()),
    ];
    let start =
        |name: &str| Host::start_as(name, &place(&format!("{name}/weir.yaml")), &[], &variables);
    let end = start("files-to-kafka").wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(kafka.values(&orders), lines.lines().collect::<Vec<_>>());
    let _hosts = ["kafka-to-kafka", "kafka-to-doris"].map(start);
    eventually("both show the orders", async || {
        emulator.visible_rows("shop", "orders").await >= 3 && kafka.read(&copy).len() >= 3
    })
    .await;
    assert_eq!(kafka.read(&copy), kafka.read(&orders));
    let mut written = Records::default();
    written.add_lines(lines.as_bytes());
    let mut shown = written.same_hashes();
    emulator.add_visible("shop", "orders", &mut shown).await;
    assert_eq!(
        written.compare(&shown),
        Comparison {
            found: 3,
            missing: 0,
            duplicated: 0
        }
    );
}
