//! One host at a time runs the pipelines of a ledger.

use weir_tests::host::{Host, eventually};

use crate::end_to_end::fixture::{Database, Orders, on_both_databases};

on_both_databases! {
    a_second_host_that_may_not_wait_is_refused_at_once_and_told_who_holds_the_ledger,
    a_host_that_follows_a_killed_one_takes_over_at_once,
}

async fn a_second_host_that_may_not_wait_is_refused_at_once_and_told_who_holds_the_ledger(
    database: Database,
) {
    let orders = Orders::on(
        database,
        200_000,
        "generate: { records: 200_000, rate: 40_000 }",
        "interval: 200ms",
    )
    .await;
    let first = Host::start(&orders.config, &[]);
    eventually("the first host has decided an epoch", async || {
        orders.visible().await > 0
    })
    .await;

    let second = Host::start_as("second", &orders.config, &["--no-wait"], &[])
        .wait()
        .await;
    assert_eq!(second.code, Some(4), "{}", second.log);
    assert!(second.log.contains("lease-held"), "{}", second.log);
    assert!(
        second.log.contains(&format!("process {}", first.pid())),
        "the holder's process is named: {}",
        second.log
    );
    assert!(
        !second.log.contains("standing by"),
        "it waited: {}",
        second.log
    );

    let end = first.wait().await;
    assert_eq!(
        end.code,
        Some(0),
        "the first host was not disturbed: {}",
        end.log
    );
    orders.assert_exactly_once().await;
}

async fn a_host_that_follows_a_killed_one_takes_over_at_once(database: Database) {
    let orders = Orders::on(
        database,
        200_000,
        "generate: { records: 200_000, rate: 40_000 }",
        "interval: 200ms",
    )
    .await;
    let mut first = Host::start(&orders.config, &[]);
    eventually("the first host has decided an epoch", async || {
        orders.visible().await > 0
    })
    .await;
    assert!(first.kill().await);

    let end = Host::start(&orders.config, &["--no-wait"]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(
        !end.log.contains("standing by"),
        "the dead holder's lease was waited for: {}",
        end.log
    );
    orders.assert_exactly_once().await;
}
