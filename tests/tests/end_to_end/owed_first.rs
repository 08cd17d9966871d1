//! Decided transactions are committed even if the pipeline cannot read or write, because they
//! expire at the target.

use std::path::PathBuf;

use weir_tests::compare::Records;
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{Host, eventually};
use weir_tests::project::Project;
use weir_tests::{paths, pipeline};

use crate::end_to_end::fixture::Orders;
use crate::end_to_end::operators::visible;

#[tokio::test(flavor = "multi_thread")]
async fn a_csv_file_that_was_read_and_taken_away_is_visible_although_no_other_tells_the_columns() {
    const ROWS: u64 = 1_000;
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    for folder in ["in", "out"] {
        project.folder(folder);
    }
    let rows: String = (0..ROWS).map(|id| format!("{id},ada\n")).collect();
    let file = project.write("in/a.csv", format!("id,customer\n{rows}"));
    let source = "file: { path: in/*.csv, format: csv, follow: true, poll: 100ms }";
    let yaml = pipeline::Orders::new(source, "interval: 100ms").yaml(&emulator);
    let config = project.config(&paths::plugins(), &yaml);

    emulator.fail_commits(true).await;
    let mut host = Host::start(&config, &[]);
    eventually("every row is decided", async || {
        project
            .epochs("orders")
            .iter()
            .filter_map(|epoch| epoch["records"].as_u64())
            .sum::<u64>()
            == ROWS
    })
    .await;
    assert!(host.kill().await);
    std::fs::remove_file(file).unwrap();
    emulator.fail_commits(false).await;

    let host = Host::start(&config, &[]);
    eventually("every row is visible", async || {
        emulator.visible_rows("shop", "orders").await == ROWS
    })
    .await;
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_cannot_be_opened_for_writing_keeps_nothing_from_being_shown_that_is_decided() {
    with_one_that_does_not_open("open-writer", &["well", "ill"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_cannot_be_opened_at_all_keeps_no_other_from_showing_what_is_decided() {
    with_one_that_does_not_open("open", &["well"]).await;
}

/// The number of records that two sinks owe.
const RECORDS: u64 = 500;

/// Two sinks owe what was decided, and one of them does not open. These show it all the same.
async fn with_one_that_does_not_open(open: &str, shown: &[&str]) {
    let project = owed_by_two().await;
    let mut host = Host::start(
        &two_sinks(
            &project,
            &format!(", abuse: fail, in: {open}, kind: unavailable"),
        ),
        &[],
    );
    eventually("what is decided is visible", async || {
        shown.iter().all(|sink| visible(&project, sink) == RECORDS)
    })
    .await;
    assert!(host.kill().await);
    shows_all_in_the_end(&project).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_refuses_to_open_ends_the_pipeline_once_the_other_shows_what_is_decided() {
    let project = owed_by_two().await;
    let end = Host::start(
        &two_sinks(&project, ", abuse: fail, in: open, kind: refused"),
        &[],
    )
    .wait()
    .await;
    assert_eq!(
        (
            end.code,
            visible(&project, "well"),
            visible(&project, "ill")
        ),
        (Some(5), RECORDS, 0),
        "{}",
        end.log
    );
    assert!(end.log.contains("plugin-refused"), "{}", end.log);
    shows_all_in_the_end(&project).await;
}

/// A project whose host was ended when everything was decided and nothing visible.
async fn owed_by_two() -> Project {
    let project = Project::default();
    for folder in ["well", "ill"] {
        project.folder(folder);
    }
    let end = Host::start_to_crash(&two_sinks(&project, ""), "sink.commit.before:1")
        .wait()
        .await;
    assert_eq!(
        (end.code, visible(&project, "well")),
        (None, 0),
        "{}",
        end.log
    );
    project
}

/// Its configuration, with a key for the sink `ill`.
fn two_sinks(project: &Project, abuse: &str) -> PathBuf {
    let sink = |name: &str, more: &str| {
        format!(
            "    {name}: {{ plugin: unruly, config: {{ directory: /out{more} }}, grant: {{ \
             folders: {{ /out: ./{name} }} }} }}\n"
        )
    };
    let head = format!(
        "orders:\n  source:\n    generate: {{ records: {RECORDS} }}\n  restart: {{ backoff: \
         100ms, max_backoff: 1s }}\n  sinks:\n"
    );
    project.config(
        &paths::test_guests(),
        &[head, sink("well", ""), sink("ill", abuse)].concat(),
    )
}

async fn shows_all_in_the_end(project: &Project) {
    let end = Host::start(&two_sinks(project, ""), &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(
        ["well", "ill"].map(|sink| visible(project, sink)),
        [RECORDS; 2]
    );
}

/// Doris cannot commit the first epoch. The second one is decided all the same, and would else stay
/// prepared everywhere until Doris can.
#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_cannot_commit_keeps_no_other_from_showing_the_next_epoch() {
    const EPOCH: u64 = 1_000;
    let orders = Orders::new(10 * EPOCH, "", "interval: 1h, records: 1000").await;
    let in_files = || {
        let mut shown = Records::default();
        shown.add_folder(&orders.out(), None);
        shown.len()
    };
    orders.emulator.fail_commits(true).await;
    let host = Host::start(&orders.config, &[]);
    eventually("the files show two epochs", async || {
        in_files() == 2 * EPOCH
    })
    .await;
    assert_eq!(
        (
            orders.visible().await,
            orders.project.epochs("orders").len()
        ),
        (0, 2),
        "no third epoch is in flight"
    );
    orders.emulator.fail_commits(false).await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}
