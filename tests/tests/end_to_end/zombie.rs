//! A host that was frozen for longer than its lease, and wakes when another one has its place.

use std::io::Write;
use std::time::{Duration, Instant};

use doris_emulator::{Fault, FaultName, Traffic};
use weir_tests::compare::Records;
use weir_tests::host::{Host, HostEnd, eventually};

use crate::end_to_end::fixture::{
    Database, Orders, SHORT_CALL, SHORT_LEASE, assert_shown_once, on_both_databases,
};
use crate::end_to_end::frozen_with_locks::freeze_without_locks;

on_both_databases! {
    one_that_was_frozen_while_it_was_busy_decides_nothing_and_calls_nothing_more,
    one_that_was_frozen_while_it_was_idle_sends_nothing_at_all_although_there_is_something_to_read,
}

mod kills_long {
    use super::*;

    on_both_databases! {
        a_commit_that_it_had_sent_and_that_arrives_when_another_host_has_made_it_does_no_harm,
        a_load_that_it_had_sent_and_that_arrives_within_its_longest_call_is_swept,
    }
}

const RECORDS: u64 = 200_000;

/// A host in the middle of orders that take some seven seconds, and one that stands by.
async fn busy(database: Database) -> (Orders, Host, Host) {
    let source = format!("generate: {{ records: {RECORDS}, rate: 30_000 }}");
    let orders = Orders::with_short_lease(database, RECORDS, &source, "interval: 100ms").await;
    let (first, second) = orders.two_hosts(20_000).await;
    (orders, first, second)
}

/// Waits until a host has done everything that was left.
pub(crate) async fn done(second: Host, orders: &Orders) {
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders.assert_exactly_once().await;
}

/// Wakes a host whose place was taken, and waits for its end.
pub(crate) async fn wake(host: Host) -> HostEnd {
    let woken = Instant::now();
    host.wake();
    let end = host.wait().await;
    assert_eq!(end.code, Some(4), "{}", end.log);
    assert!(
        end.log.contains("error[lease-lost]") || end.log.contains("error[fenced]"),
        "{}",
        end.log
    );
    // A lane may be in the middle of a call, which is waited for.
    assert!(
        woken.elapsed() < Duration::from_secs(30),
        "{:?}",
        woken.elapsed()
    );
    end
}

/// Waits until the second host has taken over from a frozen one: after their own lease period, and
/// not after the default one.
pub(crate) async fn taken_over(second: &Host, frozen: Instant) {
    second.says("taking over").await;
    let waited = frozen.elapsed();
    assert!(
        waited < weir_pipeline::lease::LEASE_PERIOD - SHORT_LEASE,
        "{waited:?}"
    );
}

/// What may have changed something, or been meant to.
fn calls(traffic: &Traffic) -> [u64; 4] {
    [
        traffic.fe_requests,
        traffic.load_requests,
        traffic.commit_requests,
        traffic.abort_requests,
    ]
}

async fn one_that_was_frozen_while_it_was_busy_decides_nothing_and_calls_nothing_more(
    database: Database,
) {
    let (orders, first, second) = busy(database).await;
    freeze_without_locks(&first, &orders).await;
    taken_over(&second, Instant::now()).await;
    done(second, &orders).await;

    let before = orders.emulator.traffic().await;
    wake(first).await;
    let after = orders.emulator.traffic().await;
    // What it was in the middle of: one request of its writer and one of its committer, each by way
    // of an FE.
    assert!(
        after.load_requests <= before.load_requests + 1,
        "{before:?}\n{after:?}"
    );
    assert!(
        after.commit_requests <= before.commit_requests + 1,
        "{before:?}\n{after:?}"
    );
    assert_eq!(
        after.abort_requests, before.abort_requests,
        "it aborted something"
    );
    assert_eq!(after.commits, before.commits, "it committed something");
    orders.assert_exactly_once_after_a_late_wake().await;
}

async fn one_that_was_frozen_while_it_was_idle_sends_nothing_at_all_although_there_is_something_to_read(
    database: Database,
) {
    let orders = Orders::with_short_lease(
        database,
        0,
        "file: { path: in/*.jsonl, format: json, follow: true }",
        "interval: 100ms",
    )
    .await;
    let lines = weir_tests::orders::lines(2_000).await;
    let half = lines.len() / 2;
    let half = half
        + lines[half..]
            .iter()
            .position(|byte| *byte == b'\n')
            .unwrap()
        + 1;
    let mut input = std::fs::File::create(orders.project.folder("in").join("a.jsonl")).unwrap();
    input.write_all(&lines[..half]).unwrap();
    let shown = lines[..half].iter().filter(|byte| **byte == b'\n').count() as u64;
    let (first, second) = orders.two_hosts(shown - 1).await;
    eventually("everything is confirmed", async || {
        orders.emulator.unfinished().await == 0
    })
    .await;

    freeze_without_locks(&first, &orders).await;
    let frozen = Instant::now();
    input.write_all(&lines[half..]).unwrap();
    taken_over(&second, frozen).await;
    eventually("the rest is visible", async || {
        orders.visible().await == 2_000
    })
    .await;
    second.terminate();
    let end = second.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    let before = orders.emulator.traffic().await;
    wake(first).await;
    let after = orders.emulator.traffic().await;
    assert_eq!(calls(&before), calls(&after), "it called Doris");
    let mut read = Records::default();
    read.add_lines(&lines[..]);
    assert_shown_once(&read, &orders.emulator, &orders.out()).await;
}

async fn a_commit_that_it_had_sent_and_that_arrives_when_another_host_has_made_it_does_no_harm(
    database: Database,
) {
    let (orders, first, second) = busy(database).await;
    orders.emulator.arm(Fault::new(FaultName::CommitHold)).await;
    eventually("a commit is on its way", async || {
        orders.emulator.held_loads().await == 1
    })
    .await;
    freeze_without_locks(&first, &orders).await;
    // On a busy machine, the first host may have come near the end.
    let goal = (orders.visible().await + 20_000).min(RECORDS);
    taken_over(&second, Instant::now()).await;
    eventually(
        "the second host has made that commit and goes on",
        async || orders.visible().await >= goal,
    )
    .await;
    orders.emulator.release_held_loads().await;
    done(second, &orders).await;

    wake(first).await;
    orders.assert_exactly_once_after_a_late_wake().await;
}

async fn a_load_that_it_had_sent_and_that_arrives_within_its_longest_call_is_swept(
    database: Database,
) {
    let (orders, first, second) = busy(database).await;
    orders.emulator.hold_next_load().await;
    eventually(
        "a load is on its way, and Doris does not know its label yet",
        async || orders.emulator.held_loads().await == 1,
    )
    .await;
    freeze_without_locks(&first, &orders).await;
    taken_over(&second, Instant::now()).await;
    // Longer than Doris needs to settle, and shorter than the longest call of the frozen host.
    tokio::time::sleep(SHORT_CALL / 2).await;
    orders.emulator.release_held_loads().await;
    done(second, &orders).await;

    wake(first).await;
    orders.assert_exactly_once_after_a_late_wake().await;
}
