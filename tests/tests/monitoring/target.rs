//! A target that is down or locked, and a full spool disk.

use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{eventually, says};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::pipeline::doris;
use weir_tests::postgres::{Server, Session};
use weir_tests::project::Project;

use super::fixture::{QUICK, Watched, pipeline, records};
use super::prometheus::Prometheus;

const STALLED: &[&str] = &["WeirPipelineStalled orders"];

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_is_locked_or_down_fires_an_alert_and_the_lag_never_freezes() {
    let mut server = Server::start_with(&["max_prepared_transactions=16"]);
    let url = server.url().to_owned();
    let mut other_program = Session::connect(&url);
    other_program.run("CREATE TABLE public.orders (id bigint)");
    let has_rows = async |count: &str| {
        let mut session = Session::connect(&url);
        eventually(&format!("the table has {count} rows"), async || {
            session.run("SELECT count(*) FROM public.orders") == [count]
        })
        .await;
    };
    let kafka = Kafka::shared();
    let topic = kafka.topic(1);
    let produce = |ids| kafka.write(&topic, records(ids).map(Record::of));
    let source = kafka.source(&format!("topics: [{topic}], format: json"));
    let sink =
        format!("plugin: postgres, config: {{ url: '{url}', schema: public, table: orders }}");
    let address = url.split(['@', '/']).nth(3).unwrap();
    let sink = format!("{sink}, grant: {{ tcp: ['{address}'] }}");
    let project = Project::default();
    let weir = Watched::start(&project, "", &pipeline("orders", &source, &sink, QUICK)).await;
    let lag_is_true_or_unknown = async |waiting: f64| {
        eventually(
            "the lag counts the waiting records, or is unknown",
            async || {
                let lag = weir.metric("weir_source_lag_records");
                lag.is_none_or(|lag| lag >= waiting)
            },
        )
        .await;
    };
    produce(0..10);
    has_rows("10").await;
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;

    other_program.run("BEGIN; LOCK TABLE public.orders");
    produce(10..11);
    prometheus.fires(STALLED).await;
    produce(11..100);
    lag_is_true_or_unknown(89.0).await;
    other_program.run("COMMIT");
    has_rows("100").await;
    prometheus.fires(&[]).await;

    server.crash();
    produce(100..101);
    prometheus.fires(STALLED).await;
    produce(101..200);
    lag_is_true_or_unknown(99.0).await;
    says(
        &weir.has_reason("stalled").await,
        &["delivered nothing for", "sink out"],
    );
    assert_eq!(weir.status_of("/ready"), 200);
    server.recover();
    has_rows("200").await;
    prometheus.fires(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_with_a_pending_commit_fires_the_alert_for_its_expiry() {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    emulator.fail_commits(true).await;
    let sink = doris(&emulator, "shop", "orders").join(", ");
    let sink = sink.replace("settle: 1 }", "settle: 1, prepared_lifetime: 30 }");
    let orders = pipeline("orders", "generate: { rate: 100 }", &sink, QUICK);
    let weir = Watched::start(&project, "", &orders).await;
    eventually("a commit is pending", async || {
        weir.metric("weir_unconfirmed_transactions") > Some(0.0)
    })
    .await;
    weir.command(&["pause", "orders", "--timeout", "1s"], 8)
        .await;
    says(
        &weir.has_reason("pause-incomplete").await,
        &["pending commit"],
    );
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;
    eventually("the alert for the expiry fires", async || {
        let firing = prometheus.alerts(r#"ALERTS{alertstate="firing"}"#).await;
        firing.contains("WeirExpiryNear orders")
    })
    .await;

    emulator.fail_commits(false).await;
    weir.command(&["pause", "orders"], 0).await;
    prometheus.fires(&[]).await;
    assert_eq!(emulator.unfinished().await, 0);
}

mod on_own_disks {
    use weir_tests::disk::SmallDisk;
    use weir_tests::webhook::Webhook;

    use super::super::fixture::FILES;
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_full_spool_disk_fires_an_alert() {
        let project = Project::default();
        let disk = SmallDisk::mount(&project.folder("spool"), 1 << 20);
        let webhook = Webhook::start();
        let keys = format!("{QUICK}, spool: {{ folder: ./spool }}");
        let orders = pipeline("orders", FILES, &webhook.sink(""), &keys);
        let weir = Watched::start(&project, "", &orders).await;
        weir.add(0..10);
        eventually("ten records arrive", async || webhook.count() == 10).await;
        let prometheus = Prometheus::scraping(&[&weir.admin]).await;

        disk.fill();
        weir.add(10..2000);
        prometheus.fires(STALLED).await;
        says(&weir.has_reason("stalled").await, &["No space left"]);

        disk.make_room();
        eventually("all records arrive", async || webhook.count() == 2000).await;
        prometheus.fires(&[]).await;
    }
}
