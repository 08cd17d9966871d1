//! Pipelines that deliver little or nothing for a good reason.

use std::collections::BTreeSet;
use std::time::Duration;

use weir_tests::host::eventually;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};

use super::fixture::{FOLDER, QUICK, Watched, pipeline, records};
use super::prometheus::{Prometheus, TEN_MINUTES};

/// A source whose topic has a committed and an aborted transaction, and so ends with offsets that
/// are no records.
fn transactional_topic(kafka: &Kafka) -> String {
    let topic = kafka.topic(2);
    for commits in [true, false] {
        let transaction = kafka.write_open(&topic, records(0..5).map(Record::of));
        kafka.end(&transaction, commits);
    }
    kafka.source(&format!("topics: [{topic}], format: json"))
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_pipelines_a_pause_a_long_catch_up_and_a_standby_fire_no_alert() {
    let kafka = Kafka::shared();
    let project = Project::default();
    project.write("quiet.jsonl", "{\"id\":1}\n");
    let empty = kafka.source(&format!("topics: [{}]", kafka.topic(1)));
    let transactional = transactional_topic(kafka);
    let quiet_file = "file: { path: quiet.jsonl, follow: true }";
    let idle = [
        ("empty-topic", empty.as_str(), QUICK),
        ("transactional-topic", &transactional, QUICK),
        ("quiet-file", quiet_file, QUICK),
        (
            "no-csv-yet",
            "file: { path: '*.csv', format: csv, follow: true }",
            QUICK,
        ),
        ("finished", "generate: { records: 5 }", QUICK),
        ("long-interval", quiet_file, "checkpoint: { interval: 1h }"),
    ];
    let mut pipelines: String = idle
        .iter()
        .map(|(name, source, keys)| pipeline(name, source, &FOLDER.replace("orders", name), keys))
        .collect();

    // The target takes ten records a second, so the backlog lasts for 500 seconds.
    let backlog = kafka.topic(1);
    kafka.write(&backlog, records(0..5000).map(Record::of));
    let slow = Webhook::start();
    slow.reply(|_, _| {
        std::thread::sleep(Duration::from_millis(500));
        Reply::Accept
    });
    let source = kafka.source(&format!("topics: [{backlog}], format: json"));
    let keys = "checkpoint: { interval: 500ms, records: 20 }";
    pipelines += &pipeline("orders", &source, &slow.sink("max_records: 5"), keys);

    let paused_topic = kafka.topic(1);
    let source = kafka.source(&format!("topics: [{paused_topic}], format: json"));
    let sink = FOLDER.replace("orders", "paused");
    pipelines += &pipeline("paused", &source, &sink, QUICK);

    let weir = Watched::start(&project, "", &pipelines).await;
    eventually("the catch-up has begun", async || slow.count() > 0).await;
    weir.command(&["pause", "paused"], 0).await;
    kafka.write(&paused_topic, records(0..100).map(Record::of));
    let standby = Watched::another(&project, "standby").await;
    let prometheus = Prometheus::scraping(&[&weir.admin, &standby.admin]).await;
    tokio::time::sleep(TEN_MINUTES).await;

    let ever_fired = r#"max_over_time(ALERTS{alertstate="firing"}[1h])"#;
    assert_eq!(prometheus.alerts(ever_fired).await, BTreeSet::new());
    assert_eq!(prometheus.query("weir_stalled_seconds").await.len(), 8);
    let paused = r#"weir_pipeline_state{pipeline="paused", state="paused"} == 1"#;
    assert_eq!(prometheus.query(paused).await.len(), 1);
    assert!(weir.metric("weir_source_lag_records") > Some(0.0));
    assert_eq!(weir.status_of("/health"), 200, "{}", weir.host.read_log());
}
