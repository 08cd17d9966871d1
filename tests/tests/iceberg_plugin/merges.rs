//! The table stays small: one snapshot for each epoch, and merged manifests.

use std::time::Duration;

use serde_json::json;
use weir_tests::host::Host;
use weir_tests::iceberg::Table;
use weir_tests::moments::Moments;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::rig::Rig;
use weir_tests::soak;

use super::{append, notes_with};

const MERGE_FROM: &str = "commit.manifest.min-count-to-merge";

/// apache/iceberg-rust#2148, apache/iceberg#4514, apache/iceberg#2131.
#[tokio::test(flavor = "multi_thread")]
async fn a_merge_changes_nothing_that_java_knows_of_a_file_and_no_deleted_row_returns() {
    for (version, by_equality) in [("2", true), ("3", false)] {
        let mut rig = Rig::new(notes_with(&json!({ "format-version": version }))).await;
        for id in 1..4 {
            append(&mut rig, id).await;
        }
        rig.java(&format!(
            "rewrite-manifests append/4 {} bucket/id append/6",
            if by_equality {
                "delete/1 delete/5"
            } else {
                "drop/1"
            }
        ));
        append(&mut rig, 5).await;
        rig.next_epoch();
        rig.write(&[7, 8, 9].map(|id| json!({ "id": id }).to_string()), &[])
            .await;
        rig.java(&format!("drop/2 set/{MERGE_FROM}/2"));
        for id in 10..12 {
            let before = rig.java("entries");
            append(&mut rig, id).await;
            let after = rig.java("entries");
            assert!(
                before.iter().all(|entry| after.contains(entry)) && after.len() == before.len() + 1,
                "{before:#?} {after:#?}"
            );
            assert_eq!(
                rig.java("manifests").len(),
                3,
                "the new one, and one for each spec"
            );
        }
        rig.java("append/12 expire");
        assert!(rig.rows().iter().map(|row| &row["id"]).eq(3..13));
        // pyiceberg reads no deletes by equality.
        assert!(by_equality || rig.agreed_ids(2).len() == 10);
    }
}

/// The epochs of the labels in each snapshot that has committed some.
fn epochs_by_snapshot(table: &Table) -> Vec<Vec<u64>> {
    let metadata = table.metadata();
    let summaries = metadata["snapshots"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|snapshot| &snapshot["summary"]);
    let labels = summaries
        .filter(|summary| summary["added-records"].is_string())
        .filter_map(|summary| summary["weir.label"].as_str());
    let epoch = |label: &str| {
        label
            .rsplit('-')
            .find_map(|word| word.strip_prefix('e')?.parse().ok())
            .unwrap()
    };
    labels
        .map(|labels| labels.split(',').map(epoch).collect())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn many_epochs_of_four_lanes_leave_few_manifests_beside_kills_deletes_and_compaction() {
    let (epochs, rounds, merge_from) = soak::size((30, 3, 10), (1000, 10, 100));
    let project = Project::default();
    let mut moments = Moments::new("merges");
    let mut table = notes_with(
        &json!({ MERGE_FROM: merge_from.to_string(), "write.metadata.delete-after-commit.enabled": "true" }),
    );
    table.config["unknown_fields"] = "ignore".into();
    let config = project.quick_config("generate: { splits: 4 }", &table.sink(""), "lanes: 4");
    edit(&config, "100ms, records: 1000", "1h, records: 2");
    let mut deleted = Vec::new();
    let mut widest = 0;
    for round in 1..=rounds {
        let mut host = Host::start(&config, &[]);
        for goal in ((round - 1) * epochs / rounds..=round * epochs / rounds)
            .step_by(10)
            .skip(1)
        {
            let has_reached = async || {
                tokio::time::sleep(Duration::from_millis(500)).await;
                epochs_by_snapshot(&table)
                    .concat()
                    .iter()
                    .any(|epoch| *epoch >= goal)
            };
            host.runs_until("it commits ten epochs", has_reached).await;
        }
        assert!(table.java("manifests").len() <= merge_from + 10);
        if deleted.is_empty() {
            deleted.extend(
                table
                    .rows()
                    .iter()
                    .take(rounds as usize)
                    .map(|row| row["id"].as_i64().unwrap()),
            );
        }
        // The other engine may lose against the host.
        let delete = format!("delete-position/{}", deleted[round as usize - 1]);
        let has_deleted = table.try_java(&delete).is_ok();
        tokio::time::sleep(moments.within(Duration::from_millis(300))).await;
        assert!(host.kill().await);
        let all = epochs_by_snapshot(&table);
        assert!(
            all.iter()
                .all(|one| all.iter().filter(|other| other[0] == one[0]).count() == 1),
            "{all:?}"
        );
        widest = all.iter().map(Vec::len).fold(widest, usize::max);
        if !has_deleted {
            table.java(&delete);
        }
        table.java(if round % 4 == 1 {
            "compact expire"
        } else {
            "expire"
        });
    }
    let count = table.rows().pop().unwrap()["id"].as_i64().unwrap() + 200;
    project.quick_config(
        &format!("generate: {{ records: {count}, splits: 4 }}"),
        &table.sink(""),
        "lanes: 4",
    );
    project.run(0).await;
    let manifests = table.java("manifests").len();
    println!(
        "{count} rows in {} epochs leave {manifests} manifests",
        project.last_epoch("orders")
    );
    assert!(
        widest == 4 && manifests <= merge_from + 10,
        "{widest} lanes in a snapshot"
    );
    assert_eq!(
        table.agreed_ids(0),
        Vec::from_iter((0..count).filter(|id| !deleted.contains(id)))
    );
}
