//! Unreadable input stops the pipeline with a code, the file and the position. No record is lost
//! once the input is fixed.
//!
//! Every kind of bad input is tested with the source alone; this is about what the host makes of
//! it.

use std::time::Duration;

use doris_emulator::{Fault, FaultName};
use weir_tests::compare::Records;
use weir_tests::emulator::{ALWAYS, Emulator, ORDERS_COLUMNS};
use weir_tests::host::Host;
use weir_tests::project::Project;

use crate::end_to_end::fixture::{assert_shown_once, orders_config};

/// The log's line for a stopped pipeline whose transactions take long to end.
const SETTLING: &str = "committing or aborting the open transactions";

#[tokio::test(flavor = "multi_thread")]
async fn a_line_that_is_no_utf8_stops_the_pipeline_and_names_its_place_and_after_mending_nothing_is_lost()
 {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    let good = weir_tests::orders::lines(3_000).await;
    let half = good[..good.len() / 2]
        .iter()
        .rposition(|byte| *byte == b'\n')
        .unwrap()
        + 1;
    project.folder("in");
    let bad = [
        &good[..half],
        b"{\"customer\": \"\xff\xfe\"}\n",
        &good[half..],
    ]
    .concat();
    project.write("in/a.jsonl", &bad);
    let config = orders_config(
        &project,
        &emulator,
        "file: { path: in/*.jsonl, format: json }",
        "interval: 1h",
    );

    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(5), "{}", end.log);
    let line = good[..half].iter().filter(|byte| **byte == b'\n').count() + 1;
    for part in ["error[", "in/a.jsonl", &format!("line {line}")] {
        assert!(end.log.contains(part), "{part:?} is not in:\n{}", end.log);
    }
    assert_eq!(
        emulator.unfinished().await,
        0,
        "what was under way has been aborted"
    );
    assert_eq!(emulator.visible_rows("shop", "orders").await, 0);

    // Fix the line in place. No part of the file was decided, so it is re-read.
    project.write("in/a.jsonl", &good);
    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let mut read = Records::default();
    read.add_lines(&good[..]);
    assert_shown_once(&read, &emulator, &project.join("out")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_doris_refuses_stops_the_pipeline_with_the_words_of_doris_and_shows_nothing_of_its_epoch()
 {
    let project = Project::default();
    let emulator = Emulator::start(&project.folder("doris")).await;
    emulator
        .create_strict_table("shop", "orders", ORDERS_COLUMNS)
        .await;
    project.folder("in");
    let mut lines = weir_tests::orders::lines(100).await;
    lines.extend(weir_tests::letters::poisoned(100));
    project.write("in/a.jsonl", &lines);
    let config = orders_config(
        &project,
        &emulator,
        "file: { path: in/*.jsonl, format: json }",
        "interval: 1h",
    );

    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(5), "{}", end.log);
    for part in [
        "error[plugin-bad-data]",
        "too many filtered rows",
        "a.jsonl",
    ] {
        assert!(end.log.contains(part), "{part:?} is not in:\n{}", end.log);
    }
    let is_slow = end.log.contains(SETTLING);
    let printed = end.log.matches("the transaction held 101 records").count();
    assert_eq!(printed, 1 + usize::from(is_slow), "{}", end.log);

    // While an abort takes long, the log already has the error.
    let slow_aborts = Fault::new(FaultName::AbortDelay).delay(Duration::from_secs(6));
    emulator.arm(slow_aborts.clone().times(ALWAYS)).await;
    let host = Host::start(&config, &[]);
    host.says(SETTLING).await;
    assert!(host.read_log().contains("too many filtered rows"));
    emulator.arm(slow_aborts.times(0)).await;
    assert_eq!(host.wait().await.code, Some(5));
    assert_eq!(emulator.visible_rows("shop", "orders").await, 0);
    assert_eq!(emulator.unfinished().await, 0);
    assert_eq!(
        weir_tests::compare::temporary_files(&project.join("out")),
        Vec::<String>::new()
    );
}
