//! A ledger that is down or locked.

use weir_tests::host::says;
use weir_tests::postgres::{Server, Session, url_of_new_schema, with_schema};
use weir_tests::project::Project;

use super::fixture::{FILES, FOLDER, QUICK, Watched, pipeline};
use super::prometheus::Prometheus;
use crate::end_to_end::admin::get;

/// Starts a host on the ledger at `url`, and returns when it has delivered ten records.
async fn delivering<'a>(project: &'a Project, url: &str) -> Watched<'a> {
    let orders = pipeline("orders", FILES, FOLDER, QUICK);
    let weir = Watched::start(project, &format!("ledger: {url}"), &orders).await;
    weir.add(0..10);
    weir.has_written(10).await;
    weir
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_is_down_fires_an_alert_and_no_host_is_ready() {
    let mut server = Server::start();
    let project = Project::default();
    let active = delivering(&project, &with_schema(server.url())).await;
    let standby = Watched::another(&project, "standby").await;
    standby.responds("/ready", 200).await;
    assert_eq!(
        [active.status_of("/ready"), standby.status_of("/health")],
        [200, 503]
    );
    let prometheus = Prometheus::scraping(&[&active.admin]).await;

    server.crash();
    active.add(10..20);
    let newcomer = Watched::another(&project, "newcomer").await;
    assert_eq!(newcomer.status_of("/ready"), 503);
    prometheus.fires(&["WeirLedgerUnreachable"]).await;
    let password = server.url().split([':', '@']).nth(2).unwrap();
    for (weir, reason) in [
        (&active, "ledger-silent"),
        (&standby, "ledger-silent"),
        (&newcomer, "ledger-unreachable"),
    ] {
        let message = weir.has_reason(reason).await;
        says(
            &message,
            &["the ledger has been unavailable for", "127.0.0.1"],
        );
        assert!(!message.contains(password));
        assert_eq!(
            [weir.status_of("/live"), weir.status_of("/ready")],
            [200, 503]
        );
    }
    assert_eq!(newcomer.status_of("/health"), 503);

    server.recover();
    active.has_written(20).await;
    for weir in [&active, &standby, &newcomer] {
        weir.responds("/ready", 200).await;
    }
    prometheus.fires(&[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_locked_ledger_fires_an_alert_even_if_its_heartbeats_succeed() {
    let url = url_of_new_schema();
    let project = Project::default();
    let weir = delivering(&project, &url).await;
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;

    let mut other_program = Session::new(&url);
    other_program.run("BEGIN; LOCK TABLE decision IN EXCLUSIVE MODE");
    weir.add(10..20);
    prometheus.fires(&["WeirPipelineStalled orders"]).await;
    weir.status_says(&["stalled", "overdue", "lag: unknown"])
        .await;
    assert_eq!(weir.metric("weir_source_lag_bytes"), None);

    other_program.run("LOCK TABLE lease IN EXCLUSIVE MODE");
    prometheus.fires(&["WeirLedgerUnreachable"]).await;
    weir.status_says(&["orders    unknown", "has not reported its status for"])
        .await;

    other_program.run("COMMIT");
    weir.has_written(20).await;
    prometheus.fires(&[]).await;
    weir.status_says(&["orders    running"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopped_pipeline_fails_neither_probe_and_its_error_stays_out_of_them() {
    let project = Project::default();
    project.write("ann@example.com", "no json\n");
    let broken = "file: { path: '*.com', format: json, validate: true }";
    let pipelines = [("orders", FILES), ("broken", broken)]
        .map(|(name, source)| pipeline(name, source, &FOLDER.replace("orders", name), QUICK));
    let weir = Watched::start(&project, "", &pipelines.concat()).await;
    says(
        &weir.has_reason("pipeline-stopped").await,
        &["ann@example.com"],
    );
    for path in ["/live", "/ready", "/metrics"] {
        let (status, body) = get(&weir.admin, path);
        assert!(status == 200 && !body.contains("ann@"), "{path}: {body}");
    }
    let prometheus = Prometheus::scraping(&[&weir.admin]).await;
    prometheus.fires(&["WeirPipelineStopped broken"]).await;
}
