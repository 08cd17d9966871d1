//! The sequences of docs/internals/design/file-sinks.md. The plugin's own tests have the long
//! schedules.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use serde_json::{Value, json};
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_records::codes;
use weir_tests::iceberg::Table;
use weir_tests::rig::Rig;
use weir_tests::s3::{Mock, Seen, answer};

use super::{MARKS, append, is_commit, notes};

/// A prepared transaction, and the request of its first commit, which has not arrived.
async fn with_a_held_request() -> (Rig<Table>, Seen, Mock) {
    let held = Arc::new(OnceLock::new());
    let kept = held.clone();
    let (table, proxy) = notes().behind(move |table, request| {
        Some(if is_commit(request) && kept.set(request.clone()).is_ok() {
            answer(504, "")
        } else {
            table.catalog.forward(request)
        })
    });
    let rig = Rig::prepared(table).await;
    assert_eq!(
        rig.try_commit().await.unwrap_err().code(),
        codes::PLUGIN_UNAVAILABLE
    );
    (rig, held.get().unwrap().clone(), proxy)
}

/// apache/iceberg#2808, ClickHouse/ClickHouse#115390.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_whose_answer_is_lost_counts_once() {
    let (table, _proxy) = notes().behind(|table, request| {
        let answer = table.catalog.forward(request);
        (!is_commit(request)).then_some(answer)
    });
    let rig = Rig::prepared(table).await;
    assert_eq!(
        rig.try_commit().await.unwrap_err().code(),
        codes::PLUGIN_UNAVAILABLE
    );
    assert_eq!(
        (rig.commit().await, rig.agreed_ids(0)),
        (AlreadyCommitted, vec![1, 2])
    );
}

/// redpanda-data/connect#4591.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_a_proxy_sends_twice_counts_once() {
    let (table, _proxy) = notes().behind(|table, request| {
        [(); 2]
            .map(|()| table.catalog.forward(request))
            .into_iter()
            .nth(1)
    });
    let rig = Rig::prepared(table).await;
    assert_eq!(
        (rig.commit().await, rig.agreed_ids(0)),
        (AlreadyCommitted, vec![1, 2])
    );
}

/// apache/iceberg#13763.
#[tokio::test(flavor = "multi_thread")]
async fn one_of_four_instances_commits_a_handle() {
    let rig = Rig::prepared(notes()).await;
    let verdicts = <[_; 4]>::from(tokio::join!(
        rig.commit(),
        rig.commit(),
        rig.commit(),
        rig.commit()
    ));
    assert_eq!(
        (
            verdicts
                .iter()
                .filter(|verdict| **verdict == AlreadyCommitted)
                .count(),
            rig.agreed_ids(0)
        ),
        (3, vec![1, 2])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_request_fails_after_a_commit_a_loss_or_an_abort() {
    for (end, verdict, rows) in [
        ("commit", Committed, 2),
        ("loss", Lost, 0),
        ("abort", Lost, 0),
    ] {
        let (rig, held, _proxy) = with_a_held_request().await;
        match end {
            "loss" => rig.catalog.bucket.delete(&rig.files()[0]),
            "abort" => assert!(rig.abort().await && rig.catalog.forward(&held).status == 409),
            _ => {}
        }
        assert_eq!(
            (
                rig.commit().await,
                rig.catalog.forward(&held).status,
                rig.agreed_ids(0).len()
            ),
            (verdict, 409, rows),
            "{end}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn another_writer_may_come_first_three_times_and_then_on_another_branch() {
    let next = AtomicI64::new(3);
    let (table, _proxy) = notes().behind(move |table, request| {
        match is_commit(request).then(|| next.fetch_add(1, Ordering::SeqCst)) {
            Some(id @ ..6) => drop(table.java(&format!("append/{id}"))),
            Some(6) => drop(table.java("branch")),
            _ => {}
        }
        Some(table.catalog.forward(request))
    });
    let rig = Rig::prepared(table).await;
    assert_eq!(
        (rig.commit().await, rig.agreed_ids(0)),
        (Committed, vec![1, 2, 3, 4, 5])
    );
}

/// apache/inlong#8367, apache/iceberg#8806.
#[tokio::test(flavor = "multi_thread")]
async fn a_commit_is_known_after_compaction_new_manifests_and_expiry() {
    let mut rig = Rig::prepared(notes()).await;
    rig.commit().await;
    rig.java("append/3 compact rewrite-manifests expire");
    assert!(!rig.metadata().to_string().contains(&rig.label));
    assert_eq!(
        (rig.commit().await, rig.abort().await),
        (AlreadyCommitted, false)
    );
    append(&mut rig, 4).await;
    assert_eq!(rig.agreed_ids(0), [1, 2, 3, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_stay_away_after_a_rollback() {
    let (rig, held, _proxy) = with_a_held_request().await;
    assert_eq!(rig.commit().await, Committed);
    rig.java("roll-back");
    assert_eq!(
        (
            rig.catalog.forward(&held).status,
            rig.commit().await,
            rig.agreed_ids(0)
        ),
        (409, AlreadyCommitted, vec![])
    );
}

/// apache/storm#8950.
#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_whose_file_was_removed_as_an_orphan_stays_lost() {
    let rig = Rig::prepared(notes()).await;
    let (bucket, key) = (&rig.catalog.bucket, rig.files().remove(0));
    let file = bucket.get(&key).unwrap();
    bucket.delete(&key);
    assert_eq!(rig.commit().await, Lost);
    bucket.put(&key, file);
    rig.java("append/3 expire");
    assert_eq!((rig.commit().await, rig.agreed_ids(0)), (Lost, vec![3]));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_its_mark_and_its_snapshot_a_transaction_is_unknown_and_keeps_its_files() {
    for later_epochs in [0, 9] {
        let rig = Rig::prepared(notes()).await;
        let (_, mut other) = (rig.commit().await, Rig::new(rig.target.clone()).await);
        for id in 0..later_epochs {
            append(&mut other, 4 + id).await;
        }
        if later_epochs == 0 {
            rig.java(&format!("unset/{MARKS}"));
        }
        assert_eq!(
            (rig.commit().await, rig.abort().await),
            (AlreadyCommitted, false)
        );
        rig.java("append/3 expire");
        assert_eq!(
            (rig.commit().await, rig.abort().await, rig.agreed_ids(0)),
            (Unknown, true, (1..4 + later_epochs).collect())
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn values_follow_their_field_through_a_rename_and_a_new_spec() {
    let mut rig = Rig::prepared(notes()).await;
    rig.java(&format!(
        "rename/note/title add/note bucket/id unset/{MARKS}"
    ));
    assert_eq!(rig.commit().await, Committed);
    append(&mut rig, 3).await;
    assert_eq!(
        (rig.agreed_ids(3), rig.rows().remove(0)),
        (vec![1, 2, 3], json!({ "id": 1, "title": "one" }))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_waits_for_a_missing_table_and_knows_nothing_of_its_replacement() {
    let rig = Rig::prepared(notes()).await;
    let fields = rig.metadata()["schemas"][0]["fields"].take();
    rig.ask("DELETE", &Value::Null);
    assert_eq!(
        rig.try_commit().await.unwrap_err().code(),
        codes::PLUGIN_UNAVAILABLE
    );
    rig.target.clone().create(&fields, &json!({}));
    assert_eq!(
        (rig.commit().await, rig.abort().await, rig.files().len()),
        (Unknown, true, 1)
    );
}
