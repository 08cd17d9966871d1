//! A second host stands by and takes over.

use weir_tests::host::{Host, eventually};

use crate::end_to_end::fixture::{Database, Orders, on_both_databases};

on_both_databases! {
    a_host_that_was_killed_is_replaced_at_once,
}

mod kills_long {
    use super::*;

    on_both_databases! {
        a_host_that_is_asked_to_stop_while_it_stands_by_ends_well_and_has_done_nothing,
        a_second_host_says_once_who_holds_the_ledger_and_goes_on_when_that_one_ends,
        of_three_hosts_each_goes_on_where_the_one_before_was_killed,
    }
}

/// Orders that take some eight seconds.
async fn long(database: Database) -> Orders {
    Orders::with_short_lease(
        database,
        250_000,
        "generate: { records: 250_000, rate: 30_000 }",
        "interval: 100ms",
    )
    .await
}

async fn a_second_host_says_once_who_holds_the_ledger_and_goes_on_when_that_one_ends(
    database: Database,
) {
    let orders = long(database).await;
    let (first, second) = orders.two_hosts(0).await;
    let before = orders.visible().await;
    eventually("the first host goes on meanwhile", async || {
        orders.visible().await > before + 20_000
    })
    .await;
    first.terminate();
    let end = first.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(
        end.log.contains("predecessor=Gone"),
        "a lease that was given back was waited for: {}",
        end.log
    );
    assert_eq!(end.log.matches("standing by").count(), 1, "{}", end.log);
    orders.assert_exactly_once().await;
}

async fn a_host_that_was_killed_is_replaced_at_once(database: Database) {
    let orders = Orders::on(
        database,
        300_000,
        "generate: { records: 300_000, rate: 40_000 }",
        "interval: 100ms",
    )
    .await;
    let (mut first, second) = orders.two_hosts(0).await;
    assert!(first.kill().await);
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(
        end.log.contains("predecessor=Gone"),
        "the lease of a dead host was waited for: {}",
        end.log
    );
    orders.assert_exactly_once().await;
}

async fn a_host_that_is_asked_to_stop_while_it_stands_by_ends_well_and_has_done_nothing(
    database: Database,
) {
    let orders = long(database).await;
    let (first, second) = orders.two_hosts(0).await;
    second.terminate();
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!(!end.log.contains("generation raised"), "{}", end.log);
    let end = first.wait().await;
    assert_eq!(
        end.code,
        Some(0),
        "the first host was not disturbed: {}",
        end.log
    );
    orders.assert_exactly_once().await;
}

async fn of_three_hosts_each_goes_on_where_the_one_before_was_killed(database: Database) {
    let orders = long(database).await;
    let (first, second) = orders.two_hosts(0).await;
    let third = Host::start_as("third", &orders.config, &[], &[]);
    third.says("standing by").await;
    let mut hosts = vec![first, second, third];
    for _ in 0..2 {
        let before = orders.visible().await;
        eventually("a host continues the pipeline", async || {
            orders.visible().await > before + 10_000
        })
        .await;
        // The logs show which standby was faster.
        let at = hosts
            .iter()
            .rposition(|host| host.read_log().contains("generation raised"))
            .unwrap();
        assert!(hosts.remove(at).kill().await);
    }
    let end = hosts.remove(0).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}
