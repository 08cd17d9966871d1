//! Kafka brokers that hang or are down.

use weir_tests::host::eventually;
use weir_tests::kafka::{Kafka, Record};
use weir_tests::project::Project;

use super::fixture::{FOLDER, QUICK, Watched, pipeline, records};
use super::prometheus::Prometheus;

#[tokio::test(flavor = "multi_thread")]
async fn brokers_that_hang_or_are_down_fire_an_alert_and_the_lag_is_unknown() {
    let kafka = Kafka::start(&[]);
    let topic = kafka.topic(2);
    kafka.write(&topic, records(0..10).map(Record::of));
    let project = Project::default();
    // With this timeout, the pipeline restarts several times during each outage.
    let source = kafka.source(&format!("topics: [{topic}], format: json, timeout: 6s"));
    let weir = Watched::start(&project, "", &pipeline("orders", &source, FOLDER, QUICK)).await;
    weir.has_written(10).await;
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;

    type Order = fn(&Kafka, usize);
    let outages: [(Order, Order); 2] =
        [(Kafka::freeze, Kafka::wake), (Kafka::kill, Kafka::restart)];
    for (begin, end) in outages {
        begin(&kafka, 1);
        prometheus.fires(&["WeirSourceUnreachable orders"]).await;
        weir.has_reason("source-silent").await;
        weir.status_says(&["has not responded for", "lag: unknown"])
            .await;
        assert_eq!(weir.metric("weir_source_lag_records"), None);
        assert_eq!(weir.status_of("/ready"), 200);

        end(&kafka, 1);
        prometheus.fires(&[]).await;
        eventually("the lag is known again", async || {
            weir.metric("weir_source_lag_records") == Some(0.0)
        })
        .await;
    }
    kafka.write(&topic, records(10..20).map(Record::of));
    weir.has_written(20).await;
}
