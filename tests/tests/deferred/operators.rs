//! A rewind, and a ledger from a backup. Both send records again, and the target must not drop
//! them.

use std::fs;

use weir_tests::compare::Comparison;
use weir_tests::other_program;

use super::fixture::{Keys, Pipeline, RECORDS, USUAL};

#[tokio::test(flavor = "multi_thread")]
async fn after_a_rewind_every_record_arrives_again() {
    let pipeline = Pipeline::with_files(USUAL);
    pipeline.finish().await;
    pipeline
        .command(&["rewind", "orders", "--to", "0", "--yes"])
        .await;
    pipeline.project.run(0).await;
    assert_eq!(
        pipeline.webhook.compare(&pipeline.read),
        Comparison {
            found: 2 * RECORDS,
            missing: 0,
            duplicated: RECORDS
        }
    );
    assert_eq!(pipeline.repeats(), 0);
}

/// The restored ledger uses the numbers of epochs again, for other records.
#[tokio::test(flavor = "multi_thread")]
async fn an_older_ledger_without_its_witness_loses_no_record() {
    let mut pipeline = Pipeline::new(Keys {
        checkpoint: "interval: 1h, records: 25",
        ..USUAL
    });
    let (ledger, copy) = (
        pipeline.project.join("weir.db"),
        pipeline.project.join("copy"),
    );
    pipeline.add_file(0..20);
    pipeline.finish().await;
    other_program::into_one_file(&ledger);
    fs::copy(&ledger, &copy).unwrap();
    pipeline.add_file(100..160);
    pipeline.finish().await;

    other_program::into_one_file(&ledger);
    fs::copy(&copy, &ledger).unwrap();
    pipeline
        .files("witness")
        .iter()
        .for_each(|witness| fs::remove_file(witness).unwrap());
    // Records that the target has never seen.
    pipeline.add_file(20..55);
    pipeline.configure(Keys {
        checkpoint: "interval: 1h, records: 15",
        ..USUAL
    });
    pipeline.project.run(5).await;
    pipeline.project.answer("accept").await;
    pipeline.project.run(0).await;
    let found = pipeline.webhook.compare(&pipeline.read);
    assert!(found.missing == 0 && found.duplicated <= 60, "{found:?}");
    assert!(pipeline.webhook.keys_with_two_bodies().is_empty());
}

/// A webhook cannot say which records it holds, so only the witness file reveals an older ledger.
#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_without_its_witness_sends_nothing_without_an_answer() {
    let mut pipeline = Pipeline::new(USUAL);
    pipeline.add_file(0..10);
    pipeline.finish().await;
    for first in [10, 20] {
        let files = super::fixture::files_below(pipeline.project.path());
        let is_witness = |path: &&std::path::PathBuf| path.to_string_lossy().contains("witness");
        for witness in files.iter().filter(is_witness) {
            std::fs::remove_file(witness).unwrap();
        }
        pipeline.add_file(first..first + 10);
        weir_tests::host::says(&pipeline.project.run(5).await, &["ledger-may-be-older"]);
        assert_eq!(pipeline.webhook.count(), first);
        pipeline.project.answer("accept").await;
        pipeline.finish().await;
    }
}
